/*
 * Text files that people write, with any editor.
 *
 * The result is UTF-8 with "\n" at the end of each line: a byte-order mark is dropped, UTF-16 and UTF-32 with such a mark are
 * converted, and "\r\n" and "\r" end a line too. A NUL is refused. Other bytes that are not UTF-8 are kept: textfile_check()
 * finds them.
 */
#ifndef BASE_TEXTFILE_H
#define BASE_TEXTFILE_H

#include <stdint.h>
#include <stdio.h>

#include "base/buf.h"
#include "base/err.h"

/* file_read(), then textfile_decode(). */
[[nodiscard]] int textfile_read(const char *path, struct buf *b, struct err *err);
/* The same for a stream. -EMSGSIZE: it exceeds b's limit. With TEXTFILE_LINE it stops after the first "\n", because the writer
 * may wait for an answer. UTF-16 and UTF-32 are read to their end, so the result can have several lines. */
enum textfile_extent { TEXTFILE_ALL, TEXTFILE_LINE };
[[nodiscard]] int textfile_read_stream(
	FILE *in, enum textfile_extent extent, const char *name, struct buf *b, struct err *err);
/* The same for bytes that were read already. name is for error texts. A text converted from UTF-16
 * may exceed b's limit. The old bytes are wiped. */
[[nodiscard]] int textfile_decode(struct buf *b, const char *name, struct err *err);
/* -EINVAL: the text is not UTF-8; the error has the line and the remedy. */
[[nodiscard]] int textfile_check(const struct buf *b, const char *name, struct err *err);
/* Checks a character outside of quotes. -EINVAL: it is invisible, or one that mail programs and wikis put in the place of
 * a blank or a quotation mark. */
[[nodiscard]] int textfile_check_unquoted(uint32_t code, struct err *err);

#endif
