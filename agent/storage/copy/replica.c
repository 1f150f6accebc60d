/*
 * Readers see `live`; `next` is a listing that is not complete yet. Events wait in `batch`, packed as they will be
 * written to disk, until their revision is complete. A revision with more changes than fit into one turn of the
 * loop (somebody deletes everything) is not applied: everything is listed instead.
 */
#include "config.h"
#include "copy/replica.h"

#include <errno.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdint.h>
#include <string.h>

#include "base/buf.h"
#include "base/log.h"
#include "base/macros.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "copy/invalid_keys.h"
#include "copy/member_tables.h"
#include "copy/other_keys.h"
#include "copy/replica_disk.h"
#include "copy/saved_cache.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/worker.h"
#include "model/db.h"
#include "store/pack.h"
#include "store/store.h"

/* In bytes and in events. */
#define BATCH_MAX	 ((size_t)64 << 20)
#define BATCH_EVENTS_MAX 20000

/* ---- the keys in memory ---- */

/* All keys below the prefix at one revision: nodes and groups as a struct db, the others unparsed. It may be built and
 * freed on any thread, by one at a time. */
struct snapshot {
	struct db *db;
	struct other_keys *others;
	unsigned outdated; /* for member_tables_update() */
};

static struct snapshot *snapshot_new(void)
{
	struct snapshot *snapshot = xcalloc(1, sizeof(*snapshot));

	snapshot->db = db_new(random_u64());
	snapshot->others = other_keys_new();
	return snapshot;
}

/* NULL is fine. Freeing a large snapshot blocks the loop for too long: use snapshot_free_on() there. */
static void snapshot_free(struct snapshot *snapshot)
{
	if (!snapshot)
		return;
	db_free(snapshot->db);
	other_keys_free(snapshot->others);
	free(snapshot);
}

static int snapshot_run_free(void *data, struct err *err UNUSED)
{
	struct snapshot *snapshot = data;

	db_free(TAKE(snapshot->db));
	other_keys_free(TAKE(snapshot->others));
	return 0;
}

static void snapshot_drop(void *data)
{
	snapshot_free(data);
}

/* Frees the snapshot on the worker's thread. NULL is fine. */
static void snapshot_free_on(struct worker *worker, struct snapshot *snapshot)
{
	if (snapshot)
		worker_submit_last(worker, snapshot_run_free, snapshot, snapshot_drop);
}

/* Copies kv, whose key is relative to the prefix. -EINVAL: the key or value is invalid, and the db counts it (see
 * db_put()). -ENOSPC: past the limits of copy/other_keys.h, not kept. */
static int snapshot_put(struct snapshot *snapshot, const struct store_kv *kv)
{
	if (db_is_ours(kv->key, kv->key_len))
		return db_put(snapshot->db, kv->key, kv->key_len, kv->value, kv->value_len,
			kv->mod_revision, NULL);
	snapshot->outdated |= member_tables_depend_on(kv->key, kv->key_len);
	return other_keys_put(snapshot->others, kv) ? 0 : -ENOSPC;
}

/* Returns the key's mod_revision, or 0 if the key does not exist or was not kept. key must be NUL-terminated. */
static int64_t snapshot_mod(const struct snapshot *snapshot, const char *key, size_t key_len)
{
	int64_t mod;

	if (!db_is_ours(key, key_len)) {
		const struct store_kv *kv = other_keys_get(snapshot->others, key, key_len);

		return kv ? kv->mod_revision : 0;
	}
	/* a key with a NUL inside would be taken for a shorter one */
	return strlen(key) == key_len && db_raw(snapshot->db, key, &mod) ? mod : 0;
}

static void snapshot_delete(struct snapshot *snapshot, const char *key, size_t key_len)
{
	snapshot->outdated |= member_tables_depend_on(key, key_len);
	if (db_is_ours(key, key_len))
		db_delete(snapshot->db, key, key_len);
	else
		other_keys_delete(snapshot->others, key, key_len);
}

/* All changes up to this revision have been made. */
static void snapshot_complete(struct snapshot *snapshot, int64_t revision)
{
	member_tables_update(snapshot->db, snapshot->others, snapshot->outdated);
	snapshot->outdated = 0;
	db_set_revision(snapshot->db, revision);
}

