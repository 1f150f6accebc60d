/*
 * The state changes of invitations, and the store that writes them to disk.
 *
 * A lookup that finds an invitation expired notes that in all copies of the entries, but does not
 * write the file: otherwise any stranger's handshake could cause a write. The next change or
 * invitations_sweep() writes it.
 *
 * A damaged file fails the load. Starting without invitations instead would forget which ones were
 * used, so the administrator must decide.
 */
#include "config.h"
#include "enroll/invitations.h"

#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/usec.h"
#include "base/writes.h"
#include "enroll/invitation_file.h"
#include "io/worker.h"

/* A copy of all entries. */
struct invitation_set {
	struct invitation_entry *entries;
	size_t count;
};

struct invitations {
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

static const char *const state_names[] = {
	[INVITATION_PENDING] = "pending",
	[INVITATION_REDEEMING] = "redeeming",
	[INVITATION_USED] = "used",
	[INVITATION_REVOKED] = "revoked",
	[INVITATION_EXPIRED] = "expired",
};

/* ---- expiry ---- */

/*
 * When an invitation expires, on a server whose clock may be wrong after it was started. A
 * permanent change of an invitation therefore waits until the clock has agreed with it for an hour:
 * by then a wrong clock has been corrected. Pure functions.
 */

#define DOUBT	 (3600 * USEC_PER_SEC)
#define SLIGHTLY (300 * USEC_PER_SEC) /* ordinary corrections of a clock are smaller */

/* True when a condition has held for long enough. *since: when it was first seen to hold; 0:
 * never. */
static bool is_certain(usec_t *since, usec_t now)
{
	if (!*since || now < *since)
		*since = now;
	return now - *since >= DOUBT;
}

/* Corrects an invitation that was made while the clock was ahead: its whole time to live then
 * counts from now. Returns true when the entry was changed. */
static bool invitation_clock_set_back(struct invitation_entry *e, usec_t now)
{
	if (e->created <= usec_add(now, SLIGHTLY)) {
		e->early = 0;
		return false;
	}
	if (!is_certain(&e->early, now))
		return false;
	e->early = 0;
	e->expires = usec_add(now, e->expires - e->created);
	e->created = now;
	return true;
}

/* True when the invitation has expired for good. Notes in e->lapsed when it was first seen
 * expired. */
static bool invitation_clock_is_over(struct invitation_entry *e, usec_t now)
{
	if (now < e->expires) {
		e->lapsed = 0;
		return false;
	}
	return is_certain(&e->lapsed, now);
}

/* ---- the store ---- */

/*
 * The store keeps the invitations in memory and on disk.
 * enroll/invitations.h defines what a caller can rely on.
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

/* Copies the set to new memory, with room for one more entry. To add an entry, copy the set and
 * free the old one: realloc() would leave copies of keys in freed memory. */
static struct invitation_set invitation_set_copy(const struct invitation_set *set)
{
	struct invitation_set copy = {
		xcalloc(set->count + 1, sizeof(struct invitation_entry)), set->count};

