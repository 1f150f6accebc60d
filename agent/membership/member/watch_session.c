#include "config.h"
#include "member/watch_session.h"

#include <inttypes.h>
#include <string.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "copy/recovery.h"
#include "copy/replica.h"
#include "etcd/client.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "io/loop.h"
#include "log/report.h"
#include "member/cluster_identity.h"
#include "member/state.h"
#include "model/keys.h"
#include "store/store.h"

struct watch_session {
	struct watch_session_config config;
	struct replica *replica;
	struct watch_dispatch *dispatch;
	struct recovery *recovery;
	json *notes; /* of the recovery */
	char *trouble; /* why the last one has given up; NULL: none has, or a later one has succeeded */
	struct etcd_sync *sync; /* NULL while the copy is being loaded, and during the recovery */
	bool has_view;		/* the core has got its first view */
	bool listed_own;	/* the current listing contains this member's record */
	/* When this member's record was found deleted, USEC_NEVER: it exists. The copy is left as it
	 * was at the deletion. */
	usec_t deleted_at;
	size_t records;	       /* of members in etcd; also counted while the copy is left alone */
	size_t listed_records; /* in the current listing */
	bool relist;	       /* the record is back: list everything after this batch */
	usec_t began;
	usec_t followed_at; /* when the copy was last known to be current, before any hold */
	char *own_key;	    /* of this member's record */
	struct report *report;
};

static bool watch_session_held(const struct watch_session *s)
{
	return cluster_identity_why_held(s->config.cluster) != NULL;
}

/* ---- a member that was deleted ---- */

static bool is_deleted(const struct watch_session *s)
{
	return s->deleted_at != USEC_NEVER;
}

static bool is_own_record(const struct watch_session *s, const struct etcd_kv *kv)
{
	return kv->key_len == strlen(s->own_key) && memcmp(kv->key, s->own_key, kv->key_len) == 0;
}

static bool is_record(const struct watch_session *s, const struct etcd_kv *kv)
{
	const char *path = text_after(kv->key, s->config.dispatch.prefix);

	return path && text_starts(path, KEY_MEMBERS);
}

static void count_cached_record(const struct store_kv *kv UNUSED, void *arg)
{
	struct watch_session *s = arg;

	s->records++;
}

static void count_changed_record(struct watch_session *s, const struct etcd_event *event)
{
	if (event->deleted && s->records)
		s->records--;
	else if (!event->deleted && event->kv.create_revision == event->kv.mod_revision)
		s->records++;
}

bool watch_session_erased(const struct watch_session *s)
{
	return is_deleted(s) && !s->records;
}

/* True when the record names this member's key. The signature is checked in watch_dispatch, which
 * knows the collective keys. */
static bool has_own_key(const struct watch_session *s, const char *value, size_t value_len)
{
	const char *hash = s->config.dispatch.identity->key_hash;

	return memmem(value, value_len, hash, strlen(hash)) != NULL;
}

static void watch_session_on_own_deleted(struct watch_session *s)
{
	if (is_deleted(s))
		return;
	s->deleted_at = loop_now(s->config.rt->loop);
	log_warning("sync",
		"this member's record is gone from the registry: no longer following changes");
}

/* ---- what sync delivers ---- */

/* The watch goes on during a hold, but the copy does not follow it. */
static void watch_session_note_followed(struct watch_session *s)
{
	struct etcd_sync_status sync;

	if (!s->sync || watch_session_held(s))
		return;
	etcd_sync_status(s->sync, &sync);
	s->followed_at = sync.current_at;
}

static void watch_session_on_begin(int64_t revision, void *arg)
{
	struct watch_session *s = arg;

	if (watch_session_held(s))
		return;
	s->listed_own = false;
	s->listed_records = 0;
	replica_begin(s->replica);
	watch_dispatch_begin(s->dispatch, revision);
}

