#include "config.h"
#include "follow/permit.h"

#include <assert.h>

#include "base/macros.h"

/* A busy confluent may need this long before it starts to carry out an order. */
#define REACTION (5 * USEC_PER_SEC)
/* The agent checks at this interval whether the guard has accepted a deadline. */
#define ARM_POLL (50 * USEC_PER_MSEC)

#define WHY_LEASED  "the lease is valid, and the bridge has a current view"
#define WHY_LAPSED  "the lease is no longer valid"
#define WHY_BEHIND  "the cache has been behind for half of member.ttl"
#define WHY_SLOW    "confluent has been too slow for installers for 30 s"
#define WHY_ORPHAN  "the bridge is disconnected while members wait for confluent"
#define WHY_RETIRED "the server is shutting down, or the member was deleted"

static const struct sm_state states[] = {
	[PERMIT_STARTING] = {"starting",
		"The agent has just started. The bridge keeps the permissions from the previous "
		"run.",
		{{WHY_LEASED, PERMIT_SERVING},
			{"3 s have passed, and the previous run allowed consoles", PERMIT_GRACE},
			{"there are no consoles to keep", PERMIT_CLOSED},
			{WHY_ORPHAN, PERMIT_ORPHANED}, {WHY_RETIRED, PERMIT_RETIRED}}},
	[PERMIT_CATCHING_UP] = {"catching up",
		"Consoles are open. Confluent gets the keys that were handed out without it.",
		{{"confluent has caught up", PERMIT_SERVING}, {WHY_BEHIND, PERMIT_BEHIND},
			{WHY_SLOW, PERMIT_RESTING}, {WHY_LAPSED, PERMIT_GRACE},
			{WHY_ORPHAN, PERMIT_ORPHANED}, {WHY_RETIRED, PERMIT_RETIRED}}},
	[PERMIT_SERVING] = {"serving",
		"Consoles are open. Only in this state does confluent make boot offers, and answer "
		"searches and armed nodes.",
		{{WHY_BEHIND, PERMIT_BEHIND}, {WHY_SLOW, PERMIT_RESTING},
			{WHY_LAPSED, PERMIT_GRACE}, {WHY_ORPHAN, PERMIT_ORPHANED},
			{WHY_RETIRED, PERMIT_RETIRED}}},
	[PERMIT_BEHIND] = {"behind", "Consoles are open. The cache may lack changes.",
		{{"the cache is current", PERMIT_CATCHING_UP}, {WHY_SLOW, PERMIT_RESTING},
			{WHY_LAPSED, PERMIT_GRACE}, {WHY_ORPHAN, PERMIT_ORPHANED},
			{WHY_RETIRED, PERMIT_RETIRED}}},
	[PERMIT_RESTING] = {"resting",
		"Consoles are open. The other members hand out keys without this confluent.",
		{{"2 minutes have passed", PERMIT_CATCHING_UP}, {WHY_LAPSED, PERMIT_GRACE},
			{WHY_ORPHAN, PERMIT_ORPHANED}, {WHY_RETIRED, PERMIT_RETIRED}}},
	[PERMIT_GRACE] = {"grace",
		"Consoles stay open for `hardware.grace`, although their nodes may have moved. "
		"Running installers are answered, and their reports are held.",
		{{WHY_LEASED, PERMIT_CATCHING_UP},
			{"no member eligible to lead has quorum, or moves are paused",
				PERMIT_HOLDING},
			{"hardware.grace has passed", PERMIT_CLOSED}, {WHY_ORPHAN, PERMIT_ORPHANED},
			{WHY_RETIRED, PERMIT_RETIRED}}},
	[PERMIT_HOLDING] = {"holding",
		"Consoles stay open, and the grace period does not expire: no member can take over "
		"the nodes.",
		{{WHY_LEASED, PERMIT_CATCHING_UP},
			{"another member may be able to take the nodes", PERMIT_GRACE},
			{WHY_ORPHAN, PERMIT_ORPHANED}, {WHY_RETIRED, PERMIT_RETIRED}}},
	[PERMIT_CLOSED] = {"closed",
		"Consoles are closed, and installers get errors. Power, sensors and running jobs "
		"continue.",
		{{WHY_LEASED, PERMIT_CATCHING_UP}, {WHY_ORPHAN, PERMIT_ORPHANED},
			{WHY_RETIRED, PERMIT_RETIRED}}},
	[PERMIT_ORPHANED] = {"orphaned",
		"Confluent is killed, since nothing else stops it from serving stale data. The "
		"next instance waits for the bridge.",
		{{"the bridge answers", PERMIT_CLOSED}}},
	[PERMIT_RETIRED] = {"retired", "Consoles are closed permanently."},
};

