#include "config.h"
#include "base/text.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/num.h"

bool text_eq(const char *a, const char *b)
{
	return a == b || (a && b && strcmp(a, b) == 0);
}

bool text_is_among(const char *s, const char *const *list)
{
	while (*list && !text_eq(s, *list))
		list++;
	return *list != NULL;
}

const char *text_after(const char *s, const char *prefix)
{
	size_t len = strlen(prefix);

	return strncmp(s, prefix, len) == 0 ? s + len : NULL;
}

bool text_starts(const char *s, const char *prefix)
{
	return text_after(s, prefix) != NULL;
}

char *text_take_word(char **rest, const char *blanks)
{
	char *word;

	do
		word = strsep(rest, blanks);
	while (word && !*word);
	return word;
}

const char *text_trim(const char *s, size_t *len)
{
	static const char blanks[] = {' ', '\t', '\r', '\n'};

	while (*len > 0 && memchr(blanks, s[*len - 1], sizeof(blanks)))
		(*len)--;
	while (*len > 0 && memchr(blanks, *s, sizeof(blanks))) {
		s++;
		(*len)--;
	}
	return s;
}

size_t text_char_len(const char *s, size_t left)
{
	const unsigned char *p = (const unsigned char *)s;
	unsigned char low = 0x80, high = 0xbf;
	size_t len;

	if (*p < 0x80)
		return 1;
	if (*p >= 0xc2 && *p <= 0xdf)
		len = 2;
	else if (*p >= 0xe0 && *p <= 0xef)
		len = 3;
	else if (*p >= 0xf0 && *p <= 0xf4)
		len = 4;
	else
		return 0;
	if (*p == 0xe0)
		low = 0xa0;
	else if (*p == 0xed)
		high = 0x9f;
	else if (*p == 0xf0)
		low = 0x90;
	else if (*p == 0xf4)
		high = 0x8f;
	if (left < len || p[1] < low || p[1] > high)
		return 0;
	for (size_t i = 2; i < len; i++)
		if ((p[i] & 0xc0) != 0x80)
			return 0;
	return len;
}

size_t text_next_char(const char *s, size_t len, uint32_t *ret_code)
{
	const size_t n = len ? text_char_len(s, len) : 0;
	uint32_t code = n ? (unsigned char)*s & (n == 1 ? 0x7fU : 0x7fU >> n) : TEXT_NOT_UTF8;

	for (size_t i = 1; i < n; i++)
		code = code << 6 | ((unsigned char)s[i] & 0x3f);
	if (ret_code)
		*ret_code = code;
	return len && !n ? 1 : n;
}

size_t text_count_chars(const char *s, size_t len)
{
	size_t n = 0;

	for (size_t i = 0; i < len; n++)
		i += text_next_char(s + i, len - i, NULL);
	return n;
}

size_t text_put_char(char dst[4], uint32_t code)
{
	static const unsigned char first[] = {0, 0xc0, 0xe0, 0xf0};
	size_t more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;

	dst[0] = (char)(first[more] | (code >> (6 * more)));
	for (size_t i = 1; i <= more; i++)
		dst[i] = (char)(0x80 | ((code >> (6 * (more - i))) & 0x3f));
	return more + 1;
}

void text_drop_partial_char(char *s)
{
	size_t len = strlen(s), at = len;

	/* moves back over at most three continuation bytes */
	while (at > 0 && len - at < 3 && ((unsigned char)s[at - 1] & 0xc0) == 0x80)
		at--;
	if (at > 0 && (unsigned char)s[at - 1] >= 0xc0 && !text_char_len(s + at - 1, len - at + 1))
		s[at - 1] = '\0';
}

bool text_char_printable(const char *s, size_t len)
{
	const unsigned char *p = (const unsigned char *)s;

	if (len == 1)
		return *p >= 0x20 && *p != 0x7f;
	if (len == 2) /* U+0080 to U+009F, and the Arabic letter mark U+061C */
		return !(p[0] == 0xc2 && p[1] <= 0x9f) && !(p[0] == 0xd8 && p[1] == 0x9c);
	if (len != 3 || p[0] != 0xe2)
		return true;
	if (p[1] == 0x80) /* U+200E, U+200F; U+2028 to U+202E */
		return !(p[2] == 0x8e || p[2] == 0x8f || (p[2] >= 0xa8 && p[2] <= 0xae));
	return !(p[1] == 0x81 && p[2] >= 0xa6 && p[2] <= 0xa9); /* U+2066 to U+2069 */
}

const char *text_printable(const char *s, size_t len, char dst[TEXT_PRINTABLE_MAX])
{
	size_t n = 0, cut = 0;

	for (size_t at = 0; at < len;) {
		size_t one = text_char_len(s + at, len - at);
		bool shown = one && text_char_printable(s + at, one);
		size_t room = shown ? one : 1;

		if (n + room > TEXT_PRINTABLE_MAX - 1) {
			memcpy(dst + cut, "...", 3);
			n = cut + 3;
			break;
		}
		memcpy(dst + n, shown ? s + at : "?", room);
		n += room;
		if (n <= TEXT_PRINTABLE_MAX - 4)
			cut = n;
		at += one ? one : 1;
	}
	dst[n] = '\0';
	return dst;
}

char *text_on_one_line(const char *lines)
{
	static const char between[] = " / ";
	char *line = xcalloc(strlen(lines) + 1, strlen(between)), *to = line;

	for (const char *c = lines; *c; c++) {
		if (*c == '\n')
			to = stpcpy(to, between);
		else
			*to++ = *c;
	}
	return line;
}

int text_host_port(const char *s, char **ret_host, int *ret_port)
{
	const char *host = s;
	const char *end;
	const char *port = NULL;
	int64_t v;

	if (*s == '[') {
		host = s + 1;
		end = strchr(host, ']');
		if (!end || (end[1] && end[1] != ':'))
			return -EINVAL;
		if (end[1])
			port = end + 2;
	} else {
		const char *colon = strchr(s, ':');

		end = s + strlen(s);
		if (colon && !strchr(colon + 1, ':')) {
			end = colon;
			port = colon + 1;
		}
	}
	if (end == host)
		return -EINVAL;
	if (port) {
		if (num_i64_range(port, 1, 65535, &v) < 0)
			return -EINVAL;
		*ret_port = (int)v;
	}
	*ret_host = xstrndup(host, (size_t)(end - host));
	return 0;
}
