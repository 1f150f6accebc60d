#include "config.h"
#include "api/logins.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "accounts/accounts.h"
#include "accounts/roles.h"
#include "api/resource_request.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "io/loop.h"
#include "io/worker_pool.h"
#include "wire/service_cfg.h"

#define RULES_FILE "authorization.yaml"
#define CHANGED	   "/attributes/changed"
#define RULES_MAX  ((size_t)256 << 10)
#define ENTRY_MAX  ((size_t)16 << 20) /* of a group, with the names of all members */
#define TIMEOUT	   (10 * USEC_PER_SEC)
/* For a member of the read group without a role, who can go on without an answer. */
#define READER_TIMEOUT USEC_PER_SEC
/* Root has to get in while the name service hangs. The person behind sudo then keeps a number for a name. */
#define PERSON_TIMEOUT USEC_PER_SEC
#define RETRY	       (20 * USEC_PER_MSEC)
/* The file is also read without a request, for the findings and because confluent's own writes may name a role of the site. */
#define POLL (10 * USEC_PER_SEC)

struct logins {
	struct logins_config config;
	struct worker_pool *workers;
	struct loop_timer *poll;
	struct login_lookup *polling;
	struct api_peer self; /* for whom the poll looks up */
	struct roles *roles;  /* NULL: see error */
	struct buf text;      /* that they were parsed from */
	struct err error;
	struct err mistake;   /* see roles_check() */
	bool users_are_roots; /* since confluent 4, no role may change users and user groups */
};

struct login_lookup {
	struct logins *logins;
	struct api_peer *peer;
	struct worker_job *job;
	struct loop_timer *timer;
	usec_t until;
	bool for_other_member;
	login_fn *done;
	void *arg;
};

/* How much a query reads. Each includes those before it. */
enum depth { DEPTH_RULES, DEPTH_NAME, DEPTH_GROUP };

/* The work of the thread. */
struct query {
	struct login_lookup *lookup; /* for the loop only */
	char *folder;
	uid_t uid;
	enum depth depth;
	json *usergroups; /* the names of confluent's */
	char *user;	  /* NULL: the uid has no account */
	char *group;	  /* its first one among usergroups; NULL: none */
	gid_t gid;	  /* its primary group */
	bool owner;
	bool excluded; /* the site keeps it away from confluent's socket */
	struct buf text;
	struct err unreadable;
};

/* ---- the thread ---- */

/* A source that is configured but not running, such as sss without sssd, reports each entry that the other sources lack
 * as ENOENT. */
static int query_result(int error)
{
	return error == ENOENT ? 0 : -error;
}

static int query_try_group(struct query *q, gid_t gid)
{
	CLEANUP(freep) char *space = NULL;
	struct group group, *found = NULL;
	const json *name;
	int rc = ERANGE;

	for (size_t size = 4096; rc == ERANGE && size <= ENTRY_MAX; size *= 4) {
		space = xrealloc(space, size, 1);
		rc = getgrgid_r(gid, &group, space, size, &found);
	}
	json_foreach (name, q->usergroups) {
		if (found && text_eq(json_text(name), group.gr_name)) {
			q->group = xstrdup(group.gr_name);
			break;
		}
	}
	return query_result(rc);
}

/* The caller frees the result. */
static gid_t *query_groups(const struct query *q, int *ret_n)
{
	gid_t *gids = NULL;

	*ret_n = 32;
	do
		gids = xrealloc(gids, (size_t)*ret_n, sizeof(*gids));
	while (getgrouplist(q->user, q->gid, gids, ret_n) < 0);
	return gids;
}

/* The groups are those of the name service, not of the process, so a change counts without a new login. */
static int query_names(struct query *q)
{
	CLEANUP(freep) gid_t *gids = NULL;
	struct passwd entry, *found = NULL;
	char space[16384];
	int rc = query_result(getpwuid_r(q->uid, &entry, space, sizeof(space), &found));
	int n;

	if (!found || strlen(entry.pw_name) > API_USER_MAX)
		return rc;
	q->user = xstrdup(entry.pw_name);
	q->gid = entry.pw_gid;
	if (q->depth < DEPTH_GROUP)
		return 0;
	rc = query_try_group(q, entry.pw_gid);
	if (rc < 0 || q->group)
		return rc;
	gids = query_groups(q, &n);
	for (int i = 0; i < n && rc == 0 && !q->group; i++) {
		if (gids[i] != entry.pw_gid)
			rc = query_try_group(q, gids[i]);
	}
	return rc;
}

