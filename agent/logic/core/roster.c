/*
 * Members, active keys and the leader key, each with the revision of the last news.
 *
 * The array has the names in the order of their first news. A name whose keys were deleted stays
 * in the array with the revision of the deletion, so that older news cannot bring it back. When a
 * listing has confirmed the deletion, the name is dropped; then the revision of that listing
 * (`floor`) protects all names that are not in the array.
 */
#include "config.h"

#include "core/roster.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/macros.h"
#include "base/mem.h"
#include "base/text.h"
#include "core/copy.h"

struct roster {
	struct roster_member **members;
	struct roster_member **sorted; /* the same ones, by strcmp() of their names */
	unsigned count;
	uint64_t changes;
	/* A member was left out: [0] in or since the last complete listing, [1] in the current
	 * one. */
	bool over_limit[2];
	struct roster_key leader;
	bool leader_listed;
	bool listing;
	bool complete;
	int64_t floor;	  /* revision of the last listing */
	int64_t revision; /* highest one of any news */
	int64_t start;	  /* of roster_set_start(); 0: not known yet */
	struct roster_return back;
	struct roster_stall stall; /* the latest one */
};

struct roster *roster_new(void)
{
	return xcalloc(1, sizeof(struct roster));
}

void roster_free(struct roster *r)
{
	if (!r)
		return;
	for (unsigned i = 0; i < r->count; i++)
		free(r->members[i]);
	free(r->members);
	free(r->sorted);
	free(r);
}