static void watch_session_on_kv(const struct etcd_kv *kv, void *arg)
{
	struct watch_session *s = arg;

	if (watch_session_held(s))
		return;
	s->listed_own |= is_own_record(s, kv) && has_own_key(s, kv->value, kv->value_len);
	s->listed_records += is_record(s, kv);
	replica_kv(s->replica, kv);
	watch_dispatch_key(s->dispatch, kv, false);
}

static void watch_session_on_end(int64_t revision, void *arg)
{
	struct watch_session *s = arg;

	cluster_identity_listed(s->config.cluster, revision);
	if (watch_session_held(s))
		return;
	s->records = s->listed_records;
	if (s->listed_own) {
		if (is_deleted(s))
			log_info("sync", "this member's record is back");
		s->deleted_at = USEC_NEVER;
		replica_end(s->replica, revision);
	} else {
		watch_session_on_own_deleted(s);
		/* Drop this listing: the copy before it stays, in memory and on disk. */
		replica_begin(s->replica);
	}
	cluster_identity_applied(s->config.cluster, revision);
	watch_dispatch_end(s->dispatch, revision);
	s->has_view = true;
	s->config.moved(s->config.arg);
}

static void watch_session_on_event(const struct etcd_event *event, void *arg)
{
	struct watch_session *s = arg;
	bool own = is_own_record(s, &event->kv);
	bool has_record =
		own && !event->deleted && has_own_key(s, event->kv.value, event->kv.value_len);

	if (watch_session_held(s))
		return;
	if (is_record(s, &event->kv))
		count_changed_record(s, event);
	if (own && !has_record && !is_deleted(s)) {
		/* Keep the changes before the deletion: the copy then has a complete revision, from
		 * which a later start can go on. */
		replica_batch_before(s->replica, event->kv.mod_revision);
		watch_session_on_own_deleted(s);
	} else if (has_record && is_deleted(s)) {
		s->relist = true;
	}
	if (!is_deleted(s))
		replica_event(s->replica, event);
	if (s->has_view && (own || !is_deleted(s)))
		watch_dispatch_key(s->dispatch, &event->kv, event->deleted);
}

static void watch_session_on_batch(int64_t revision, void *arg)
{
	struct watch_session *s = arg;

	if (watch_session_held(s))
		return;
	cluster_identity_applied(s->config.cluster, revision);
	if (!is_deleted(s))
		replica_batch(s->replica, revision);
	watch_session_note_followed(s);
	if (s->relist) {
		s->relist = false;
		etcd_sync_again(s->sync, "this member's record is back");
	}
	if (s->has_view)
		s->config.moved(s->config.arg);
}

static void dispatch_registry_key(const struct store_kv *kv, void *arg)
{
	struct watch_session *s = arg;
	size_t prefix_len = strlen(s->config.dispatch.prefix);
	CLEANUP(freep) char *key = xmalloc(prefix_len + kv->key_len + 1);
	const struct etcd_kv whole = {
		.key = key,
		.key_len = prefix_len + kv->key_len,
		.value = kv->value,
		.value_len = kv->value_len,
		.create_revision = kv->create_revision,
		.mod_revision = kv->mod_revision,
		.lease = kv->lease,
	};

	memcpy(key, s->config.dispatch.prefix, prefix_len);
	memcpy(key + prefix_len, kv->key, kv->key_len);
	key[whole.key_len] = '\0';
	if (is_deleted(s) && is_own_record(s, &whole))
		return;
	watch_dispatch_key(s->dispatch, &whole, false);
}

/* Gives the core its first view from the copy: with the changes since it was loaded, the copy is as
 * complete as a new listing. */
static void watch_session_dispatch_copy(struct watch_session *s)
{
	int64_t revision = replica_revision(s->replica);
	struct etcd_status etcd;

	if (!replica_has_registry(s->replica)) {
		etcd_sync_again(s->sync, "the cache contains too many member keys");
		return;
	}
	etcd_status(s->config.etcd, &etcd);
	cluster_identity_listed(s->config.cluster, etcd.revision);
	if (watch_session_held(s))
		return;
	watch_dispatch_begin(s->dispatch, revision);
	replica_each_other(s->replica, dispatch_registry_key, s);
	watch_dispatch_end(s->dispatch, revision);
	s->has_view = true;
}

