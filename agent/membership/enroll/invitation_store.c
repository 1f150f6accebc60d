#include "config.h"
#include "enroll/invitation_store.h"

#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/writes.h"
#include "io/worker.h"

struct invitation_set invitation_set_copy(const struct invitation_set *set)
{
	struct invitation_set copy = {
		xcalloc(set->count + 1, sizeof(struct invitation_entry)), set->count};

	if (set->count)
		memcpy(copy.entries, set->entries, set->count * sizeof(struct invitation_entry));
	return copy;
}

void invitation_set_done(struct invitation_set *set)
{
	invitation_file_free(set->entries, set->count);
	*set = (struct invitation_set){0};
}

void invitation_store_init(struct invitation_store *store, const char *path, struct worker *worker)
{
	*store = (struct invitation_store){.path = xstrdup(path), .worker = worker};
	list_init(&store->waits);
}

void invitation_store_done(struct invitation_store *store)
{
	struct invitations_wait *wait, *tmp;

	worker_forget(store->job);
	list_foreach_safe (wait, tmp, &store->waits, link)
		list_del(&wait->link);
	invitation_set_done(&store->current);
	invitation_set_done(&store->committed);
	invitation_set_done(&store->in_flight);
	free(store->path);
}

void invitation_store_loaded(struct invitation_store *store)
{
	store->committed = invitation_set_copy(&store->current);
}

static struct writes *make_writes(const struct invitation_store *store)
{
	struct buf b = BUF_INIT(INVITATION_FILE_TEXT_MAX);
	struct writes *writes;
	struct err err;
	int rc;

	/* allocate all at once: a growing buf would leave copies of keys in freed memory */
	buf_reserve(&b, (store->current.count + 2) * INVITATION_FILE_LINE_MAX);
	rc = invitation_file_encode(store->current.entries, store->current.count, &b, &err);
	if (rc < 0) {
		writes = writes_failed(rc, err.text);
	} else {
		writes = writes_new();
		writes_replace(writes, store->path, b.data, b.len, 0600);
	}
	buf_wipe(&b);
	return writes;
}

static void invitation_store_undo(struct invitation_store *store)
{
	invitation_set_done(&store->in_flight);
	invitation_set_done(&store->current);
	store->current = invitation_set_copy(&store->committed);
	store->written = store->changes;
	store->dirty = true; /* the file may be newer than the memory */
}

/* Calls those whose changes are on disk or undone. Each call may remove other waiters, and may free
 * the store: the waiters to be called are therefore moved to a list of their own, and `store` is
 * not used after the first call. */
static void invitation_store_notify(struct invitation_store *store, int rc, const char *why)
{
	struct invitations_wait *wait, *tmp;
	struct list ready;

	list_init(&ready);
	list_foreach_safe (wait, tmp, &store->waits, link) {
		if (wait->until > store->written)
			continue;
		list_del(&wait->link);
		list_add_tail(&ready, &wait->link);
	}
	while ((wait = list_first(&ready, struct invitations_wait, link))) {
		list_del(&wait->link);
		wait->done(wait, rc, why);
	}
}

static void invitation_store_write(struct invitation_store *store);

static void invitation_store_on_written(int rc, const char *why, void *arg)
{
	struct invitation_store *store = arg;

	store->job = NULL;
	if (rc < 0) {
		invitation_store_undo(store);
	} else {
		invitation_set_done(&store->committed);
		store->committed = store->in_flight;
		store->in_flight = (struct invitation_set){0};
		store->written = store->changes_in_flight;
	}
	invitation_store_write(store);
	invitation_store_notify(store, rc, why);
}

static void invitation_store_write(struct invitation_store *store)
{
	if (store->job || store->held || store->changes == store->written)
		return;
	store->in_flight = invitation_set_copy(&store->current);
	store->changes_in_flight = store->changes;
	store->dirty = false;
	store->job =
		worker_write(store->worker, make_writes(store), invitation_store_on_written, store);
}

void invitation_store_changed(struct invitation_store *store)
{
	store->changes++;
	invitation_store_write(store);
}

bool invitation_store_settle(struct invitation_store *store, struct invitations_wait *wait)
{
	if (store->changes == store->written)
		return false;
	wait->until = store->changes;
	list_add_tail(&store->waits, &wait->link);
	return true;
}

void invitation_store_hold(struct invitation_store *store, bool hold)
{
	store->held = hold;
	invitation_store_write(store);
}
