/*
 * Each entry is in two orders: by key, to find it, and by revision, to read the history. Entries
 * arrive nearly sorted in both orders, so inserting one is cheap.
 *
 * An invalid entry is reported and not kept. If somebody fills a folder with entries, the oldest
 * ones are dropped from memory; the leader goes on deleting those that it knows.
 */
#include "config.h"
#include "record/history.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/mem.h"
#include "base/text.h"
#include "core/roster.h"
#include "etcd/codec.h"
#include "etcd/txn.h"
#include "io/clock.h"
#include "model/keys.h"

static const char *const folders[] = {KEY_HISTORY, KEY_CHANGES, KEY_REMOVALS, KEY_EDITS,
	KEY_PRESENCE, KEY_INCIDENTS, KEY_REPORTS, KEY_MOVES};
#define FOLDERS ARRAY_SIZE(folders)

struct moved {
	char name[NAME_MAX_LEN + 1];
	usec_t at;
	int64_t revision;
	int64_t shutdown; /* revision of its last entry of that kind */
	int64_t presence; /* likewise, of HISTORY_OFFLINE or HISTORY_RETURNED */
	bool offline;
};

struct history {
	struct list by_revision;   /* of entry.link */
	struct history_entry **at; /* by key */
	size_t n, in_folder[FOLDERS];
	bool listing;
	struct moved moved[ROSTER_MAX]; /* by name */
	size_t n_moved;
	uint64_t shutdown_changes;
};

struct history *history_new(void)
{
	struct history *h = xcalloc(1, sizeof(*h));

	list_init(&h->by_revision);
	h->at = xcalloc(FOLDERS * HISTORY_KEPT_MAX, sizeof(*h->at));
	return h;
}

void history_hold(struct history_entry *entry)
{
	entry->users++;
}

void history_release(struct history_entry *entry)
{
	if (--entry->users > 0)
		return;
	history_entry_done(entry);
	free(entry);
}

/* FOLDERS: the key is in none of them. */
static size_t history_folder_of(const char *key)
{
	size_t folder = 0;

	while (folder < FOLDERS && !text_starts(key, folders[folder]))
		folder++;
	return folder;
}

/* The folder must have an entry. */
static const struct history_entry *history_oldest_of(const struct history *h, size_t folder)
{
	const struct list *at = &h->by_revision;
	const struct history_entry *e;

	do {
		at = at->next;
		e = list_entry(at, const struct history_entry, link);
	} while (!text_starts(e->key, folders[folder]));
	return e;
}

/* The entry is no longer in the history. */
static void history_forget(struct history *h, struct history_entry *entry)
{
	h->in_folder[history_folder_of(entry->key)]--;
	list_del(&entry->link);
	history_release(entry);
}

void history_free(struct history *h)
{
	if (!h)
		return;
	for (size_t i = 0; i < h->n; i++)
		history_forget(h, h->at[i]);
	free(h->at);
	free(h);
}

/* ---- by key ---- */