const struct sm_machine permit_machine = {
	.name = "permit",
	.help = "What a member allows the confluent that follows it. In any state, consoles also "
		"need a guard that answers and a confluent that is in service.",
	.states = states,
	.count = ARRAY_SIZE(states),
};

/* Confluent needs about 0.4 ms to stop serving a node, and gets 2 ms. Other members hold keys back for the whole time, so it
 * stays below the time after which a write of their confluents fails. */
usec_t permit_mute_time(size_t nodes)
{
	return usec_min(REACTION + (usec_t)nodes * 2 * USEC_PER_MSEC, 20 * USEC_PER_SEC);
}

/* The upper limit keeps the guard's deadline in the range that it accepts, even with the longest member.ttl and hardware.grace. */
usec_t permit_close_time(size_t nodes)
{
	return usec_min(PERMIT_HANG + (usec_t)nodes * 10 * USEC_PER_MSEC, 120 * USEC_PER_SEC);
}

static bool state_is_leased(int state)
{
	return state == PERMIT_CATCHING_UP || state == PERMIT_SERVING || state == PERMIT_BEHIND ||
	       state == PERMIT_RESTING;
}

static bool state_has_consoles(int state)
{
	return state != PERMIT_CLOSED && state != PERMIT_ORPHANED && state != PERMIT_RETIRED;
}

bool permit_is_leased(const struct permit *p, usec_t now)
{
	return state_is_leased(p->sm.state) && now < p->lease_end;
}

/* Returns true if the time `at` has come. Otherwise it schedules the next decision for that time at the latest. */
static bool permit_due(struct permit *p, const struct permit_facts *f, usec_t at)
{
	if (f->now < at)
		p->wakeup = usec_min(p->wakeup, at);
	return f->now >= at;
}

/* ---- who waits for confluent ---- */

static void awaited_add(struct permit_awaited *a, int64_t revision, usec_t now)
{
	if (!a->since)
		*a = (struct permit_awaited){revision, revision, now, 0};
	if (revision > a->last && !a->last_since)
		a->last_since = now;
	a->last = MAX(a->last, revision);
}

/* Ends the oldest wait if `revision` satisfies it, and returns how long it has lasted. Returns USEC_NEVER if no wait ends. */
static usec_t awaited_confirm(struct permit_awaited *a, int64_t revision, usec_t now)
{
	usec_t since = a->since;

	if (!since || revision < a->first)
		return USEC_NEVER;
	*a = (struct permit_awaited){a->last, a->last, revision < a->last ? a->last_since : 0, 0};
	return now - since;
}

static usec_t awaited_deadline(const struct permit_awaited *a, usec_t limit)
{
	return a->since ? a->since + limit : USEC_NEVER;
}

void permit_asked(struct permit *p, int64_t revision, enum asker asker, usec_t now)
{
	if (p->sm.state == PERMIT_ORPHANED) {
		p->promised = MAX(p->promised, revision);
		return;
	}
	awaited_add(&p->awaited, revision, now);
	if (asker != ASKER_SELF)
		awaited_add(&p->remote, revision, now);
	if (asker == ASKER_REPORT)
		awaited_add(&p->reports, revision, now);
}

