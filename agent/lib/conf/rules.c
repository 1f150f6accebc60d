/*
 * Checks a conf whose values are all valid by themselves: against each other, against the file system, and against
 * the group database. Nothing is opened, created or changed.
 */
#include "config.h"
#include "conf/rules.h"

#include <errno.h>
#include <grp.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/owner.h"
#include "base/text.h"
#include "conf/option.h"
#include "conf/problem.h"

#define GROUP_BUFFER_MAX (1 << 20)

struct rules {
	const struct conf *conf;
	const char *file;
	struct conf_problems *problems;
	uint64_t refused;
};

static void PRINTF_LIKE(3, 4)
	rules_add_problem(const struct rules *r, enum conf_id id, const char *fmt, ...)
{
	const struct conf_option *o = &conf_options[id];
	char shown[TEXT_PRINTABLE_MAX];
	CLEANUP(freep) char *what = NULL;
	const char *value = option_text(r->conf, o);
	va_list ap;

	va_start(ap, fmt);
	what = xvasprintf(fmt, ap);
	va_end(ap);
	problem_add(r->problems, r->file, r->conf->line[id], "%s.%s: '%s' %s", o->section, o->name,
		text_printable(value ? value : "", value ? strlen(value) : 0, shown), what);
}

static bool is_refused(const struct rules *r, enum conf_id id)
{
	return r->refused & ((uint64_t)1 << id);
}

/* If the option id is set, other must be set, too. */
static void check_needs(const struct rules *r, enum conf_id id, enum conf_id other)
{
	const struct conf_option *o = &conf_options[other];

	if (!option_text(r->conf, &conf_options[id]) || option_text(r->conf, o) ||
		is_refused(r, other))
		return;
	rules_add_problem(r, id, "needs %s.%s too (expected both or none)", o->section, o->name);
}

/* The first endpoint in the file that has no TLS; NULL: there is none. */
static const char *plain_endpoint(const struct conf *conf)
{
	if (!conf_given(conf, CONF_ETCD_ENDPOINTS))
		return NULL;
	for (size_t i = 0; i < conf->etcd.endpoints.n; i++)
		if (text_starts(conf->etcd.endpoints.url[i], "http:"))
			return conf->etcd.endpoints.url[i];
	return NULL;
}

void rules_check(
	const struct conf *conf, uint64_t refused, const char *file, struct conf_problems *problems)
{
	const struct rules r = {conf, file, problems, refused};
	static const enum conf_id tls[] = {CONF_ETCD_CA, CONF_ETCD_CERTIFICATE, CONF_ETCD_KEY};
	const char *plain = plain_endpoint(conf);

	check_needs(&r, CONF_ETCD_CERTIFICATE, CONF_ETCD_KEY);
	check_needs(&r, CONF_ETCD_KEY, CONF_ETCD_CERTIFICATE);
	check_needs(&r, CONF_ETCD_USER, CONF_ETCD_PASSWORD_FILE);
	check_needs(&r, CONF_ETCD_PASSWORD_FILE, CONF_ETCD_USER);
	/* a fourth voter tolerates no further loss, and is one more that may fail */
	if (conf->etcd.voters == 4 && !is_refused(&r, CONF_ETCD_VOTERS))
		problem_add(problems, file, conf->line[CONF_ETCD_VOTERS],
			"etcd.voters: '4' tolerates no more failures than 3 (expected 3 or 5)");
	for (size_t i = 0; plain && i < ARRAY_SIZE(tls); i++)
		if (option_text(conf, &conf_options[tls[i]]))
			rules_add_problem(&r, tls[i],
				"has no effect with %s (expected https in etcd.endpoints)", plain);
}

static void check_file(const struct rules *r, enum conf_id id, const char *path)
{
	struct stat st;

	if (stat(path, &st) < 0)
		rules_add_problem(r, id, "cannot be used: %s (expected a file)", strerror(errno));
	else if (!S_ISREG(st.st_mode))
		rules_add_problem(r, id, "is not a file");
	else if (access(path, R_OK) < 0)
		rules_add_problem(r, id, "cannot be read: %s", strerror(errno));
	else if (conf_options[id].secret_file && (st.st_mode & 077))
		rules_add_problem(r, id,
			"can be read or written by others (mode %04o, run: chmod 600 %s)",
			(unsigned)(st.st_mode & 07777), path);
}

static void check_folder(const struct rules *r, enum conf_id id, const char *path)
{
	bool made = conf_options[id].folder_made;
	struct stat st;

	if (stat(path, &st) < 0) {
		if (!made || errno != ENOENT)
			rules_add_problem(
				r, id, "cannot be used: %s (expected a folder)", strerror(errno));
	} else if (!S_ISDIR(st.st_mode)) {
		rules_add_problem(r, id, "is not a folder");
	}
}

