#include "config.h"
#include "supervisor/installed.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/child.h"
#include "io/loop.h"

#define TIMEOUT	    (20 * USEC_PER_SEC)
#define OUTPUT_MAX  4096
#define VERSION_MAX 32

#define REMEDY                                                                                     \
	"install etcd 3.4 or later (Debian's package etcd-server), or set etcd.program to its "    \
	"path"

static const char *const system_folders[] = {
	"/usr/bin", "/usr/sbin", "/usr/local/bin", "/usr/local/sbin", NULL};

struct installed {
	struct installed_config config;
	struct loop_timer *timer;
	struct child *child; /* etcd --version; NULL: it does not run */
	char *path;	     /* NULL: there is no file */
	struct stat file;    /* as the version was determined for */
	bool again;	     /* that has failed: the timer asks once more */
	char version[VERSION_MAX];
	char *trouble; /* NULL: none */
	bool usable;
};

/* ---- files ---- */

static bool installed_is_program(const char *path, struct stat *ret)
{
	return stat(path, ret) == 0 && S_ISREG(ret->st_mode) && access(path, X_OK) == 0;
}

/* It may be there for root only. */
static bool installed_is_locked(const char *path)
{
	struct stat file;

	return stat(path, &file) < 0 ? errno == EACCES
				     : S_ISREG(file.st_mode) && access(path, X_OK) < 0;
}

static char *installed_search(const struct installed *installed, const char *name, struct stat *ret)
{
	for (const char *const *folder = installed->config.folders; *folder; folder++) {
		char *path = file_join(*folder, name);

		if (installed_is_program(path, ret))
			return path;
		free(path);
	}
	return NULL;
}

char *installed_find(const struct installed *installed, const char *name)
{
	struct stat file;

	if (installed->path) {
		const char *slash = strrchr(installed->path, '/');
		char *beside =
			xasprintf("%.*s/%s", (int)(slash - installed->path), installed->path, name);

		if (installed_is_program(beside, &file))
			return beside;
		free(beside);
	}
	return installed_search(installed, name, &file);
}

static bool installed_same_file(const struct stat *a, const struct stat *b)
{
	return a->st_dev == b->st_dev && a->st_ino == b->st_ino && a->st_size == b->st_size &&
	       a->st_mtim.tv_sec == b->st_mtim.tv_sec && a->st_mtim.tv_nsec == b->st_mtim.tv_nsec;
}

/* ---- the version ---- */

static void installed_set(struct installed *installed, const char *version, char *trouble)
{
	snprintf(installed->version, sizeof(installed->version), "%s", version);
	free(installed->trouble);
	installed->trouble = trouble;
	installed->usable = !trouble;
}

/* "etcd Version: 3.4.23", in the first line. */
static void installed_read_version(struct installed *installed, const char *output)
{
	const char *text = text_after(output, "etcd Version: ");
	char version[VERSION_MAX];
	size_t len = text ? strspn(text, "0123456789.") : 0;
	bool old;

	if (len < strlen("3.4") || len >= sizeof(version) || !text_is_digit(text[0]) ||
		text[1] != '.') {
		installed_set(installed, "",
			xasprintf("%s --version does not tell the version of an etcd: " REMEDY,
				installed->path));
		return;
	}
	snprintf(version, sizeof(version), "%.*s", (int)len, text);
	old = text[0] < '3' || (text[0] == '3' && text[2] < '4' && !text_is_digit(text[3]));
	installed_set(installed, version,
		old ? xasprintf(
			      "%s is etcd %s, which is too old: " REMEDY, installed->path, version)
		    : NULL);
}

static void installed_on_version(const struct child_result *result, void *arg)
{
	struct installed *installed = arg;

	if (result->rc < 0) {
		installed->again = true;
		installed_set(installed, "",
			xasprintf("etcd's version can't be determined: %s", result->why));
	} else {
		installed_read_version(installed, result->output);
	}
	child_free(TAKE(installed->child));
	installed->config.changed(installed->config.arg);
}

static void installed_ask(struct installed *installed)
{
	const char *const argv[] = {installed->path, "--version", NULL};
	const struct child_options options = {.argv = argv,
		.max_output = OUTPUT_MAX,
		.timeout = TIMEOUT,
		.done = installed_on_version,
		.arg = installed};
	struct err err = {""};

	if (child_new(&installed->child, installed->config.loop, &options, &err) == 0)
		return;
	memset(&installed->file, 0, sizeof(installed->file)); /* asked again at the next look */
	installed_set(installed, "", xstrdup(err.text));
}

/* New. */
static char *installed_why_none(const struct installed *installed)
{
	const char *configured = installed->config.program;
	CLEANUP(freep) char *locked = NULL;

	if (configured && installed_is_locked(configured))
		locked = xstrdup(configured);
	for (const char *const *folder = installed->config.folders;
		*folder && !configured && !locked; folder++) {
		CLEANUP(freep) char *path = file_join(*folder, "etcd");

		if (installed_is_locked(path))
			locked = TAKE(path);
	}
	if (locked)
		return xasprintf("%s can't be run by its user, which is not root: chmod a+rx, and "
				 "a+x for the folders above it",
			locked);
	return configured ? xasprintf("%s (etcd.program) is not there, or no program: " REMEDY,
				    configured)
			  : xstrdup("etcd is not installed: " REMEDY);
}

bool installed_look(struct installed *installed)
{
	const char *configured = installed->config.program;
	struct stat file = {0};
	char *path;

	loop_timer_after(installed->timer, INSTALLED_PERIOD);
	if (installed->child)
		return false;
	if (configured)
		path = installed_is_program(configured, &file) ? xstrdup(configured) : NULL;
	else
		path = installed_search(installed, "etcd", &file);
	if (path && text_eq(path, installed->path) &&
		installed_same_file(&file, &installed->file)) {
		free(path);
		return true;
	}
	free(installed->path);
	installed->path = path;
	installed->file = file;
	if (path) {
		installed_ask(installed);
		return !installed->child;
	}
	installed_set(installed, "", installed_why_none(installed));
	return true;
}

static void installed_on_timer(void *arg)
{
	struct installed *installed = arg;
	bool had = installed->path != NULL;

	if (installed->again)
		memset(&installed->file, 0, sizeof(installed->file));
	installed->again = false;
	if (installed_look(installed) && had != (installed->path != NULL))
		installed->config.changed(installed->config.arg);
}

const char *installed_program(const struct installed *installed)
{
	return installed->usable ? installed->path : "";
}

const char *installed_version(const struct installed *installed)
{
	return installed->version;
}

const char *installed_trouble(const struct installed *installed)
{
	return installed->trouble ? installed->trouble : "";
}

/* ---- life ---- */

struct installed *installed_new(const struct installed_config *config)
{
	struct installed *installed = xcalloc(1, sizeof(*installed));

	installed->config = *config;
	if (!config->folders)
		installed->config.folders = system_folders;
	installed->timer = loop_timer_new(config->loop, "installed", installed_on_timer, installed);
	return installed;
}

void installed_free(struct installed *installed)
{
	if (!installed)
		return;
	child_free(installed->child);
	loop_timer_free(installed->timer);
	free(installed->path);
	free(installed->trouble);
	free(installed);
}