void permit_silenced(struct permit *p)
{
	p->silenced = true;
}

/* True if confluent is connected to the bridge. Only then can the guard find its processes and be armed. */
static bool confluent_runs(const struct bridge_status *bridge)
{
	return bridge->state == BRIDGE_LOADING || bridge->state == BRIDGE_FOLLOWING;
}

/* True if confluent is to blame when a member waits for a revision. A confluent that is absent or loading is not: it serves no
 * node until it has the current view. */
static bool confluent_is_busy(const struct bridge_status *bridge)
{
	return bridge->state == BRIDGE_FOLLOWING ? bridge->busy : bridge->state == BRIDGE_WAITING;
}

static bool confluent_has_switched(const struct bridge_status *bridge)
{
	return bridge->state == BRIDGE_FOLLOWING && bridge->switched;
}

/*
 * Sets the revision that this member may confirm to members that wait before they hand out a key. Usually that is the revision
 * that confluent has applied. A confluent that has obeyed the order to stop serving needs no keys, so it counts as having all
 * that the bridge has.
 *
 * A status of the bridge may predate that order. The order was sent before any view beyond the revision p->refused, so only a
 * status with a later revision shows whether confluent has obeyed.
 */
static void permit_confirm(struct permit *p, const struct permit_facts *f)
{
	const struct bridge_status *bridge = &f->bridge;

	if (p->refused && bridge->revision > p->refused &&
		(confluent_has_switched(bridge) || !confluent_is_busy(bridge)))
		p->muted = true;
	/* A bridge that is stopped first makes confluent stop serving (`silenced`). Confluent then serves again only with the
	 * next bridge's view, which is at least as new as the cache is now. */
	if (p->silenced && bridge->state == BRIDGE_UNREACHABLE)
		p->confirmed = f->cached;
	else if (p->muted || (p->silenced && !confluent_runs(bridge)))
		p->confirmed = bridge->revision;
	else
		p->confirmed = bridge->applied;
}

/*
 * Detects a confluent that is too slow for installers. It adds up how long members have waited for confluent. When the sum
 * reaches PERMIT_SLOW, confluent has to rest: it serves no booting nodes for PERMIT_REST, and nobody waits for it. A limit for
 * single waits would miss a confluent that always needs two seconds, which is too long for every installer.
 *
 *     waits      |--4 s--|   |0.2 s|   |-----12 s-----|
 *                                              |--------14 s--------|     |----9 s-----
 *     the sum            4         0                  12           21                 ^ 30: it rests
 *
 * A prompt answer clears the sum, and waits that overlap count once. p->slow holds the sum without the oldest wait that is still
 * open, whose whole duration is added when it ends. To leave out a part of that wait, p->slow is lowered, even below zero.
 */
static void permit_account(struct permit *p, const struct permit_facts *f)
{
	usec_t took = awaited_confirm(&p->awaited, MAX(p->confirmed, f->needed), f->now), left;

	awaited_confirm(&p->remote, MAX(p->confirmed, f->needed), f->now);
	awaited_confirm(&p->reports, MAX(p->confirmed, f->needed), f->now);
	if (took != USEC_NEVER)
		p->slow = took <= PERMIT_PROMPT ? 0 : p->slow + took;
	/* The next wait began before this one ended. Their overlap is subtracted here, because it is added again when that wait
	 * ends. */
	if (took != USEC_NEVER && p->awaited.since)
		p->slow -= f->now - p->awaited.since;
	/* The wait is not confluent's fault while the agent lacks its lease or its bridge, or when its own cache still lacks
	 * the awaited revision after `ttl`. The sum then starts again at zero. */
	if (f->lease_end <= f->now || f->bridge.state == BRIDGE_UNREACHABLE ||
		(f->cached < p->awaited.first && f->now > awaited_deadline(&p->awaited, f->ttl)))
		p->slow = p->awaited.since ? p->awaited.since - f->now : 0;
	/* A confluent that has been silent for long is stalled, not slow. If it is not killed for that and resumes, it gets at
	 * least REACTION to catch up before it has to rest. */
	if (p->awaited.since && f->bridge.silent && f->now >= f->bridge.silent + PERMIT_SLOW / 2)
		p->slow = usec_min(p->slow, PERMIT_SLOW - REACTION - (f->now - p->awaited.since));
	left = usec_max(PERMIT_SLOW - p->slow, PERMIT_PROMPT);
	if (f->now < p->rest_end || !confluent_is_busy(&f->bridge) ||
		!permit_due(p, f, awaited_deadline(&p->awaited, left)))
		return;
	p->rest_end = f->now + PERMIT_REST;
	p->slow = p->awaited.since - f->now;
}

