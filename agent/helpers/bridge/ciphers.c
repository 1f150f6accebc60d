#include "config.h"
#include "bridge/ciphers.h"

#include <errno.h>
#include <stdint.h>
#include <string.h>
#include <strings.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/tls.h"

#define OPTION	     "cipher_list"
#define DEFAULT_LIST "ECDHE+AESGCM"
#define SETTINGS_MAX ((size_t)1 << 20)

/* Returns the value if the line sets the option, else NULL. */
static const char *ciphers_value(const char *line)
{
	if (strncasecmp(line, OPTION, strlen(OPTION)) != 0)
		return NULL;
	line += strlen(OPTION);
	line += strspn(line, " \t");
	if (*line != '=' && *line != ':')
		return NULL;
	return line + 1 + strspn(line + 1, " \t");
}

/* Appends the option's value in a section, in the syntax of Python's configparser: a line that is indented more than an
 * option continues its value. Returns 1, or 0 if the section lacks the option. */
static int ciphers_find(const char *text, const char *section, struct buf *list)
{
	CLEANUP(freep) char *copy = xstrdup(text);
	char *rest = copy;
	const char *line;
	size_t option_indent = SIZE_MAX;
	bool inside = false, found = false;
	int rc = 0;

	while (rc == 0 && (line = strsep(&rest, "\r\n"))) {
		size_t indent = strspn(line, " \t"), len = strlen(line);
		const char *start = text_trim(line, &len);
		CLEANUP(freep) char *trimmed = xstrndup(start, len);

		if (!*trimmed || *trimmed == '#' || *trimmed == ';')
			continue;
		if (indent > option_indent) {
			if (found)
				rc = buf_printf(list, " %s", trimmed);
		} else if (found) {
			break;
		} else if (*trimmed == '[') {
			inside = text_starts(trimmed, section);
			option_indent = SIZE_MAX;
		} else {
			option_indent = indent;
			found = inside && ciphers_value(trimmed);
			if (found)
				rc = buf_str(list, ciphers_value(trimmed));
		}
	}
	return rc < 0 ? rc : found;
}

int ciphers_apply(struct tls *tls, const char *folder, struct err *err)
{
	CLEANUP(freep) char *path = file_join(folder, "service.cfg");
	CLEANUP(buf_done) struct buf file = BUF_INIT(SETTINGS_MAX);
	CLEANUP(buf_done) struct buf list = BUF_INIT(SETTINGS_MAX);
	char shown[TEXT_PRINTABLE_MAX];
	struct err why = {""};
	const char *text;
	int rc = file_read(path, &file, &why);

	if (rc < 0 && rc != -ENOENT)
		return err_set(err, rc, "%s", why.text);
	text = buf_cstr(&file);
	if (strlen(text) != file.len || text_starts(text, "\xef\xbb\xbf"))
		return err_set(err, -EINVAL,
			"%s has a NUL byte or a byte order mark: save it as plain UTF-8", path);
	rc = ciphers_find(text, "[security]", &list);
	if (rc == 0)
		rc = ciphers_find(text, "[DEFAULT]", &list);
	if (rc < 0)
		return err_errno(err, rc, "cannot read " OPTION " in %s", path);
	if (rc == 0)
		return tls_restrict_ciphers(tls, DEFAULT_LIST, err);
	rc = tls_restrict_ciphers(tls, buf_cstr(&list), &why);
	if (rc == 0)
		return 0;
	return err_set(err, rc, "invalid " OPTION " '%s' in %s: %s",
		text_printable(buf_cstr(&list), list.len, shown), path, why.text);
}