/* The index in `sorted` that the name has, or would get. */
static unsigned roster_place(const struct roster *r, const char *name)
{
	unsigned low = 0, high = r->count;

	while (low < high) {
		unsigned middle = (low + high) / 2;

		if (strcmp(r->sorted[middle]->name, name) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static struct roster_member *roster_lookup(const struct roster *r, const char *name)
{
	unsigned i = name ? roster_place(r, name) : r->count;

	return i < r->count && text_eq(r->sorted[i]->name, name) ? r->sorted[i] : NULL;
}

static void roster_add(struct roster *r, struct roster_member *m)
{
	unsigned place = roster_place(r, m->name);

	r->members = xrealloc(r->members, r->count + 1, sizeof(*r->members));
	r->sorted = xrealloc(r->sorted, r->count + 1, sizeof(*r->sorted));
	memmove(r->sorted + place + 1, r->sorted + place, (r->count - place) * sizeof(*r->sorted));
	r->sorted[place] = r->members[r->count++] = m;
}

static void roster_drop(struct roster *r, unsigned i)
{
	unsigned place = roster_place(r, r->members[i]->name);

	free(r->members[i]);
	r->count--;
	memmove(r->members + i, r->members + i + 1, (r->count - i) * sizeof(*r->members));
	memmove(r->sorted + place, r->sorted + place + 1, (r->count - place) * sizeof(*r->sorted));
	r->changes++;
}

/* Drops names without any key: all of them, or those that the last listing has confirmed. */
static void roster_drop_absent(struct roster *r, bool all)
{
	for (unsigned i = r->count; i-- > 0;) {
		const struct roster_member *m = r->members[i];
		bool gone = !m->present && !m->active.present;

		if (gone && (all || (m->rev <= r->floor && m->active.rev <= r->floor)))
			roster_drop(r, i);
	}
}

/* Makes room for a member by dropping a name that is no member's. */
static void roster_drop_non_member(struct roster *r)
{
	for (unsigned i = 0; i < r->count; i++) {
		if (!r->members[i]->valid) {
			roster_drop(r, i);
			return;
		}
	}
}

static struct roster_member *roster_find_or_add(
	struct roster *r, usec_t now, const char *name, bool is_member)
{
	struct roster_member *m = roster_lookup(r, name);

	if (m)
		return m;
	if (r->count == ROSTER_MAX)
		roster_drop_absent(r, true);
	if (r->count == ROSTER_MAX && is_member && name_valid(name))
		roster_drop_non_member(r);
	if (!name_valid(name) || r->count == ROSTER_MAX)
		return NULL;
	m = xcalloc(1, sizeof(*m));
	copy_text(m->name, sizeof(m->name), name);
	m->rev = m->active.rev = r->floor;
	m->since = now;
	roster_add(r, m);
	return m;
}

static void roster_note_active(struct roster_member *m, int64_t revision)
{
	m->active_rev = MAX(m->active_rev, revision);
}

/* Works out whether the member is active. watched: the revision of the change if the watch has
 * reported it; 0 if a listing or a read has, which do not show when the change was. */
static void roster_update_state(
	const struct roster *r, struct roster_member *m, usec_t now, int64_t watched)
{
	bool active = m->present && m->valid && m->active.present && m->active.lease != 0;

	if (active != m->is_active) {
		m->since = now;
		m->register_by = !active && now < r->stall.window_end ? r->stall.register_by : 0;
	}
	if (active)
		roster_note_active(m, MAX(m->mod_rev, m->active.mod_rev));
	else if (m->is_active && watched)
		roster_note_active(m, watched - 1);
	if (m->is_active && !active && r->start)
		m->was_seen |= MAX(m->rev, m->active.rev) > r->start;
	m->is_active = active;
}

/* Returns true, and raises *rev, if this news of a key is newer than *rev. */
static bool roster_is_news(
	struct roster *r, int64_t *rev, bool was, bool present, int64_t mod_rev, int64_t revision)
{
	int64_t at = present || revision == 0 ? mod_rev : revision;

	r->revision = MAX(r->revision, at);
	if (at <= *rev)
		return false;
	*rev = at;
	/* each read of a key that is absent confirms that at a later revision */
	r->changes += present || was;
	return true;
}

static bool roster_update_key(
	struct roster *r, struct roster_key *key, const struct key_info *info, int64_t revision)
{
	bool was = key->present;

	if (!roster_is_news(r, &key->rev, was, info->present, info->mod_rev, revision))
		return false;
	if (!info->present) {
		*key = (struct roster_key){.rev = key->rev};
		return was;
	}
	key->present = true;
	key->create_rev = info->create_rev;
	key->mod_rev = info->mod_rev;
	key->lease = info->lease;
	key->port = info->port;
	copy_text(key->value, sizeof(key->value), info->value);
	copy_text(key->instance, sizeof(key->instance), info->instance);
	return true;
}

bool roster_update_record(struct roster *r, usec_t now, const char *name,
	const struct record_info *info, int64_t revision)
{
	bool is_member = info->present && info->valid;
	struct roster_member *m = roster_find_or_add(r, now, name, is_member);
	bool was;

	if (!m && is_member && name_valid(name))
		r->over_limit[0] = r->over_limit[1] = true;
	if (!m)
		return false;
	if (r->listing && !revision)
		m->listed[0] = info->present;
	was = m->present;
	if (!roster_is_news(r, &m->rev, was, info->present, info->mod_rev, revision))
		return false;
	m->present = info->present;
	m->valid = info->present && info->valid;
	m->voting = info->present && info->voting;
	m->mine = info->present && info->mine;
	m->mod_rev = info->present ? info->mod_rev : 0;
	if (info->present) {
		copy_text(m->key, sizeof(m->key), info->key);
		copy_text(m->address, sizeof(m->address), info->address);
		m->port = info->port;
		copy_text(m->version, sizeof(m->version), info->version);
	}
	roster_update_state(r, m, now, r->listing || revision ? 0 : info->mod_rev);
	return was || info->present;
}

bool roster_update_active(struct roster *r, usec_t now, const char *name,
	const struct key_info *info, int64_t revision)
{
	struct roster_member *m = roster_find_or_add(r, now, name, false);

	if (!m)
		return false;
	if (r->listing && !revision)
		m->listed[1] = info->present;
	if (!roster_update_key(r, &m->active, info, revision))
		return false;
	m->written_rev = MAX(m->written_rev, m->active.mod_rev);
	m->registered_rev = MAX(m->registered_rev, m->active.mod_rev);
	if (info->present && info->version)
		copy_text(m->version, sizeof(m->version), info->version);
	roster_update_state(r, m, now, r->listing || revision ? 0 : info->mod_rev);
	return true;
}

bool roster_update_leader(struct roster *r, const struct key_info *info, int64_t revision)
{
	struct roster_member *m =
		info->present && info->value ? roster_lookup(r, info->value) : NULL;

	if (m)
		m->written_rev = MAX(m->written_rev, info->mod_rev);
	if (r->listing && info->present && !revision)
		r->leader_listed = true;
	return roster_update_key(r, &r->leader, info, revision);
}

void roster_set_start(struct roster *r, int64_t revision)
{
	if (!r->start)
		r->start = revision;
}

void roster_set_return(struct roster *r, const struct roster_return *back)
{
	r->back = *back;
}

bool roster_is_after_return(const struct roster *r, int64_t revision)
{
	return revision > r->back.revision;
}

usec_t roster_awaited_since(const struct roster *r, const struct roster_member *m)
{
	if (m->is_active || roster_is_after_return(r, m->written_rev))
		return 0;
	if (m->since <= r->back.at)
		return r->back.at;
	return m->since < r->back.until ? m->since : 0;
}

void roster_note_stall(struct roster *r, const struct roster_stall *stall)
{
	usec_t counted = usec_max(stall->since, r->stall.now);
	usec_t window_end = usec_max(stall->window_end, r->stall.window_end);

	assert(counted <= stall->now);
	for (unsigned i = 0; i < r->count; i++) {
		if (r->members[i]->register_by > counted)
			r->members[i]->register_by += stall->now - counted;
	}
	r->stall = *stall;
	r->stall.window_end = window_end;
}

void roster_listing_begin(struct roster *r)
{
	r->listing = true;
	r->leader_listed = r->over_limit[1] = false;
	for (unsigned i = 0; i < r->count; i++) {
		r->members[i]->listed[0] = r->members[i]->listed[1] = false;
		/* the listing may show that a member has gone: until now it was active */
		if (r->members[i]->is_active)
			roster_note_active(r->members[i], r->revision);
	}
}

bool roster_listing_end(struct roster *r, usec_t now, int64_t revision)
{
	static const struct record_info no_record;
	static const struct key_info no_key;
	bool changed = !r->complete;

	r->listing = false;
	r->complete = true;
	r->over_limit[0] = r->over_limit[1];
	for (unsigned i = 0; i < r->count; i++) {
		struct roster_member *m = r->members[i];

		if (m->present && !m->listed[0])
			changed |= roster_update_record(r, now, m->name, &no_record, revision);
		if (m->active.present && !m->listed[1])
			changed |= roster_update_active(r, now, m->name, &no_key, revision);
		if (m->is_active)
			roster_note_active(m, revision);
	}
	if (r->leader.present && !r->leader_listed)
		changed |= roster_update_leader(r, &no_key, revision);
	r->floor = MAX(r->floor, revision);
	r->revision = MAX(r->revision, revision);
	roster_drop_absent(r, false);
	return changed;
}

bool roster_complete(const struct roster *r)
{
	return r->complete;
}

const struct roster_member *roster_find(const struct roster *r, const char *name)
{
	return roster_lookup(r, name);
}

usec_t roster_gone_since(const struct roster_member *m, usec_t moved_at, int64_t moved_rev)
{
	bool stayed_away = m->was_seen && moved_at && m->active_rev < moved_rev;

	return stayed_away ? usec_min(m->since, moved_at) : m->since;
}

const struct roster_key *roster_leader_key(const struct roster *r)
{
	return &r->leader;
}

const struct roster_member *roster_leader_member(const struct roster *r)
{
	const struct roster_member *m;

	if (!r->leader.present || r->leader.lease == 0)
		return NULL;
	m = roster_lookup(r, r->leader.value);
	return m && m->present && m->valid ? m : NULL;
}

const struct roster_member *roster_reported_leader(
	const struct roster *r, const char *self, bool self_leads)
{
	const struct roster_member *leader = roster_leader_member(r);

	if (leader && text_eq(leader->name, self) && !self_leads)
		return NULL;
	return leader;
}

const struct roster_member *roster_lease_owner(
	const struct roster *r, int64_t lease, const char *name)
{
	const struct roster_member *m = roster_lookup(r, name);

	if (m && m->active.present && m->active.lease == lease)
		return m;
	for (unsigned i = 0; i < r->count; i++)
		if (r->members[i]->is_active && r->members[i]->active.lease == lease)
			return r->members[i];
	return NULL;
}

static bool roster_passes(const struct roster *r, const struct roster_member *m, unsigned filter)
{
	if (!m->present || !m->valid)
		return false;
	if ((filter & ROSTER_ACTIVE && !m->is_active) || (filter & ROSTER_OFFLINE && m->is_active))
		return false;
	if ((filter & ROSTER_VOTING && !m->voting) || (filter & ROSTER_NONVOTING && m->voting))
		return false;
	return !(filter & ROSTER_NO_LEADER && m == roster_leader_member(r));
}

unsigned roster_list(const struct roster *r, unsigned filter, roster_compare_fn *compare,
	const struct roster_member **ret, unsigned max)
{
	unsigned j, n = 0, stored = 0;

	for (unsigned i = 0; i < r->count; i++) {
		const struct roster_member *m = r->members[i];

		if (!roster_passes(r, m, filter) || n++ >= max)
			continue;
		for (j = stored++; compare && j > 0 && compare(ret[j - 1], m) > 0; j--)
			ret[j] = ret[j - 1];
		ret[j] = m;
	}
	return n;
}

const struct roster_member *roster_find_own(const struct roster *r)
{
	for (unsigned i = 0; i < r->count; i++) {
		const struct roster_member *m = r->members[i];

		if (m->present && m->valid && m->mine)
			return m;
	}
	return NULL;
}

const struct roster_member *roster_find_twin(const struct roster *r, const struct roster_member *m)
{
	for (unsigned i = 0; i < r->count; i++) {
		const struct roster_member *other = r->members[i];

		if (other != m && other->present && other->valid && text_eq(other->key, m->key))
			return other;
	}
	return NULL;
}

unsigned roster_count_foreign(const struct roster *r)
{
	unsigned n = 0;

	for (unsigned i = 0; i < r->count; i++)
		n += r->members[i]->active.present && !r->members[i]->is_active;
	return n;
}

unsigned roster_count_invalid(const struct roster *r)
{
	unsigned n = 0;

	for (unsigned i = 0; i < r->count; i++)
		n += r->members[i]->present && !r->members[i]->valid;
	return n;
}

bool roster_full(const struct roster *r, const char *name)
{
	const struct roster_member *m = roster_lookup(r, name);

	return !(m && m->valid) && roster_list(r, 0, NULL, NULL, 0) >= ROSTER_MEMBERS_MAX;
}

bool roster_over_limit(const struct roster *r)
{
	return r->over_limit[0];
}

uint64_t roster_changes(const struct roster *r)
{
	return r->changes + 1;
}

int64_t roster_revision(const struct roster *r)
{
	return r->revision;
}

bool roster_is_nonvoting(const struct roster *r, const char *name)
{
	const struct roster_member *m = roster_find(r, name);

	return m && m->valid && !m->voting;
}