/* ---- logging invalid keys ---- */

/*
 * struct replica_invalid: logs the keys of the database that are invalid. Each key is logged once until it changes
 * (copy/invalid_keys.h), REPLICA_INVALID_BURST keys a minute at most; the number of the others is logged, too.
 */

#define REPLICA_INVALID_BURST 10

#define PERIOD (60 * USEC_PER_SEC)

struct replica_invalid {
	struct invalid_keys *keys;
	const struct db *db; /* in replica_invalid_log() */
	usec_t until;	     /* end of the present period */
	unsigned logged;     /* in it */
	size_t left_out;     /* new keys that were not logged */
	size_t not_kept;     /* keys that `keys` had no room for, the last time */
};

/* With more keys than can be remembered, those that were are kept: searching all of them for each key takes too long. */
static bool replica_invalid_is_full(const struct replica_invalid *invalid)
{
	return db_invalid(invalid->db) > INVALID_KEYS_MAX &&
	       invalid_keys_count(invalid->keys) == INVALID_KEYS_MAX;
}

static void replica_invalid_on_key(const char *key, const char *why, void *arg)
{
	struct replica_invalid *invalid = arg;
	int64_t mod_revision = 0;

	if (replica_invalid_is_full(invalid))
		return;
	(void)db_raw(invalid->db, key, &mod_revision);
	if (!invalid_keys_add(invalid->keys, key, mod_revision))
		return;
	if (invalid->logged >= REPLICA_INVALID_BURST) {
		invalid->left_out++;
		return;
	}
	invalid->logged++;
	log_warning("database", "%s: %s", key, why);
}

/* Call it when db is new, and after a batch that has made a key invalid. */
static void replica_invalid_log(struct replica_invalid *invalid, const struct db *db, usec_t now)
{
	size_t not_kept;

	if (now >= invalid->until) {
		invalid->until = now + PERIOD;
		invalid->logged = 0;
	}
	invalid->db = db;
	/* a batch may follow every few milliseconds, each with invalid keys */
	if (!replica_invalid_is_full(invalid)) {
		invalid_keys_begin(invalid->keys);
		db_each_invalid(db, replica_invalid_on_key, invalid);
	}
	if (!replica_invalid_is_full(invalid))
		invalid_keys_end(invalid->keys);
	not_kept = db_invalid(db) - MIN(db_invalid(db), invalid_keys_count(invalid->keys));
	if ((invalid->left_out || not_kept > invalid->not_kept) &&
		invalid->logged <= REPLICA_INVALID_BURST) {
		invalid->logged++;
		log_warning("database",
			"%zu keys in total can't be used; %zu of them were not logged",
			db_invalid(db), invalid->left_out + not_kept);
		invalid->left_out = 0;
	}
	invalid->not_kept = not_kept;
}

/* ---- loading from disk ---- */

/*
 * The copy on disk is read once, at the start, and becomes a snapshot.
 *
 * All of the work is done on the disk worker. The result is given out only if the whole file was found to be what
 * was written. Reading that makes no progress for a minute is stopped: the disk hangs, and etcd is the faster source.
 */

#define LOAD_TIMEOUT (60 * USEC_PER_SEC)

/* What the thread works on. The worker keeps it until the job has ended on the loop, even if the replica is freed. */
struct load_job {
	char *folder, *collective_id;
	atomic_bool stop;   /* set by the loop */
	atomic_size_t keys; /* read so far */
	struct store_mark mark;
	struct snapshot *snapshot;
	struct last_change last;
	struct buf frames; /* all keys as 'P' frames (store/pack.h) */
};

static int replica_load_kv(const struct store_kv *kv, void *arg)
{
	struct load_job *job = arg;

	if (atomic_load(&job->stop))
		return -ECANCELED;
	last_change_add(&job->last, kv);
	atomic_fetch_add(&job->keys, 1);
	if (snapshot_put(job->snapshot, kv) == -ENOSPC)
		return 0;
	return store_pack_put(&job->frames, kv);
}

