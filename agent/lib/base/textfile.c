#include "config.h"
#include "base/textfile.h"

#include <errno.h>
#include <iconv.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"

struct mark {
	const char *encoding;
	size_t len;
	const char *bytes;
};

/* UTF-32 comes first, because its little-endian mark begins with that of UTF-16. */
static const struct mark marks[] = {
	{"UTF-32LE", 4, "\xff\xfe\0\0"},
	{"UTF-32BE", 4, "\0\0\xfe\xff"},
	{"UTF-8", 3, "\xef\xbb\xbf"},
	{"UTF-16LE", 2, "\xff\xfe"},
	{"UTF-16BE", 2, "\xfe\xff"},
};

/* Returns the byte-order mark that the text begins with. A text without one is UTF-8. */
static const struct mark *find_mark(const struct buf *b)
{
	static const struct mark none = {"UTF-8", 0, ""};

	for (const struct mark *mark = marks; mark < marks + ARRAY_SIZE(marks); mark++) {
		if (b->len >= mark->len && memcmp(b->data, mark->bytes, mark->len) == 0)
			return mark;
	}
	return &none;
}

static int convert(struct buf *b, const char *encoding, const char *name, struct err *err)
{
	/* Two bytes become at most three of UTF-8, and four become four. */
	size_t room = b->len / 2 * 3, left = b->len;
	struct buf out = BUF_INIT(MAX(b->max, room));
	const iconv_t converter = iconv_open("UTF-8", encoding);
	char *from = b->data, *to;
	bool damaged;

	if (converter == (iconv_t)-1)
		return err_errno(err, -errno, "cannot convert %s from %s", name, encoding);
	to = buf_reserve(&out, room);
	damaged = iconv(converter, &from, &left, &to, &room) == (size_t)-1;
	iconv_close(converter);
	out.len = (size_t)(to - out.data);
	*to = '\0';
	buf_wipe(b);
	*b = out;
	if (!damaged)
		return 0;
	buf_wipe(b);
	return err_set(err, -EINVAL, "%s is damaged: it starts like %.6s but is not valid %.6s",
		name, encoding, encoding);
}

static int refuse_nul(const struct buf *b, const char *name, struct err *err)
{
	const char *nul = memchr(b->data, '\0', b->len);
	unsigned line = 1;

	if (!nul)
		return 0;
	for (const char *p = b->data; p < nul; p++)
		line += *p == '\n';
	return err_set(err, -EINVAL,
		"%s: line %u: contains a NUL byte, as UTF-16 without a byte-order mark does: save "
		"it as UTF-8",
		name, line);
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
	const struct mark *mark = find_mark(b);
	int rc = 0;

	if (mark->len)
		buf_consume(b, mark->len);
	if (b->len && !text_eq(mark->encoding, "UTF-8"))
		rc = convert(b, mark->encoding, name, err);
	if (rc < 0 || !b->len)
		return rc;
	convert_line_ends(b);
	return refuse_nul(b, name, err);
}

int textfile_read(const char *path, struct buf *b, struct err *err)
{
	int rc = file_read(path, b, err);

	return rc < 0 ? rc : textfile_decode(b, path, err);
}

int textfile_read_stream(
	FILE *in, enum textfile_extent extent, const char *name, struct buf *b, struct err *err)
{
	int c;

	while ((c = getc(in)) != EOF) {
		const char byte = (char)c;

		if (buf_add(b, &byte, 1) < 0)
			return err_set(err, -EMSGSIZE, "%s is larger than %zu bytes", name, b->max);
		if (c == '\n' && extent == TEXTFILE_LINE &&
			text_eq(find_mark(b)->encoding, "UTF-8"))
			break;
	}
	if (ferror(in))
		return err_errno(err, -EIO, "%s", name);
	return textfile_decode(b, name, err);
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

static const struct lookalike {
	uint32_t first, last;
	const char *what;
} lookalikes[] = {
	{0x0001, 0x001f, "a control character"},
	{0x007f, 0x009f, "a control character"},
	{0x00a0, 0x00a0, "a special space"},
	{0x00ab, 0x00ab, "a typographic quotation mark"},
	{0x00ad, 0x00ad, "an invisible character"},
	{0x00bb, 0x00bb, "a typographic quotation mark"},
	{0x034f, 0x034f, "an invisible character"},
	{0x061c, 0x061c, "an invisible character"},
	{0x115f, 0x1160, "a special space"},
	{0x1680, 0x1680, "a special space"},
	{0x180e, 0x180e, "an invisible character"},
	{0x2000, 0x200a, "a special space"},
	{0x200b, 0x200f, "an invisible character"},
	{0x2018, 0x201f, "a typographic quotation mark"},
	{0x2028, 0x202e, "an invisible character"},
	{0x202f, 0x202f, "a special space"},
	{0x205f, 0x205f, "a special space"},
	{0x2060, 0x206f, "an invisible character"},
	{0x2800, 0x2800, "a special space"},
	{0x3000, 0x3000, "a special space"},
	{0x3164, 0x3164, "a special space"},
	{0xfeff, 0xfeff, "an invisible character"},
	{0xffa0, 0xffa0, "a special space"},
};

int textfile_check_unquoted(uint32_t code, struct err *err)
{
	for (const struct lookalike *l = lookalikes; l < lookalikes + ARRAY_SIZE(lookalikes); l++) {
		if (l->first <= code && code <= l->last)
			return err_set(err, -EINVAL,
				"U+%04X is %s: replace it, or put the value in straight quotes",
				(unsigned)code, l->what);
	}
	return 0;
}