/* ---- kills ---- */

/* True if confluent has been silent for `time`, counted from `from` at the earliest. The count also restarts when the
 * agent regains its lease or wakes from a stall, because the whole server may have been frozen. It does not run while the
 * shared files hang: no member can deploy then, and the next confluent would hang, too. */
static bool permit_hang_due(
	struct permit *p, const struct permit_facts *f, usec_t from, usec_t time)
{
	const usec_t since = usec_max(usec_max(f->bridge.silent, p->leased_at),
		usec_max(f->awake_since, p->files_hung_at));

	return f->bridge.silent && state_is_leased(p->sm.state) &&
	       permit_due(p, f, usec_max(since, from) + time);
}

/* The agent replaces the watchdog of confluent's unit, which is turned off. It does not kill during a pause, when an administrator
 * may be examining confluent. */
static bool permit_watchdog_due(struct permit *p, const struct permit_facts *f)
{
	/* A restart resets the time for which confluent has been out of service. If one that hangs after each start were killed
	 * each time, hardware.delay would never pass, and its nodes would never move. */
	if (p->killed_at && f->bridge.silent < p->killed_at + PERMIT_RELAPSE)
		return false;
	if (!f->bridge.needs_watchdog || !f->watchdog || f->paused)
		return false;
	return permit_hang_due(p, f, 0, usec_max(f->watchdog, PERMIT_HANG));
}

/* True if a node's report that it is installed has waited too long. The node is about to reboot, and a confluent without a
 * leader, which misses the report, would offer it the installer again. */
static bool permit_report_due(struct permit *p, const struct permit_facts *f)
{
	/* A bridge that has just started needs the view before confluent can join it. The extra time is safe, because no node
	 * reboots that quickly. */
	const usec_t joining = f->bridge.state == BRIDGE_WAITING ? REACTION : 0;

	return permit_due(p, f, awaited_deadline(&p->reports, PERMIT_REPORT + joining));
}

static bool permit_orphan_due(struct permit *p, const struct permit_facts *f UNUSED)
{
	return p->orphaned;
}

static bool permit_join_overdue(struct permit *p, const struct permit_facts *f)
{
	return f->bridge.state == BRIDGE_WAITING && !p->restarted && !p->silenced &&
	       permit_report_due(p, f);
}

/* True if confluent hangs while another member waits for it. This member's own waits do not count: a node that asks only here
 * has found no member whose confluent works, so a kill would not help it. */
static bool permit_answer_overdue(struct permit *p, const struct permit_facts *f)
{
	return p->remote.since && permit_hang_due(p, f, p->remote.since, PERMIT_HANG);
}

/* True if confluent was ordered to rest, but still serves nodes and so keeps other members waiting. */
static bool permit_rest_overdue(struct permit *p, const struct permit_facts *f)
{
	if (p->sm.state != PERMIT_RESTING || p->muted || !p->remote.since || f->files_hang)
		return false;
	return confluent_is_busy(&f->bridge) && !confluent_has_switched(&f->bridge) &&
	       permit_due(p, f, usec_max(p->sm.since, p->killed_at) + permit_close_time(f->nodes));
}

