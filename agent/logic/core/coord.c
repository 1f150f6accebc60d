/*
 * The coordination core: combines lease, quorum, membership and leadership.
 *
 * Each input first advances the time. Then news goes into the roster, and a reply to the machine
 * that made the request. Then all machines step until none changes its state any more. Requests
 * follow from the states of the machines; only notifications are queued. CONFIRM belongs to no
 * machine: it updates the roster and quorum every third of the TTL, and settles leadership when the
 * leader machine waits for a read.
 *
 * Failures: a reply with a lower raft_term than before counts as no reply. If the process or the
 * server was paused, the next tick comes late. That is reported, and has the same effect as no
 * answer from etcd: before anything is decided, the lease has become invalid.
 */
#include "config.h"

#include "core/coord.h"

#include <assert.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/num.h"
#include "core/leader.h"
#include "core/lease.h"
#include "core/membership.h"
#include "core/quorum.h"

#define PULSE_DEFAULT (15 * USEC_PER_SEC)
/* A shorter time without an answer may be an election in etcd, which must not delay a failover. */
#define OUTAGE_MIN (10 * USEC_PER_SEC)
/* How much longer than its TTL a renewed lease may last: etcd adds its election timeout, and expires it late. */
#define RENEWAL_SLACK (5 * USEC_PER_SEC)
/* Notifications that are kept until coord_next() returns them. */
#define NOTES_MAX 64
#define STEPS_MAX 64
#define MACHINES  4

struct coord {
	char name[NAME_MAX_LEN + 1];
	usec_t now;
	struct prng prng;
	struct roster *roster;
	struct lease lease;
	struct quorum quorum;
	struct membership membership;
	struct leader leader;
	struct attempt confirm;
	uint64_t last_id;
	uint64_t raft_term;
	uint64_t read_term; /* of the last answered CONFIRM, at first the saved one */
	struct roster_return back;
	bool abstains, stopping;
	usec_t stop_deadline;
	struct action notes[NOTES_MAX];
	unsigned first_note, notes_count;
};

static const struct sm_machine *const machines[MACHINES] = {
	&lease_machine, &quorum_machine, &membership_machine, &leader_machine};

/* Adds a notification. Replaces the oldest one if there are too many. */
static struct action *coord_new_note(struct coord *c)
{
	struct action *note;

	if (c->notes_count == NOTES_MAX) {
		c->first_note = (c->first_note + 1) % NOTES_MAX;
		c->notes_count--;
	}
	note = &c->notes[(c->first_note + c->notes_count++) % NOTES_MAX];
	*note = (struct action){.kind = ACTION_NOTIFY};
	return note;
}

static void coord_on_move(void *arg, const struct sm *sm, int from)
{
	struct action *note = coord_new_note(arg);

	note->machine = sm->machine->name;
	note->from = sm->machine->states[from].name;
	note->to = sm_name(sm);
	(void)snprintf(note->reason, sizeof(note->reason), "%s", sm->reason);
}

static struct leader_view coord_leader_view(const struct coord *c)
{
	/* The machines change the roster and the lease, also when coord itself is const here. */
	return (struct leader_view){
		.name = c->name,
		.roster = c->roster,
		.lease = (struct lease *)&c->lease,
		.membership_known = c->membership.sm.state != MEMBERSHIP_WAITING,
		.may_lead = membership_may_lead(&c->membership) &&
			    !lease_is_changing(&c->lease, c->now),
		.registered = c->membership.sm.state == MEMBERSHIP_ACTIVE,
		.abstains = c->abstains,
	};
}

static usec_t coord_third_of_ttl(const struct coord *c)
{
	return c->lease.ttl * USEC_PER_SEC / 3;
}

struct coord *coord_new(const struct coord_config *config, usec_t now)
{
	struct coord *c = xcalloc(1, sizeof(*c));

	assert(config->ttl >= 2 && name_valid(config->name));
	(void)snprintf(c->name, sizeof(c->name), "%s", config->name);
	c->now = now;
	c->prng.state = config->seed;
	c->read_term = config->saved_term;
	c->roster = roster_new();
	lease_init(&c->lease, config->ttl, config->saved_lease, &c->prng, now, coord_on_move, c);
	if (config->saved_lease && config->saved_ttl)
		lease_inherit(&c->lease, config->saved_ttl, config->promised, now);
	quorum_init(&c->quorum, now, coord_on_move, c);
	membership_init(&c->membership, c->name, config->instance, config->saved_lease, &c->prng,
		now, coord_on_move, c);
	leader_init(&c->leader, config->pulse ? config->pulse : PULSE_DEFAULT, &c->prng, now,
		coord_on_move, c);
	attempt_init(&c->confirm);
	attempt_schedule(&c->confirm, now);
	return c;
}

