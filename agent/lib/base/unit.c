#include "config.h"
#include "base/unit.h"

#include <glob.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/mem.h"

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
