#include "config.h"
#include "check/boot_image.h"

#include <errno.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"

/* Offsets in the boot sector. */
enum {
	SECTOR_SIZE = 11,
	CLUSTER_SECTORS = 13,
	RESERVED_SECTORS = 14,
	TABLES = 16,
	ROOT_ENTRIES = 17,
	TABLE_SECTORS = 22,
	TABLE_SECTORS_32 = 36,
	BOOT_LEN = 40
};
/* Offsets in an entry of a folder, which begins with the short name. */
enum { CLUSTER_HIGH = 20, CLUSTER_LOW = 26, FILE_SIZE = 28, ENTRY_LEN = 32 };

#define FIRST_CLUSTER 2
#define ENTRIES_MAX   256

struct image {
	int fd;
	int64_t clusters_at, cluster_size;
	int64_t at, size; /* of the current folder or file */
};

static int64_t little_endian(const unsigned char *bytes, size_t len)
{
	int64_t value = 0;

	while (len--)
		value = value << 8 | bytes[len];
	return value;
}

/* FAT32 has no separate area for the root folder, which is in the first cluster instead. */
static bool image_open_root(struct image *image)
{
	unsigned char boot[BOOT_LEN];
	int64_t sector, table;

	if (pread(image->fd, boot, sizeof(boot), 0) != BOOT_LEN)
		return false;
	sector = little_endian(boot + SECTOR_SIZE, 2);
	table = little_endian(boot + TABLE_SECTORS, 2);
	if (!table)
		table = little_endian(boot + TABLE_SECTORS_32, 4);
	image->at = sector * (little_endian(boot + RESERVED_SECTORS, 2) + boot[TABLES] * table);
	image->clusters_at = image->at + ENTRY_LEN * little_endian(boot + ROOT_ENTRIES, 2);
	image->cluster_size = sector * boot[CLUSTER_SECTORS];
	return true;
}

static bool image_open_entry(struct image *image, const char *short_name)
{
	for (int64_t i = 0; i < ENTRIES_MAX; i++) {
		unsigned char entry[ENTRY_LEN];
		int64_t cluster;

		if (pread(image->fd, entry, ENTRY_LEN, image->at + i * ENTRY_LEN) != ENTRY_LEN ||
			!*entry)
			return false;
		if (memcmp(entry, short_name, strlen(short_name)) != 0)
			continue;
		cluster = little_endian(entry + CLUSTER_HIGH, 2) << 16 |
			  little_endian(entry + CLUSTER_LOW, 2);
		image->at = image->clusters_at + (cluster - FIRST_CLUSTER) * image->cluster_size;
		image->size = little_endian(entry + FILE_SIZE, 4);
		return true;
	}
	return false;
}

int boot_image_read_archive(int fd, struct buf *archive)
{
	struct image image = {.fd = fd};
	char piece[4096];
	int rc = 0;

	if (!image_open_root(&image) || !image_open_entry(&image, "INITRA~1   ") ||
		!image_open_entry(&image, "SITE~1  CPI"))
		return -ENOENT;
	for (int64_t done = 0; done < image.size && rc == 0; done += (int64_t)sizeof(piece)) {
		size_t len = MIN((size_t)(image.size - done), sizeof(piece));

		if (pread(fd, piece, len, image.at + done) != (ssize_t)len)
			return -EIO;
		rc = buf_add(archive, piece, len);
	}
	return rc;
}
