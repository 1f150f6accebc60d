#include "config.h"
#include "check/web_config.h"

#include <glob.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/textfile.h"
#include "base/unit.h"
#include "conf/conf.h"
#include "identity/address.h"

#define FILE_MAX	   ((size_t)1 << 20)
#define ADDRESS_CHARACTERS "0123456789abcdefABCDEF.:"

/* The files that the packages of Enterprise Linux, SLES and Debian include. */
#define FILES                                                                                      \
	"{httpd/conf/httpd.conf,apache2/{apache2,httpd}.conf,nginx/nginx.conf,"                    \
	"{httpd,apache2,nginx}/{conf.d,conf-enabled,default.d,vhosts.d}/*.conf,"                   \
	"{apache2,nginx}/sites-enabled/*}"

static void web_config_parse_line(struct floating *found, const char *line)
{
	CLEANUP(freep) char *last = NULL;
	const char *at = strstr(line, "deploy_server");

	while (at && *(at += strcspn(at, ADDRESS_CHARACTERS))) {
		CLEANUP(freep) char *word = xstrndup(at, strspn(at, ADDRESS_CHARACTERS));

		at += strlen(word);
		if (!conf_is_ip(word))
			continue;
		if (last && !address_is_here(last))
			return;
		free(last);
		last = TAKE(word);
	}
	if (last)
		floating_add(found, last);
}

static void web_config_parse_file(struct floating *found, const char *path)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(FILE_MAX);

	if (textfile_read(path, &text, NULL) < 0)
		return;
	for (char *rest = text.data; rest;) {
		char *line = strsep(&rest, "\n");

		/* A substitution may have "#" as its delimiter, which begins no comment. */
		for (char *c = line; *c; c++) {
			if (*c == '#' &&
				(c == line || c[-1] == ' ' || c[-1] == '\t' || c[-1] == ';')) {
				*c = '\0';
				break;
			}
		}
		web_config_parse_line(found, line);
	}
}

/* path: below /etc, so it begins with the name of its web server. If none runs, any may be the one that is meant. */
static bool web_config_is_leftover(const char *root, const char *path)
{
	CLEANUP(freep) char *unit = xasprintf("%.*s.service", (int)strcspn(path, "/"), path);

	return unit_is_unused(root, unit) && (unit_is_running(root, "httpd.service") ||
						     unit_is_running(root, "apache2.service") ||
						     unit_is_running(root, "nginx.service"));
}

void web_config_read(struct floating *ret, const char *root)
{
	CLEANUP(freep) char *etc = xasprintf("%s/etc/", root);
	CLEANUP(freep) char *pattern = xasprintf("%s" FILES, etc);
	glob_t files = {0};

	*ret = (struct floating){.n = 0};
	if (glob(pattern, GLOB_BRACE, NULL, &files) == 0) {
		for (size_t i = 0; i < files.gl_pathc; i++) {
			if (!web_config_is_leftover(root, files.gl_pathv[i] + strlen(etc)))
				web_config_parse_file(ret, files.gl_pathv[i]);
		}
	}
	globfree(&files);
}