	if (set->count)
		memcpy(copy.entries, set->entries, set->count * sizeof(struct invitation_entry));
	return copy;
}

/* Wipes and frees the entries. */
static void invitation_set_done(struct invitation_set *set)
{
	invitation_file_free(set->entries, set->count);
	*set = (struct invitation_set){0};
}

static struct writes *make_writes(const struct invitations *store)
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

static void invitation_store_undo(struct invitations *store)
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
static void invitation_store_notify(struct invitations *store, int rc, const char *why)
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

static void invitation_store_write(struct invitations *store);

static void invitation_store_on_written(int rc, const char *why, void *arg)
{
	struct invitations *store = arg;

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

static void invitation_store_write(struct invitations *store)
{
	if (store->job || store->held || store->changes == store->written)
		return;
	store->in_flight = invitation_set_copy(&store->current);
	store->changes_in_flight = store->changes;
	store->dirty = false;
	store->job =
		worker_write(store->worker, make_writes(store), invitation_store_on_written, store);
}

/* Call after a change of `current`: writes it to disk. */
static void invitation_store_changed(struct invitations *store)
{
	store->changes++;
	invitation_store_write(store);
}

/* ---- changes of state ---- */

const char *invitation_state_name(enum invitation_state state)
{
	return state_names[state];
}

static struct invitation_entry *invitations_do_find(
	struct invitations *invitations, const void *identity, size_t len)
{
	return invitation_file_find(
		invitations->current.entries, invitations->current.count, identity, len);
}

static void drop_key(struct invitation_entry *e)
{
	mem_wipe(e->key, sizeof(e->key));
	e->has_key = false;
	e->lapsed = 0;
}

static void invitations_finish(struct invitation_entry *e, enum invitation_state state, usec_t now)
{
	drop_key(e);
	e->state = state;
	e->ended = now;
}

/* True when the invitation has its key and is not expired. */
static bool invitations_is_open(const struct invitation_entry *e)
{
	return e->has_key && !e->lapsed;
}

static enum invitation_state invitations_state_of(const struct invitation_entry *e)
{
	return e->lapsed && e->state != INVITATION_USED ? INVITATION_EXPIRED : e->state;
}

static usec_t ended_at(const struct invitation_entry *e)
{
	return e->ended ? e->ended : e->lapsed;
}

/* Ends the expired invitations of one copy of the entries. Returns true when an entry was
 * changed. */
static bool expire_set(struct invitation_set *set, usec_t now)
{
	bool any = false;

	for (size_t i = 0; i < set->count; i++) {
		struct invitation_entry *e = &set->entries[i];

		if (!e->has_key)
			continue;
		any |= invitation_clock_set_back(e, now);
		if (!invitation_clock_is_over(e, now))
			continue;
		if (e->state == INVITATION_USED)
			drop_key(e);
		else
			invitations_finish(e, INVITATION_EXPIRED, e->lapsed);
		any = true;
	}
	return any;
}

static void invitations_expire(struct invitations *invitations, usec_t now)
{
	if (expire_set(&invitations->current, now))
		invitations->dirty = true;
	expire_set(&invitations->committed, now);
	expire_set(&invitations->in_flight, now);
}

static void invitations_forget(struct invitations *invitations, size_t index)
{
	struct invitation_set *set = &invitations->current;
	struct invitation_entry *e = &set->entries[index];

	set->count--;
	memmove(e, e + 1, (set->count - index) * sizeof(*e));
	mem_wipe(&set->entries[set->count], sizeof(*e));
}

static bool forget_old(struct invitations *invitations, usec_t now)
{
	size_t before = invitations->current.count;

	for (size_t i = invitations->current.count; i-- > 0;) {
		const struct invitation_entry *e = &invitations->current.entries[i];

		if (!e->has_key && now > usec_add(e->ended, INVITATIONS_KEPT))
			invitations_forget(invitations, i);
	}
	return invitations->current.count != before;
}

static void forget_oldest_ended(struct invitations *invitations)
{
	size_t oldest = invitations->current.count;

	for (size_t i = 0; i < invitations->current.count; i++) {
		const struct invitation_entry *e = &invitations->current.entries[i];

		if (!invitations_is_open(e) &&
			(oldest == invitations->current.count ||
				ended_at(e) < ended_at(&invitations->current.entries[oldest])))
			oldest = i;
	}
	if (oldest < invitations->current.count)
		invitations_forget(invitations, oldest);
}

void invitations_sweep(struct invitations *invitations, usec_t now)
{
	invitations_expire(invitations, now);
	if (forget_old(invitations, now) || invitations->dirty)
		invitation_store_changed(invitations);
}

int invitations_load(struct invitations **ret, struct worker *worker, const char *path, usec_t now,
	struct err *err)
{
	struct buf b = BUF_INIT(INVITATION_FILE_TEXT_MAX);
	struct invitations *invitations = xcalloc(1, sizeof(*invitations));
	struct invitation_set *set = &invitations->current;
	struct err why;
	int rc;

	invitations->path = xstrdup(path);
	invitations->worker = worker;
	list_init(&invitations->waits);
	rc = file_check_secret(path, err);
	if (rc == -ENOENT) {
		*ret = invitations;
		err_clear(err);
		return 0;
	}
	if (rc == 0) {
		buf_reserve(&b, INVITATION_FILE_TEXT_MAX);
		rc = file_read(path, &b, err);
	}
	if (rc == 0) {
		rc = invitation_file_decode(&b, &set->entries, &set->count, &why);
		if (rc < 0)
			err_set(err, rc,
				"%s is damaged (%s); restore it, or move it away, which "
				"invalidates all invitations issued on this server",
				path, why.text);
	}
	buf_wipe(&b);
	if (rc < 0) {
		invitations_free(invitations);
		return rc;
	}
	invitations->committed = invitation_set_copy(set);
	invitations_expire(invitations, now);
	*ret = invitations;
	return 0;
}

void invitations_free(struct invitations *invitations)
{
	struct invitations_wait *wait, *tmp;

	if (!invitations)
		return;
	worker_forget(invitations->job);
	list_foreach_safe (wait, tmp, &invitations->waits, link)
		list_del(&wait->link);
	invitation_set_done(&invitations->current);
	invitation_set_done(&invitations->committed);
	invitation_set_done(&invitations->in_flight);
	free(invitations->path);
	free(invitations);
}

bool invitations_settle(struct invitations *invitations, struct invitations_wait *wait)
{
	if (invitations->changes == invitations->written)
		return false;
	wait->until = invitations->changes;
	list_add_tail(&invitations->waits, &wait->link);
	return true;
}

void invitations_leave(struct invitations_wait *wait)
{
	list_del(&wait->link);
}

void invitations_hold(struct invitations *invitations, bool hold)
{
	invitations->held = hold;
	invitation_store_write(invitations);
}

static int check_new(struct invitations *invitations, const char *name, const void *identity,
	usec_t ttl, struct err *err)
{
	int rc = name_check(name, err);

	if (rc < 0)
		return rc;
	if (ttl < USEC_PER_SEC || ttl > INVITATION_TTL_MAX)
		return err_set(err, -EINVAL,
			"an invitation must be valid for at least 1 second and at most %d days",
			(int)(INVITATION_TTL_MAX / (86400 * USEC_PER_SEC)));
	if (invitations_do_find(invitations, identity, INVITATION_IDENTITY_LEN))
		return err_set(err, -EEXIST, "an invitation with this identity already exists");
	return 0;
}

/* Ends the invitations that a new one of that name replaces. */
static void end_replaced(struct invitations *invitations, const char *name, usec_t now)
{
	for (size_t i = 0; i < invitations->current.count; i++) {
		struct invitation_entry *e = &invitations->current.entries[i];

		if (!e->has_key || strcmp(e->name, name) != 0)
			continue;
		if (e->state == INVITATION_USED)
			drop_key(e);
		else if (e->lapsed)
			invitations_finish(e, INVITATION_EXPIRED, e->lapsed);
		else
			invitations_finish(e, INVITATION_REVOKED, now);
	}
}

/* True when an invitation of that name can be added: there are fewer than INVITATIONS_MAX, or it
 * can take the place of an ended one or of one that it replaces. */
static bool has_room(const struct invitations *invitations, const char *name)
{
	const struct invitation_set *now = &invitations->current;

	if (now->count < INVITATIONS_MAX)
		return true;
	for (size_t i = 0; i < now->count; i++) {
		if (!invitations_is_open(&now->entries[i]) ||
			strcmp(now->entries[i].name, name) == 0)
			return true;
	}
	return false;
}

int invitations_add(struct invitations *invitations, const char *name, bool voting,
	const unsigned char identity[INVITATION_IDENTITY_LEN],
	const unsigned char key[INVITATION_KEY_LEN], usec_t now, usec_t ttl, struct err *err)
{
	struct invitation_set grown;
	struct invitation_entry *e;
	int rc = check_new(invitations, name, identity, ttl, err);

	if (rc < 0)
		return rc;
	invitations_expire(invitations, now);
	if (!has_room(invitations, name))
		return err_set(err, -ENOSPC,
			"%d invitations are already pending on this server; revoke some with: "
			"collective invite --revoke NAME",
			INVITATIONS_MAX);
	end_replaced(invitations, name, now);
	forget_old(invitations, now);
	if (invitations->current.count >= INVITATIONS_MAX)
		forget_oldest_ended(invitations);
	grown = invitation_set_copy(&invitations->current);
	invitation_set_done(&invitations->current);
	e = &grown.entries[grown.count++];
	invitations->current = grown;
	snprintf(e->name, sizeof(e->name), "%s", name);
	e->voting = voting;
	e->state = INVITATION_PENDING;
	e->created = now;
	e->expires = usec_add(now, ttl);
	memcpy(e->identity, identity, sizeof(e->identity));
	memcpy(e->key, key, sizeof(e->key));
	e->has_key = true;
	invitation_store_changed(invitations);
	return 0;
}

static int used_error(const struct invitation_entry *e, struct err *err)
{
	char when[NUM_UTC_MAX];

	return err_set(err, -EALREADY, "already used by %s at %s", e->address,
		num_format_utc(e->ended ? e->ended : e->asked, when));
}

int invitations_revoke(
	struct invitations *invitations, const char *name, usec_t now, struct err *err)
{
	struct invitation_entry *live = NULL, *used = NULL;

	invitations_expire(invitations, now);
	for (size_t i = 0; i < invitations->current.count; i++) {
		struct invitation_entry *e = &invitations->current.entries[i];

		if (strcmp(e->name, name) != 0)
			continue;
		if (e->state == INVITATION_USED)
			used = e;
		else if (invitations_is_open(e))
			live = e;
		if (e->lapsed && e->state != INVITATION_USED) {
			/* final: it must not become valid again when the clock is corrected */
			invitations_finish(e, INVITATION_EXPIRED, e->lapsed);
			invitations->dirty = true;
		}
	}
	if (live) {
		invitations_finish(live, INVITATION_REVOKED, now);
		invitation_store_changed(invitations);
		return 0;
	}
	if (!used)
		return err_set(err, -ENOENT, "there is no pending invitation for %s on this server",
			name_valid(name) ? name : "that name");
	used_error(used, err);
	if (used->has_key) {
		drop_key(used);
		invitation_store_changed(invitations);
	}
	return err_wrap(err, -EALREADY, "the invitation for %s was redeemed", name);
}

int invitations_key(struct invitations *invitations, const void *identity, size_t len, usec_t now,
	unsigned char ret_key[INVITATION_KEY_LEN])
{
	struct invitation_entry *e;

	invitations_expire(invitations, now);
	e = invitations_do_find(invitations, identity, len);
	if (!e || !invitations_is_open(e))
		return -ENOENT;
	memcpy(ret_key, e->key, sizeof(e->key));
	return 0;
}

static void invitations_fill(const struct invitation_entry *e, struct invitation *ret)
{
	*ret = (struct invitation){
		.name = e->name,
		.voting = e->voting,
		.state = invitations_state_of(e),
		.created = e->created,
		.expires = e->expires,
		.ended = ended_at(e),
		.redeemer = *e->redeemer ? e->redeemer : NULL,
		.address = *e->address ? e->address : NULL,
		.asked = e->asked,
	};
}

bool invitations_find(struct invitations *invitations, const void *identity, size_t len, usec_t now,
	struct invitation *ret)
{
	struct invitation_entry *e;

	invitations_expire(invitations, now);
	e = invitations_do_find(invitations, identity, len);
	if (e)
		invitations_fill(e, ret);
	return e != NULL;
}

size_t invitations_count(const struct invitations *invitations)
{
	return invitations->current.count;
}

void invitations_at(const struct invitations *invitations, size_t index, struct invitation *ret)
{
	invitations_fill(&invitations->current.entries[index], ret);
}

/* True when the invitation was revoked by a newer one of the same name. */
static bool was_replaced(const struct invitations *invitations, const struct invitation_entry *e)
{
	/* entries are in order of creation */
	for (const struct invitation_entry *newer = e + 1;
		newer < invitations->current.entries + invitations->current.count; newer++) {
		if (strcmp(newer->name, e->name) == 0 && newer->created == e->ended)
			return true;
	}
	return false;
}

int invitations_why_not(struct invitations *invitations, const void *identity, size_t len,
	usec_t now, struct err *err)
{
	char when[NUM_UTC_MAX];
	const struct invitation_entry *e;

	invitations_expire(invitations, now);
	e = invitations_do_find(invitations, identity, len);
	if (!e)
		return err_set(err, -ENOENT,
			"this server issued no such invitation (is this the inviting server, and "
			"was the token copied completely?)");
	if (invitations_is_open(e))
		return 0;
	switch (invitations_state_of(e)) {
	case INVITATION_EXPIRED:
		return err_set(err, -EKEYEXPIRED,
			"expired at %s; create a new one with: collective invite %s",
			num_format_utc(e->expires, when), e->name);
	case INVITATION_REVOKED:
		if (was_replaced(invitations, e))
			return err_set(err, -EKEYREVOKED,
				"replaced at %s by a newer invitation for %s",
				num_format_utc(e->ended, when), e->name);
		return err_set(err, -EKEYREVOKED,
			"revoked at %s; create a new one with: collective invite %s",
			num_format_utc(e->ended, when), e->name);
	default:
		return used_error(e, err);
	}
}

int invitations_claim(struct invitations *invitations,
	const unsigned char identity[INVITATION_IDENTITY_LEN], const char *redeemer,
	const char *address, usec_t now, struct err *err)
{
	char when[NUM_UTC_MAX];
	struct invitation_entry *e;
	int rc = invitations_why_not(invitations, identity, INVITATION_IDENTITY_LEN, now, err);

	if (rc < 0)
		return rc;
	if (!privkey_hash_valid(redeemer))
		return err_set(err, -EINVAL, "invalid key hash");
	e = invitations_do_find(invitations, identity, INVITATION_IDENTITY_LEN);
	if (e->state != INVITATION_PENDING) {
		if (strcmp(e->redeemer, redeemer) == 0)
			return e->state == INVITATION_USED ? 2 : 1;
		if (e->state == INVITATION_USED)
			return used_error(e, err);
		return err_set(err, -EALREADY,
			"being used by %s with another key since %s; if that attempt was "
			"abandoned, create a new one with: collective invite %s",
			e->address, num_format_utc(e->asked, when), e->name);
	}
	e->state = INVITATION_REDEEMING;
	snprintf(e->redeemer, sizeof(e->redeemer), "%s", redeemer);
	snprintf(e->address, sizeof(e->address), "%s",
		invitation_file_address_valid(address) ? address : "?");
	e->asked = now;
	invitation_store_changed(invitations);
	return 0;
}

void invitations_release(struct invitations *invitations,
	const unsigned char identity[INVITATION_IDENTITY_LEN], usec_t now)
{
	struct invitation_entry *e;

	invitations_expire(invitations, now);
	e = invitations_do_find(invitations, identity, INVITATION_IDENTITY_LEN);
	if (!e || e->state != INVITATION_REDEEMING)
		return;
	e->state = INVITATION_PENDING;
	e->redeemer[0] = e->address[0] = '\0';
	e->asked = 0;
	invitation_store_changed(invitations);
}

int invitations_mark_used(struct invitations *invitations,
	const unsigned char identity[INVITATION_IDENTITY_LEN], usec_t now, struct err *err)
{
	char when[NUM_UTC_MAX];
	struct invitation_entry *e =
		invitations_do_find(invitations, identity, INVITATION_IDENTITY_LEN);

	if (!e || e->state == INVITATION_REVOKED || !*e->redeemer)
		return err_set(err, -EKEYREVOKED, "revoked at %s, while it was being redeemed",
			num_format_utc(e ? e->ended : now, when));
	if (e->state == INVITATION_USED) {
		if (e->has_key || now >= e->expires)
			return 0;
		return err_set(err, -EKEYREVOKED, "revoked while it was being redeemed again");
	}
	e->state = INVITATION_USED;
	e->ended = now;
	if (now >= e->expires)
		drop_key(e);
	invitation_store_changed(invitations);
	return 0;
}
