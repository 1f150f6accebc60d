/*
 * Reads the copy of the site's archive from a profile's boot.img, without reading the rest of that large file.
 *
 * Confluent makes the image in one go with mtools, as a FAT file system in which each file is in one piece. For any other image
 * the result is an error or other bytes, so it serves only for a comparison.
 */
#ifndef CHECK_BOOT_IMAGE_H
#define CHECK_BOOT_IMAGE_H

#include "base/buf.h"

/* Appends initramfs/site.cpio to the buffer. */
[[nodiscard]] int boot_image_read_archive(int fd, struct buf *archive);

#endif
