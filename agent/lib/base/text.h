/*
 * Comparing and splitting texts, and making text from outside safe to show on a terminal.
 */
#ifndef BASE_TEXT_H
#define BASE_TEXT_H

#include <stddef.h>
#include <stdint.h>

/* ASCII only, whatever the locale: any other byte is no digit or letter, and text_lower() returns
 * it unchanged. */
static inline bool text_is_digit(char c)
{
	return c >= '0' && c <= '9';
}

static inline bool text_is_letter(char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static inline bool text_is_alnum(char c)
{
	return text_is_letter(c) || text_is_digit(c);
}

static inline char text_lower(char c)
{
	return c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
}

/* In place. Returns s. */
static inline char *text_lower_all(char *s, size_t len)
{
	for (size_t i = 0; i < len; i++)
		s[i] = text_lower(s[i]);
	return s;
}

bool text_eq(const char *a, const char *b);		    /* NULL equals only NULL */
bool text_is_among(const char *s, const char *const *list); /* the list ends with NULL */
bool text_starts(const char *s, const char *prefix);
/* The part of s after prefix; NULL: s does not begin with prefix. */
const char *text_after(const char *s, const char *prefix);

/* Strips blanks and line ends on both sides of s. *len is the length of s, then that of the
 * result. */
const char *text_trim(const char *s, size_t *len);
/* Terminates the next word in place, and moves *rest behind it. NULL: only blanks are left. */
char *text_take_word(char **rest, const char *blanks);

/* The length of the UTF-8 character at the beginning of s, of which left bytes (at least one)
 * remain. 0: no valid character (RFC 3629: shortest form only, no surrogates, nothing above
 * U+10FFFF). */
size_t text_char_len(const char *s, size_t left);
/* Decodes the first character, and returns its length in bytes; 0 if len is 0. A byte that is not UTF-8 counts as one
 * character, whose code is TEXT_NOT_UTF8. ret_code may be NULL. */
#define TEXT_NOT_UTF8 UINT32_MAX
size_t text_next_char(const char *s, size_t len, uint32_t *ret_code);
size_t text_count_chars(const char *s, size_t len);
/* Writes the character with that code, which must be valid, as UTF-8. Returns its length. */
size_t text_put_char(char dst[4], uint32_t code);
/* Removes an incomplete character from the end of a text that was cut. */
void text_drop_partial_char(char *s);

/* True if the UTF-8 character at s, of len bytes, may be printed as it is: it is no control
 * character, ends no line (U+2028, U+2029) and does not change the direction of the text around
 * it. */
bool text_char_printable(const char *s, size_t len);

/* Copies a text so that an answer, which must be UTF-8, can quote it: each character that
 * text_char_printable() refuses, and each byte that is not UTF-8, becomes '?'. A text that does not fit
 * is cut between two characters and ends with "...". */
#define TEXT_PRINTABLE_MAX 128
const char *text_printable(const char *s, size_t len, char dst[TEXT_PRINTABLE_MAX]);

/* Joins lines with " / ". New. */
char *text_on_one_line(const char *lines);

/* Splits "host", "host:port", "[v6]:port" or a bare v6 address; -EINVAL for anything else.
 * *ret_host is new; *ret_port is unchanged if s has no port. */
int text_host_port(const char *s, char **ret_host, int *ret_port);

#endif
