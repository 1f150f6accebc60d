#include "config.h"
#include "etcd/care.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/macros.h"
#include "base/num.h"

#define MIB ((uint64_t)1 << 20)
/* A slow disk. */
#define BYTES_PER_SECOND (20 * MIB)
#define LEAST_TIME	 (200 * USEC_PER_MSEC)
#define LEAST_PAUSE	 (3 * USEC_PER_SEC)
#define WAL_FILE	 (64 * MIB)
#define FUTILE_MAX	 3
#define NOWHERE		 ((size_t)-1)

static uint64_t care_ordinary_max(const struct etcd_space *space)
{
	return space->quota ? space->quota / 5 * 4 : UINT64_MAX;
}

uint64_t etcd_care_room(const struct etcd_space *space, uint64_t written)
{
	return care_ordinary_max(space) - MIN(space->used + written, care_ordinary_max(space));
}

bool etcd_care_is_small(const struct etcd_space *space, uint64_t bytes)
{
	return bytes <= space->quota / 64;
}

bool etcd_care_is_reserved(const struct etcd_space *space, uint64_t written)
{
	return space->used + written > care_ordinary_max(space);
}

static bool care_is_too_large(uint64_t size, uint64_t quota)
{
	return size > quota / 10 * 9;
}

int64_t etcd_care_compact(struct etcd_compactor *c, const struct etcd_space *space, usec_t now)
{
	/* A member that lists all keys has to begin again if its revision is compacted meanwhile. */
	usec_t listing = LEAST_PAUSE + (usec_t)(space->used / (BYTES_PER_SECOND / USEC_PER_SEC));
	bool reserved = etcd_care_is_reserved(space, c->wanted);
	/* A compaction does not shrink the file, so its size counts only when it has grown. */
	bool full =
		reserved || (care_is_too_large(space->size, space->quota) && space->size > c->size);
	int64_t revision = 0;

	if (!space->quota)
		return 0;
	if (space->compacted != c->compacted) {
		c->last = now;
		c->futile++;
	}
	if (!full || space->used > c->used + space->quota / 32) {
		c->used = space->used;
		c->futile = 0;
	}
	/* The leader's pulses alone would cause compactions for ever, and a slow listing would never end. */
	if (c->futile >= FUTILE_MAX)
		listing += ETCD_CARE_PAUSE;
	if (!reserved || c->futile >= FUTILE_MAX)
		c->wanted = 0;
	c->compacted = space->compacted;
	c->least = MIN(c->least, space->used);
	c->size = MIN(c->size, space->size);
	/* The last eighth of the quota stays as history, so that watches can resume. */
	if (space->used - c->least >= space->quota / 8) {
		revision = c->mark;
		c->mark = space->revision;
		c->least = space->used;
	}
	/* It takes two steps, because etcd reports the pages that one has freed only after its next write. */
	if (full && now - c->last >= listing) {
		revision = MIN(MAX(space->revision - 1, space->compacted + 1), space->revision);
		c->size = reserved ? 0 : space->size;
	}
	if (revision <= space->compacted)
		return 0;
	c->last = now;
	return revision;
}

bool etcd_care_is_full(const struct etcd_member_status *status)
{
	return strstr(status->errors, "NOSPACE") != NULL;
}

static bool care_has_alarm(const struct etcd_care_view *view)
{
	for (size_t i = 0; i < view->n; i++) {
		if (view->members[i].status && etcd_care_is_full(view->members[i].status))
			return true;
	}
	return false;
}

/* Under an alarm every tenth counts. */
static bool care_is_worth_it(const struct etcd_care_member *m, uint64_t quota, bool alarm)
{
	const struct etcd_member_status *status = m->status;
	uint64_t unused = status->size - MIN(status->used, status->size);

	if (alarm)
		return care_is_too_large(status->size, quota) &&
		       (m->compacted || unused > status->size / 10);
	return unused >= ETCD_CARE_UNUSED_MIN && unused >= status->size / 2;
}

/* Only what is in use is copied. */
static usec_t care_estimate(const struct etcd_member_status *status)
{
	return LEAST_TIME + (usec_t)(status->used / (BYTES_PER_SECOND / USEC_PER_SEC));
}

static bool care_leads(const struct etcd_care_member *m)
{
	return m->status && m->status->leader == m->listed->id;
}

/* Under an alarm nothing can be changed anyway: then one is enough, and nobody is spared who could end it. */
static bool care_enough_answer(const struct etcd_care_view *view, bool alarm)
{
	size_t answering = 0;

	for (size_t i = 0; i < view->n; i++)
		answering += view->members[i].status != NULL;
	return answering && (alarm || answering == view->n);
}

bool etcd_care_is_candidate(const struct etcd_care_view *view, size_t member)
{
	const struct etcd_care_member *m = &view->members[member];

	return m->status && !m->listed->learner &&
	       care_is_worth_it(m, view->quota, care_has_alarm(view));
}

/* The copy may be packed less densely than the original, and etcd may begin another file of its log meanwhile. */
static uint64_t care_room_needed(const struct etcd_member_status *status)
{
	return status->used + status->used / 4 + WAL_FILE;
}

static bool care_has_room(const struct etcd_care_member *m, bool alarm)
{
	/* Nothing else would ever end the alarm. */
	if (m->room == ETCD_ROOM_UNKNOWN)
		return alarm;
	return m->room >= 0 && (uint64_t)m->room >= care_room_needed(m->status);
}