const struct permit_kill_row permit_kills[PERMIT_KILLS] = {
	[PERMIT_KILL_ORPHAN] = {"its bridge stayed away while members waited for it",
		"the bridge has been silent for 30 s, or a report has waited for 8 s",
		permit_orphan_due},
	[PERMIT_KILL_UNJOINED] = {"it did not join the bridge, and would have offered a node its "
				  "installer again",
		"a report has waited for 13 s, and the former bridge has not silenced confluent",
		permit_join_overdue},
	[PERMIT_KILL_AWAITED] = {"it answered nothing for 30 s while members waited for it",
		"the lease was valid, and the shared files answered, for all that time",
		permit_answer_overdue},
	[PERMIT_KILL_WATCHDOG] = {"it answered nothing for the time of its watchdog",
		"likewise, for `WatchdogSec` of its unit, and 30 s at least; not during a pause, "
		"or "
		"within 5 minutes of a kill",
		permit_watchdog_due},
	[PERMIT_KILL_UNMUTED] = {"it kept members waiting, and did not carry out the order to "
				 "serve no nodes",
		"it has been resting for 30 s and 10 ms for each node, up to 2 min, and the shared "
		"files answer",
		permit_rest_overdue},
};

static enum permit_kill permit_find_kill(struct permit *p, const struct permit_facts *f)
{
	for (enum permit_kill kill = PERMIT_KILL_NONE + 1; kill < PERMIT_KILLS; kill++) {
		if (permit_kills[kill].is_due(p, f))
			return kill;
	}
	return PERMIT_KILL_NONE;
}

int permit_print_kills(struct buf *markdown)
{
	int rc =
		buf_str(markdown, "| the agent has confluent killed because | when |\n|---|---|\n");

	for (int i = PERMIT_KILL_NONE + 1; i < PERMIT_KILLS && rc == 0; i++)
		rc = buf_printf(
			markdown, "| %s | %s |\n", permit_kills[i].reason, permit_kills[i].when);
	return rc < 0 ? rc : buf_str(markdown, "\n");
}

/* ---- transitions ---- */

/* True if the bridge has been sent all that changed while this member had no lease: keys that were handed out, and nodes that
 * moved. The cache may look current without these, so the view has to include the revision at which the member registered
 * again. */
static bool permit_has_caught_up(const struct permit *p, const struct permit_facts *f)
{
	return f->now < f->lease_end && !f->stale_since && f->registered &&
	       f->sent >= MAX(f->registered, p->promised);
}

static bool permit_is_behind(struct permit *p, const struct permit_facts *f)
{
	if (f->stale_since && permit_due(p, f, f->stale_since + f->ttl / 2))
		return true;
	return f->cached < p->awaited.first &&
	       permit_due(p, f, awaited_deadline(&p->awaited, f->ttl / 2));
}

static bool permit_is_orphaned(struct permit *p, const struct permit_facts *f)
{
	if (f->bridge.state != BRIDGE_UNREACHABLE || !p->awaited.since || p->silenced)
		return false;
	return f->bridge_silence >= PERMIT_HANG || permit_report_due(p, f);
}

static int permit_next_starting(struct permit *p, const struct permit_facts *f)
{
	bool over =
		f->bridge.state == BRIDGE_ABSENT || permit_due(p, f, p->sm.since + PERMIT_START);

	if (f->bridge.state == BRIDGE_UNREACHABLE)
		return PERMIT_STARTING;
	if (permit_has_caught_up(p, f) && (over || f->guard == PERMIT_GUARD_ARMED))
		return PERMIT_SERVING;
	if (!over)
		return PERMIT_STARTING;
	return f->now < f->bridge.consoles_until ? PERMIT_GRACE : PERMIT_CLOSED;
}

