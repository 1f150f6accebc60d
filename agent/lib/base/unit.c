#include "config.h"
#include "base/unit.h"

#include <errno.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"

/* What is enabled in /run does not outlast a boot. */
#define LASTING_FOLDERS "{/etc,/usr/local/lib,/usr/lib,/lib}/systemd/system"

static bool any_file_matches(const char *pattern)
{
	glob_t found = {0};
	int rc = glob(pattern, GLOB_BRACE | GLOB_NOSORT, NULL, &found);

	globfree(&found);
	return rc != GLOB_NOMATCH;
}

bool unit_is_running(const char *root, const char *name)
{
	CLEANUP(freep) char *path = xasprintf("%s/run/systemd/units/invocation:%s", root, name);
	struct stat st;

	return lstat(path, &st) == 0;
}

bool unit_is_enabled(const char *root, const char *name)
{
	CLEANUP(freep)
	char *usual = xasprintf("%s" UNIT_LOCAL_FOLDER "/multi-user.target.wants/%s", root, name);
	CLEANUP(freep)
	char *pattern = xasprintf("%s" LASTING_FOLDERS "/*.{wants,requires}/%s", root, name);

	return file_exists(usual) || any_file_matches(pattern);
}

/* A link to /dev/null masks a unit, and so does an empty file. */
bool unit_is_masked(const char *root, const char *name)
{
	CLEANUP(freep) char *path = xasprintf("%s" UNIT_LOCAL_FOLDER "/%s", root, name);
	struct stat st;

	return stat(path, &st) == 0 && st.st_size == 0;
}

bool unit_is_unused(const char *root, const char *name)
{
	CLEANUP(freep) char *pattern = xasprintf("%s" LASTING_FOLDERS "/%s", root, name);

	if (unit_is_running(root, name) || !any_file_matches(pattern))
		return false;
	return unit_is_masked(root, name) || !unit_is_enabled(root, name);
}

/* ---- settings ---- */

/* A file in a later folder replaces one of the same name in an earlier folder. */
#define FOLDERS	 "{/lib,/usr/lib,/usr/local/lib,/run,/etc}/systemd/system"
#define UNIT_MAX ((size_t)64 << 10)

/* Returns the last value of the key in the file, or NULL. The caller frees it. */
static char *read_value(const char *path, const char *key)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(UNIT_MAX);
	char *last = NULL;

	if (file_read(path, &text, NULL) < 0)
		return NULL;
	for (char *rest = text.data; rest;) {
		char *value = strsep(&rest, "\n");
		char *name = strsep(&value, "=");
		const char *trimmed;
		size_t len;

		if (!value || !text_eq(text_take_word(&name, " \t"), key))
			continue;
		len = strlen(value);
		trimmed = text_trim(value, &len);
		free(last);
		last = xstrndup(trimmed, len);
	}
	return last;
}

/* True: a later folder has a drop-in of the same name, which replaces this one even if it is empty or a link to /dev/null. */
static bool dropin_is_replaced(const glob_t *found, size_t index)
{
	for (size_t i = index + 1; i < found->gl_pathc; i++) {
		if (text_eq(basename(found->gl_pathv[i]), basename(found->gl_pathv[index])))
			return true;
	}
	return false;
}

/* Drop-ins apply in the order of their names, whatever their folders are. */
static void apply_dropins(
	const char *root, const char *unit, const char *key, const char *skipped, char **setting)
{
	CLEANUP(freep) char *pattern = xasprintf("%s" FOLDERS "/%s.d/*.conf", root, unit);
	const char *last = "";
	glob_t found = {0};

	(void)glob(pattern, GLOB_BRACE, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const char *name = basename(found.gl_pathv[i]);
		CLEANUP(freep) char *value = read_value(found.gl_pathv[i], key);

		if (value && !text_eq(name, skipped) && strcmp(name, last) > 0 &&
			!dropin_is_replaced(&found, i)) {
			free(*setting);
			*setting = TAKE(value);
			last = name;
		}
	}
	globfree(&found);
}

int unit_read_setting(
	const char *root, const char *name, const char *key, const char *skipped, char **ret)
{
	CLEANUP(freep) char *pattern = xasprintf("%s" FOLDERS "/%s", root, name);
	CLEANUP(freep) char *setting = NULL;
	glob_t found = {0};
	bool exists = false;

	(void)glob(pattern, GLOB_BRACE, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		struct stat st;

		/* An empty file masks the unit, and so does a link to /dev/null. */
		if (stat(found.gl_pathv[i], &st) < 0 || st.st_size == 0)
			continue;
		exists = true;
		free(setting);
		setting = read_value(found.gl_pathv[i], key);
	}
	globfree(&found);
	if (!exists)
		return -ENOENT;
	apply_dropins(root, name, key, skipped, &setting);
	*ret = TAKE(setting);
	return 0;
}

/* The units of systemd.time(7). Months and years are left out: such a watchdog is as good as none. */
static const struct {
	double seconds;
	const char *names[6];
} time_units[] = {
	{1e-6, {"us", "usec"}},
	{1e-3, {"ms", "msec"}},
	{1, {"", "s", "sec", "second", "seconds"}},
	{60, {"m", "min", "minute", "minutes"}},
	{3600, {"h", "hr", "hour", "hours"}},
	{86400, {"d", "day", "days"}},
	{7 * 86400, {"w", "week", "weeks"}},
};

/* Returns 0 for an unknown unit. */
static double seconds_of(const char *unit)
{
	for (size_t i = 0; i < ARRAY_SIZE(time_units); i++) {
		if (text_is_among(unit, time_units[i].names))
			return time_units[i].seconds;
	}
	return 0;
}

/* Returns a time span such as "30", "1.5h" or "4min 30s", or 0 for anything else, such as "infinity". */
static usec_t parse_span(const char *text)
{
	double sum = 0;

	while (*text) {
		const size_t digits = strspn(text, "0123456789.");
		const char *after = text + digits + strspn(text + digits, " \t");
		const size_t letters = strcspn(after, "0123456789. \t");
		CLEANUP(freep) char *unit = xstrndup(after, letters);
		const double factor = seconds_of(unit);
		char *end;
		const double number = strtod(text, &end);

		if (!digits || end != text + digits || factor <= 0)
			return 0;
		sum += number * factor;
		text = after + letters + strspn(after + letters, " \t");
	}
	return sum <= INT32_MAX ? (usec_t)(sum * USEC_PER_SEC) : 0;
}

int unit_read_watchdog(const char *root, const char *name, const char *skipped, usec_t *ret)
{
	CLEANUP(freep) char *span = NULL;
	const int rc = unit_read_setting(root, name, "WatchdogSec", skipped, &span);

	if (rc == 0)
		*ret = span ? parse_span(span) : 0;
	return rc;
}
