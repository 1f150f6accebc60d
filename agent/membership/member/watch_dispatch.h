/*
 * struct watch_dispatch: hands each key that etcd/sync.h delivers to the module that needs it:
 * members, active keys and the leader become events of the coordination core; keyring, orders and
 * history get their own keys. A key that is malformed or was not written by a member is logged once
 * and counted; the core gets it marked as invalid.
 */
#ifndef MEMBER_WATCH_DISPATCH_H
#define MEMBER_WATCH_DISPATCH_H

#include <stddef.h>

#include "core/coord.h"
#include "etcd/codec.h"

struct watch_dispatch;
struct history;
struct identity;
struct keyring;
struct moving;
struct orders;

struct watch_dispatch_config {
	const struct identity *identity;
	struct keyring *keyring;
	struct orders *orders;
	struct history *history;
	const char *prefix;
};

typedef void watch_dispatch_event_fn(const struct coord_event *event, void *arg);

/* What config points to must outlive the watch_dispatch. */
struct watch_dispatch *watch_dispatch_new(
	const struct watch_dispatch_config *config, watch_dispatch_event_fn *fn, void *arg);
void watch_dispatch_free(struct watch_dispatch *dispatch);
/* Call these before the first and after the last key of a complete listing. */
void watch_dispatch_begin(struct watch_dispatch *dispatch, int64_t revision);
void watch_dispatch_end(struct watch_dispatch *dispatch, int64_t revision);
/* Dispatches one key, from a listing or a change; keys that no module needs are ignored. deleted:
 * only key and mod_revision of kv are set. */
void watch_dispatch_key(struct watch_dispatch *dispatch, const struct etcd_kv *kv, bool deleted);
/* Gives the keyring a key of the copy on disk, before etcd has answered; path is relative to the
 * prefix. The core gets nothing from the copy. */
void watch_dispatch_preload(
	struct watch_dispatch *dispatch, const char *path, const char *value, size_t len);
/* What the keys say about a migration to another etcd; belongs to the watch_dispatch. */
const struct moving *watch_dispatch_moving(const struct watch_dispatch *dispatch);
/* The number of existing keys that can't be used. */
size_t watch_dispatch_invalid_keys(const struct watch_dispatch *dispatch);

#endif
