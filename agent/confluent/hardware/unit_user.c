#include "config.h"
#include "hardware/unit_user.h"

#include <errno.h>
#include <glob.h>
#include <pwd.h>
#include <string.h>
#include <sys/stat.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"

/* A file in a later folder replaces one of the same name in an earlier folder. */
#define FOLDERS	 "{/lib,/usr/lib,/usr/local/lib,/run,/etc}/systemd/system"
#define UNIT_MAX ((size_t)64 << 10)

/* Returns the last value of User= in the file, or NULL. The caller frees it. */
static char *read_user(const char *path)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(UNIT_MAX);
	char *user = NULL;

	if (file_read(path, &text, NULL) < 0)
		return NULL;
	for (char *rest = text.data; rest;) {
		char *value = strsep(&rest, "\n");
		char *key = strsep(&value, "=");

		if (!value || !text_eq(text_take_word(&key, " \t"), "User"))
			continue;
		value = text_take_word(&value, " \t\r");
		free(user);
		user = xstrdup(value ? value : "");
	}
	return user;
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
static void apply_dropins(const char *root, const char *unit, char **user)
{
	CLEANUP(freep) char *pattern = xasprintf("%s" FOLDERS "/%s.d/*.conf", root, unit);
	const char *last = "";
	glob_t found = {0};

	(void)glob(pattern, GLOB_BRACE, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const char *name = strrchr(found.gl_pathv[i], '/');
		CLEANUP(freep) char *value = read_user(found.gl_pathv[i]);

		if (value && strcmp(name, last) > 0 && !dropin_is_replaced(&found, i)) {
			free(*user);
			*user = TAKE(value);
			last = name;
		}
	}
	globfree(&found);
}

static int resolve_user(const char *name, uid_t *ret_uid, gid_t *ret_gid)
{
	struct passwd user, *found = NULL;
	char strings[4096];
	uint64_t uid = 0;
	int rc;

	if (!name || !*name || num_u64(name, &uid) == 0)
		rc = getpwuid_r((uid_t)uid, &user, strings, sizeof(strings), &found);
	else
		rc = getpwnam_r(name, &user, strings, sizeof(strings), &found);
	if (rc != 0 || !found)
		return -ENOENT;
	*ret_uid = user.pw_uid;
	*ret_gid = user.pw_gid;
	return 0;
}

int unit_user_find(const char *root, const char *unit, uid_t *ret_uid, gid_t *ret_gid)
{
	CLEANUP(freep) char *pattern = xasprintf("%s" FOLDERS "/%s", root, unit);
	CLEANUP(freep) char *user = NULL;
	glob_t found = {0};
	bool exists = false;

	(void)glob(pattern, GLOB_BRACE, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		struct stat st;

		/* An empty file masks the unit, and so does a link to /dev/null. */
		if (stat(found.gl_pathv[i], &st) < 0 || st.st_size == 0)
			continue;
		exists = true;
		free(user);
		user = read_user(found.gl_pathv[i]);
	}
	globfree(&found);
	if (!exists)
		return -ENOENT;
	apply_dropins(root, unit, &user);
	return resolve_user(user, ret_uid, ret_gid);
}
