#include "config.h"
#include "events/hooks_output.h"

#include <stdbool.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"

struct line {
	const char *at;
	size_t len;
};

/* The line that ends at *end, which moves to the end of the one before it. */
static struct line line_before(const char *output, size_t *end)
{
	const char *before = *end ? memrchr(output, '\n', *end) : NULL;
	size_t begin = before ? (size_t)(before - output) + 1 : 0;
	struct line line = {output + begin, *end - begin};

	*end = before ? begin - 1 : 0;
	line.at = text_trim(line.at, &line.len);
	return line;
}

static void hooks_output_add_line(struct buf *b, const struct line *line)
{
	size_t at = line->len > HOOKS_LINE_MAX ? line->len - HOOKS_LINE_MAX : 0;
	int rc = at ? buf_str(b, "...") : 0;

	/* not in the middle of a character */
	while (at && at < line->len && (line->at[at] & 0xc0) == 0x80)
		at++;
	while (rc == 0 && at < line->len) {
		size_t len = text_char_len(line->at + at, line->len - at);
		bool shown = len && text_char_printable(line->at + at, len);

		rc = shown ? buf_add(b, line->at + at, len) : buf_str(b, "?");
		at += len ? len : 1;
	}
	if (rc < 0)
		abort();
}

char *hooks_last_lines(const char *output, size_t len)
{
	struct line lines[HOOKS_LINES];
	size_t n = 0;
	struct buf b;

	while (len && n < HOOKS_LINES) {
		lines[n] = line_before(output, &len);
		if (lines[n].len)
			n++;
	}
	buf_init(&b, (size_t)HOOKS_LINES * (HOOKS_LINE_MAX + 4));
	while (n--) {
		hooks_output_add_line(&b, &lines[n]);
		if (n && buf_str(&b, "\n") < 0)
			abort();
	}
	return b.data ? buf_take(&b) : xstrdup("");
}