static int permit_next_leased(struct permit *p, const struct permit_facts *f)
{
	const int state = p->sm.state;

	/* If the end of the lease, as known at the last decision, has passed, the grace begins, even if the lease is valid
	 * again by now. The agent may have been frozen in between, and its nodes may have moved. */
	if (f->now >= p->lease_end || permit_due(p, f, f->lease_end))
		return PERMIT_GRACE;
	if (!permit_due(p, f, p->rest_end))
		return PERMIT_RESTING;
	if (state != PERMIT_RESTING && permit_is_behind(p, f))
		return PERMIT_BEHIND;
	if (state == PERMIT_RESTING || state == PERMIT_BEHIND)
		return PERMIT_CATCHING_UP;
	return f->bridge.applied >= p->owed ? PERMIT_SERVING : state;
}

static int permit_next_in_grace(struct permit *p, const struct permit_facts *f)
{
	if (permit_due(p, f, p->allow.consoles_until))
		return p->sm.state == PERMIT_HOLDING ? PERMIT_GRACE : PERMIT_CLOSED;
	if (permit_has_caught_up(p, f))
		return PERMIT_CATCHING_UP;
	return f->safe_at && !permit_due(p, f, f->safe_at + f->ttl) ? PERMIT_HOLDING : PERMIT_GRACE;
}

static int permit_next(struct permit *p, const struct permit_facts *f)
{
	const int state = p->sm.state;

	if (state == PERMIT_ORPHANED)
		return f->bridge.state == BRIDGE_UNREACHABLE ? state : PERMIT_CLOSED;
	if (state == PERMIT_RETIRED || f->duty == PERMIT_SHUTS_DOWN || f->duty == PERMIT_REMOVED)
		return PERMIT_RETIRED;
	if (permit_is_orphaned(p, f))
		return PERMIT_ORPHANED;
	if (state == PERMIT_STARTING)
		return permit_next_starting(p, f);
	if (state == PERMIT_CLOSED)
		return permit_has_caught_up(p, f) ? PERMIT_CATCHING_UP : state;
	return state_is_leased(state) ? permit_next_leased(p, f) : permit_next_in_grace(p, f);
}

static void permit_enter(struct permit *p, const struct permit_facts *f, int to)
{
	if (p->sm.state == PERMIT_STARTING) {
		p->allow.consoles = f->now < f->bridge.consoles_until;
		p->allow.consoles_until = f->bridge.consoles_until;
	}
	if (state_is_leased(to) && !state_is_leased(p->sm.state)) {
		p->lease_end = f->lease_end;
		p->leased_at = f->now;
	}
	if (!state_has_consoles(to)) {
		p->allow.consoles = false;
		p->allow.consoles_until = usec_min(p->allow.consoles_until, f->now);
	}
	if (to == PERMIT_CATCHING_UP)
		p->owed = f->cached;
	if (to == PERMIT_ORPHANED) {
		p->orphaned = true;
		p->promised = p->awaited.last;
		p->awaited = p->remote = p->reports = (struct permit_awaited){0};
	}
	sm_move(&p->sm, to, f->now, "%s", sm_edge_reason(&p->sm, to));
}

/* ---- what follows from the state ---- */

static bool permit_wants_consoles(const struct permit *p, const struct permit_facts *f)
{
	return state_has_consoles(p->sm.state) && f->duty == PERMIT_ON_DUTY &&
	       f->now < p->allow.consoles_until;
}

