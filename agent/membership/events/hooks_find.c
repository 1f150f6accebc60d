#include "config.h"
#include "events/hooks_find.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/name.h"
#include "base/owner.h"
#include "base/text.h"
#include "io/worker.h"

/* How many entries of a folder are read. */
#define ENTRIES_MAX 1024

static void hooks_find_add(char ***list, size_t *n, char *text)
{
	*list = xrealloc(*list, *n + 1, sizeof(**list));
	(*list)[(*n)++] = text;
}

static void list_free(char **list, size_t n)
{
	for (size_t i = 0; i < n; i++)
		free(list[i]);
	free(list);
}

void hooks_programs_done(struct hooks_programs *programs)
{
	list_free(programs->paths, programs->n);
	list_free(programs->names, programs->n_names);
	list_free(programs->refused, programs->n_refused);
	list_free(programs->misnamed, programs->n_misnamed);
	*programs = (struct hooks_programs){0};
}

const char *const hooks_events[] = {"started", "leader", "follower", "quorum-lost",
	"quorum-regained", "member-online", "member-offline", "manager-gained", "manager-lost",
	NULL};

/* ---- programs ---- */

/* 0: the program may be run, and *ret is its resolved path, new; -ENOENT: it does not exist. */
static int hooks_find_check(const char *path, char **ret, struct err *err)
{
	CLEANUP(freep) char *resolved = NULL;
	struct stat st;
	int rc;

	if (lstat(path, &st) < 0)
		return errno == ENOENT || errno == ENOTDIR ? -ENOENT
							   : err_errno(err, -errno, "%s", path);
	rc = owner_check(path, NULL, &resolved, &st, err);
	if (rc < 0)
		return rc == -ENOLINK ? err_wrap(err, rc, "%s is a broken link", path) : rc;
	if (!S_ISREG(st.st_mode))
		return err_set(err, -EINVAL, "%s is not a file", path);
	if (!(st.st_mode & (S_IXUSR | S_IXGRP | S_IXOTH)))
		return err_set(err, -EACCES, "%s is not executable: chmod +x %s", path, path);
	*ret = TAKE(resolved);
	return 0;
}

/* Takes ownership of the text. Drops it once there are HOOKS_REFUSED_MAX. */
static void hooks_find_refuse(struct hooks_programs *programs, char *text)
{
	if (programs->n_refused < HOOKS_REFUSED_MAX)
		hooks_find_add(&programs->refused, &programs->n_refused, text);
	else
		free(text);
}

static void hooks_find_add_program(struct hooks_programs *programs, const char *path)
{
	struct err err = {""};
	char *resolved = NULL;
	int rc = hooks_find_check(path, &resolved, &err);

	if (rc == 0) {
		hooks_find_add(&programs->paths, &programs->n, resolved);
		hooks_find_add(&programs->names, &programs->n_names, xstrdup(path));
	} else if (rc != -ENOENT) {
		hooks_find_refuse(programs, xstrdup(err.text));
	}
}

/* ---- folders ---- */

static bool is_name(const char *name)
{
	static const char *const left_behind[] = {
		".rpmsave", ".rpmnew", ".rpmorig", ".bak", ".old", ".orig", ".swp"};
	size_t len = strlen(name);

	if (!text_is_alnum(*name) || strstr(name, ".dpkg-") || strstr(name, ".ucf-"))
		return false;
	for (const char *c = name; *c; c++) {
		if (!text_is_alnum(*c) && !strchr("-_.", *c))
			return false;
	}
	for (size_t i = 0; i < ARRAY_SIZE(left_behind); i++) {
		size_t end = strlen(left_behind[i]);

		if (len > end && strcmp(name + len - end, left_behind[i]) == 0)
			return false;
	}
	return true;
}