static int replica_load_run(void *data, struct err *err)
{
	struct load_job *job = data;
	int rc;

	job->snapshot = snapshot_new();
	rc = store_load(job->folder, job->collective_id, replica_load_kv, job, &job->mark, err);
	if (rc < 0) /* freed here, because that would keep the loop busy */
		snapshot_free(TAKE(job->snapshot));
	return rc;
}

static void replica_load_drop(void *data)
{
	struct load_job *job = data;

	snapshot_free(job->snapshot);
	buf_done(&job->frames);
	free(job->folder);
	free(job->collective_id);
	free(job);
}

/* ---- the replica ---- */

struct replica {
	struct replica_config config;
	char *folder, *prefix, *collective_id;
	size_t prefix_len;

	struct snapshot *live; /* NULL: nothing was loaded or listed yet */
	int64_t revision;
	struct snapshot *next; /* a listing under way */
	bool contradicted;     /* reported for this listing */
	struct buf batch;
	size_t batch_events;
	int64_t batch_newest;	/* the revision of its last event */
	size_t batch_newest_at; /* where the events of that revision begin */
	bool batch_too_large;

	struct load_job *load; /* NULL: the copy on disk is not being read */
	struct worker_job *load_job;
	struct loop_timer *load_timeout;
	size_t load_keys; /* load->keys when the timeout last began */
	struct replica_disk *disk;
	struct replica_invalid invalid;
	struct list listeners;
	bool loaded;
	struct store_mark mark;	 /* of the loaded copy */
	struct last_change last; /* in it */
	char *saved;		 /* its path; NULL: it was not saved */
	bool comparing;		 /* with the first listing */
	bool contained;		 /* in that listing */
	bool has_listed;
	size_t loaded_keys;
	usec_t load_time;
	usec_t loaded_at; /* the end of replica_load(), or its beginning while it runs */
	size_t listed;
	uint64_t progress;
	uint64_t events;
};

static void replica_notify(struct replica *r)
{
	struct replica_listener *listener;
	struct list notified;

	/* a listener may unlink itself or others */
	list_init(&notified);
	while ((listener = list_first(&r->listeners, struct replica_listener, link))) {
		list_del(&listener->link);
		list_add_tail(&notified, &listener->link);
		listener->fn(r->revision, listener->arg);
	}
	while ((listener = list_first(&notified, struct replica_listener, link))) {
		list_del(&listener->link);
		list_add_tail(&r->listeners, &listener->link);
	}
}

static void replica_replace(struct replica *r, struct snapshot *snapshot, int64_t revision)
{
	snapshot_complete(snapshot, revision);
	snapshot_free_on(r->config.disk, r->live);
	r->live = snapshot;
	r->revision = revision;
	replica_invalid_log(&r->invalid, snapshot->db, loop_now(r->config.loop));
}

/* Describes the present state for the copy on disk. */
static struct store_mark replica_make_mark(const struct replica *r)
{
	struct store_mark mark = {.revision = r->revision, .wall = clock_wall()};
	usec_t age = replica_age(r);

	memcpy(mark.collective_id, r->collective_id,
		strnlen(r->collective_id, sizeof(mark.collective_id) - 1));
	r->config.origin(&mark, r->config.arg);
	if (age != USEC_NEVER)
		mark.wall -= usec_min(age, mark.wall);
	return mark;
}

/* ---- a copy of another history ---- */

static void replica_save(struct replica *r)
{
	r->saved = saved_cache_path(r->folder, &r->mark);
	r->comparing = true;
	r->contained = !r->last.revision;
	replica_disk_save(r->disk, r->saved);
}

static void replica_judge_saved(struct replica *r)
{
	CLEANUP(freep) char *advice = saved_cache_advice(r->saved);

	r->comparing = false;
	if (r->contained)
		replica_disk_unsave(r->disk, r->saved);
	else
		log_warning("store", "%s", advice);
}

/* The rescued member may write etcd/rescued after this one has listed the keys. */
static void replica_judge_again(struct replica *r, const struct store_kv *kv)
{
	if (!r->saved || r->comparing || r->contained || !last_change_is_in(&r->last, kv))
		return;
	r->contained = true;
	log_info("store", "removing %s: the database contains all its changes", r->saved);
	replica_disk_unsave(r->disk, r->saved);
}