static void check_log(const struct rules *r)
{
	const char *path = r->conf->log.target;
	const char *slash = strrchr(path, '/');
	CLEANUP(freep) char *folder = NULL;
	struct stat st;

	if (!slash)
		return;
	folder = xstrndup(path, (size_t)MAX(slash - path, 1));
	if (stat(folder, &st) < 0)
		rules_add_problem(
			r, CONF_LOG_TARGET, "cannot be written: %s: %s", folder, strerror(errno));
	else if (stat(path, &st) == 0 && S_ISDIR(st.st_mode))
		rules_add_problem(r, CONF_LOG_TARGET, "is a folder (expected a file)");
}

static void check_files(const struct rules *r)
{
	struct stat st;

	for (enum conf_id id = 0; id < CONF_OPTIONS; id++) {
		const struct conf_option *o = &conf_options[id];
		const char *path = option_text(r->conf, o);

		if (!path || !conf_given(r->conf, id))
			continue;
		if (o->file)
			check_file(r, id, path);
		else if (o->folder || o->folder_made)
			check_folder(r, id, path);
	}
	if (conf_given(r->conf, CONF_PATHS_SOCKET) && stat(r->conf->paths.socket, &st) == 0 &&
		!S_ISSOCK(st.st_mode))
		rules_add_problem(r, CONF_PATHS_SOCKET, "exists and is not a socket");
	if (conf_given(r->conf, CONF_LOG_TARGET))
		check_log(r);
}

/* *st is left unchanged if the value needs no test. */
static int rules_check_owner(enum conf_id id, const char *path, struct stat *st, struct err *err)
{
	const struct conf_option *o = &conf_options[id];
	int rc;

	if (geteuid() != 0 || !o->owners || !path || *path != '/' || text_eq(path, o->dflt))
		return 0;
	rc = owner_check(path, o->owners, NULL, st, err);
	/* the other rules, or the use, report a path that can't be reached */
	return rc == -ENOLINK || rc == -ENOTDIR ? 0 : rc;
}

int conf_check_owner(enum conf_id id, const char *path, struct err *err)
{
	return rules_check_owner(id, path, &(struct stat){0}, err);
}

static void check_owners(const struct rules *r, struct conf *conf, bool all)
{
	CLEANUP(freep) char *real = realpath(r->file, NULL);
	bool roots = !real || owner_check(real, " root ", NULL, &(struct stat){0}, NULL) == 0;

	for (enum conf_id id = 0; id < CONF_OPTIONS; id++) {
		struct stat st = {0};
		struct err err = {""};

		if (conf_options[id].tested_at_use && !all)
			continue;
		if (rules_check_owner(id, option_text(conf, &conf_options[id]), &st, &err) < 0)
			err_wrap(&err, 0, "is not safe for root");
		/* whoever has chosen a free name in /tmp can create it after the test */
		else if (!roots && S_ISDIR(st.st_mode) && st.st_mode & S_IWOTH)
			err_set(&err, 0,
				"can be created or written to by any user (expected a folder that "
				"only root can write to)");
		else
			continue;
		if (id == CONF_LOG_TARGET && !all)
			err_set(&conf->log.refused, 0, "'%s' %s", conf->log.target, err.text);
		else if (!conf->trusted)
			rules_add_problem(r, id, "%s", err.text);
		if (conf->trusted && !*r->problems->unsafe.text)
			err_set(&r->problems->unsafe, 0, "%s.%s %s", conf_options[id].section,
				conf_options[id].name, err.text);
	}
}

int conf_find_group(const char *name, gid_t *ret)
{
	CLEANUP(freep) char *space = NULL;
	struct group *found = NULL;
	struct group group;
	int rc = ERANGE;

	/* the buffer must have room for the names of all members */
	for (size_t size = 4096; rc == ERANGE && size <= GROUP_BUFFER_MAX; size *= 4) {
		space = xrealloc(space, size, 1);
		rc = getgrnam_r(name, &group, space, size, &found);
	}
	if (rc == 0 && found)
		*ret = group.gr_gid;
	return rc == 0 && !found ? -ENOENT : -rc;
}

void rules_check_host(struct conf *conf, const char *file, bool all, struct conf_problems *problems)
{
	const struct rules r = {.conf = conf, .file = file, .problems = problems};
	gid_t group;
	int rc;

	check_files(&r);
	check_owners(&r, conf, all);
	if (!all || !conf->api.read_group)
		return;
	rc = conf_find_group(conf->api.read_group, &group);
	if (rc == -ENOENT)
		rules_add_problem(&r, CONF_API_READ_GROUP, "is not a group on this host");
	else if (rc < 0)
		rules_add_problem(&r, CONF_API_READ_GROUP, "cannot be resolved: %s", strerror(-rc));
}