void coord_free(struct coord *c)
{
	if (!c)
		return;
	roster_free(c->roster);
	free(c);
}

static bool coord_step_lease(struct coord *c)
{
	bool held = c->lease.sm.state == LEASE_HELD;
	bool moved = lease_step(&c->lease, c->now);

	if (held && c->lease.sm.state == LEASE_SUSPENDED) {
		quorum_end(&c->quorum, c->now, c->lease.sm.reason);
		if (!c->stopping)
			attempt_schedule(&c->confirm, c->now);
	}
	return moved;
}

/* Steps all machines until none changes its state. */
static void coord_step(struct coord *c)
{
	struct leader_view v;
	bool moved = true;
	unsigned i;

	for (i = 0; moved; i++) {
		assert(i < STEPS_MAX);
		moved = coord_step_lease(c);
		moved |= quorum_step(&c->quorum, c->now);
		moved |= membership_step(&c->membership, c->now, c->roster, &c->lease);
		v = coord_leader_view(c);
		moved |= leader_step(&c->leader, c->now, &v);
	}
	lease_replace(&c->lease,
		v.registered && leader_idle(&c->leader) && !leader_view_is_ours(&v), c->now);
	if (leader_wants_read(&c->leader) != USEC_NEVER)
		attempt_schedule(&c->confirm, c->now);
}

/*
 * A late renewal shows that etcd is out of reach, maybe for all members. An outage that can end a lease lasts for more than
 * half of the TTL, so it delays every member's renewal by more than a sixth. One dead endpoint delays it by a twelfth.
 *
 * The death of etcd's leader delays renewals, too, and must not delay the failover. But the election extends all leases, so
 * the dead server's lease ends a whole TTL after the stall, when the window has closed. If this member's own lease has
 * ended, there was no such extension, and the window can allow for a watch that returns late.
 */
static void coord_note_stall(struct coord *c)
{
	usec_t ttl = c->lease.ttl * USEC_PER_SEC, wait = ttl + ttl / 2;
	const struct roster_stall stall = {
		.since = c->lease.renewal_due + ttl / 6,
		.now = c->now,
		.window_end = c->now + (c->lease.valid_until ? ttl / 2 : wait),
		.register_by = c->now + wait,
	};

	if (c->lease.renewal_due && stall.since < c->now)
		roster_note_stall(c->roster, &stall);
}

static void coord_pass_time(struct coord *c, usec_t now)
{
	usec_t expected = coord_wakeup(c);
	char text[NUM_DURATION_MAX];

	c->now = usec_max(c->now, now);
	if (!c->stopping && c->now > usec_add(expected, coord_third_of_ttl(c))) {
		struct action *note = coord_new_note(c);

		note->machine = "coord";
		(void)snprintf(note->reason, sizeof(note->reason), "paused for %s",
			num_format_duration(c->now - expected, text));
	}
	coord_note_stall(c);
	coord_step(c);
}

/* Call it with each answered CONFIRM, before that counts for quorum. */
static void coord_note_return(struct coord *c, usec_t taken, const struct reply *reply)
{
	usec_t ttl = c->lease.ttl * USEC_PER_SEC, last = c->quorum.last;
	/* a server that has just joined knows no term, and has no former lease */
	bool elected = c->raft_term != c->read_term && (c->read_term || reply->own.active.present);

	c->read_term = c->raft_term;
	if (!last || (taken - last >= OUTAGE_MIN && !quorum_has(&c->quorum, c->now))) {
		/* the watch may be slower than this read to show who went during the outage */
		usec_t until = usec_max(c->back.until, c->now + (last ? ttl / 2 : 0));

		c->back = (struct roster_return){
			.at = c->now, .revision = reply->revision, .until = until};
	} else if (last >= c->back.until || c->back.until <= c->back.at) {
		/* the old leases have ended, or there were none: this is an ordinary election */
		return;
	}
	if (elected)
		c->back.until = c->now + ttl + RENEWAL_SLACK;
	roster_set_return(c->roster, &c->back);
}

