#include "config.h"
#include "base/textfile.h"

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"

#define SURROGATES     0xd800u /* first halves of surrogate pairs, followed by the second halves */
#define SECOND_HALVES  0xdc00u
#define SURROGATES_END 0xe000u

enum encoding { UTF_8, UTF_16_LE, UTF_16_BE, UTF_32 };

struct mark {
	enum encoding encoding;
	size_t len;
	const char *bytes;
};

/* UTF-32 comes first, because its little-endian mark begins with that of UTF-16. */
static const struct mark marks[] = {
	{UTF_32, 4, "\xff\xfe\0\0"},
	{UTF_32, 4, "\0\0\xfe\xff"},
	{UTF_8, 3, "\xef\xbb\xbf"},
	{UTF_16_LE, 2, "\xff\xfe"},
	{UTF_16_BE, 2, "\xfe\xff"},
};

static enum encoding encoding_of(const struct buf *b, size_t *ret_mark)
{
	*ret_mark = 0;
	for (size_t i = 0; i < ARRAY_SIZE(marks); i++) {
		if (b->len < marks[i].len || memcmp(b->data, marks[i].bytes, marks[i].len) != 0)
			continue;
		*ret_mark = marks[i].len;
		return marks[i].encoding;
	}
	/* Without a mark: a text has no NUL, and these files begin with ASCII characters. */
	if (b->len >= 2 && b->len % 2 == 0 && !b->data[0] != !b->data[1])
		return b->data[0] ? UTF_16_LE : UTF_16_BE;
	return UTF_8;
}

static uint32_t unit_at(const char *p, bool big)
{
	const unsigned char *u = (const unsigned char *)p;

	return big ? (uint32_t)u[0] << 8 | u[1] : (uint32_t)u[1] << 8 | u[0];
}

static int from_utf16(struct buf *b, size_t mark, bool big, const char *name, struct err *err)
{
	/* two bytes of UTF-16 become at most three of UTF-8, and four become four */
	struct buf out = BUF_INIT(MAX(b->max, b->len / 2 * 3));
	char *to = buf_reserve(&out, b->len / 2 * 3);
	const char *end = b->data + b->len;
	bool broken = (b->len - mark) % 2 != 0;

	for (const char *p = b->data + mark; !broken && p < end; p += 2) {
		uint32_t c = unit_at(p, big);
		uint32_t next = end - p >= 4 ? unit_at(p + 2, big) : 0;

		if (c >= SURROGATES && c < SURROGATES_END) {
			broken = c >= SECOND_HALVES || next < SECOND_HALVES ||
				 next >= SURROGATES_END;
			c = 0x10000 + ((c - SURROGATES) << 10) + (next - SECOND_HALVES);
			p += 2;
		}
		if (!broken)
			out.len += text_put_char(to + out.len, c);
	}
	buf_wipe(b);
	if (broken) {
		buf_wipe(&out);
		return err_set(err, -EINVAL,
			"%s is damaged: it starts like UTF-16 but is not valid UTF-16", name);
	}
	out.data[out.len] = '\0';
	*b = out;
	return 0;
}

static void convert_line_ends(struct buf *b)
{
	char *to = b->data;

	for (const char *p = b->data, *end = p + b->len; p < end; p++) {
		if (*p == '\r' && p + 1 < end && p[1] == '\n')
			continue;
		*to++ = *p == '\r' ? '\n' : *p;
	}
	mem_wipe(to, (size_t)(b->data + b->len - to));
	b->len = (size_t)(to - b->data);
}

int textfile_decode(struct buf *b, const char *name, struct err *err)
{
	enum encoding encoding;
	size_t mark;
	int rc = 0;

	if (!b->len)
		return 0;
	encoding = encoding_of(b, &mark);
	if (encoding == UTF_32)
		return err_set(err, -EINVAL,
			"%s is in UTF-32; convert it: iconv -f UTF-32 -t UTF-8 FILE >NEW", name);
	if (encoding == UTF_8)
		buf_consume(b, mark);
	else
		rc = from_utf16(b, mark, encoding == UTF_16_BE, name, err);
	if (rc == 0 && b->len)
		convert_line_ends(b);
	return rc;
}

int textfile_read(const char *path, struct buf *b, struct err *err)
{
	int rc = file_read(path, b, err);

	return rc < 0 ? rc : textfile_decode(b, path, err);
}

int textfile_check(const struct buf *b, const char *name, struct err *err)
{
	unsigned line = 1;

	for (size_t at = 0; at < b->len;) {
		size_t len = text_char_len(b->data + at, b->len - at);

		if (!len)
			return err_set(err, -EINVAL,
				"%s: line %u: not UTF-8 (to convert from Latin-1: iconv -f latin1 "
				"-t utf-8)",
				name, line);
		line += b->data[at] == '\n';
		at += len;
	}
	return 0;
}
