#include "config.h"
#include "database/database.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include <openssl/crypto.h>

#include "accounts/accounts_change.h"
#include "member/founder.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "database/own_table.h"
#include "etcd/usage.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/db_catalog.h"
#include "model/keys.h"
#include "plan/plan.h"
#include "plan/plan_effect.h"
#include "plan/plan_former.h"
#include "trust/seal.h"
#include "write/admission.h"
#include "write/writer.h"
#include "identity/runtime.h"

/* The time after a start during which requests wait until etcd has brought the copy from disk up to date. They do not
 * wait if etcd is known not to answer. */
#define GRACE (3 * USEC_PER_SEC)

/* The pause between two attempts to rename attributes. */
#define RENAME_AGAIN (10 * USEC_PER_SEC)

#define NOT_ENABLED "Collective mode not enabled on this system"

/* A plan that the writer has, or that is about to be refused because there is none. */
struct api_write {
	struct list link;
	struct database *database;
	struct writer_job *job; /* NULL: it is about to be refused */
	struct plan *plan;	/* NULL: the writer has it */
	api_written_fn *done;
	void *arg;
};

/* A change that waits until a collective is founded for it. */
struct api_founding {
	struct founder_wait wait;
	api_founded_fn *done;
	void *arg;
};

struct database {
	struct database_config config;
	struct api_database api;
	struct member *member;		 /* NULL: this server is no member */
	struct writer *writer;		 /* NULL: likewise */
	const struct identity *identity; /* likewise */
	struct etcd_usage *usage;	 /* for the writer */
	struct own_table *own_table;	 /* NULL: this server is no member */
	struct replica_listener listener;
	struct accounts *accounts;
	struct db *empty; /* NULL until it is read */
	bool storing_uuid, finishing, outdated;
	usec_t rename_at; /* not before this time; USEC_NEVER: it is under way */
	bool rename_fails;
	struct list writes;
	struct loop_defer *refuse;
	struct loop_timer *grace; /* runs for GRACE after the member has started */
	bool current;		  /* the copy was current at least once since then */
};

/* ---- reading ---- */

static const struct db *database_read(struct api_age *age, struct err *why, void *arg)
{
	struct database *d = arg;
	struct member *member = d->member;
	struct replica *replica = member ? member_replica(member) : NULL;
	const struct db *db = replica ? replica_db(replica) : NULL;
	usec_t old;

	*age = (struct api_age){.current = true};
	if (!member) {
		err_set(why, -ENOENT, NOT_ENABLED);
		return NULL;
	}
	if (!db) {
		const char *trouble = member_trouble(member);

		/* the cause is on this server */
		if (trouble && d->config.rt->identity->bundle->alone && !member_quorum(member))
			trouble = d->config.trouble(d->config.arg);
		err_set(why, -EAGAIN, "The database is not loaded yet%s%s",
			trouble ? ": " : ", try again in a moment", trouble ? trouble : "");
		return NULL;
	}
	old = replica_age(replica);
	if (old > 0)
		*age = (struct api_age){.age = old, .revision = replica_revision(replica)};
	return db;
}

static const struct db *database_empty(void *arg)
{
	struct database *d = arg;
	const struct identity *identity = d->config.rt->identity;

	if (d->member || identity->bundle || identity_may_replace(identity, NULL) < 0)
		return NULL;
	if (!d->empty)
		d->empty = db_new(random_u64());
	return d->empty;
}

static void database_note_current(struct database *d)
{
	struct member *member = d->member;

	if (d->writer && member && replica_age(member_replica(member)) == 0)
		d->current = true;
}

/* api_database.starting(): a command right after a restart must not be refused, and must see what the command before
 * it has written. */
static bool database_starting(void *arg)
{
	struct database *d = arg;
	struct member *member = d->member;
	struct replica *replica = d->writer && member ? member_replica(member) : NULL;

	if (!replica || d->config.rt->stopping)
		return false;
	database_note_current(d);
	if (d->current)
		return false;
	if (replica_loading(replica))
		return true;
	if (member_trouble(member))
		return false;
	return !replica_db(replica) || loop_timer_due(d->grace) != USEC_NEVER;
}

static uint64_t database_progress(void *arg)
{
	struct database *d = arg;

	return d->member ? replica_progress(member_replica(d->member)) : 0;
}

static void database_notify(void *arg)
{
	struct database *d = arg;

	database_note_current(d);
	d->config.changed(d->config.arg);
}

