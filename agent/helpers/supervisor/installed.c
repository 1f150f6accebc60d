#include "config.h"
#include "supervisor/installed.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/owner.h"
#include "base/text.h"
#include "io/child.h"
#include "io/loop.h"
#include "supervisor/environment.h"

#define TIMEOUT	   (20 * USEC_PER_SEC)
#define OUTPUT_MAX 4096

/* A package links its etcd into a folder for that minor version, which stays when another package replaces it. */
static const char *const system_folders[] = {"/usr/bin", "/usr/sbin", "/usr/local/bin",
	"/usr/local/sbin", ETCD_BUNDLED, ETCD_BUNDLED "/kept-3.5", ETCD_BUNDLED "/kept-3.6", NULL};
static_assert(ARRAY_SIZE(system_folders) - 1 <= ETCD_PROGRAMS_MAX, "each folder is searched");

/* A place where etcd may be. */
struct candidate {
	char *path;
	bool there;
	struct stat file; /* as the version was determined for */
	bool again;	  /* that has failed: the timer asks once more */
	char version[ETCD_VERSION_MAX];
	struct err error; /* why one that is there has no version */
};

struct installed {
	struct installed_config config;
	struct loop_timer *timer;
	struct candidate at[ETCD_PROGRAMS_MAX];
	size_t n;
	struct child *child;	 /* etcd --version; NULL: it does not run */
	struct candidate *asked; /* by the child */
	struct etcd_versions required;
	struct etcd_programs programs;
	const struct candidate *chosen; /* NULL: none has a version */
	char version[ETCD_VERSION_MAX]; /* its version when it was chosen */
	struct err error;		/* "": the chosen one fits */
	bool unknown;			/* only the supervisor may run the program */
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

int installed_check_owner(const struct installed *installed, const char *path, struct err *err)
{
	const char *trusted = geteuid() == 0 ? " root " : OWNER_NOT_CONFLUENT;
	struct stat file;
	int rc;

	if (!installed->config.program ||
		(installed->config.trusted && !installed->config.advisory))
		return 0;
	rc = owner_check(path, trusted, NULL, &file, err);
	return rc < 0 ? err_wrap(err, rc, "refusing to run %s (etcd.program)", path) : 0;
}

static char *installed_search(const char *etcd, const char *name)
{
	const char *slash = etcd ? strrchr(etcd, '/') : NULL;
	char *path = slash ? xasprintf("%.*s/%s", (int)(slash - etcd), etcd, name) : NULL;
	const char *const *folder = system_folders;
	struct stat file;

	while (!path || !installed_is_program(path, &file)) {
		free(path);
		if (!*folder)
			return NULL;
		path = file_join(*folder++, name);
	}
	return path;
}

char *installed_find_restorer(const char *etcd, const char *version, struct err *err)
{
	/* etcd 3.4 has no etcdutl, so one that is there belongs to a later version */
	bool old = etcd_version_is_older(version, "3.5");
	bool new = etcd_version_is_older("3.5", version);
	char *path = installed_search(etcd, old ? "etcdctl" : "etcdutl");

	if (!path && !new)
		path = installed_search(etcd, old ? "etcdutl" : "etcdctl");
	if (!path && new)
		err_set(err, 0,
			"etcd %s can only be restored with etcdutl, which is not installed: copy "
			"it "
			"from the release archive of that version into the folder of etcd",
			version);
	else if (!path)
		err_set(err, 0,
			"neither etcdutl nor etcdctl is installed: install Debian's package "
			"etcd-client, or copy them from etcd's release archive into the folder of "
			"etcd");
	return path;
}

static bool installed_same_file(const struct stat *a, const struct stat *b)
{
	return a->st_dev == b->st_dev && a->st_ino == b->st_ino && a->st_size == b->st_size &&
	       a->st_ctim.tv_sec == b->st_ctim.tv_sec && a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

static void installed_stat_one(struct installed_files *files, const char *path)
{
	const struct hash_key key = {files->stamp, 0};
	struct stat file = {0};
	int error = stat(path, &file) < 0 ? errno : 0;
	const int64_t facts[] = {error, (int64_t)file.st_dev, (int64_t)file.st_ino, file.st_size,
		file.st_ctim.tv_sec, file.st_ctim.tv_nsec};

	files->stamp = hash_bytes(&key, facts, sizeof(facts));
	files->some |= !error;
	files->none &= error == ENOENT;
}

struct installed_files installed_stat(const char *program)
{
	struct installed_files files = {.none = true};

	if (program)
		installed_stat_one(&files, program);
	for (const char *const *folder = system_folders; !program && *folder; folder++) {
		CLEANUP(freep) char *path = file_join(*folder, "etcd");

		installed_stat_one(&files, path);
	}
	return files;
}

/* ---- choosing ---- */

static void installed_explain_none(struct installed *installed)
{
	const char *configured = installed->config.program;

	for (size_t i = 0; i < installed->n; i++) {
		const struct candidate *c = &installed->at[i];

		if (c->there)
			installed->error = c->error;
		else if (installed_is_locked(c->path))
			err_set(&installed->error, 0,
				"%s can't be run by its user, which is not root: chmod a+rx the "
				"file, and a+x its parent folders",
				c->path);
		else
			continue;
		return;
	}
	if (configured)
		err_set(&installed->error, 0,
			"%s (etcd.program) is missing or not executable: " ETCD_VERSION_REMEDY,
			configured);
	else
		err_set(&installed->error, 0, "etcd is not installed: " ETCD_VERSION_REMEDY);
}

static bool is_earlier_patch(const char *version, const char *than)
{
	return !etcd_version_is_older(version, than) && strverscmp(version, than) < 0;
}

/* The candidate's place among the n that are known. A bundled etcd comes before older ones only, so installing a package
 * never lowers the version, and a site's own later one is still used. It always comes before an earlier patch level of its own
 * minor version, which lacks its fixes. */
static size_t installed_rank(
	const struct candidate *const *known, size_t n, const struct candidate *c)
{
	size_t rank = 0;

	if (!strstr(c->path, ETCD_BUNDLED "/"))
		return n;
	while (rank < n && !is_earlier_patch(known[rank]->version, c->version))
		rank++;
	while (rank && etcd_version_is_older(known[rank - 1]->version, c->version))
		rank--;
	return rank;
}

static void installed_choose(struct installed *installed)
{
	struct etcd_programs *programs = &installed->programs;
	const struct candidate *known[ETCD_PROGRAMS_MAX] = {NULL};
	size_t chosen = 0;

	programs->n = 0;
	for (size_t i = 0; i < installed->n; i++) {
		const struct candidate *c = &installed->at[i];
		size_t rank;

		if (!c->there || !*c->version)
			continue;
		rank = installed_rank(known, programs->n, c);
		for (size_t k = programs->n++; k > rank; k--)
			known[k] = known[k - 1];
		known[rank] = c;
	}
	for (size_t i = 0; i < programs->n; i++)
		memcpy(programs->at[i], known[i]->version, sizeof(programs->at[i]));
	if (!programs->n)
		installed_explain_none(installed);
	else if (etcd_version_pick(programs, &installed->required, &chosen, &installed->error) == 0)
		err_clear(&installed->error);
	installed->chosen = known[chosen];
	snprintf(installed->version, sizeof(installed->version), "%s",
		programs->n ? programs->at[chosen] : "");
}

void installed_require(struct installed *installed, const struct etcd_versions *versions)
{
	installed->required = *versions;
	/* otherwise the choice is made when the versions are known */
	if (!installed->child)
		installed_choose(installed);
}

/* ---- versions ---- */

/* "etcd Version: 3.4.23". Warnings may come before it. */
static void installed_read_version(struct candidate *c, const char *output)
{
	static const char label[] = "etcd Version: ";
	const char *line = strstr(output, label);
	const char *text = line ? line + strlen(label) : "";
	size_t len = strspn(text, "0123456789.");

	if (len >= strlen("3.4") && len < sizeof(c->version) && text_is_digit(text[0]) &&
		text[1] == '.')
		snprintf(c->version, sizeof(c->version), "%.*s", (int)len, text);
	else
		err_set(&c->error, 0,
			"%s --version did not print an etcd version: " ETCD_VERSION_REMEDY,
			c->path);
}

static void installed_on_version(const struct child_result *result, void *arg)
{
	struct installed *installed = arg;
	struct candidate *c = installed->asked;

	c->again = result->rc < 0;
	if (c->again)
		err_set(&c->error, 0, "etcd's version can't be determined: %s", result->why);
	else
		installed_read_version(c, result->output);
	child_free(TAKE(installed->child));
	if (installed_look(installed))
		installed->config.changed(installed->config.arg);
}

static void installed_ask(struct installed *installed, struct candidate *c)
{
	const char *const argv[] = {c->path, "--version", NULL};
	const struct child_options options = {.argv = argv,
		.environment = environment_of_etcd,
		.max_output = OUTPUT_MAX,
		.timeout = TIMEOUT,
		.done = installed_on_version,
		.arg = installed};

	*c->version = '\0';
	installed->asked = c;
	c->again = installed_check_owner(installed, c->path, &c->error) < 0;
	installed->unknown =
		c->again && installed->config.advisory &&
		(installed->config.trusted || owner_check(c->path, OWNER_NOT_CONFLUENT, NULL,
						      &(struct stat){0}, NULL) == 0);
	c->again = c->again ||
		   child_new(&installed->child, installed->config.loop, &options, &c->error) < 0;
}

bool installed_look(struct installed *installed)
{
	loop_timer_after(installed->timer, INSTALLED_PERIOD);
	for (size_t i = 0; i < installed->n && !installed->child; i++) {
		struct candidate *c = &installed->at[i];
		struct stat file = {0};

		c->there = installed_is_program(c->path, &file);
		if (c->there && !installed_same_file(&file, &c->file))
			installed_ask(installed, c);
		c->file = c->there ? file : (struct stat){0};
	}
	if (installed->child)
		return false;
	installed_choose(installed);
	return true;
}

static void installed_on_timer(void *arg)
{
	struct installed *installed = arg;

	for (size_t i = 0; i < installed->n; i++) {
		if (installed->at[i].again)
			installed->at[i].file = (struct stat){0};
	}
	if (installed_look(installed))
		installed->config.changed(installed->config.arg);
}

const struct etcd_programs *installed_programs(const struct installed *installed)
{
	return &installed->programs;
}

const char *installed_program(const struct installed *installed)
{
	return installed->chosen && !*installed->error.text ? installed->chosen->path : "";
}

const char *installed_version(const struct installed *installed)
{
	return installed->unknown ? "unknown" : installed->version;
}

const char *installed_trouble(const struct installed *installed)
{
	return installed->unknown ? "" : installed->error.text;
}

/* ---- life ---- */

struct installed *installed_new(const struct installed_config *config)
{
	struct installed *installed = xcalloc(1, sizeof(*installed));
	const char *const *folder = config->folders ? config->folders : system_folders;

	installed->config = *config;
	if (config->program)
		installed->at[installed->n++].path = xstrdup(config->program);
	for (; !config->program && *folder && installed->n < ETCD_PROGRAMS_MAX; folder++)
		installed->at[installed->n++].path = file_join(*folder, "etcd");
	installed->timer = loop_timer_new(config->loop, "installed", installed_on_timer, installed);
	return installed;
}

void installed_free(struct installed *installed)
{
	if (!installed)
		return;
	child_free(installed->child);
	loop_timer_free(installed->timer);
	for (size_t i = 0; i < installed->n; i++)
		free(installed->at[i].path);
	free(installed);
}