/* No candidate has room. Names the first one that is known to lack it. */
static void care_report_room(const struct etcd_care_view *view, struct etcd_care_step *ret)
{
	for (size_t i = 0; i < view->n; i++) {
		const struct etcd_care_member *m = &view->members[i];

		if (!etcd_care_is_candidate(view, i) || m->room < 0)
			continue;
		ret->no_room = true;
		snprintf(ret->reason, sizeof(ret->reason),
			"cannot defragment etcd's database at %s: this needs %" PRIu64
			" MiB of free space in paths.etcd_dir there",
			m->listed->name, care_room_needed(m->status) / MIB + 1);
		return;
	}
}

/* The first candidate with room that does not lead, else the leader. */
static size_t care_choose(const struct etcd_care_view *view, bool alarm)
{
	size_t chosen = NOWHERE;

	for (size_t i = 0; i < view->n; i++) {
		const struct etcd_care_member *m = &view->members[i];

		if (!etcd_care_is_candidate(view, i) || !care_has_room(m, alarm))
			continue;
		if (!care_leads(m))
			return i;
		chosen = i;
	}
	return chosen;
}

/* The other voter that has most of the log. */
static size_t care_successor(const struct etcd_care_view *view, size_t leader)
{
	size_t best = NOWHERE;

	for (size_t i = 0; i < view->n; i++) {
		const struct etcd_care_member *m = &view->members[i];

		if (i == leader || !m->status || m->listed->learner || m->status->learner)
			continue;
		if (best == NOWHERE ||
			m->status->raft_applied > view->members[best].status->raft_applied)
			best = i;
	}
	return best;
}

static void care_for_leader(
	const struct etcd_care_view *view, size_t leader, bool alarm, struct etcd_care_step *ret)
{
	char takes[NUM_DURATION_MAX], ttl[NUM_DURATION_MAX];
	size_t successor = care_successor(view, leader);

	if (successor != NOWHERE) {
		ret->kind = ETCD_CARE_HAND_OVER;
		ret->member = successor;
		snprintf(ret->reason, sizeof(ret->reason),
			"transferring etcd's leadership away from %s before defragmenting",
			view->members[leader].listed->name);
	} else if (!alarm && ret->takes > view->ttl / 2) {
		ret->kind = ETCD_CARE_NOTHING;
		snprintf(ret->reason, sizeof(ret->reason),
			"not defragmenting etcd's database: it could take %s, and leases expire "
			"after %s",
			num_format_duration(ret->takes, takes),
			num_format_duration(view->ttl, ttl));
	}
}

static void care_defragment(
	const struct etcd_care_view *view, size_t member, bool alarm, struct etcd_care_step *ret)
{
	const struct etcd_care_member *m = &view->members[member];

	ret->kind = ETCD_CARE_DEFRAGMENT;
	ret->member = member;
	ret->takes = care_estimate(m->status);
	snprintf(ret->reason, sizeof(ret->reason),
		"defragmenting etcd's database at %s: %" PRIu64 " of %" PRIu64 " MiB are in use",
		m->listed->name, m->status->used / MIB, m->status->size / MIB);
	if (care_leads(m))
		care_for_leader(view, member, alarm, ret);
}

/* Returns a member whose file is near the quota, a voter if there is one. */
static size_t care_find_too_large(const struct etcd_care_view *view)
{
	size_t found = NOWHERE;

	for (size_t i = 0; i < view->n; i++) {
		const struct etcd_care_member *m = &view->members[i];

		if (m->status && care_is_too_large(m->status->size, view->quota) &&
			(found == NOWHERE || !m->listed->learner))
			found = i;
	}
	return found;
}

void etcd_care_decide(const struct etcd_care_view *view, struct etcd_care_step *ret)
{
	bool alarm = care_has_alarm(view);
	usec_t pause = alarm ? ETCD_CARE_PAUSE_URGENT : ETCD_CARE_PAUSE;
	size_t member = care_find_too_large(view);

	*ret = (struct etcd_care_step){.kind = ETCD_CARE_NOTHING, .alarm = alarm};
	if (!care_enough_answer(view, alarm))
		return;
	if (alarm && member == NOWHERE) {
		ret->kind = ETCD_CARE_DISARM;
		snprintf(ret->reason, sizeof(ret->reason),
			"etcd has space again: clearing its alarm");
		return;
	}
	if (member != NOWHERE && view->members[member].listed->learner) {
		ret->kind = ETCD_CARE_REMOVE;
		ret->member = member;
		snprintf(ret->reason, sizeof(ret->reason),
			"etcd's database at %s is full: recreating the learner",
			view->members[member].listed->name);
		return;
	}
	member = care_choose(view, alarm);
	if (member == NOWHERE)
		care_report_room(view, ret);
	else if (!view->last || view->now - view->last >= pause)
		care_defragment(view, member, alarm, ret);
}

const char *etcd_care_remedy(const char *errors)
{
	if (strstr(errors, "CORRUPT"))
		return "etcd's replicas differ, and etcd refuses all changes (alarm CORRUPT): on "
		       "the server whose data is wrong, stop collectived-etcd and remove the "
		       "folder data in paths.etcd_dir; then run `collective etcdctl alarm disarm`";
	if (strstr(errors, "NOSPACE"))
		return "etcd's database is full, and etcd refuses changes (alarm NOSPACE): the "
		       "agents are freeing unused space; if the alarm stays, make room in "
		       "paths.etcd_dir for the defragmentation, and remove keys that are not "
		       "needed with `collective etcdctl del`, which still works";
	return NULL;
}
