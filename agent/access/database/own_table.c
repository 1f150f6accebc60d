#include "config.h"
#include "database/own_table.h"

#include <errno.h>
#include <string.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/publish.h"
#include "copy/member_tables.h"
#include "copy/replica.h"
#include "expression/catalog_source.h"
#include "io/loop.h"
#include "io/worker.h"
#include "member/member.h"
#include "model/db_catalog.h"
#include "model/keys.h"

#define POLL (5 * USEC_PER_SEC)

struct own_table {
	struct loop *loop;
	struct member *member;
	char *path;
	struct publish *publish;
	struct worker *worker; /* NULL: it has not started yet */
	struct loop_timer *timer;
	char **result;		/* of the worker's job, which owns it */
	char *table;		/* "": confluent is not installed; NULL: not known yet */
	struct catalog *marked; /* of that table, with CATALOG_FORMER */
	bool failing;
	bool has_record; /* this member's record in the registry has been read */
	bool upgraded;	 /* it has joined with a release that stored former names */
};

/* ---- publishing ---- */

static void own_table_read_record(struct own_table *t)
{
	CLEANUP(freep) char *key = xasprintf(KEY_MEMBERS "%s", member_name(t->member));
	const struct store_kv *record = replica_get(member_replica(t->member), key);

	t->has_record = record;
	t->upgraded = member_tables_record_is_former(record);
}

/* True if values of this table's attributes may have former names. That can begin only while a member writes such names, or
 * with its first table after an upgrade. */
static bool own_table_has_former(
	const struct own_table *t, const struct db *db, const struct store_kv *kv)
{
	const size_t len = strlen(CATALOG_FORMER);

	if (db_readers(db) == DB_READERS_FORMER)
		return true;
	if (!kv && !t->upgraded)
		return false;
	if (kv && (kv->value_len < len || memcmp(kv->value, CATALOG_FORMER, len) != 0))
		return false;
	return db_has_former_names_of(db, t->marked);
}

void own_table_update(struct own_table *t)
{
	const struct replica *replica = member_replica(t->member);
	const struct store_kv *kv = replica_get(replica, t->path);
	CLEANUP(freep) char *value = NULL;

	if (!t->table || replica_age(replica) > 0)
		return;
	if (!t->has_record)
		own_table_read_record(t);
	if (!*t->table && !kv && !t->upgraded)
		return;
	value = xasprintf("%s%s",
		own_table_has_former(t, replica_db(replica), kv) ? CATALOG_FORMER : "", t->table);
	publish_set(t->publish, value, false);
}

/* ---- reading ---- */

static int own_table_read(void *data, struct err *err)
{
	CLEANUP(buf_done) struct buf source = BUF_INIT(CATALOG_SOURCE_MAX);
	char **result = data;
	int rc = file_read(CATALOG_SOURCE, &source, err);

	if (rc == -ENOENT) {
		*result = xstrdup("");
		return 0;
	}
	if (rc < 0)
		return rc;
	rc = catalog_source_parse(buf_cstr(&source), result, err);
	return rc < 0 ? err_wrap(err, rc, CATALOG_SOURCE) : 0;
}

static void own_table_drop_result(void *data)
{
	char **result = data;

	free(*result);
	free(result);
}

/* Takes the table. */
static void own_table_replace(struct own_table *t, char *table)
{
	CLEANUP(freep) char *marked = xasprintf(CATALOG_FORMER "%s", table);

	free(t->table);
	t->table = table;
	catalog_release(t->marked);
	t->marked = catalog_new();
	catalog_add(t->marked, marked, strlen(marked));
}

/* After a failure the last table stays, because the file may be in the middle of an upgrade. */
static void own_table_on_read(int rc, const char *why, void *arg)
{
	struct own_table *t = arg;
	char **result = TAKE(t->result);

	if (rc < 0 && !t->failing)
		log_warning("database",
			"commands may refuse attributes that only this server's confluent has: %s",
			why);
	t->failing = rc < 0;
	if (rc == 0 && !text_eq(*result, t->table))
		own_table_replace(t, TAKE(*result));
	own_table_update(t);
	loop_timer_after(t->timer, POLL);
}

static void own_table_on_timer(void *arg)
{
	struct own_table *t = arg;

	if (!t->worker && worker_new(&t->worker, t->loop, NULL) < 0) {
		loop_timer_after(t->timer, POLL);
		return;
	}
	t->result = xcalloc(1, sizeof(*t->result));
	worker_submit(
		t->worker, own_table_read, t->result, own_table_drop_result, own_table_on_read, t);
}

/* ---- life ---- */

struct own_table *own_table_new(struct loop *loop, struct member *member)
{
	struct own_table *t = xcalloc(1, sizeof(*t));

	t->loop = loop;
	t->member = member;
	t->path = xasprintf(KEY_ATTRIBUTES "%s", member_name(member));
	t->publish = publish_new(
		&(struct publish_config){.loop = loop, .member = member, .path = t->path});
	t->timer = loop_timer_new(loop, "attributes", own_table_on_timer, t);
	loop_timer_after(t->timer, 0);
	return t;
}

void own_table_free(struct own_table *t)
{
	if (!t)
		return;
	if (t->worker && worker_is_idle(t->worker))
		worker_free(t->worker);
	else
		worker_abandon(t->worker);
	loop_timer_free(t->timer);
	publish_free(t->publish);
	catalog_release(t->marked);
	free(t->table);
	free(t->path);
	free(t);
}