char *replica_saved(const struct replica *r)
{
	struct replica_status disk;

	replica_disk_status(r->disk, &disk);
	/* the worker may not have renamed it yet */
	if (r->saved && !r->comparing && !r->contained && text_eq(disk.state, "writing"))
		return xstrdup(r->saved);
	return saved_cache_find(r->folder, r->comparing || r->contained ? r->saved : NULL);
}

/* ---- loading ---- */

static void replica_stop_loading(struct replica *r)
{
	if (!r->load)
		return;
	r->progress += atomic_load(&r->load->keys);
	atomic_store(&r->load->stop, true);
	r->load = NULL;
	worker_forget(TAKE(r->load_job));
	loop_timer_free(TAKE(r->load_timeout));
}

static void replica_load_failed(struct replica *r, int rc, const char *why)
{
	replica_stop_loading(r);
	if (rc != -ENOENT)
		log_warning("store", "ignoring the cache in %s and reading all keys from etcd: %s",
			r->folder, why);
	r->config.loaded(why, r->config.arg);
}

static void replica_on_load_timeout(void *arg)
{
	struct replica *r = arg;
	size_t keys = atomic_load(&r->load->keys);

	if (keys == r->load_keys) {
		replica_load_failed(r, -ETIMEDOUT, "loading made no progress for a minute");
		return;
	}
	r->load_keys = keys;
	loop_timer_after(r->load_timeout, LOAD_TIMEOUT);
}

static void replica_on_loaded(int rc, const char *why, void *arg)
{
	struct replica *r = arg;
	struct load_job *loaded = r->load;
	usec_t now = loop_now(r->config.loop);
	char took[NUM_DURATION_MAX];

	r->load_job = NULL;
	if (rc < 0) {
		replica_load_failed(r, rc, why);
		return;
	}
	replica_stop_loading(r);
	r->loaded = true;
	r->mark = loaded->mark;
	r->last = loaded->last;
	r->last.cluster_id = r->mark.cluster_id;
	replica_replace(r, TAKE(loaded->snapshot), r->mark.revision);
	r->loaded_keys = replica_keys(r);
	r->load_time = now - r->loaded_at;
	r->loaded_at = now;
	log_info("store", "%zu keys at revision %" PRId64 " were read from %s in %s",
		r->loaded_keys, r->mark.revision, r->folder,
		num_format_duration(r->load_time, took));
	if (!r->config.outdated) {
		replica_disk_begin(r->disk, &loaded->frames);
		replica_disk_complete(r->disk, &r->mark);
	}
	r->config.loaded(NULL, r->config.arg);
	replica_notify(r);
}

void replica_load(struct replica *r)
{
	r->loaded_at = loop_now(r->config.loop);
	r->load_timeout = loop_timer_new(r->config.loop, "copy", replica_on_load_timeout, r);
	loop_timer_after(r->load_timeout, LOAD_TIMEOUT);
	r->load = xcalloc(1, sizeof(*r->load));
	r->load->folder = xstrdup(r->folder);
	r->load->collective_id = xstrdup(r->collective_id);
	buf_init(&r->load->frames, SIZE_MAX / 2);
	r->load_job = worker_submit(
		r->config.disk, replica_load_run, r->load, replica_load_drop, replica_on_loaded, r);
}

uint64_t replica_progress(const struct replica *r)
{
	return r->progress + (r->load ? atomic_load(&r->load->keys) : 0);
}

/* ---- a listing ---- */

static bool replica_strip_prefix(
	const struct replica *r, const struct etcd_kv *kv, struct store_kv *ret)
{
	if (kv->key_len < r->prefix_len || memcmp(kv->key, r->prefix, r->prefix_len) != 0)
		return false;
	*ret = (struct store_kv){
		.key = kv->key + r->prefix_len,
		.key_len = kv->key_len - r->prefix_len,
		.value = kv->value,
		.value_len = kv->value_len,
		.create_revision = kv->create_revision,
		.mod_revision = kv->mod_revision,
		.lease = kv->lease,
	};
	return true;
}

