/*
 * struct etcd_batch: decides which events of a watch may be applied, and when. Pure.
 *
 * A revision is applied as a whole or not at all. Large messages arrive in parts (etcd/frames.h)
 * marked as fragments, so the events of the last revision in a part are kept back until a later
 * event shows that the revision is complete. Events at or below the applied revision are dropped; a
 * revision that decreases within a watch is an error.
 */
#ifndef ETCD_BATCH_H
#define ETCD_BATCH_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "etcd/codec.h"

/* Limit of the events kept back for one revision, in bytes of JSON. */
#define ETCD_BATCH_HELD_MAX ((size_t)64 << 20)

struct etcd_batch_held;

struct etcd_batch {
	int64_t applied; /* all events through this revision were delivered */
	int64_t last;	 /* the newest revision received */
	struct etcd_batch_held *held;
	size_t n_held;
	size_t held_bytes;
};

typedef void etcd_batch_fn(const struct etcd_event *event, void *arg);

void etcd_batch_init(struct etcd_batch *batch, int64_t applied);
void etcd_batch_done(struct etcd_batch *batch);
/* Takes over the message, also on errors; bytes is its length as JSON. Delivers the events that may
 * be applied and raises `applied`. -EPROTO: events are out of order; -EMSGSIZE: too much would be
 * kept back. */
[[nodiscard]] int etcd_batch_take(struct etcd_batch *batch, struct etcd_watch_message *message,
	size_t bytes, etcd_batch_fn *fn, void *arg, struct err *err);

#endif