static void permit_grant(struct permit *p, const struct permit_facts *f)
{
	const int state = p->sm.state;
	struct allow *allow = &p->allow;

	if (state_is_leased(state))
		p->lease_end = f->lease_end;
	/* A starting agent sends the bridge no order yet, so open consoles stay open. It already sets their end, to give the
	 * guard a new deadline in place of the shorter one that an earlier release may have left. */
	if (state_is_leased(state) || (state == PERMIT_STARTING && f->lease_end))
		allow->consoles_until = f->lease_end + f->grace;
	if (state == PERMIT_HOLDING)
		allow->consoles_until = usec_max(allow->consoles_until, f->safe_at + f->grace);

	if (state == PERMIT_STARTING || !permit_wants_consoles(p, f) ||
		f->guard == PERMIT_GUARD_LOST)
		allow->consoles = false;
	else if (f->guard == PERMIT_GUARD_ARMED && allow->close_by)
		allow->consoles = true;
	if (state != PERMIT_SERVING || f->bridge.state == BRIDGE_ABSENT || p->silenced)
		allow->serving = false;
	else if (confluent_runs(&f->bridge))
		allow->serving = true;
	allow->answering = state != PERMIT_STARTING && state_has_consoles(state);
	allow->until = f->lease_end;
}

/* Returns the time at which the guard kills a confluent that has not closed its consoles, or 0 if none can be open. */
static usec_t permit_close_by(const struct permit *p, const struct permit_facts *f)
{
	const struct allow *allow = &p->allow;
	const usec_t by = allow->consoles_until + permit_close_time(f->nodes);
	const usec_t last = usec_max(allow->close_by, f->bridge.close_by);

	if (allow->consoles || (confluent_runs(&f->bridge) && permit_wants_consoles(p, f)))
		return by;
	if (!last || f->bridge.closed == allow->serial)
		return 0;
	/* While the lease is valid, this deadline keeps moving ahead. core/outage.h then decides when to kill a confluent that
	 * does not close its consoles. */
	return state_is_leased(p->sm.state) ? by : last;
}

/* Returns the time at which the guard kills a confluent that still serves nodes without a lease. Returns 0 if confluent has
 * stopped serving, or if it knows of no pending or armed node of which this member is a candidate. */
static usec_t permit_mute_by(const struct permit *p, const struct permit_facts *f)
{
	const struct bridge_status *bridge = &f->bridge;
	const usec_t last = usec_max(p->allow.mute_by, bridge->mute_by);
	/* Before the time `safe`, no key was handed out without this member: either its lease was valid, so the others waited
	 * for it, or no member that is eligible to lead had quorum. */
	const usec_t safe = usec_max(f->lease_end, f->shared_at);
	const usec_t by = safe ? safe + permit_mute_time(f->nodes) : 0;

	if (bridge->muted == p->allow.serial || bridge->state == BRIDGE_ABSENT || p->silenced ||
		(confluent_runs(bridge) && bridge->applied >= p->deployed))
		return 0;
	if (!last && !(p->allow.serving && confluent_runs(bridge)))
		return 0;
	return by > f->now ? usec_max(last, by) : last;
}

static void permit_set_deadlines(struct permit *p, const struct permit_facts *f)
{
	struct allow *allow = &p->allow;
	const usec_t before = allow_deadline(allow);

	allow->close_by = permit_close_by(p, f);
	allow->mute_by = permit_mute_by(p, f);
	/* While this agent was frozen, the bridge may have cancelled the guard's deadline. A changed deadline arms the guard
	 * again, and an overdue one would kill confluent at once. So close_by is then at least REACTION away. */
	if (allow->close_by && allow_deadline(allow) != before)
		allow->close_by = usec_max(allow->close_by, f->now + REACTION);
	if (allow->close_by && f->guard == PERMIT_GUARD_UNARMED && permit_wants_consoles(p, f))
		permit_due(p, f, f->now + ARM_POLL);
}

/*
 * Records in p->refused the revision at which the bridge was ordered not to serve nodes, for permit_confirm(). The record is
 * dropped when the link to the bridge is lost, because the next bridge may not have the order.
 *
 * There is no record in the states in which confluent still answers running installers. A node may have been armed without this
 * confluent knowing, and may ask it, so the other members have to wait for it. Resting is the exception, since its purpose is
 * to end these waits.
 */