static void replica_drop_batch(struct replica *r)
{
	buf_done(&r->batch);
	r->batch_events = 0;
	r->batch_newest = 0;
	r->batch_too_large = false;
}

void replica_set_outdated(struct replica *r)
{
	r->config.outdated = true;
}

void replica_begin(struct replica *r)
{
	snapshot_free_on(r->config.disk, TAKE(r->next));
	replica_drop_batch(r);
	r->contradicted = false;
	r->next = snapshot_new();
	if (r->loaded && !r->saved && !r->has_listed &&
		(r->config.outdated || replica_make_mark(r).cluster_id != r->mark.cluster_id))
		replica_save(r);
	replica_disk_begin(r->disk, NULL);
}

/* A key that has not changed since the current snapshot has the same mod_revision there. The revision of etcd itself
 * proves nothing: it can be raised when a backup is restored. */
static void replica_check_history(struct replica *r, const struct store_kv *kv)
{
	char shown[TEXT_PRINTABLE_MAX];
	CLEANUP(freep) char *why = NULL;
	int64_t mod;

	if (!r->config.contradicted || r->contradicted || !r->live ||
		kv->mod_revision > r->revision)
		return;
	mod = snapshot_mod(r->live, kv->key, kv->key_len);
	if (!mod || mod == kv->mod_revision)
		return;
	r->contradicted = true;
	why = xasprintf("etcd went back: %s was changed at revision %" PRId64
			", but its last change is now at revision %" PRId64
			": etcd was restored from a backup",
		text_printable(kv->key, kv->key_len, shown), mod, kv->mod_revision);
	r->config.contradicted(why, r->config.arg);
}

void replica_kv(struct replica *r, const struct etcd_kv *kv)
{
	struct store_kv own;

	if (!r->next || !replica_strip_prefix(r, kv, &own))
		return;
	r->progress++;
	replica_check_history(r, &own);
	if (r->comparing && last_change_is_in(&r->last, &own))
		r->contained = true;
	/* whether a key is invalid is known at the end: the key of its node may follow */
	if (snapshot_put(r->next, &own) != -ENOSPC)
		replica_disk_add(r->disk, &own);
}

void replica_end(struct replica *r, int64_t revision)
{
	struct store_mark mark;

	if (!r->next)
		return;
	replica_replace(r, TAKE(r->next), revision);
	r->listed = replica_keys(r);
	r->has_listed = true;
	if (r->comparing)
		replica_judge_saved(r);
	mark = replica_make_mark(r);
	replica_disk_complete(r->disk, &mark);
	replica_notify(r);
}

/* ---- changes ---- */

void replica_event(struct replica *r, const struct etcd_event *event)
{
	struct store_kv own;
	int rc;

	if (!r->live || r->batch_too_large || !replica_strip_prefix(r, &event->kv, &own))
		return;
	if (event->kv.mod_revision != r->batch_newest) {
		r->batch_newest = event->kv.mod_revision;
		r->batch_newest_at = r->batch.len;
	}
	if (event->deleted) {
		rc = store_pack_delete(&r->batch, own.key, own.key_len);
	} else {
		rc = store_pack_put(&r->batch, &own);
		replica_judge_again(r, &own);
	}
	r->batch_too_large = rc < 0 || ++r->batch_events > BATCH_EVENTS_MAX;
}

/* Returns whether a key has got an invalid value. */
static bool replica_apply(struct replica *r)
{
	const char *at = buf_cstr(&r->batch);
	size_t left = r->batch.len;
	struct store_frame frame;
	struct store_kv kv;
	bool invalid = false;

	while (store_next_frame(&at, &left, &frame)) {
		if (frame.tag == 'D')
			snapshot_delete(r->live, frame.bytes, frame.len);
		else if (store_unpack_kv(&kv, frame.bytes, frame.len) == 0)
			invalid |= snapshot_put(r->live, &kv) == -EINVAL;
	}
	return invalid;
}

