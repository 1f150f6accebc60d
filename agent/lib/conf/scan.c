/*
 * Scans the text as libconfig's own scanner does: settings, texts in quotes, words, and both forms of comments. It
 * finds what libconfig handles badly:
 *
 * - A line that begins with @include makes libconfig open another file, and that can't be switched off. Such a line
 *   is refused everywhere, also in comments and texts, so it does not matter if both scanners agree on where a
 *   comment ends.
 * - A number that is too large becomes another number, another type, or a syntax error, depending on libconfig's
 *   version. So it is reported here and replaced by 0.
 * - A comment that is not closed hides the rest of the file.
 * - A missing quote is reported only where the next text ends.
 * - A name that is there twice ends the parsing, see scan_mark_names().
 */
#include "config.h"
#include "conf/scan.h"

#include <stdint.h>
#include <string.h>

#include "base/buf.h"
#include "base/num.h"
#include "base/text.h"
#include "conf/problem.h"

#define DIGITS	       "0123456789"
#define HEX_DIGITS     DIGITS "abcdefABCDEF"
#define LETTERS	       "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define BLANKS	       " \t\r\v\f"
#define NO_BREAK_SPACE "\xc2\xa0"
#define NUMBER_MAX     24 /* bytes of the longest number that may fit, with room to spare */

struct scan {
	const char *file;
	struct conf_problems *problems;
	struct scan_numbers *numbers;
	unsigned line;
	bool refused;
};

static bool number_fits(const char *digits, size_t len, bool hex, bool wide)
{
	char text[NUMBER_MAX];
	uint64_t max = wide ? INT64_MAX : INT32_MAX;
	uint64_t v = 0;

	while (len > 1 && *digits == '0') {
		digits++;
		len--;
	}
	if (len >= sizeof(text))
		return false;
	if (hex)
		return len <= (wide ? 15 : 7) || (len == (wide ? 16 : 8) && *digits < '8');
	memcpy(text, digits, len);
	text[len] = '\0';
	return num_u64(text, &v) == 0 && v <= max;
}

/* Reports the number between p and end, and replaces it by 0. */
static void scan_too_large(struct scan *scan, char *p, char *end)
{
	struct scan_numbers *numbers = scan->numbers;
	char shown[TEXT_PRINTABLE_MAX];

	problem_add(scan->problems, scan->file, scan->line,
		"'%s' is too large (expected at most 2147483647)",
		text_printable(p, (size_t)(end - p), shown));
	memset(p, '0', (size_t)(end - p));
	if (numbers->n < ARRAY_SIZE(numbers->line))
		numbers->line[numbers->n++] = scan->line;
}

/* Checks the number that begins at p, and returns its end. */
static char *scan_number(struct scan *scan, char *p)
{
	bool hex = p[0] == '0' && (p[1] == 'x' || p[1] == 'X');
	char *digits = p + (hex ? 2 : 0);
	size_t len = strspn(digits, hex ? HEX_DIGITS : DIGITS);
	char *end = digits + len;

	if (!hex && (*end == '.' || *end == 'e' || *end == 'E'))
		return end + strspn(end, DIGITS LETTERS ".+-");
	if (!number_fits(digits, len, hex, *end == 'L'))
		scan_too_large(scan, p, end);
	return end + strspn(end, "L");
}

/* Call it at the beginning of each line. */
static void check_include(struct scan *scan, const char *p)
{
	p += strspn(p, BLANKS);
	if (!text_starts(p, "@include"))
		return;
	problem_add(scan->problems, scan->file, scan->line,
		"@include is not supported (expected all options in one file)");
	scan->refused = true;
}

bool scan_text(
	char *text, const char *file, struct conf_problems *problems, struct scan_numbers *numbers)
{
	struct scan scan = {.file = file, .problems = problems, .numbers = numbers, .line = 1};
	enum { SETTINGS, QUOTES, LINE_COMMENT, COMMENT } where = SETTINGS;
	char *p = text;
	unsigned opened = 0; /* the line where a text or comment starts */

	check_include(&scan, p);
	while (*p) {
		char c = *p++;

		if (c == '\n') {
			if (where == QUOTES && opened == scan.line)
				problem_add(problems, file, opened,
					"unterminated string (expected \" on the same line)");
			scan.line++;
			check_include(&scan, p);
			if (where == LINE_COMMENT)
				where = SETTINGS;
		} else if (where == QUOTES) {
			if (c == '"')
				where = SETTINGS;
			else if (c == '\\' && *p && *p != '\n')
				p++;
		} else if (where == COMMENT) {
			if (c == '*' && *p == '/') {
				where = SETTINGS;
				p++;
			}
		} else if (where == LINE_COMMENT) {
			continue;
		} else if (text_starts(p - 1, NO_BREAK_SPACE)) {
			/* copied from a web page or a word processor */
			p[-1] = *p = ' ';
		} else if (c == '"') {
			where = QUOTES;
			opened = scan.line;
		} else if (c == '#' || (c == '/' && *p == '/')) {
			where = LINE_COMMENT;
		} else if (c == '/' && *p == '*') {
			where = COMMENT;
			opened = scan.line;
			p++;
		} else if (strchr(LETTERS "*", c)) {
			p += strspn(p, LETTERS DIGITS "-_*");
		} else if (strchr(DIGITS, c)) {
			p = scan_number(&scan, p - 1);
		}
	}
	if (where == COMMENT)
		problem_add(problems, file, opened, "unterminated comment (expected */)");
	return !scan.refused;
}

/* A mark is a number between two '*'. libconfig allows '*' in names, and no option has one. */
const char *scan_plain_name(const char *name)
{
	const char *end = *name == '*' ? name + 1 + strspn(name + 1, DIGITS) : name;

	return end > name + 1 && *end == '*' ? scan_plain_name(end + 1) : name;
}

/* Copies the text between p and end, with a mark before each name of a setting. False: there is none. */
static bool mark_line(struct buf *out, const char *p, const char *end, unsigned *count)
{
	unsigned before = *count;
	bool quoted = false;
	int rc = 0;

	while (p < end && rc == 0) {
		size_t word = strspn(p, LETTERS DIGITS "-_*");
		size_t len = word ? word : 1;

		if (!word && *p == '\\' && quoted && p + 1 < end)
			len = 2;
		else if (!word && *p == '"')
			quoted = !quoted;
		else if (word && !quoted && strchr(LETTERS "*", *p) &&
			 strchr(":=", p[word + strspn(p + word, BLANKS)]))
			rc = buf_printf(out, "*%u*", ++*count);
		if (rc == 0)
			rc = buf_add(out, p, len);
		p += len;
	}
	return rc == 0 && *count > before;
}

const char *scan_line(const char *text, unsigned line)
{
	for (; line > 1 && *text; line--) {
		text += strcspn(text, "\n");
		text += *text ? 1 : 0;
	}
	return text;
}

char *scan_mark_names(const char *text, unsigned line, unsigned *count)
{
	CLEANUP(buf_done) struct buf out = BUF_INIT(8 * CONF_FILE_MAX);
	const char *p = scan_line(text, line);
	const char *end = p + strcspn(p, "\n");

	if (buf_add(&out, text, (size_t)(p - text)) < 0 || !mark_line(&out, p, end, count) ||
		buf_str(&out, end) < 0)
		return NULL;
	return buf_take(&out);
}