/* ---- the first change on a standalone server ---- */

static void database_on_founded(
	struct founder_wait *wait, int rc, const char *why, bool made_certificate UNUSED)
{
	struct api_founding *founding = CONTAINER_OF(wait, struct api_founding, wait);

	founding->done(rc, why, founding->arg);
	free(founding);
}

static struct api_founding *database_found(api_founded_fn *done, void *done_arg, void *arg)
{
	struct database *d = arg;
	struct api_founding *founding;

	if (d->member || !founder_serves_changes(d->config.founder))
		return NULL;
	founding = xcalloc(1, sizeof(*founding));
	*founding = (struct api_founding){
		.wait = {.done = database_on_founded}, .done = done, .arg = done_arg};
	founder_ask(d->config.founder, true, &founding->wait);
	return founding;
}

static void database_forget_founding(struct api_founding *founding, void *arg UNUSED)
{
	founder_leave(&founding->wait);
	free(founding);
}

static const char *database_alone(void *arg)
{
	const struct database *d = arg;

	if (!d->identity || !d->identity->bundle->alone || d->outdated)
		return NULL;
	return d->identity->name;
}

void database_set_outdated(struct database *d, bool outdated)
{
	d->outdated = outdated;
}

bool database_is_outdated(const struct database *d)
{
	return d->outdated;
}

/* ---- callbacks of the writer ---- */

static int may_write(int64_t *record_rev, struct err *why, void *arg)
{
	struct database *d = arg;
	const struct member *member = d->member;
	struct coord_fence fence;

	if (d->config.rt->stopping && !d->finishing)
		return err_set(why, -ESHUTDOWN, "collectived is stopping");
	if (d->outdated)
		return err_set(why, -EHOSTDOWN,
			"this server's data are from before other servers joined it: see "
			"collective status");
	member_fence(member, &fence);
	*record_rev = fence.record_rev;
	/* a plan that is made from an old copy would leave out values that others have changed since */
	if (fence.may_write && replica_age(member_replica(d->member)) > 0)
		return err_set(why, -EAGAIN,
			"this member's cache of the database is not current: try again in a "
			"moment, or on another member");
	if (fence.may_write)
		return 0;
	/* nobody who is alone knows a quorum */
	if (database_alone(d) && fence.no_quorum)
		err_set(why, 0, "this server's etcd is not working: %s",
			d->config.trouble(d->config.arg));
	else
		err_set(why, 0, "%s",
			fence.why_not ? fence.why_not : "this member is not allowed to write");
	/* it has just started, or waits for the lease of its former run to end before it registers */
	if (!member_settled(member) && (member_quorum(member) || member_starting(member)))
		return -EAGAIN;
	return -EHOSTDOWN;
}

static int database_admit(
	const struct plan *plan, const struct plan_unit *unit, struct err *why, void *arg)
{
	struct database *d = arg;

	if (plan_unit_stores(plan, unit))
		return etcd_usage_admit(d->usage, unit->bytes, why);
	etcd_usage_deleting(d->usage);
	return 0;
}

static int database_fits(size_t bytes, size_t promised, struct err *why, void *arg)
{
	struct database *d = arg;

	return etcd_usage_fits(d->usage, bytes, promised, why);
}

int database_check_space(struct database *d, size_t bytes, struct err *err)
{
	/* The refusal of a small change starts a compaction, which ends undo. A dry run must not cause that. */
	if (!d->writer || etcd_care_is_small(etcd_usage_space(d->usage), bytes))
		return 0;
	return database_fits(bytes, 0, err, d);
}

static const struct db *database_db(void *arg)
{
	struct database *d = arg;

	return replica_db(member_replica(d->member));
}

static const struct store_kv *database_node_index(void *arg)
{
	struct database *d = arg;

	return replica_get(member_replica(d->member), KEY_NODEINDEX);
}

static void database_on_applied(int64_t revision, void *arg)
{
	struct database *d = arg;

	member_expect(d->member, revision);
}

bool database_caught_up(int64_t revision, void *arg)
{
	const struct database *d = arg;

	return !d->config.caught_up || d->config.caught_up(revision, d->config.arg);
}

static void database_on_revision(int64_t revision UNUSED, void *arg)
{
	database_changed(arg);
}

/* ---- writing ---- */