static bool query_is_in_group(const struct query *q, gid_t gid)
{
	CLEANUP(freep) gid_t *gids = NULL;
	int n;

	if (gid == q->gid)
		return true;
	gids = query_groups(q, &n);
	for (int i = 0; i < n; i++) {
		if (gids[i] == gid)
			return true;
	}
	return false;
}

/* The agent's socket is open to all, because api.read_group has to reach it. So the group and mode that the site has
 * chosen for confluent's socket are applied here. gid: confluent's own group. */
static int query_exclusion(struct query *q, gid_t gid, struct err *err)
{
	CLEANUP(freep) char *group = NULL;
	mode_t mode;
	int rc = service_cfg_read_socket(q->folder, &mode, &group, err);

	if (rc < 0)
		return -EIO;
	if (mode & S_IWOTH)
		return 0;
	q->excluded = true;
	if (!(mode & S_IWGRP))
		return 0;
	rc = group && *group ? conf_find_group(group, &gid) : 0;
	if (rc == -ENOENT)
		return 0;
	if (rc < 0)
		return err_set(
			err, -EIO, "name service lookup failed for bindgroup (errno %d)", -rc);
	q->excluded = !query_is_in_group(q, gid);
	return 0;
}

static int query_run(void *data, struct err *err)
{
	struct query *q = data;
	CLEANUP(freep) char *path = file_join(q->folder, RULES_FILE);
	struct stat st;
	bool has_folder;
	int rc = q->depth >= DEPTH_NAME ? query_names(q) : 0;

	/* not rc, because -EAGAIN would mean that the worker is busy */
	if (rc < 0)
		return err_set(err, -EIO, "name service lookup failed for uid %lu (errno %d)",
			(unsigned long)q->uid, -rc);
	has_folder = stat(q->folder, &st) == 0;
	q->owner = has_folder && st.st_uid == q->uid;
	if (has_folder && q->user && !q->owner && query_exclusion(q, st.st_gid, err) < 0)
		return -EIO;
	/* The rules come last, so that a slow name service does not bring back an old file. */
	rc = file_read(path, &q->text, &q->unreadable);
	if (rc == 0 || rc == -ENOENT)
		*q->unreadable.text = '\0';
	return 0;
}

static void query_free(void *data)
{
	struct query *q = data;

	json_free(q->usergroups);
	free(q->group);
	free(q->user);
	free(q->folder);
	buf_done(&q->text);
	free(q);
}

/* ---- roles ---- */

/* The role in a record, as a new text; NULL: there is no such record. One that can't be read allows nothing, and
 * neither does the role null. */
static char *logins_role_of(const struct logins *l, enum account_kind kind, const char *name)
{
	CLEANUP(json_wipep) json *record = NULL;
	const char *role;
	int64_t revision;
	int rc = accounts_get(l->config.accounts, kind, name, &record, &revision, NULL);

	if (rc == -ENOENT)
		return NULL;
	if (rc == 0 && !json_get(record, "role"))
		return xstrdup(ROLE_ADMINISTRATOR);
	role = json_text(json_get(record, "role"));
	return xstrdup(role ? role : "");
}

static char *logins_own_role(const struct logins *l, const struct api_peer *peer)
{
	char *role = peer->login.named ? logins_role_of(l, ACCOUNT_USER, peer->user) : NULL;

	if (text_eq(role, ROLE_STUB))
		free(TAKE(role));
	return role;
}

static char *logins_role(const struct logins *l, const struct api_peer *peer)
{
	char *role = peer->login.owner ? xstrdup(ROLE_ADMINISTRATOR) : logins_own_role(l, peer);

	if (!role && *peer->login.group)
		role = logins_role_of(l, ACCOUNT_GROUP, peer->login.group);
	return role;
}

