#include "config.h"
#include "wire/service_cfg.h"

#include <errno.h>
#include <string.h>
#include <strings.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"

#define BLANKS	    " \t"
#define SOCKET_MODE 0666 /* confluent's default */
#define FILE_MAX    ((size_t)1 << 20)

bool service_line_next(struct service_line *line)
{
	const char *text = line->text + line->len;
	const size_t indent = strspn(text, BLANKS);
	size_t len = strcspn(text, "\r\n");

	if (text[len] == '\r')
		len++;
	if (text[len] == '\n')
		len++;
	line->text = text;
	line->len = len;
	line->content = text + indent;
	if (!*line->content || strchr("#;\r\n", *line->content)) {
		line->kind = SERVICE_COMMENT;
	} else if (line->option && indent > line->option_indent) {
		line->kind = SERVICE_CONTINUATION;
	} else if (*line->content == '[') {
		line->kind = SERVICE_HEADER;
		line->header = line->content;
		line->option = NULL;
	} else {
		line->kind = SERVICE_OPTION;
		line->option = line->content;
		line->option_indent = indent;
	}
	return len > 0;
}

bool service_line_sets(const struct service_line *line, const char *header, const char *option)
{
	const char *rest;

	if (line->kind == SERVICE_COMMENT || !line->header || !line->option)
		return false;
	if (!text_starts(line->header, header) ||
		strncasecmp(line->option, option, strlen(option)) != 0)
		return false;
	rest = line->option + strlen(option);
	rest += strspn(rest, BLANKS);
	return *rest == '=' || *rest == ':';
}

static char *service_cfg_find(const char *text, const char *header, const char *option)
{
	CLEANUP(buf_done) struct buf value = BUF_INIT(FILE_MAX);
	struct service_line line = {.text = text};
	bool found = false;

	while (service_line_next(&line) && !(found && line.kind == SERVICE_OPTION)) {
		const char *part = line.content;
		size_t len;

		if (!service_line_sets(&line, header, option))
			continue;
		if (line.kind == SERVICE_OPTION)
			part += strcspn(part, "=:") + 1;
		len = strcspn(part, "\r\n");
		part = text_trim(part, &len);
		/* The value is shorter than its file. */
		(void)buf_printf(&value, "%s%.*s", found ? " " : "", (int)len, part);
		found = true;
	}
	return found ? xstrdup(buf_cstr(&value)) : NULL;
}

int service_cfg_read(
	const char *folder, const char *header, const char *option, char **ret, struct err *err)
{
	CLEANUP(freep) char *path = file_join(folder, SERVICE_CFG);
	CLEANUP(buf_done) struct buf file = BUF_INIT(FILE_MAX);
	struct err why = {""};
	const int rc = file_read(path, &file, &why);
	const char *text = buf_cstr(&file);

	if (rc < 0 && rc != -ENOENT)
		return err_set(err, rc, "%s", why.text);
	if (strlen(text) != file.len || text_starts(text, "\xef\xbb\xbf"))
		return err_set(err, -EINVAL,
			"%s has a NUL byte or a byte order mark: save it as plain UTF-8", path);
	*ret = service_cfg_find(text, header, option);
	if (!*ret)
		*ret = service_cfg_find(text, "[DEFAULT]", option);
	return 0;
}

int service_cfg_read_logs(const char *folder, char **ret, struct err *err)
{
	CLEANUP(freep) char *path = NULL;
	char shown[TEXT_PRINTABLE_MAX];
	const int rc = service_cfg_read(folder, "[globals]", "logdirectory", &path, err);

	if (rc < 0)
		return rc;
	/* Confluent would interpolate a percent sign. */
	if (!path || (*path == '/' && !strchr(path, '%'))) {
		*ret = TAKE(path);
		return 0;
	}
	return err_set(err, -EINVAL,
		"invalid logdirectory '%s' in %s/" SERVICE_CFG ": use an absolute path without %%",
		text_printable(path, strlen(path), shown), folder);
}

/* As in confluent, a value that begins with 0 is octal, and any other is like "rw-rw----". False: it is invalid. */
static bool parse_mode(const char *text, mode_t *ret)
{
	static const char rights[] = "xwr";
	const char *digits = text + (strncasecmp(text, "0o", 2) == 0 ? 2 : 0);

	*ret = 0;
	if (*text == '0') {
		const size_t n = strspn(digits, "01234567");

		for (size_t i = 0; i < n; i++)
			*ret = (*ret * 8 + (mode_t)(digits[i] - '0')) & 0777;
		return n > 0 && !digits[n];
	}
	for (int i = 0; i < 9 && text[i]; i++) {
		const char *right = strchr(rights, text[i]);
		const int shift = 3 * (2 - i / 3);

		if (right)
			*ret |= 1u << (shift + (right - rights));
	}
	return true;
}

int service_cfg_read_socket(const char *folder, mode_t *ret_mode, char **ret_group, struct err *err)
{
	CLEANUP(freep) char *text = NULL;
	const int rc = service_cfg_read(folder, "[socket]", "bindperms", &text, err);
	mode_t mode = 0;

	if (rc < 0)
		return rc;
	if (text && !parse_mode(text, &mode)) {
		char shown[TEXT_PRINTABLE_MAX];

		return err_set(err, -EINVAL,
			"invalid bindperms '%s' in %s/" SERVICE_CFG ": use a mode such as 0660",
			text_printable(text, strlen(text), shown), folder);
	}
	*ret_mode = mode ? mode : SOCKET_MODE;
	return service_cfg_read(folder, "[socket]", "bindgroup", ret_group, err);
}