static void coord_on_confirm(struct coord *c, const struct reply *reply)
{
	struct leader_view v = coord_leader_view(c);
	usec_t taken = c->confirm.taken;

	if (reply->outcome != OUTCOME_OK || !reply->has_own) {
		attempt_failed(&c->confirm, &c->prng);
		attempt_schedule(&c->confirm, c->now);
		sm_trouble(&c->quorum.sm, "read: %s", reply_text(reply));
		return;
	}
	attempt_succeeded(&c->confirm);
	sm_trouble(&c->quorum.sm, "%s", "");
	coord_note_return(c, taken, reply);
	quorum_answered(&c->quorum, c->now, taken, lease_validity(c->lease.ttl));
	if (!c->stopping)
		attempt_schedule(&c->confirm,
			usec_max(c->now, taken + prng_jitter(&c->prng, coord_third_of_ttl(c))));
	leader_read(&c->leader, c->now, taken, &v);
}

static void coord_on_reply(struct coord *c, const struct reply *given)
{
	struct reply reply = *given;
	struct leader_view v = coord_leader_view(c);

	assert(reply.id != 0);
	if (reply.raft_term != 0 && reply.raft_term < c->raft_term) {
		reply.outcome = OUTCOME_UNKNOWN;
		reply.has_own = false;
		reply.text = "outdated answer: the raft term is lower than one seen before";
	} else if (reply.raft_term > c->raft_term) {
		c->raft_term = reply.raft_term;
	}
	if (reply.has_own) {
		roster_set_start(c->roster, reply.revision);
		(void)roster_update_leader(c->roster, &reply.own.leader, reply.revision);
		(void)roster_update_record(
			c->roster, c->now, c->name, &reply.own.record, reply.revision);
		(void)roster_update_active(
			c->roster, c->now, c->name, &reply.own.active, reply.revision);
	}
	if (reply.id == c->confirm.id)
		coord_on_confirm(c, &reply);
	else if (!lease_reply(&c->lease, c->now, &reply) &&
		 !membership_reply(&c->membership, c->now, &reply, c->roster, &c->lease))
		(void)leader_reply(&c->leader, c->now, &reply, &v);
}

static void coord_on_stop(struct coord *c)
{
	if (c->stopping)
		return;
	c->stopping = true;
	c->stop_deadline = c->now + c->lease.ttl * USEC_PER_SEC;
	leader_stop(&c->leader);
	membership_stop(&c->membership, c->now);
	lease_stop(&c->lease);
	attempt_unschedule(&c->confirm);
}

void coord_input(struct coord *c, usec_t now, const struct coord_event *event)
{
	struct leader_view v;

	coord_pass_time(c, now);
	switch (event->kind) {
	case COORD_TICK:
		break;
	case COORD_VIEW_BEGIN:
		roster_listing_begin(c->roster);
		break;
	case COORD_VIEW_END:
		(void)roster_listing_end(c->roster, c->now, event->revision);
		break;
	case COORD_MEMBER:
		(void)roster_update_record(c->roster, c->now, event->name, &event->record, 0);
		break;
	case COORD_ACTIVE:
		(void)roster_update_active(c->roster, c->now, event->name, &event->key, 0);
		break;
	case COORD_LEADER:
		(void)roster_update_leader(c->roster, &event->key, 0);
		break;
	case COORD_REPLY:
		coord_on_reply(c, event->reply);
		break;
	case COORD_RESIGN:
		v = coord_leader_view(c);
		leader_resign(&c->leader, c->now, &v);
		break;
	case COORD_ABSTAIN:
		c->abstains = true;
		break;
	case COORD_ANNOUNCE:
		membership_announce(&c->membership);
		break;
	case COORD_STOP:
		coord_on_stop(c);
		break;
	}
	coord_step(c);
}

static bool coord_next_request(struct coord *c, struct action *ret)
{
	struct leader_view v = coord_leader_view(c);
	uint64_t id = c->last_id + 1;

	if (lease_next(&c->lease, c->now, id, ret) ||
		leader_next(&c->leader, c->now, id, &v, ret) ||
		membership_next(&c->membership, c->now, id, c->roster, &c->lease, ret) ||
		attempt_next(&c->confirm, c->now, id, ACTION_CONFIRM, 0, ret)) {
		c->last_id = id;
		return true;
	}
	return false;
}