static int hooks_find_by_bytes(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

/* The valid names in the folder, sorted; *ret is new. */
static size_t hooks_find_names(const char *folder, char ***ret)
{
	DIR *dir = opendir(folder);
	struct dirent *entry;
	size_t n = 0;

	*ret = NULL;
	for (int i = 0; dir && i < ENTRIES_MAX && (entry = readdir(dir)); i++) {
		if (is_name(entry->d_name))
			hooks_find_add(ret, &n, xstrdup(entry->d_name));
	}
	if (dir)
		closedir(dir);
	if (n)
		qsort(*ret, n, sizeof(**ret), hooks_find_by_bytes);
	return n;
}

static void hooks_find_add_folder(struct hooks_programs *programs, const char *folder)
{
	char **names;
	size_t n = hooks_find_names(folder, &names);

	for (size_t i = 0; i < n; i++) {
		CLEANUP(freep) char *path = file_join(folder, names[i]);

		if (programs->n < HOOKS_PROGRAMS_MAX)
			hooks_find_add_program(programs, path);
		else
			hooks_find_refuse(
				programs, xasprintf("%s exceeds the limit of %d programs per event",
						  path, HOOKS_PROGRAMS_MAX));
	}
	list_free(names, n);
}

static bool folder_is_safe(struct hooks_programs *programs, const char *folder)
{
	struct err err = {""};
	struct stat st;

	if (stat(folder, &st) < 0 || !S_ISDIR(st.st_mode))
		return false;
	if (owner_check(folder, NULL, NULL, &st, &err) == 0)
		return true;
	hooks_find_refuse(programs, xstrdup(err.text));
	return false;
}

/* The event that a misspelled name was meant for: manager-gained.sh, Manager_gained,
 * manager-gaind.d. NULL: the name is right, or resembles no event. */
static const char *event_meant_by(const char *name)
{
	CLEANUP(freep) char *plain = xstrndup(name, strcspn(name, "."));
	const char *meant = NULL;
	size_t best = NAME_FAR;

	for (char *c = plain; *c; c++)
		*c = *c == '_' ? '-' : text_lower(*c);
	for (const char *const *event = hooks_events; *event; event++) {
		const char *rest = text_after(name, *event);

		if (rest && (!*rest || text_eq(rest, ".d")))
			return NULL;
		if (name_nearer(plain, *event, &best))
			meant = *event;
	}
	return meant;
}

/* Reports programs that will never run because of their name. */
static void hooks_find_misnamed(struct hooks_programs *programs, const char *folder)
{
	char **names;
	size_t n = hooks_find_names(folder, &names);

	for (size_t i = 0; i < n; i++) {
		const char *meant = event_meant_by(names[i]);

		if (meant && programs->n_misnamed < HOOKS_REFUSED_MAX)
			hooks_find_add(&programs->misnamed, &programs->n_misnamed,
				xasprintf("%s/%s: unknown event (did you mean '%s'?)", folder,
					names[i], meant));
	}
	list_free(names, n);
}

void hooks_find(const char *folder, const char *event, struct hooks_programs *ret)
{
	CLEANUP(freep) char *one = file_join(folder, event);
	CLEANUP(freep) char *many = xasprintf("%s.d", one);

	*ret = (struct hooks_programs){0};
	if (!folder_is_safe(ret, folder))
		return;
	hooks_find_misnamed(ret, folder);
	hooks_find_add_program(ret, one);
	if (folder_is_safe(ret, many))
		hooks_find_add_folder(ret, many);
}

/* ---- on the worker thread ---- */

struct search {
	char *folder;
	const char *event;
	struct hooks_programs programs;
	hooks_found_fn *done; /* used by the loop only */
	void *arg;
};

static int hooks_search_run(void *data, struct err *err UNUSED)
{
	struct search *search = data;

	hooks_find(search->folder, search->event, &search->programs);
	return 0;
}

static void hooks_search_free(void *data)
{
	struct search *search = data;

	hooks_programs_done(&search->programs);
	free(search->folder);
	free(search);
}

static void hooks_search_on_done(int rc, const char *why, void *arg)
{
	struct search *search = arg;
	struct hooks_programs programs = search->programs;

	search->programs = (struct hooks_programs){0};
	if (rc < 0)
		hooks_find_refuse(&programs, xasprintf("%s is ignored: %s", search->folder, why));
	search->done(&programs, search->arg);
}

struct worker_job *hooks_search(struct worker *worker, const char *folder, const char *event,
	hooks_found_fn *done, void *arg)
{
	struct search *search = xcalloc(1, sizeof(*search));

	search->folder = xstrdup(folder);
	search->event = event;
	search->done = done;
	search->arg = arg;
	return worker_submit(
		worker, hooks_search_run, search, hooks_search_free, hooks_search_on_done, search);
}