static void database_write_free(struct api_write *write)
{
	list_del(&write->link);
	plan_free(write->plan);
	free(write);
}

static void database_on_written(int rc, const char *why, struct plan *plan, void *arg)
{
	struct api_write *write = arg;
	struct err obstacle = {""};
	int64_t record_rev;

	/* It has waited in vain. The changes that are not admitted yet would each wait as long again, a few at a time. */
	if (rc == -EHOSTDOWN && write->database->writer &&
		may_write(&record_rev, &obstacle, write->database) < 0)
		admission_refuse(write->database->api.admission, obstacle.text);
	write->done(rc, why, plan, write->arg);
	database_write_free(write);
}

static void database_on_refuse(void *arg)
{
	struct database *d = arg;
	struct api_write *write, *tmp;

	list_foreach_safe (write, tmp, &d->writes, link) {
		if (write->job)
			continue;
		plan_stop(write->plan, NOT_ENABLED);
		database_on_written(-ENOENT, NOT_ENABLED, write->plan, write);
	}
}

/* A new manager that is no member is more often a mistake than a member that is to join later. */
static void database_note_mistakes(const struct database *d, struct plan *plan)
{
	struct member *member = d->member;
	const struct roster_member *members[ROSTER_MAX];
	const char *names[ROSTER_MAX];
	const struct db *db = member ? replica_db(member_replica(member)) : NULL;
	unsigned n;

	if (!db)
		return;
	n = MIN(roster_list(member_roster(member), 0, NULL, members, ROSTER_MAX), ROSTER_MAX);
	for (unsigned i = 0; i < n; i++)
		names[i] = members[i]->name;
	if (n > 0)
		plan_check_members(plan, db, names, n);
	plan_check_expressions(plan, db);
}

static bool database_same_secret(
	const char *key, const struct db_value *stored, const char *value, size_t len, void *arg)
{
	const struct database *d = arg;
	CLEANUP(secret_freep) char *clear = NULL;
	size_t n;

	return d->identity &&
	       seal_open(d->identity->bundle, key, stored->text, stored->len, &clear, &n, NULL) ==
		       0 &&
	       n == len && CRYPTO_memcmp(clear, value, len) == 0;
}

static struct api_write *database_write(
	struct plan *plan, api_written_fn *done, void *done_arg, void *arg)
{
	struct database *d = arg;
	struct api_write *write = xcalloc(1, sizeof(*write));

	write->database = d;
	write->done = done;
	write->arg = done_arg;
	list_add_tail(&d->writes, &write->link);
	if (d->writer) {
		database_note_mistakes(d, plan);
		plan_compare_secrets(plan, database_same_secret, d);
		write->job = writer_submit(d->writer, plan, database_on_written, write);
	} else {
		write->plan = plan;
		loop_defer_schedule(d->refuse);
	}
	return write;
}

static void database_forget_write(struct api_write *write, void *arg UNUSED)
{
	if (write->job)
		writer_forget(write->job);
	database_write_free(write);
}

/* ---- the UUID of the site ---- */

static void database_on_uuid_written(int rc, const char *why, struct plan *plan UNUSED, void *arg)
{
	struct database *d = arg;

	d->storing_uuid = false;
	if (rc < 0)
		log_debug("database", "the UUID of the site is not stored yet: %s", why);
}

void database_ensure_uuid(struct database *d)
{
	CLEANUP(accounts_change_freep) struct accounts_change *change = NULL;

	if (!d->writer || d->storing_uuid)
		return;
	change = accounts_change_new(d->accounts);
	if (accounts_change_uuid(change, NULL, false, NULL) <= 0)
		return;
	d->storing_uuid = true;
	(void)database_write(accounts_change_plan(TAKE(change)), database_on_uuid_written, d, d);
}

/* ---- former names of attributes ---- */

static void database_on_renamed(int rc, const char *why, struct plan *plan, void *arg)
{
	struct database *d = arg;
	struct plan_outcome outcome;

	plan_outcome(plan, &outcome);
	d->rename_at = loop_now(d->config.rt->loop) + RENAME_AGAIN;
	if (rc == 0 && outcome.revision)
		log_info("database", "the attributes that an earlier release stored as custom.NAME "
				     "have confluent's names now");
	if (rc < 0 && !d->rename_fails)
		log_warning("database",
			"some attributes keep the custom names of an earlier release for now: %s",
			why);
	d->rename_fails = rc < 0;
}