static void watch_session_on_live(int64_t revision, void *arg)
{
	struct watch_session *s = arg;
	CLEANUP(freep)
	char *text = xasprintf("the registry is current at revision %" PRId64, revision);

	if (!s->has_view && !watch_session_held(s))
		watch_session_dispatch_copy(s);
	if (watch_session_held(s))
		return;
	watch_session_note_followed(s);
	report_change(s->report, false, text);
	s->config.moved(s->config.arg);
}

static void watch_session_on_lost(const char *reason, void *arg)
{
	struct watch_session *s = arg;
	CLEANUP(freep) char *text = xasprintf("the registry may be out of date: %s", reason);

	watch_session_note_followed(s);
	report_change(s->report, true, text);
	s->config.lost(s->config.arg);
}

static void watch_session_on_other_history(int64_t revision, void *arg)
{
	struct watch_session *s = arg;
	CLEANUP(freep)
	char *why = xasprintf("etcd went back: its data at revision %" PRId64
			      " differs from what this member saw: it was restored from a backup",
		revision);

	cluster_identity_contradicted(s->config.cluster, why);
}

static const struct etcd_sync_ops sync_ops = {
	.begin = watch_session_on_begin,
	.kv = watch_session_on_kv,
	.end = watch_session_on_end,
	.event = watch_session_on_event,
	.batch = watch_session_on_batch,
	.live = watch_session_on_live,
	.lost = watch_session_on_lost,
	.other = watch_session_on_other_history,
};

/* ---- what the replica asks for ---- */

/* The revision from which etcd can send the changes since the copy was written. 0: list everything,
 * because the copy is missing, or is not known to be of this cluster. */
static int64_t known_revision(const struct watch_session *s)
{
	const struct store_mark *mark = replica_loaded_from(s->replica);
	uint64_t cluster = cluster_identity_known(s->config.cluster)->cluster_id;

	if (!mark || s->config.adopt || !cluster || mark->cluster_id != cluster)
		return 0;
	return mark->revision;
}

struct newest {
	const char *key; /* relative to the prefix */
	int64_t mod;
};

/* Finds the newest key outside the database. Each change that an agent makes writes such a key, too
 * (write/writer_slot.h). */
static void find_newest(const struct store_kv *kv, void *arg)
{
	struct newest *newest = arg;

	if (kv->mod_revision > newest->mod && strlen(kv->key) == kv->key_len)
		*newest = (struct newest){kv->key, kv->mod_revision};
}

/* A collective key that came with the last changes may be in the copy only, and not yet in a file
 * of its own. */
static void preload_key(const struct store_kv *kv, void *arg)
{
	struct watch_session *s = arg;

	watch_dispatch_preload(s->dispatch, kv->key, kv->value, kv->value_len);
}

static void watch_session_follow(struct watch_session *s)
{
	CLEANUP(freep) char *pulse = xasprintf("%s" KEY_PULSE, s->config.dispatch.prefix);
	CLEANUP(freep) char *key = NULL;
	struct newest newest = {NULL, 0};
	struct etcd_sync_config sync = {
		.prefix = s->config.dispatch.prefix,
		.pulse_key = pulse,
		.known_revision = known_revision(s),
		.seed = random_u64(),
	};

	if (replica_db(s->replica)) {
		replica_each_other(s->replica, find_newest, &newest);
		replica_each_below(s->replica, KEY_MEMBERS, count_cached_record, s);
		sync.known_keys = (int64_t)replica_keys(s->replica);
	}
	if (newest.key) {
		key = xasprintf("%s%s", s->config.dispatch.prefix, newest.key);
		sync.known_key = key;
		sync.known_mod = newest.mod;
	}
	if (sync.known_revision) {
		const struct store_kv *own =
			replica_get(s->replica, s->own_key + strlen(s->config.dispatch.prefix));

		cluster_identity_applied(s->config.cluster, sync.known_revision);
		/* Version 0.1 updated its copy even after the member had been deleted, so the
		 * deletion may be in the copy already, and no event will report it. */
		s->listed_own |= own && has_own_key(s, own->value, own->value_len);
		if (!s->listed_own)
			watch_session_on_own_deleted(s);
	}
	s->sync = etcd_sync_new(s->config.etcd, s->config.rt->loop, &sync, &sync_ops, s);
}