static void logins_take_rules(struct logins *l, struct query *q)
{
	struct err error = q->unreadable;

	if (!*error.text && l->roles && q->text.len == l->text.len &&
		memcmp(buf_cstr(&q->text), buf_cstr(&l->text), q->text.len) == 0)
		return;
	roles_free(TAKE(l->roles));
	buf_done(&l->text);
	l->text = q->text;
	buf_init(&q->text, 0);
	if (!*error.text && roles_parse(&l->roles, buf_cstr(&l->text), l->text.len, &error) < 0)
		err_wrap(&error, 0, "%s/" RULES_FILE, q->folder);
	if (l->roles)
		accounts_set_site_roles(l->config.accounts, roles_of_site(l->roles));
	if (l->roles && (l->text.len || *l->error.text))
		log_info("api", "the roles of %s/" RULES_FILE " are in effect", q->folder);
	else if (!text_eq(error.text, l->error.text))
		log_warning("api",
			"%s; until that is corrected, all roles but Administrator are refused",
			error.text);
	l->error = error;
	*l->mistake.text = '\0';
	if (l->roles && roles_check(l->roles, &l->mistake) < 0) {
		err_wrap(&l->mistake, 0, "%s/" RULES_FILE, q->folder);
		log_warning("api", "%s", l->mistake.text);
	}
}

const char *logins_rules_error(const struct logins *l)
{
	return *l->error.text ? l->error.text : NULL;
}

const char *logins_rules_mistake(const struct logins *l)
{
	return *l->mistake.text ? l->mistake.text : NULL;
}

/* An excluded account gets neither the name nor the group by which it would have a role, here or on another member. */
static void logins_take_names(const struct query *q, struct api_peer *peer)
{
	peer->login.named = q->user && !q->excluded;
	if (q->user)
		snprintf(peer->user, sizeof(peer->user), "%s", q->user);
	if (q->group && !q->excluded)
		snprintf(peer->login.group, sizeof(peer->login.group), "%s", q->group);
}

/* ---- lookups ---- */

/* Returns what the decision needs, by what is known of the peer so far. */
static enum depth lookup_depth(const struct login_lookup *lookup)
{
	const struct api_peer *peer = lookup->peer;
	CLEANUP(freep) char *own = logins_own_role(lookup->logins, peer);
	CLEANUP(json_freep) json *usergroups = NULL;

	/* The member where a client runs has resolved its names. */
	if (peer->access == API_FULL || *peer->origin || own)
		return DEPTH_RULES;
	if (!peer->login.named || (peer->login.owner && !lookup->for_other_member))
		return DEPTH_NAME;
	usergroups = accounts_names(lookup->logins->config.accounts, ACCOUNT_GROUP);
	return json_first(usergroups) ? DEPTH_GROUP : DEPTH_NAME;
}

void login_for_other_member(struct login_lookup *lookup)
{
	lookup->for_other_member = true;
}

void login_cancel(struct login_lookup *lookup)
{
	if (!lookup)
		return;
	worker_forget(lookup->job);
	loop_timer_free(lookup->timer);
	free(lookup);
}

static void lookup_end(struct login_lookup *lookup, const char *why)
{
	login_fn *done = lookup->done;
	void *arg = lookup->arg;
	struct err error = {""};

	if (why)
		err_set(&error, 0, "your role can't be determined: %s; try again", why);
	login_cancel(lookup);
	done(why ? error.text : NULL, arg);
}

static void lookup_on_answer(int rc, const char *why, void *arg)
{
	struct query *q = arg;
	struct login_lookup *lookup = q->lookup;
	struct api_peer *peer = lookup->peer;
	CLEANUP(freep) char *role = NULL;

	lookup->job = NULL;
	if (rc == -EAGAIN) {
		loop_timer_after(lookup->timer, RETRY);
		return;
	}
	if (rc < 0) {
		lookup_end(lookup, why);
		return;
	}
	logins_take_rules(lookup->logins, q);
	if (!*peer->origin) {
		const struct logins_config *config = &lookup->logins->config;

		peer->login.owner = q->owner && config->follows(config->arg);
		*peer->login.group = '\0';
	}
	if (q->depth >= DEPTH_NAME)
		logins_take_names(q, peer);
	if (lookup_depth(lookup) > q->depth) {
		loop_timer_after(lookup->timer, 0);
		return;
	}
	role = logins_role(lookup->logins, peer);
	peer->login.has_role = role != NULL;
	lookup_end(lookup, NULL);
}

