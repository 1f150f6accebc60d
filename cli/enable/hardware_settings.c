#include "config.h"
#include "cli/enable/hardware_settings.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "wire/confluent_folder.h"
#include "wire/service_cfg.h"

#define SECTION	 "[socket]"
#define BEGIN	 "# Set by 'collective hardware enable', until 'collective hardware disable':"
#define END	 "# End of the lines set by 'collective hardware enable'."
#define REPLACED "#collective# "
#define BLANKS	 " \t"

/* The next line that is neither empty nor a comment; "" if there is none. */
static const char *settings_next(struct service_line line)
{
	while (service_line_next(&line)) {
		if (line.kind != SERVICE_COMMENT)
			break;
	}
	return line.text;
}

/* Confluent refuses a section that has an option twice. */
static bool settings_is_replaced(const struct service_line *line)
{
	return service_line_sets(line, SECTION, "bindhost") ||
	       service_line_sets(line, SECTION, "bindport");
}

/* Neither text can exceed the limit of the buffer. */
static void settings_add(struct buf *b, const char *text, size_t len)
{
	(void)buf_add(b, text, len);
}

/* The lines are indented like `next`, which follows them, so that it does not continue their value. */
static void settings_add_block(
	struct buf *b, const char *next, int port, bool section, const char *eol)
{
	int indent = (int)strspn(next, BLANKS);

	if (b->len > 0 && b->data[b->len - 1] != '\n')
		settings_add(b, eol, strlen(eol));
	(void)buf_printf(b,
		BEGIN "%s%s%s%.*sbindhost = " CONFLUENT_BINDHOST "%s%.*sbindport = %d%s" END "%s",
		eol, section ? SECTION : "", section ? eol : "", indent, next, eol, indent, next,
		port, eol, eol);
}

char *hardware_settings_apply(const char *text, int port)
{
	CLEANUP(freep) char *plain = hardware_settings_undo(text);
	const char *eol = strstr(plain, "\r\n") ? "\r\n" : "\n";
	struct buf b = BUF_INIT(SIZE_MAX / 2);
	struct service_line line = {.text = plain};
	bool found = false;

	while (service_line_next(&line)) {
		if (settings_is_replaced(&line))
			settings_add(&b, REPLACED, strlen(REPLACED));
		settings_add(&b, line.text, line.len);
		if (line.kind == SERVICE_HEADER && text_starts(line.content, SECTION) && !found) {
			settings_add_block(&b, settings_next(line), port, false, eol);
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
	struct service_line line = {.text = text}, header = {0};
	bool inside = false;

	while (service_line_next(&line)) {
		const size_t mark = text_starts(line.text, REPLACED) ? strlen(REPLACED) : 0;

		if (text_starts(line.text, BEGIN) || text_starts(line.text, END)) {
			inside = text_starts(line.text, BEGIN);
		} else if (inside && text_starts(line.text, SECTION)) {
			header = line;
		} else if (!inside || !settings_is_replaced(&line)) {
			/* Options that were added to the section since need its header. */
			if (header.text && line.kind != SERVICE_COMMENT) {
				settings_add(
					&b, header.text, *line.content == '[' ? 0 : header.len);
				header.text = NULL;
			}
			settings_add(&b, line.text + mark, line.len - mark);
		}
	}
	return xstrdup(buf_cstr(&b));
}

/* /var/run is a link, and /run/confluent exists only while a service has it. So the folder above it is resolved. */
static bool settings_path_is_hidden(const char *path)
{
	static const char name[] = "/confluent";

	for (const char *at = strstr(path, name); at; at = strstr(at + 1, name)) {
		CLEANUP(freep) char *above = xstrndup(path, (size_t)(at - path));
		CLEANUP(freep) char *real = realpath(above, NULL);
		const char next = at[strlen(name)];

		if (real && text_eq(real, RUNDIR) && (next == '/' || next == '\0'))
			return true;
	}
	return false;
}

const char *hardware_settings_hidden(const char *folder)
{
	static const struct {
		const char *section, *option, *remedy;
	} paths[] = {
		{"[http]", "bindhost",
			"Set bindhost in [http] to 127.0.0.1 or to a socket in another folder, and "
			"point the web server at it"},
		{"[globals]", "logdirectory", "Set logdirectory in [globals] to another folder"},
		{"[security]", "externalcfgkey",
			"Move the file of externalcfgkey in [security] to another folder"},
	};

	for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
		CLEANUP(freep) char *path = NULL;

		/* The step that edits the file reports if it can't be read. */
		if (service_cfg_read(folder, paths[i].section, paths[i].option, &path, NULL) == 0 &&
			path && settings_path_is_hidden(path))
			return paths[i].remedy;
	}
	return NULL;
}
