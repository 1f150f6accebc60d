/*
 * Python's configparser reads the file: names of options ignore case and end with '=' or ':', a name may occur only
 * once in a section, and a line that is indented deeper than an option continues its value.
 */
#include "config.h"
#include "cli/enable/hardware_settings.h"

#include <stdint.h>
#include <string.h>
#include <strings.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"

#define SECTION	 "[socket]"
#define BEGIN	 "# Set by 'collective hardware enable', until 'collective hardware disable':"
#define END	 "# End of the lines set by 'collective hardware enable'."
#define REPLACED "#collective# "
#define BLANKS	 " \t"

static size_t settings_line_len(const char *line)
{
	size_t len = strcspn(line, "\n");

	return line[len] ? len + 1 : len;
}

static const char *settings_content(const char *line)
{
	return line + strspn(line, BLANKS);
}

static bool settings_is_comment(const char *line)
{
	return strchr("#;\r\n", *settings_content(line)) != NULL;
}

/* The first line from here on that is neither empty nor a comment; "" if there is none. */
static const char *settings_next(const char *line)
{
	while (*line && settings_is_comment(line))
		line += settings_line_len(line);
	return line;
}

static bool settings_is_replaced(const char *content)
{
	size_t len = strlen("bindhost");
	const char *rest;

	if (strncasecmp(content, "bindhost", len) != 0 &&
		strncasecmp(content, "bindport", len) != 0)
		return false;
	rest = settings_content(content + len);
	return *rest == '=' || *rest == ':';
}

/* Neither text can exceed the limit of the buffer. */
static void settings_add(struct buf *b, const char *text, size_t len)
{
	(void)!buf_add(b, text, len);
}

/* The lines are indented like `next`, which follows them, so that it does not continue their value. */
static void settings_add_block(
	struct buf *b, const char *next, int port, bool section, const char *eol)
{
	int indent = (int)strspn(next, BLANKS);

	if (b->len > 0 && b->data[b->len - 1] != '\n')
		settings_add(b, eol, strlen(eol));
	(void)!buf_printf(b,
		BEGIN "%s%s%s%.*sbindhost = ::ffff:127.0.0.1%s%.*sbindport = %d%s" END "%s", eol,
		section ? SECTION : "", section ? eol : "", indent, next, eol, indent, next, port,
		eol, eol);
}

char *hardware_settings_apply(const char *text, int port)
{
	CLEANUP(freep) char *plain = hardware_settings_undo(text);
	const char *eol = strstr(plain, "\r\n") ? "\r\n" : "\n";
	struct buf b = BUF_INIT(SIZE_MAX / 2);
	bool inside = false, found = false, replaced = false;
	size_t option_indent = SIZE_MAX;

	for (const char *line = plain; *line; line += settings_line_len(line)) {
		const char *content = settings_content(line);
		size_t indent = (size_t)(content - line), len = settings_line_len(line);
		bool comment = settings_is_comment(line), header = false;

		if (!comment && indent <= option_indent) {
			header = *content == '[';
			inside = header ? text_starts(content, SECTION) : inside;
			replaced = inside && settings_is_replaced(content);
			option_indent = header ? SIZE_MAX : indent;
		}
		if (replaced && !comment)
			settings_add(&b, REPLACED, strlen(REPLACED));
		settings_add(&b, line, len);
		if (header && inside && !found) {
			settings_add_block(&b, settings_next(line + len), port, false, eol);
			found = true;
		}
	}
	if (!found)
		settings_add_block(&b, "", port, true, eol);
	return buf_take(&b);
}

char *hardware_settings_undo(const char *text)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(SIZE_MAX / 2);
	const char *header = NULL;
	bool inside = false;

	for (const char *line = text; *line; line += settings_line_len(line)) {
		const char *content = settings_content(line), *former = text_after(line, REPLACED);

		if (text_starts(line, BEGIN) || text_starts(line, END)) {
			inside = text_starts(line, BEGIN);
		} else if (inside && text_starts(line, SECTION)) {
			header = line;
		} else if (!inside || !settings_is_replaced(content)) {
			/* options that were added to the section since need its header */
			if (header && !settings_is_comment(line)) {
				settings_add(&b, header,
					*content == '[' ? 0 : settings_line_len(header));
				header = NULL;
			}
			settings_add(&b, former ? former : line,
				settings_line_len(former ? former : line));
		}
	}
	return xstrdup(buf_cstr(&b));
}