static void lookup_submit(struct login_lookup *lookup)
{
	const struct logins *l = lookup->logins;
	const enum depth depth = lookup_depth(lookup);
	/* With the depth in the key, an account whose groups hang can be helped by a role of its own. */
	CLEANUP(freep)
	char *key = xasprintf("%lu %d", (unsigned long)lookup->peer->uid, (int)depth);
	struct err err = {""};
	struct worker *worker;
	struct query *q;

	if (worker_pool_get(l->workers, key, &worker, &err) < 0) {
		lookup_end(lookup, err.text);
		return;
	}
	q = xcalloc(1, sizeof(*q));
	q->lookup = lookup;
	q->folder = xstrdup(l->config.conf->hardware.folder);
	q->uid = lookup->peer->uid;
	q->depth = depth;
	if (depth == DEPTH_GROUP)
		q->usergroups = accounts_names(l->config.accounts, ACCOUNT_GROUP);
	buf_init(&q->text, RULES_MAX);
	lookup->job = worker_submit(worker, query_run, q, query_free, lookup_on_answer, q);
	loop_timer_at(lookup->timer, lookup->until);
}

static void lookup_on_timer(void *arg)
{
	struct login_lookup *lookup = arg;
	const struct logins *l = lookup->logins;
	const struct api_peer *peer = lookup->peer;
	bool starting =
		peer->access != API_FULL && resource_database_is_starting(l->config.database);

	if (loop_now(l->config.loop) >= lookup->until) {
		lookup_end(lookup,
			starting ? "collectived is still loading the database"
				 : "the name service or confluent's folder is not responding");
		return;
	}
	if (starting)
		loop_timer_after(lookup->timer, RETRY);
	else
		lookup_submit(lookup);
}

struct login_lookup *login_look_up(
	struct logins *logins, struct api_peer *peer, login_fn *done, void *arg)
{
	struct login_lookup *lookup = xcalloc(1, sizeof(*lookup));
	bool only_reads = peer->access == API_READ && !peer->login.has_role;

	*lookup = (struct login_lookup){.logins = logins, .peer = peer, .done = done, .arg = arg};
	lookup->until = loop_now(logins->config.loop) + (only_reads ? READER_TIMEOUT : TIMEOUT);
	lookup->timer = loop_timer_new(logins->config.loop, "login", lookup_on_timer, lookup);
	loop_timer_after(lookup->timer, 0);
	return lookup;
}

/* ---- the person behind sudo ---- */

static int person_run(void *data, struct err *err UNUSED)
{
	(void)query_names(data);
	return 0;
}

static void person_on_answer(int rc, const char *why UNUSED, void *arg)
{
	const struct query *q = arg;
	struct login_lookup *lookup = q->lookup;

	lookup->job = NULL;
	if (rc == 0 && q->user)
		snprintf(lookup->peer->person, sizeof(lookup->peer->person), "%s", q->user);
	lookup_end(lookup, NULL);
}

static void person_on_timeout(void *arg)
{
	lookup_end(arg, NULL);
}

static struct login_lookup *person_look_up(
	struct logins *logins, struct api_peer *peer, login_fn *done, void *arg)
{
	struct login_lookup *lookup = xcalloc(1, sizeof(*lookup));
	CLEANUP(freep) char *key = xasprintf("%lu person", (unsigned long)peer->login_uid);
	struct worker *worker;

	*lookup = (struct login_lookup){.logins = logins, .peer = peer, .done = done, .arg = arg};
	lookup->timer = loop_timer_new(logins->config.loop, "login", person_on_timeout, lookup);
	if (worker_pool_get(logins->workers, key, &worker, NULL) == 0) {
		struct query *q = xcalloc(1, sizeof(*q));

		*q = (struct query){.lookup = lookup, .uid = peer->login_uid, .depth = DEPTH_NAME};
		lookup->job = worker_submit(worker, person_run, q, query_free, person_on_answer, q);
	}
	loop_timer_after(lookup->timer, lookup->job ? PERSON_TIMEOUT : 0);
	return lookup;
}