static void permit_note_refusal(struct permit *p, const struct permit_facts *f)
{
	const int state = p->sm.state;

	if ((state != PERMIT_RESTING && state_has_consoles(state)) || !f->bridge.revision) {
		p->refused = 0;
		p->muted = false;
	} else if (!p->refused) {
		p->refused = MAX(f->cached, f->bridge.revision);
	}
}

/* Updates the fields that depend on earlier facts as well as on the present ones. */
static void permit_remember(struct permit *p, const struct permit_facts *f)
{
	if (confluent_runs(&f->bridge) && !f->bridge.silenced)
		p->silenced = false;
	if (f->bridge.state == BRIDGE_ABSENT)
		p->restarted = true;
	else if (f->bridge.applied)
		p->restarted = false;
	if (f->files_hang)
		p->files_hung_at = f->now;
	if (f->deploying)
		p->deployed = INT64_MAX;
	else if (p->deployed == INT64_MAX && f->sent)
		p->deployed = f->sent;
}

/* Restarts all waits, so that another kill is due only if this one has had no effect. */
static void permit_note_kill(struct permit *p, usec_t now)
{
	struct permit_awaited *const all[] = {&p->awaited, &p->remote, &p->reports};

	p->killed_at = now;
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		if (all[i]->since)
			all[i]->since = now;
	}
}

static void permit_assert(const struct permit *p, const struct permit_facts *f)
{
	const struct allow *allow = &p->allow;

	assert(!state_is_leased(p->sm.state) || f->now < f->lease_end);
	/* Serving never outlasts the lease, and a confluent that serves has applied every revision that this member confirms. */
	assert(!allow->serving || (p->sm.state == PERMIT_SERVING && allow->until == f->lease_end));
	assert(!allow->serving || p->confirmed == f->bridge.applied);
	/* Open consoles are guarded, and the guard leaves the bridge the time to close them. */
	assert(!allow->consoles || (state_has_consoles(p->sm.state) && f->duty == PERMIT_ON_DUTY));
	assert(!allow->consoles || allow->close_by > allow->consoles_until);
	assert(!allow->mute_by || allow->mute_by > p->lease_end);
	assert(p->kill != PERMIT_KILL_ORPHAN || p->sm.state == PERMIT_ORPHANED);
	/* Only the watchdog kills a confluent for which nobody waits. */
	assert(!p->kill || p->kill == PERMIT_KILL_WATCHDOG || p->orphaned || p->remote.since ||
		p->reports.since);
	assert(!p->muted || p->refused);
	assert(p->wakeup > f->now);
}

void permit_decide(struct permit *p, const struct permit_facts *f)
{
	const struct allow before = p->allow;
	int next;

	p->wakeup = USEC_NEVER;
	p->orphaned = false;
	permit_remember(p, f);
	permit_confirm(p, f);
	permit_account(p, f);
	while ((next = permit_next(p, f)) != p->sm.state)
		permit_enter(p, f, next);
	permit_grant(p, f);
	if (p->allow.consoles != before.consoles || p->allow.serving != before.serving ||
		p->allow.answering != before.answering)
		p->allow.serial++;
	/* In PERMIT_ORPHANED the guard has the order to kill confluent, which a new deadline would cancel. */
	if (p->sm.state != PERMIT_ORPHANED)
		permit_set_deadlines(p, f);
	permit_note_refusal(p, f);
	permit_confirm(p, f);
	p->kill = permit_find_kill(p, f);
	if (p->kill)
		permit_note_kill(p, f->now);
	permit_assert(p, f);
}

void permit_init(struct permit *p, usec_t now, sm_observe_fn *observe, void *arg)
{
	/* Serials begin at 1, because a bridge that has confirmed no order reports 0. */
	*p = (struct permit){.allow.serial = 1, .deployed = INT64_MAX};
	sm_init(&p->sm, &permit_machine, PERMIT_STARTING, now, observe, arg);
}