/* The index of the first entry whose key is not lower. */
static size_t history_lower_bound(const struct history *h, const char *key)
{
	size_t low = 0, high = h->n;

	while (low < high) {
		size_t middle = low + (high - low) / 2;

		if (strcmp(h->at[middle]->key, key) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static bool history_has_at(const struct history *h, size_t i, const char *key)
{
	return i < h->n && text_eq(h->at[i]->key, key);
}

static void history_drop(struct history *h, size_t i)
{
	history_forget(h, h->at[i]);
	h->n--;
	memmove(h->at + i, h->at + i + 1, (h->n - i) * sizeof(*h->at));
}

static void history_insert(struct history *h, struct history_entry *entry)
{
	struct list *before = &h->by_revision;
	size_t i, folder = history_folder_of(entry->key);

	if (h->in_folder[folder] == HISTORY_KEPT_MAX)
		history_drop(h, history_lower_bound(h, history_oldest_of(h, folder)->key));
	h->in_folder[folder]++;
	i = history_lower_bound(h, entry->key);
	memmove(h->at + i + 1, h->at + i, (h->n - i) * sizeof(*h->at));
	h->at[i] = entry;
	h->n++;
	while (before->prev != &h->by_revision &&
		list_entry(before->prev, struct history_entry, link)->revision > entry->revision)
		before = before->prev;
	list_add_tail(before, &entry->link);
}

/* ---- members whose nodes were moved away ---- */

/* The index of the first member whose name is not lower. */
static size_t history_moved_lower_bound(const struct history *h, const char *name)
{
	size_t low = 0, high = h->n_moved;

	while (low < high) {
		size_t middle = low + (high - low) / 2;

		if (strcmp(h->moved[middle].name, name) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static struct moved *history_find_moved(const struct history *h, const char *name)
{
	size_t i = history_moved_lower_bound(h, name);

	return i < h->n_moved && text_eq(h->moved[i].name, name) ? (struct moved *)&h->moved[i]
								 : NULL;
}

static void history_forget_moved(struct history *h)
{
	size_t oldest = 0;

	for (size_t i = 1; i < h->n_moved; i++) {
		if (h->moved[i].at < h->moved[oldest].at)
			oldest = i;
	}
	h->shutdown_changes++;
	h->n_moved--;
	memmove(&h->moved[oldest], &h->moved[oldest + 1],
		(h->n_moved - oldest) * sizeof(h->moved[0]));
}

static struct moved *history_add_moved(struct history *h, const char *name)
{
	size_t i;

	if (h->n_moved == ARRAY_SIZE(h->moved))
		history_forget_moved(h);
	i = history_moved_lower_bound(h, name);
	memmove(&h->moved[i + 1], &h->moved[i], (h->n_moved - i) * sizeof(h->moved[0]));
	h->n_moved++;
	h->moved[i] = (struct moved){.at = 0};
	snprintf(h->moved[i].name, sizeof(h->moved[i].name), "%s", name);
	return &h->moved[i];
}

static void history_note_member(struct history *h, const struct history_entry *e)
{
	struct moved *moved = history_find_moved(h, e->member);

	if (!moved && name_valid(e->member))
		moved = history_add_moved(h, e->member);
	if (moved && e->kind == HISTORY_SHUTDOWN) {
		moved->shutdown = MAX(moved->shutdown, e->revision);
		h->shutdown_changes++;
	} else if (moved && e->revision >= moved->presence) {
		moved->presence = e->revision;
		moved->offline = e->kind == HISTORY_OFFLINE;
	}
}

/* at: when the moves happened; 0: the entry was noted before, and only its revision may have changed. */
static void history_note_moved(struct history *h, const struct history_entry *e, usec_t at)
{
	if (e->kind == HISTORY_SHUTDOWN || e->kind == HISTORY_OFFLINE ||
		e->kind == HISTORY_RETURNED)
		history_note_member(h, e);
	for (size_t i = 0; e->kind == HISTORY_FAILOVER && !e->planned && i < e->n_counts; i++) {
		const char *name = e->counts[i].from;
		struct moved *moved = history_find_moved(h, name);

		if (!moved && at && name_valid(name))
			moved = history_add_moved(h, name);
		if (moved && at)
			moved->at = moved->at ? usec_max(moved->at, at) : at;
		if (moved)
			moved->revision = MAX(moved->revision, e->revision);
	}
}

usec_t history_moved_at(const struct history *h, const char *member, int64_t *ret_revision)
{
	const struct moved *moved = history_find_moved(h, member);

	*ret_revision = moved ? moved->revision : 0;
	return moved ? moved->at : 0;
}

int64_t history_shutdown(const struct history *h, const struct roster_member *m)
{
	const struct moved *moved = history_find_moved(h, m->name);
	int64_t registered = m->is_active ? m->active.mod_rev : m->registered_rev;

	return moved && registered && moved->shutdown > registered ? moved->shutdown : 0;
}

int64_t history_presence(const struct history *h, const char *member, bool *ret_offline)
{
	const struct moved *moved = history_find_moved(h, member);

	*ret_offline = moved && moved->presence && moved->offline;
	return moved ? moved->presence : 0;
}

uint64_t history_shutdown_changes(const struct history *h)
{
	return h->shutdown_changes;
}

/* The time of an entry on CLOCK_BOOTTIME of this machine; never 0, which means "never". */
static usec_t history_happened_at(
	const struct history *h, const struct history_entry *e, usec_t now, usec_t wall)
{
	usec_t at = h->listing && wall > e->at ? now - (wall - e->at) : now;

	return at ? at : 1;
}

/* ---- input from etcd ---- */

void history_begin(struct history *h)
{
	h->listing = true;
	for (size_t i = 0; i < h->n; i++)
		h->at[i]->listed = false;
	/* a new etcd cluster may have lower revisions */
	for (size_t i = 0; i < h->n_moved; i++)
		h->moved[i].revision = h->moved[i].shutdown = h->moved[i].presence = 0;
}

void history_end(struct history *h)
{
	size_t n = 0;

	h->listing = false;
	for (size_t i = 0; i < h->n; i++) {
		if (h->at[i]->listed)
			h->at[n++] = h->at[i];
		else
			history_forget(h, h->at[i]);
	}
	h->n = n;
}

static int history_take(struct history *h, const char *path, const struct etcd_kv *kv, usec_t now,
	usec_t wall, struct err *err)
{
	struct history_entry *entry;
	size_t i = history_lower_bound(h, path);
	int rc;

	if (history_has_at(h, i, path)) {
		if (h->at[i]->revision == kv->mod_revision) {
			h->at[i]->listed = true;
			history_note_moved(h, h->at[i], 0);
			return 0;
		}
		history_drop(h, i);
	}
	rc = history_entry_read(&entry, path, kv, err);
	if (rc < 0)
		return rc;
	entry->listed = true;
	history_insert(h, entry);
	history_note_moved(h, entry, history_happened_at(h, entry, now, wall));
	return 0;
}

bool history_key(struct history *h, const char *path, const struct etcd_kv *kv, bool deleted,
	usec_t now, usec_t wall, int *ret_rc, struct err *err)
{
	size_t i;

	if (history_folder_of(path) == FOLDERS)
		return false;
	*ret_rc = 0;
	if (!deleted) {
		*ret_rc = history_take(h, path, kv, now, wall, err);
		return true;
	}
	i = history_lower_bound(h, path);
	if (history_has_at(h, i, path))
		history_drop(h, i);
	return true;
}

/* ---- reading ---- */

size_t history_count(const struct history *h)
{
	return h->n;
}

const struct list *history_list(const struct history *h)
{
	return &h->by_revision;
}

const struct history_entry *history_last_about(
	const struct history *h, enum history_kind kind, const char *member)
{
	const struct list *at;

	for (at = h->by_revision.prev; at != &h->by_revision; at = at->prev) {
		const struct history_entry *e = list_entry(at, const struct history_entry, link);

		if (e->kind == kind && (!member || text_eq(e->member, member)))
			return e;
	}
	return NULL;
}

const struct history_entry *history_last(const struct history *h, enum history_kind kind)
{
	return history_last_about(h, kind, NULL);
}

const char *history_last_leader(const struct history *h, bool *ret_resigned)
{
	const struct history_entry *led = history_last(h, HISTORY_LEADER);
	const struct history_entry *resigned = history_last(h, HISTORY_RESIGN);

	*ret_resigned = led && resigned && resigned->revision > led->revision;
	return led ? led->to : "";
}

/* ---- writing ---- */

static void history_make_key_in(
	char ret[HISTORY_KEY_MAX], const char *folder, usec_t wall, const char *by)
{
	time_t seconds = (time_t)(wall / USEC_PER_SEC);
	char stamp[32] = "";
	struct tm tm;

	if (!gmtime_r(&seconds, &tm) || !strftime(stamp, sizeof(stamp), "%Y%m%dT%H%M%S", &tm))
		snprintf(stamp, sizeof(stamp), "00000000T000000");
	snprintf(ret, HISTORY_KEY_MAX, "%s%s.%06dZ-%.*s%s%08x", folder, stamp,
		(int)(wall % USEC_PER_SEC), NAME_MAX_LEN, by, *by ? "-" : "",
		(unsigned)(random_u64() >> 32));
}

void history_make_key(char ret[HISTORY_KEY_MAX], usec_t wall, const char *by)
{
	history_make_key_in(ret, KEY_HISTORY, wall, by);
}

void history_put(struct etcd_txn *txn, const char *prefix, const struct history_entry *entry)
{
	CLEANUP(freep) char *key = xasprintf("%s%s", prefix, entry->key);
	CLEANUP(freep) char *value = history_encode(entry);

	etcd_txn_put(txn, ETCD_THEN, key, value, strlen(value), 0);
}

struct history_entry *history_entry_new(const struct history_spec *spec)
{
	struct history_entry *e = xcalloc(1, sizeof(*e));

	e->kind = spec->kind;
	e->at = clock_wall();
	snprintf(e->by, sizeof(e->by), "%s", spec->by);
	history_set_actor(e, spec->actor ? spec->actor : "");
	snprintf(e->member, sizeof(e->member), "%s", spec->member ? spec->member : "");
	e->reason = xstrdup_null(spec->reason);
	e->users = 1;
	history_make_key_in(e->key, history_kind_folder(e->kind), e->at, spec->by);
	return e;
}

void history_add(struct etcd_txn *txn, const char *prefix, const struct history_spec *spec)
{
	struct history_entry *e = history_entry_new(spec);

	history_put(txn, prefix, e);
	history_release(e);
}

const char *history_actor(const char *user, const char *origin, char ret[HISTORY_WHO_MAX])
{
	snprintf(ret, HISTORY_WHO_MAX, "%.*s%s%s", HISTORY_USER_MAX - 1, user, *origin ? ":" : "",
		origin);
	return ret;
}

void history_set_actor(struct history_entry *e, const char *actor)
{
	size_t len = strcspn(actor, ":");

	snprintf(e->actor, sizeof(e->actor), "%.*s", (int)len, actor);
	snprintf(e->origin, sizeof(e->origin), "%s", actor[len] ? actor + len + 1 : "");
}

/* ---- pruning ---- */

/* The number of entries of a folder that are to be deleted. */
static size_t history_excess(const struct history *h, size_t folder)
{
	bool of_commands =
		text_eq(folders[folder], KEY_EDITS) || text_eq(folders[folder], KEY_MOVES);
	size_t slack = of_commands ? HISTORY_MAX / 10 - 1 : 0;

	if (h->in_folder[folder] <= HISTORY_MAX + slack)
		return 0;
	return h->in_folder[folder] - HISTORY_MAX;
}

bool history_overflows(const struct history *h)
{
	for (size_t folder = 0; folder < FOLDERS; folder++) {
		if (history_excess(h, folder))
			return true;
	}
	return false;
}

bool history_is_neglected(const struct history *h)
{
	for (size_t folder = 0; folder < FOLDERS; folder++) {
		if (history_excess(h, folder) > HISTORY_MAX / 2)
			return true;
	}
	return false;
}

size_t history_prune(const struct history *h, struct etcd_txn *txn, const char *prefix, size_t max)
{
	const struct history_entry *e;
	size_t excess[FOLDERS], n = 0;

	for (size_t folder = 0; folder < FOLDERS; folder++)
		excess[folder] = history_excess(h, folder);
	list_foreach (e, &h->by_revision, link) {
		size_t *left = &excess[history_folder_of(e->key)];
		CLEANUP(freep) char *key = NULL;

		if (!*left || n == max)
			continue;
		key = xasprintf("%s%s", prefix, e->key);
		etcd_txn_delete(txn, ETCD_THEN, key);
		--*left;
		n++;
	}
	return n;
}