bool login_is_needed(const struct api_peer *peer)
{
	return peer->access != API_FULL || peer->login_uid;
}

struct login_lookup *login_identify(
	struct logins *logins, struct api_peer *peer, login_fn *done, void *arg)
{
	if (peer->access == API_FULL)
		return person_look_up(logins, peer, done, arg);
	return login_look_up(logins, peer, done, arg);
}

/* ---- requests ---- */

/* /noderange/X/nodes/n1/… means /nodes/n1/…, whether n1 is in X or not. The result points into path. */
static const char *logins_served_path(const char *path)
{
	const char *range = text_after(path, "/noderange/");
	const char *rest = range ? strchr(range, '/') : NULL;
	const char *node = rest ? text_after(rest, "/nodes/") : NULL;

	return node && *node ? rest : path;
}

/* Confluent matches the path as it was sent. Here the rules must also hold for the path that is served, so that no
 * other spelling gets around them. */
static bool logins_allow(
	struct roles *roles, const char *role, const char *operation, const char *sent)
{
	CLEANUP(freep) char *path = xstrdup(sent);
	const char *served = logins_served_path(path);
	char *changed = strstr(served, CHANGED);
	const char *after = changed ? changed + strlen(CHANGED) : NULL;
	size_t len;

	/* our own variant of the update that confluent's commands send */
	if (after && !after[strspn(after, "/")] && text_eq(operation, "update"))
		snprintf(changed, sizeof(CHANGED), "/attributes/all");
	if (!roles_allow(roles, role, operation, path) ||
		!roles_allow(roles, role, operation, served))
		return false;
	/* the agent and confluent each ignore one '/' at the end */
	len = strlen(path);
	for (int slashes = 0; slashes <= 2; slashes++) {
		if (roles_deny(roles, role, operation, path) ||
			roles_deny(roles, role, operation, served))
			return false;
		if (len > 1 && path[len - 1] == '/')
			path[--len] = '\0';
	}
	return true;
}

static void logins_note_version(struct logins *l)
{
	const char *version = l->config.version(l->config.arg);

	if (version)
		l->users_are_roots = strverscmp(version, "4") >= 0;
}

int logins_authorize(struct logins *l, const struct api_peer *peer, const char *operation,
	const char *path, struct err *err)
{
	CLEANUP(freep) char *role = logins_role(l, peer);

	logins_note_version(l);
	if (!role || !*role || !roles_know_operation(operation) ||
		(l->users_are_roots && !peer->login.owner && text_starts(path, "/user") &&
			!text_eq(operation, "retrieve")))
		return err_set(err, -EACCES, "Forbidden");
	if (text_eq(role, ROLE_ADMINISTRATOR))
		return 0;
	if (!l->roles)
		return err_set(
			err, -EACCES, "Forbidden until root has corrected %s", l->error.text);
	return logins_allow(l->roles, role, operation, path) ? 0
							     : err_set(err, -EACCES, "Forbidden");
}

/* ---- the module ---- */

static void logins_on_polled(const char *error UNUSED, void *arg)
{
	struct logins *l = arg;

	l->polling = NULL;
	loop_timer_after(l->poll, POLL);
}

static void logins_on_poll(void *arg)
{
	struct logins *l = arg;

	logins_note_version(l);
	l->polling = login_look_up(l, &l->self, logins_on_polled, l);
}

struct logins *logins_new(const struct logins_config *config)
{
	struct logins *l = xcalloc(1, sizeof(*l));

	l->workers = worker_pool_new(config->loop);
	l->config = *config;
	accounts_set_confluent(config->accounts, config->version, config->arg);
	l->self.access = API_FULL;
	buf_init(&l->text, 0);
	l->poll = loop_timer_new(config->loop, "roles", logins_on_poll, l);
	loop_timer_after(l->poll, 0);
	return l;
}

void logins_free(struct logins *l)
{
	if (!l)
		return;
	login_cancel(l->polling);
	loop_timer_free(l->poll);
	worker_pool_free(l->workers);
	roles_free(l->roles);
	buf_done(&l->text);
	free(l);
}