bool coord_next(struct coord *c, usec_t now, struct action *ret)
{
	if (now > c->now) {
		c->now = now;
		coord_step(c);
	}
	if (coord_next_request(c, ret))
		return true;
	if (c->notes_count == 0)
		return false;
	*ret = c->notes[c->first_note];
	c->first_note = (c->first_note + 1) % NOTES_MAX;
	c->notes_count--;
	return true;
}

usec_t coord_wakeup(const struct coord *c)
{
	usec_t t = usec_min(lease_wakeup(&c->lease), quorum_wakeup(&c->quorum));

	t = usec_min(t, membership_wakeup(&c->membership));
	t = usec_min(t, leader_wakeup(&c->leader));
	t = usec_min(t, attempt_wakeup(&c->confirm));
	if (coord_done(c))
		return USEC_NEVER;
	return c->stopping ? usec_min(t, c->stop_deadline) : t;
}

bool coord_acting(const struct coord *c, usec_t now)
{
	return leader_acting(&c->leader, &c->lease, now);
}

usec_t coord_lease_end(const struct coord *c, usec_t now)
{
	bool registered = c->membership.sm.state == MEMBERSHIP_ACTIVE;

	return registered && lease_valid(&c->lease, now) ? c->lease.valid_until : 0;
}

bool coord_quorum(const struct coord *c, usec_t now)
{
	bool ran_out = c->lease.sm.state == LEASE_HELD && now >= c->lease.valid_until;

	return !ran_out && quorum_has(&c->quorum, now);
}

bool coord_done(const struct coord *c)
{
	return c->stopping && (leader_idle(&c->leader) || c->now >= c->stop_deadline);
}

static void coord_why_not_write(const struct coord *c, usec_t now, struct coord_fence *ret)
{
	int state = c->membership.sm.state;

	if (state == MEMBERSHIP_REFUSED || state == MEMBERSHIP_REMOVED) {
		ret->why_not = c->membership.sm.reason;
	} else if (state == MEMBERSHIP_STOPPED) {
		ret->why_not = "The agent is stopping";
	} else if (!coord_quorum(c, now)) {
		ret->why_not = "Collective does not have quorum";
		ret->no_quorum = true;
	} else if (state != MEMBERSHIP_ACTIVE) {
		ret->why_not = "This member is not currently registered";
	}
}

void coord_fence(const struct coord *c, usec_t now, struct coord_fence *ret)
{
	const struct roster_member *self = roster_find(c->roster, c->name);

	*ret = (struct coord_fence){0};
	coord_why_not_write(c, now, ret);
	ret->may_write = !ret->why_not && self;
	if (!ret->may_write)
		return;
	ret->record_rev = self->mod_rev;
	ret->lease = self->active.lease;
	ret->acting = coord_acting(c, now);
	if (!ret->acting)
		return;
	ret->leader_rev = c->leader.fence;
	ret->lease = c->leader.fence_lease;
	ret->active_rev = self->active.mod_rev;
}

const struct roster *coord_roster(const struct coord *c)
{
	return c->roster;
}

const struct sm *coord_membership(const struct coord *c)
{
	return &c->membership.sm;
}

bool coord_refused(const struct coord *c)
{
	return c->membership.sm.state == MEMBERSHIP_REFUSED;
}

bool coord_removed(const struct coord *c)
{
	return c->membership.sm.state == MEMBERSHIP_REMOVED;
}

usec_t coord_last_read(const struct coord *c)
{
	return c->quorum.last;
}

bool coord_has_old_leases(const struct coord *c, usec_t now)
{
	return !c->back.at || now < c->back.until;
}

const struct sm_machine *coord_machine(unsigned i)
{
	return i < MACHINES ? machines[i] : NULL;
}

bool coord_info(const struct coord *c, unsigned i, struct sm_info *ret)
{
	const struct sm *const sms[MACHINES] = {
		&c->lease.sm, &c->quorum.sm, &c->membership.sm, &c->leader.sm};
	const usec_t wakeups[MACHINES] = {lease_wakeup(&c->lease),
		usec_min(quorum_wakeup(&c->quorum), attempt_wakeup(&c->confirm)),
		membership_wakeup(&c->membership), leader_wakeup(&c->leader)};

	if (i >= MACHINES)
		return false;
	sm_get_info(sms[i], wakeups[i], ret);
	return true;
}
