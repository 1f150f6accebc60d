#include "config.h"
#include "backup/undo_reader.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "etcd/watch.h"
#include "member/member.h"
#include "model/db.h"
#include "plan/undo.h"
#include "record/history.h"

/* etcd reads all revisions since the first one before it sends anything. */
#define SILENCE (60 * USEC_PER_SEC)
/* Enough to try each endpoint of a large etcd. */
#define WATCHES_MAX 8

struct write {
	char *key, *before, *after;
	int64_t revision;
	bool compacted; /* `before` is */
};

struct undo_reader {
	struct etcd *etcd;
	const char *prefix;
	const struct history_entry *entry;
	struct undo *undo;
	undo_read_fn *done;
	void *arg;
	struct etcd_watch *watch;
	unsigned watches;
	int64_t read;	      /* the undo has the command's writes up to this revision */
	struct write *writes; /* since the last key of another kind */
	size_t n_writes;
};

static void reader_drop_writes(struct undo_reader *r)
{
	while (r->n_writes > 0) {
		struct write *write = &r->writes[--r->n_writes];

		free(write->key);
		secret_free(write->before);
		secret_free(write->after);
	}
	free(TAKE(r->writes));
}

static void reader_end(struct undo_reader *r, int rc, const char *why)
{
	struct err err = {""};

	if (rc == -ESTALE)
		err_set(&err, rc,
			"revision %" PRId64
			" can't be undone, because etcd has compacted the former values",
			r->entry->revision);
	else if (rc < 0)
		err_set(&err, rc,
			"cannot read revision %" PRId64 " from etcd: %s; nothing was changed",
			r->entry->revision, why);
	etcd_watch_free(TAKE(r->watch));
	r->done(rc, err.text, r->arg);
}

static void reader_note_write(
	struct undo_reader *r, const char *key, const struct etcd_event *event)
{
	const bool existed = event->deleted || event->kv.create_revision < event->kv.mod_revision;

	r->writes = xgrow(r->writes, r->n_writes, sizeof(*r->writes));
	r->writes[r->n_writes++] = (struct write){
		.key = xstrdup(key),
		.before = event->previous.key ? xstrdup(event->previous.value) : NULL,
		.after = event->deleted ? NULL : xstrdup(event->kv.value),
		.revision = event->kv.mod_revision,
		.compacted = existed && !event->previous.key,
	};
}

static int reader_add_writes(const struct undo_reader *r)
{
	int rc = 0;

	for (size_t i = 0; i < r->n_writes && rc == 0; i++) {
		const struct write *w = &r->writes[i];

		rc = w->compacted ? -ESTALE
				  : undo_add(r->undo, w->key, w->before, w->after, w->revision);
	}
	return rc;
}

static void reader_on_event(const struct etcd_event *event, void *arg)
{
	struct undo_reader *r = arg;
	const char *key = text_after(event->kv.key, r->prefix);
	const int64_t revision = event->kv.mod_revision;
	const bool is_entry = text_eq(key, r->entry->key);
	int rc = 0;

	if (revision > r->entry->revision) {
		reader_end(r, -EPROTO, "it lacks the entry of history");
		return;
	}
	if (revision <= r->read)
		return;
	if (r->n_writes && r->writes[0].revision != revision)
		reader_drop_writes(r);
	/* No command can write a key with a NUL. */
	if (!key || strlen(event->kv.key) != event->kv.key_len)
		return;
	if (db_is_ours(key, strlen(key))) {
		reader_note_write(r, key, event);
		return;
	}
	if (is_entry) {
		rc = reader_add_writes(r);
		r->read = revision;
	}
	reader_drop_writes(r);
	if (rc < 0 || (is_entry && revision == r->entry->revision))
		reader_end(r, rc, "the command has changed too many nodes");
}

static void reader_on_progress(int64_t revision UNUSED, void *arg UNUSED)
{
}

static void reader_watch(struct undo_reader *r);

static void reader_on_ended(enum etcd_watch_end why, const char *text, void *arg)
{
	struct undo_reader *r = arg;

	if ((why == ETCD_WATCH_FAILED || why == ETCD_WATCH_MOVED) && r->watches < WATCHES_MAX)
		reader_watch(r);
	else
		reader_end(r, why == ETCD_WATCH_COMPACTED ? -ESTALE : -EIO, text);
}

static void reader_watch(struct undo_reader *r)
{
	static const struct etcd_watch_ops ops = {.created = reader_on_progress,
		.event = reader_on_event,
		.batch = reader_on_progress,
		.ended = reader_on_ended,
		.previous = true};

	etcd_watch_free(r->watch);
	reader_drop_writes(r);
	r->watches++;
	/* A compaction at the first revision would drop its deletions in silence, so the watch begins one earlier. */
	r->watch = etcd_watch_new(r->etcd, r->prefix, MAX(r->read, 1), &ops, r);
	etcd_watch_expect(r->watch, r->entry->revision, SILENCE);
}

struct undo_reader *undo_reader_new(struct member *member, const struct history_entry *entry,
	struct undo *undo, undo_read_fn *done, void *arg)
{
	struct undo_reader *r = xcalloc(1, sizeof(*r));

	*r = (struct undo_reader){.etcd = member_etcd(member),
		.prefix = member_prefix(member),
		.entry = entry,
		.undo = undo,
		.done = done,
		.arg = arg,
		.read = entry->created - 1};
	reader_watch(r);
	return r;
}

void undo_reader_free(struct undo_reader *r)
{
	if (!r)
		return;
	etcd_watch_free(r->watch);
	reader_drop_writes(r);
	free(r);
}