void replica_batch(struct replica *r, int64_t revision)
{
	struct store_mark mark;
	bool invalid;

	if (!r->live || r->next)
		return;
	if (r->batch_too_large) {
		replica_drop_batch(r);
		r->config.list_again("too many keys changed at once", r->config.arg);
		return;
	}
	invalid = replica_apply(r);
	r->events += r->batch_events;
	r->progress += r->batch_events && replica_age(r) > 0;
	r->revision = revision;
	snapshot_complete(r->live, revision);
	if (invalid)
		replica_invalid_log(&r->invalid, r->live->db, loop_now(r->config.loop));
	mark = replica_make_mark(r);
	replica_disk_change(r->disk, buf_cstr(&r->batch), r->batch.len, &mark);
	replica_drop_batch(r);
	replica_notify(r);
}

void replica_batch_before(struct replica *r, int64_t revision)
{
	if (r->batch_newest == revision)
		buf_cut(&r->batch, r->batch_newest_at);
	replica_batch(r, revision - 1);
}

/* ---- life ---- */

struct replica *replica_new(const struct replica_config *config)
{
	struct replica *r = xcalloc(1, sizeof(*r));

	r->config = *config;
	r->folder = xstrdup(config->folder);
	r->prefix = xstrdup(config->prefix);
	r->prefix_len = strlen(r->prefix);
	r->collective_id = xstrdup(config->collective_id);
	buf_init(&r->batch, BATCH_MAX);
	r->disk = replica_disk_new(config);
	r->invalid.keys = invalid_keys_new();
	list_init(&r->listeners);
	return r;
}

void replica_free(struct replica *r)
{
	struct replica_listener *listener;

	if (!r)
		return;
	while ((listener = list_first(&r->listeners, struct replica_listener, link)))
		list_del(&listener->link);
	replica_stop_loading(r);
	replica_disk_free(r->disk);
	snapshot_free_on(r->config.disk, TAKE(r->next));
	replica_drop_batch(r);
	snapshot_free_on(r->config.disk, r->live);
	invalid_keys_free(r->invalid.keys);
	free(r->saved);
	free(r->folder);
	free(r->prefix);
	free(r->collective_id);
	free(r);
}

/* ---- reading ---- */

bool replica_loading(const struct replica *r)
{
	return r->load != NULL;
}

const struct db *replica_db(const struct replica *r)
{
	return r->live ? r->live->db : NULL;
}

int64_t replica_revision(const struct replica *r)
{
	return r->revision;
}

usec_t replica_age(const struct replica *r)
{
	usec_t age = r->config.age(r->config.arg);

	if (!r->live)
		return USEC_NEVER;
	if (age != USEC_NEVER || !r->loaded)
		return age;
	/* the clock may have been set back: the copy is at least as old as its loading */
	return usec_max(
		clock_wall() - r->mark.wall, usec_max(loop_now(r->config.loop) - r->loaded_at, 1));
}

const struct store_mark *replica_loaded_from(const struct replica *r)
{
	return r->loaded ? &r->mark : NULL;
}

void replica_listen(struct replica *r, struct replica_listener *listener)
{
	list_add_tail(&r->listeners, &listener->link);
}

const struct store_kv *replica_get(const struct replica *r, const char *key)
{
	return r->live ? other_keys_get(r->live->others, key, strlen(key)) : NULL;
}

void replica_each_below(const struct replica *r, const char *folder,
	void (*fn)(const struct store_kv *kv, void *arg), void *arg)
{
	if (r->live)
		other_keys_each(r->live->others, folder, fn, arg);
}

void replica_each_other(
	const struct replica *r, void (*fn)(const struct store_kv *kv, void *arg), void *arg)
{
	replica_each_below(r, "", fn, arg);
}

size_t replica_keys(const struct replica *r)
{
	return r->live ? db_keys(r->live->db) + other_keys_count(r->live->others) : 0;
}

bool replica_has_registry(const struct replica *r)
{
	return r->live && other_keys_whole(r->live->others);
}

void replica_status(const struct replica *r, struct replica_status *ret)
{
	*ret = (struct replica_status){
		.keys = r->live ? db_keys(r->live->db) : 0,
		.others = r->live ? other_keys_count(r->live->others) : 0,
		.invalid = r->live ? db_invalid(r->live->db) : 0,
		.loaded = r->loaded_keys,
		.load_time = r->load_time,
		.listed = r->listed,
		.events = r->events,
	};
	replica_disk_status(r->disk, ret);
}
