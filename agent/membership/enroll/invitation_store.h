/*
 * struct invitation_store: keeps the invitations of enroll/invitations.h in memory and on disk.
 * Internal to that module, whose header defines what a caller can rely on.
 *
 * There are up to three copies of the entries. Changes and lookups use `current`; `committed` is
 * what the file holds; while a write is under way, `in_flight` is what it writes. A successful
 * write makes `in_flight` the committed copy. A failed write resets `current` to `committed`, so
 * that memory and file agree on who may redeem an invitation. Changes are numbered, so that one
 * write serves every caller that waits for a change in it.
 *
 * A write may fail after its rename: then the file is newer than the memory. That is safe, because
 * the file then has an invitation that is bound or ended, or one whose token was never given out;
 * the next write corrects it.
 */
#ifndef ENROLL_INVITATION_STORE_H
#define ENROLL_INVITATION_STORE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/list.h"
#include "enroll/invitation_file.h"
#include "enroll/invitations.h"

struct worker;
struct worker_job;

/* A copy of all entries. */
struct invitation_set {
	struct invitation_entry *entries;
	size_t count;
};

struct invitation_store {
	char *path;
	struct worker *worker;
	struct invitation_set current, committed, in_flight;
	struct worker_job *job;	    /* the write under way; NULL: none */
	uint64_t changes;	    /* number of the last change */
	uint64_t written;	    /* number of the last change that is on disk or undone */
	uint64_t changes_in_flight; /* number of the last change in the write under way */
	struct list waits;	    /* struct invitations_wait */
	bool dirty;		    /* `current` has changes without a number, such as an expiry */
	bool held;		    /* see invitations_hold() */
};

/* Copies the set to new memory, with room for one more entry. To add an entry, copy the set and
 * free the old one: realloc() would leave copies of keys in freed memory. */
struct invitation_set invitation_set_copy(const struct invitation_set *set);
/* Wipes and frees the entries. */
void invitation_set_done(struct invitation_set *set);

void invitation_store_init(struct invitation_store *store, const char *path, struct worker *worker);
void invitation_store_done(struct invitation_store *store);
/* Call after `current` was read from the file. */
void invitation_store_loaded(struct invitation_store *store);
/* Call after a change of `current`: writes it to disk. */
void invitation_store_changed(struct invitation_store *store);
/* These carry out invitations_settle() and invitations_hold(). */
bool invitation_store_settle(struct invitation_store *store, struct invitations_wait *wait);
void invitation_store_hold(struct invitation_store *store, bool hold);

#endif
