#include "config.h"
#include "base/owner.h"

#include <errno.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/text.h"

#define LINKS_MAX 40

static bool owner_is_trusted(const char *trusted, const struct stat *st, bool by_group)
{
	struct passwd user, *found_user = NULL;
	struct group group, *found_group = NULL;
	CLEANUP(freep) char *word = NULL;
	char space[16384];
	struct stat top;

	if (!trusted)
		return false;
	/* in a user namespace, the host's root has another number */
	if (by_group ? st->st_gid == 0 : stat("/", &top) == 0 && st->st_uid == top.st_uid)
		return true;
	if (by_group)
		(void)getgrgid_r(st->st_gid, &group, space, sizeof(space), &found_group);
	else
		(void)getpwuid_r(st->st_uid, &user, space, sizeof(space), &found_user);
	if (found_group || found_user)
		word = xasprintf(" %s ", found_group ? group.gr_name : user.pw_name);
	return (word && strstr(trusted, word)) != (*trusted == '!');
}

static int owner_check_one(
	const char *path, const char *trusted, const struct stat *st, struct err *err)
{
	/* to write to a socket or a device does not change it */
	bool by_mode = S_ISREG(st->st_mode) || (S_ISDIR(st->st_mode) && !(st->st_mode & S_ISVTX));

	if (st->st_uid != 0 && st->st_uid != geteuid() && !owner_is_trusted(trusted, st, false))
		return err_set(err, -EPERM,
			"%s belongs to user %lu: it must be owned by root or the agent's user; "
			"run: chown %sroot %s",
			path, (unsigned long)st->st_uid, S_ISLNK(st->st_mode) ? "-h " : "", path);
	if (by_mode && (st->st_mode & S_IWOTH ||
			       (st->st_mode & S_IWGRP && !owner_is_trusted(trusted, st, true))))
		return err_set(
			err, -EPERM, "%s is writable by others; run: chmod go-w %s", path, path);
	return 0;
}

struct path_walk {
	char *done; /* the resolved part; "" for "/" */
	char *rest;
	int links;
	const char *trusted;
};

static void path_walk_done(struct path_walk *path_walk)
{
	free(path_walk->done);
	free(path_walk->rest);
}

static int owner_follow(struct path_walk *path_walk, const char *link, struct err *err)
{
	char target[PATH_MAX];
	ssize_t len = readlink(link, target, sizeof(target) - 1);
	char *rest;

	if (len < 0)
		return err_errno(err, -errno, "%s", link);
	if (++path_walk->links > LINKS_MAX)
		return err_errno(err, -ELOOP, "%s", link);
	target[len] = '\0';
	rest = xasprintf("%s/%s", target, path_walk->rest);
	free(path_walk->rest);
	path_walk->rest = rest;
	if (*target == '/')
		*path_walk->done = '\0';
	return 0;
}

static int owner_step(
	struct path_walk *path_walk, const char *name, struct stat *st, struct err *err)
{
	CLEANUP(freep) char *at = NULL;
	int rc;

	if (text_eq(name, ".") || !*name)
		return 0;
	if (text_eq(name, "..")) {
		char *slash = strrchr(path_walk->done, '/');

		if (slash)
			*slash = '\0';
		return 0;
	}
	at = xasprintf("%s/%s", path_walk->done, name);
	if (lstat(at, st) < 0)
		return errno == ENOENT && !strstr(path_walk->rest, "..")
			       ? err_set(err, -ENOLINK, "%s does not exist", at)
			       : err_errno(err, -errno, "%s", at);
	rc = owner_check_one(at, path_walk->trusted, st, err);
	if (rc == 0 && S_ISLNK(st->st_mode))
		return owner_follow(path_walk, at, err);
	if (rc == 0) {
		free(path_walk->done);
		path_walk->done = TAKE(at);
	}
	return rc;
}

int owner_check(const char *path, const char *trusted, char **ret, struct stat *st, struct err *err)
{
	CLEANUP(path_walk_done)
	struct path_walk path_walk = {xstrdup(""), xstrdup(path), 0, trusted};
	int rc;

	if (*path != '/')
		return err_set(err, -EINVAL, "%s is not an absolute path", path);
	if (lstat("/", st) < 0)
		return err_errno(err, -errno, "/");
	rc = owner_check_one("/", trusted, st, err);
	while (rc == 0 && *path_walk.rest) {
		size_t len = strcspn(path_walk.rest, "/");
		CLEANUP(freep) char *name = xstrndup(path_walk.rest, len);
		const char *rest = path_walk.rest + len + (path_walk.rest[len] == '/');

		memmove(path_walk.rest, rest, strlen(rest) + 1);
		rc = owner_step(&path_walk, name, st, err);
	}
	if (rc < 0 && rc != -ENOLINK)
		return rc;
	if (lstat(*path_walk.done ? path_walk.done : "/", st) < 0)
		return err_errno(err, -errno, "%s", path);
	if (rc == 0 && ret)
		*ret = TAKE(path_walk.done);
	return rc;
}