static void watch_session_recover(struct watch_session *s);

/* To follow etcd after a recovery has given up would hand the older data to confluent. To stop would keep this member away
 * when etcd works again. So it reports the cause, and begins anew. */
static void watch_session_on_recovered(int rc, const char *why, bool forked, void *arg)
{
	struct watch_session *s = arg;

	recovery_free(TAKE(s->recovery));
	free(TAKE(s->trouble));
	if (rc < 0) {
		s->trouble =
			xasprintf("inactive until it has made sure that older data in etcd arm "
				  "no node: %s; it keeps trying",
				why);
		report_change(s->report, true, s->trouble);
		watch_session_recover(s);
		return;
	}
	if (forked)
		replica_set_outdated(s->replica);
	watch_session_follow(s);
}

static void watch_session_on_recovery_failed(const char *why, void *arg)
{
	struct watch_session *s = arg;
	CLEANUP(freep) char *text = xasprintf("the registry may be out of date: %s", why);

	report_change(s->report, true, text);
}

static void watch_session_recover(struct watch_session *s)
{
	const struct recovery_config recovery = {
		.loop = s->config.rt->loop,
		.disk = s->config.rt->disk,
		.etcd = s->config.etcd,
		.prefix = s->config.dispatch.prefix,
		.identity = s->config.dispatch.identity,
		.cache = s->replica,
		.profiles = s->config.profiles,
		.notes = s->notes,
		.failed = watch_session_on_recovery_failed,
		.done = watch_session_on_recovered,
		.arg = s,
	};

	s->recovery = recovery_new(&recovery);
}

/* An etcd that this member has not followed may have older data than the copy, in which installed nodes are armed. */
static void watch_session_on_loaded(const char *failure, void *arg)
{
	struct watch_session *s = arg;

	if (failure)
		log_debug("store", "%s", failure);
	else
		replica_each_other(s->replica, preload_key, s);
	if (failure || known_revision(s) || watch_session_held(s)) {
		watch_session_follow(s);
		return;
	}
	log_info("store",
		"the cache on disk may belong to another etcd cluster: reloading all keys");
	watch_session_recover(s);
}

static void watch_session_on_list_again(const char *reason, void *arg)
{
	struct watch_session *s = arg;

	if (s->sync && !watch_session_held(s))
		etcd_sync_again(s->sync, reason);
}

/* Before the core has its first view, the copy may be of another etcd cluster; then a contradiction
 * proves nothing. */
static void watch_session_on_contradicted(const char *why, void *arg)
{
	struct watch_session *s = arg;
	const struct store_mark *mark = replica_loaded_from(s->replica);
	struct etcd_status etcd;

	etcd_status(s->config.etcd, &etcd);
	if (!s->has_view && (s->config.adopt || !mark || mark->cluster_id != etcd.cluster_id))
		return;
	cluster_identity_contradicted(s->config.cluster, why);
}

static void watch_session_on_origin(struct store_mark *mark, void *arg)
{
	struct watch_session *s = arg;
	struct etcd_status etcd;

	etcd_status(s->config.etcd, &etcd);
	mark->cluster_id = etcd.cluster_id;
	mark->raft_term = etcd.raft_term;
}

/* The last time at which the snapshot was certainly current. Without a watch a read proves that,
 * too, as long as etcd's revision is not higher than the applied one. */
static usec_t current_at(const struct watch_session *s, const struct etcd_sync_status *sync)
{
	struct etcd_status etcd;

	etcd_status(s->config.etcd, &etcd);
	if (!sync->current_at || (!sync->live && etcd.revision > sync->revision))
		return sync->current_at;
	return usec_max(sync->current_at, coord_last_read(s->config.coord));
}