/* The leader renames them as soon as no member needs the former names. The pulse brings further attempts. */
static void database_rename_attributes(struct database *d)
{
	const struct db *db = database_db(d);

	if (!db || !db_has_former_names(db) || db_readers(db) != DB_READERS_CURRENT)
		return;
	if (!member_leads(d->member) || loop_now(d->config.rt->loop) < d->rename_at)
		return;
	d->rename_at = USEC_NEVER;
	(void)database_write(plan_new_former(db), database_on_renamed, d, d);
}

/* ---- life ---- */

struct database *database_new(const struct database_config *config)
{
	struct database *d = xcalloc(1, sizeof(*d));

	d->config = *config;
	d->accounts = accounts_new();
	d->api = (struct api_database){.read = database_read,
		.empty = database_empty,
		.starting = database_starting,
		.progress = database_progress,
		.found = database_found,
		.forget_founding = database_forget_founding,
		.alone = database_alone,
		.write = database_write,
		.forget = database_forget_write,
		.admission = admission_new(config->rt->loop),
		.accounts = d->accounts,
		.worker = config->rt->worker,
		.arg = d};
	d->listener = (struct replica_listener){.fn = database_on_revision, .arg = d};
	list_init(&d->listener.link);
	list_init(&d->writes);
	d->refuse = loop_defer_new(config->rt->loop, database_on_refuse, d);
	d->grace = loop_timer_new(config->rt->loop, "database", database_notify, d);
	return d;
}

void database_free(struct database *d)
{
	if (!d)
		return;
	database_detach(d);
	database_on_refuse(d);
	loop_defer_free(d->refuse);
	loop_timer_free(d->grace);
	admission_free(d->api.admission);
	accounts_free(d->accounts);
	db_free(d->empty);
	free(d);
}

void database_attach(struct database *d, struct member *member, const struct identity *identity,
	struct etcd_usage *usage)
{
	char run[32];
	struct writer_config config = {
		.loop = d->config.rt->loop,
		.etcd = member_etcd(member),
		.worker = d->config.rt->worker,
		.identity = identity,
		.prefix = member_prefix(member),
		.run = run,
		.may_write = may_write,
		.admit = database_admit,
		.fits = database_fits,
		.db = database_db,
		.node_index = database_node_index,
		.progress = database_progress,
		.applied = database_on_applied,
		.caught_up = database_caught_up,
		.arg = d,
	};

	snprintf(run, sizeof(run), "%016" PRIx64, random_u64());
	d->member = member;
	d->identity = identity;
	d->usage = usage;
	accounts_attach(d->accounts, member_replica(member), identity);
	d->writer = writer_new(&config);
	d->own_table = own_table_new(d->config.rt->loop, member);
	d->current = false;
	loop_timer_after(d->grace, GRACE);
	replica_listen(member_replica(member), &d->listener);
}

void database_detach(struct database *d)
{
	d->outdated = false;
	list_del(&d->listener.link);
	admission_refuse(d->api.admission, "this member was stopped before the change began");
	/* the writes that end here may still read */
	writer_free(TAKE(d->writer));
	own_table_free(TAKE(d->own_table));
	accounts_attach(d->accounts, NULL, NULL);
	d->member = NULL;
	d->identity = NULL;
	loop_timer_at(d->grace, USEC_NEVER);
	database_notify(d);
}

void database_changed(struct database *d)
{
	struct err why = {""};
	int64_t record_rev;
	int rc;

	if (!d || !d->writer)
		return;
	/* The writer would refuse them, but only after each has made its plan. */
	rc = may_write(&record_rev, &why, d);
	if (rc < 0 && rc != -EAGAIN)
		admission_refuse(d->api.admission, why.text);
	if (rc == 0) {
		own_table_update(d->own_table);
		database_rename_attributes(d);
	}
	writer_moved(d->writer);
	database_notify(d);
}

void database_set_finishing(struct database *d, bool finishing)
{
	d->finishing = finishing;
	database_changed(d);
}

const struct api_database *database_api(const struct database *d)
{
	return &d->api;
}

struct accounts *database_accounts(const struct database *d)
{
	return d->accounts;
}

void database_writes(const struct database *d, struct writer_status *ret)
{
	*ret = (struct writer_status){0};
	if (d->writer)
		writer_status(d->writer, ret);
	ret->waiting += admission_waiting(d->api.admission);
}