usec_t watch_session_age(const struct watch_session *s)
{
	usec_t now = loop_now(s->config.rt->loop);
	usec_t frozen_at = usec_min(s->deleted_at, cluster_identity_held_at(s->config.cluster));
	struct etcd_sync_status sync;

	/* A member that was put on hold in an earlier run has no view: its copy is older than this
	 * run. */
	if (!s->sync || !s->has_view)
		return USEC_NEVER;
	etcd_sync_status(s->sync, &sync);
	if (!sync.current_at)
		return USEC_NEVER;
	if (watch_session_held(s) && s->followed_at)
		frozen_at = usec_min(frozen_at, s->followed_at);
	if (frozen_at != USEC_NEVER)
		return usec_max(now - frozen_at, 1);
	if (sync.live && coord_quorum(s->config.coord, now))
		return 0;
	/* 0 would mean that the snapshot is certainly current */
	return usec_max(now - current_at(s, &sync), 1);
}

static usec_t watch_session_on_age(void *arg)
{
	return watch_session_age(arg);
}

/* ---- life ---- */

struct watch_session *watch_session_new(const struct watch_session_config *config)
{
	const struct identity *id = config->dispatch.identity;
	struct watch_session *s = xcalloc(1, sizeof(*s));
	CLEANUP(freep) char *folder = file_join(config->rt->conf->paths.state_dir, STORE_FOLDER);
	const struct replica_config replica = {
		.loop = config->rt->loop,
		.disk = config->rt->disk,
		.folder = folder,
		.prefix = config->dispatch.prefix,
		.collective_id = id->bundle->id,
		.outdated = config->adopt,
		.origin = watch_session_on_origin,
		.age = watch_session_on_age,
		.loaded = watch_session_on_loaded,
		.list_again = watch_session_on_list_again,
		.contradicted = watch_session_on_contradicted,
		.arg = s,
	};

	s->config = *config;
	s->own_key = xasprintf("%s" KEY_MEMBERS "%s", config->dispatch.prefix, id->name);
	s->began = loop_now(config->rt->loop);
	s->deleted_at = USEC_NEVER;
	s->notes = json_new_array();
	s->report = report_new(config->rt->loop, "sync", 0);
	s->dispatch = watch_dispatch_new(&config->dispatch, config->input, config->arg);
	s->replica = replica_new(&replica);
	replica_load(s->replica);
	return s;
}

void watch_session_free(struct watch_session *s)
{
	if (!s)
		return;
	recovery_free(s->recovery);
	json_free(s->notes);
	free(s->trouble);
	replica_free(s->replica);
	etcd_sync_free(s->sync);
	watch_dispatch_free(s->dispatch);
	report_free(s->report);
	free(s->own_key);
	free(s);
}

/* ---- status ---- */

struct replica *watch_session_replica(struct watch_session *s)
{
	return s->replica;
}

const json *watch_session_recovered(const struct watch_session *s)
{
	return s->sync ? s->notes : NULL;
}

const char *watch_session_trouble(const struct watch_session *s)
{
	return s->trouble;
}

void watch_session_status(const struct watch_session *s, struct etcd_sync_status *ret)
{
	if (s->sync) {
		etcd_sync_status(s->sync, ret);
		ret->current_at = current_at(s, ret);
	} else {
		*ret = (struct etcd_sync_status){
			.state = s->recovery ? "comparing" : "loading",
			.reason = "started",
			.since = s->began,
			.next = USEC_NEVER,
			.endpoint = "",
		};
	}
	if (!s->has_view)
		ret->revision = ret->current_at = 0;
}

void watch_session_expect(struct watch_session *s, int64_t revision)
{
	if (s->sync)
		etcd_sync_expect(s->sync, revision);
}

const struct watch_dispatch *watch_session_dispatch(const struct watch_session *s)
{
	return s->dispatch;
}
