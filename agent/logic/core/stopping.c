#include "config.h"
#include "core/stopping.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"

#define NODES(n) (n), (n) == 1 ? "node" : "nodes"

#define SIZE(set) ((unsigned)__builtin_popcount(set))

/* ---- sets of voters ---- */

bool stopping_has_name(const char *names, const char *name)
{
	for (size_t len; names && *names; names += len + (names[len] == ',')) {
		len = strcspn(names, ",");
		if (len == strlen(name) && memcmp(names, name, len) == 0)
			return true;
	}
	return false;
}

void stopping_add_name(char **names, const char *name)
{
	char *before = *names;

	if (stopping_has_name(before, name))
		return;
	*names = before ? xasprintf("%s,%s", before, name) : xstrdup(name);
	free(before);
}

static uint32_t voters_named(const struct stopping_etcd *etcd, const char *names)
{
	uint32_t set = 0;

	for (size_t i = 0; i < etcd->n; i++)
		set |= stopping_has_name(names, etcd->at[i].name) ? 1u << i : 0;
	return set;
}

static uint32_t voters_unreached(const struct stopping_etcd *etcd, const char *unreached)
{
	uint32_t set = 0;

	if (!etcd->external)
		return voters_named(etcd, unreached);
	for (size_t i = 0; i < etcd->n; i++)
		set |= stopping_has_name(unreached, etcd->at[i].id) ? 1u << i : 0;
	return set;
}

/* For an external etcd. The mere lack of an endpoint says nothing about the link between two servers. */
static uint32_t voters_silent(const struct stopping_etcd *etcd, const char *unreached)
{
	uint32_t set = 0;

	for (size_t i = 0; i < etcd->n; i++) {
		char marked[sizeof(STOPPING_SILENT) + STOPPING_ID_MAX];

		snprintf(marked, sizeof(marked), STOPPING_SILENT "%.16s", etcd->at[i].id);
		set |= stopping_has_name(unreached, marked) ? 1u << i : 0;
	}
	return set;
}

static uint32_t voters_working(const struct stopping_etcd *etcd, bool stopped_too)
{
	uint32_t set = 0;

	for (size_t i = 0; i < etcd->n; i++) {
		const struct stopping_etcd_member *m = &etcd->at[i];

		if (!m->learner && m->state == STOPPING_WORKS && (stopped_too || !m->stops))
			set |= 1u << i;
	}
	return set;
}

static unsigned voters_needed(const struct stopping_etcd *etcd)
{
	unsigned voters = 0;

	for (size_t i = 0; i < etcd->n; i++)
		voters += !etcd->at[i].learner;
	return voters / 2 + 1;
}

/* The largest subset without a broken link. A loss in one direction breaks it in both. link, which may be NULL, names one. */
static uint32_t voters_connected(const struct stopping_etcd *etcd, uint32_t set, struct err *link)
{
	for (size_t i = 0; i < etcd->n; i++) {
		uint32_t others = set & ~(1u << i), lost = etcd->at[i].unreached & others, with,
			 without;

		if (others == set || !lost)
			continue;
		err_set(link, 0, "%s cannot reach %s", etcd->at[i].name,
			etcd->at[__builtin_ctz(lost)].name);
		with = voters_connected(etcd, set & ~lost, NULL);
		without = voters_connected(etcd, others, NULL);
		return SIZE(with) > SIZE(without) ? with : without;
	}
	return set;
}

void stopping_set_unreached(struct stopping_etcd *etcd, const char *member, const char *unreached)
{
	uint32_t own = voters_named(etcd, member);

	if (!own)
		return;
	etcd->at[__builtin_ctz(own)].unreached |=
		etcd->external ? voters_silent(etcd, unreached) : voters_named(etcd, unreached);
}

void stopping_set_member(struct stopping_etcd *etcd, const struct stopping_member *member)
{
	stopping_set_unreached(etcd, member->name, member->unreached);
	for (size_t i = 0; i < etcd->n && member->not_ready; i++) {
		if (etcd->at[i].state == STOPPING_WORKS && text_eq(etcd->at[i].name, member->name))
			etcd->at[i].state = STOPPING_NOT_READY;
	}
}

/* Two misplaced voters can't connect to each other. But that must not hold up the restart of a third one, which is the only way
 * out. */
void stopping_set_misplaced(struct stopping_etcd *etcd, uint32_t misplaced)
{
	bool one_stops = false;

	for (size_t i = 0; i < etcd->n; i++)
		one_stops |= etcd->at[i].stops && (misplaced & (1u << i));
	for (size_t i = 0; i < etcd->n; i++) {
		if (one_stops)
			etcd->at[i].unreached &= ~misplaced;
		else if (misplaced & (1u << i))
			etcd->at[i].unreached |= misplaced & ~(1u << i);
	}
}

bool stopping_is_cut_off(const struct stopping_etcd *etcd, const char *unreached)
{
	uint32_t now = voters_connected(etcd, voters_working(etcd, true), NULL);

	return SIZE(now) >= voters_needed(etcd) && !(now & ~voters_unreached(etcd, unreached));
}

uint32_t stopping_connected(const struct stopping_etcd *etcd)
{
	return voters_connected(etcd, voters_working(etcd, false), NULL);
}

int stopping_check_links(const struct stopping_etcd *etcd, struct err *err)
{
	uint32_t left = voters_working(etcd, false);
	unsigned needed = voters_needed(etcd);
	struct err link = {""};

	if (SIZE(left) < needed || SIZE(voters_connected(etcd, left, &link)) >= needed)
		return 0;
	return err_set(err, -EBUSY, "%u voters that reach each other are needed, but %s", needed,
		link.text);
}

/* ---- quorum ---- */

struct tally {
	unsigned voters, left;
	const char *last; /* the name of a voter */
	char lacking[ERR_TEXT_MAX / 2];
};

static struct tally stopping_count(const struct stopping_etcd *etcd)
{
	static const char *const states[] = {
		[STOPPING_DOWN] = "is down",
		[STOPPING_BEHIND] = "is not in sync",
		[STOPPING_FOREIGN] = "belongs to another cluster",
		[STOPPING_DIVERGED] = "has diverged from the cluster",
		[STOPPING_NO_LEADER] = "has no leader",
		[STOPPING_RESTARTS] = "is being restarted",
		[STOPPING_MISPLACED] = "is moving to another address",
		[STOPPING_OFFLINE] = "is offline",
		[STOPPING_NOT_READY] = "is not ready",
		[STOPPING_HOLDS_STOP] = "holds a stop",
		[STOPPING_UNKNOWN] = "is in an unknown state",
	};
	struct tally t = {0};
	size_t len = 0;

	for (size_t i = 0; i < etcd->n; i++) {
		const struct stopping_etcd_member *m = &etcd->at[i];

		if (m->learner)
			continue;
		t.voters++;
		t.last = m->name;
		t.left += !m->stops && m->state == STOPPING_WORKS;
		if (!m->stops && m->state != STOPPING_WORKS && len < sizeof(t.lacking))
			len += (size_t)snprintf(t.lacking + len, sizeof(t.lacking) - len, "%s%s %s",
				len ? ", " : "", m->name, states[m->state]);
	}
	return t;
}

bool stopping_has_voter(const struct stopping_etcd *etcd)
{
	for (size_t i = 0; i < etcd->n; i++) {
		if (etcd->at[i].stops && !etcd->at[i].learner)
			return true;
	}
	return false;
}

int stopping_check_quorum(const struct stopping_etcd *etcd, struct err *err)
{
	const struct tally t = stopping_count(etcd);
	const char *which = etcd->external ? " of the external etcd" : "";
	unsigned needed = voters_needed(etcd);

	/* some of its members may be out of reach by design, so the present quorum is the better evidence */
	if (t.left >= needed || (etcd->external && !stopping_has_voter(etcd)))
		return stopping_check_links(etcd, err);
	if (t.voters == 1 && !*t.lacking)
		return err_set(err, -EBUSY, "%s is the only voter%s", t.last, which);
	return err_set(err, -EBUSY, "%u of %u voters%s would be left, and %u %s needed%s%s%s",
		t.left, t.voters, which, needed, needed == 1 ? "is" : "are", *t.lacking ? " (" : "",
		t.lacking, *t.lacking ? ")" : "");
}

/* ---- the decision ---- */

struct decision {
	const struct stopping *s;
	stopping_report_fn *report;
	void *arg;
	bool refused;
};

static void PRINTF_LIKE(3, 4) say(struct decision *d, const char *id, const char *fmt, ...)
{
	char *text;
	va_list ap;

	va_start(ap, fmt);
	text = xvasprintf(fmt, ap);
	va_end(ap);
	d->refused |= id != NULL;
	d->report(id, text, d->arg);
	free(text);
}

bool stopping_stays(const struct stopping_member *m)
{
	return m->active && !m->stops && !m->not_ready && !m->holds_stop;
}

static bool is_held(const struct stopping_member *m)
{
	return m->active && m->held > 0 && !m->draining;
}

static size_t count_moves(const struct stopping *s)
{
	size_t n = 0;

	for (size_t i = 0; i < s->n_members; i++)
		n += s->members[i].gets;
	return n;
}

static int refuse_for_client(
	const struct stopping_etcd *etcd, const struct stopping_member *m, struct err *err)
{
	uint32_t unreached = voters_unreached(etcd, m->unreached);
	CLEANUP(freep) char *names = NULL;

	if (!etcd->external || !unreached)
		return err_set(err, -EBUSY, "%s cannot reach %s", m->name, m->unreached);
	for (size_t i = 0; i < etcd->n; i++) {
		if (unreached >> i & 1)
			stopping_add_name(&names, etcd->at[i].name);
	}
	return err_set(
		err, -EBUSY, "%s has no working address of %s in etcd.endpoints", m->name, names);
}

/* -EBUSY: without these voters, a member that stays would reach none of the majority. */
static int check_clients(const struct stopping *s, uint32_t gone, struct err *err)
{
	const struct stopping_etcd *etcd = &s->etcd;
	uint32_t left = voters_connected(etcd, voters_working(etcd, false) & ~gone, NULL);

	if (etcd->external && !gone && !stopping_has_voter(etcd))
		return 0;
	for (size_t i = 0; i < s->n_members; i++) {
		const struct stopping_member *m = &s->members[i];

		if (m->unreached && stopping_stays(m) &&
			!(left & ~voters_unreached(etcd, m->unreached)) &&
			!(gone & voters_named(etcd, m->name)) &&
			!stopping_is_cut_off(etcd, m->unreached))
			return refuse_for_client(etcd, m, err);
	}
	return 0;
}

static void check_quorum(struct decision *d)
{
	struct err err = {""};

	if (!d->s->etcd.n)
		say(d, "unknown", "etcd has not listed its voters: try again");
	else if (stopping_check_quorum(&d->s->etcd, &err) < 0)
		say(d, "quorum", "quorum would be lost: %s", err.text);
	else if (check_clients(d->s, 0, &err) < 0)
		say(d, "quorum", "a member would lose its quorum: %s", err.text);
}

static void check_nodes(struct decision *d)
{
	const struct stopping *s = d->s;

	for (size_t i = 0; i < s->n_members && s->drains; i++) {
		const struct stopping_member *m = &s->members[i];

		if (m->gets && m->draining)
			say(d, "drained", "%zu %s could only go to %s, which is drained",
				NODES(m->gets), m->name);
	}
	if (s->orphaned.n)
		say(d, "orphaned",
			"%zu %s would have no manager, because no other candidate is available: %s",
			NODES(s->orphaned.n), s->orphaned.names);
	if (s->fixed.n)
		say(d, "no_candidates",
			"%zu %s would have no manager, because collective.managercandidates is not "
			"set or is invalid: %s",
			NODES(s->fixed.n), s->fixed.names);
	if (s->stranded.n)
		say(d, "stranded", "%zu %s would stay with a member that can't drive hardware: %s",
			NODES(s->stranded.n), s->stranded.names);
}

static void check_bmcs(struct decision *d, const struct stopping_member *m)
{
	if (m->cut_off.n)
		say(d, "unreachable",
			"%zu %s would be left with %s, which can't reach %s: %s (see collective "
			"status)",
			NODES(m->cut_off.n), m->name, m->cut_off.n == 1 ? "its BMC" : "their BMCs",
			m->cut_off.names);
	if (m->unprobed.n)
		say(d, "unprobed",
			"%zu %s would go to %s, which has not probed %s yet: %s (try again)",
			NODES(m->unprobed.n), m->name,
			m->unprobed.n == 1 ? "its BMC" : "their BMCs", m->unprobed.names);
}

static void check_moves(struct decision *d)
{
	const struct stopping *s = d->s;
	size_t moves = count_moves(s);
	bool anybody = false, leader = false;
	char shown[NUM_DURATION_MAX];

	for (size_t i = 0; i < s->n_members; i++) {
		const struct stopping_member *m = &s->members[i];

		anybody |= stopping_stays(m);
		leader |= stopping_stays(m) && m->eligible;
		if (m->gets && m->error)
			say(d, "hardware", "%zu %s would go to %s, which can't drive hardware: %s",
				NODES(m->gets), m->name, m->error);
		if (m->stops && m->gives && is_held(m) && !s->drains)
			say(d, "hold_down",
				"%s failed recently, so its nodes would not be moved for %s "
				"(failover.hold_down): wait, or run collective drain %s",
				m->name, num_format_duration(m->held, shown), m->name);
	}
	if (moves && s->paused)
		say(d, "paused",
			"%zu %s would not be moved, because automatic moves are paused: run "
			"collective resume",
			NODES(moves));
	else if (s->drains && s->paused)
		say(d, "paused", "automatic moves are paused: run collective resume");
	if (!anybody)
		say(d, "no_member", "no active member would be left");
	else if (moves && !leader)
		say(d, "no_leader",
			"%zu %s would not be moved, because no remaining member is eligible to "
			"lead",
			NODES(moves));
	else if (moves && s->leaderless)
		say(d, "no_leader", "%zu %s would not be moved, because there is no leader",
			NODES(moves));
}

static void check_servers(struct decision *d)
{
	if (d->s->busy)
		say(d, "busy", "%s (wait, or use --force)", d->s->busy);
	if (d->s->installing)
		say(d, "installing", "%s", d->s->installing);
	for (size_t i = 0; i < d->s->n_members; i++) {
		const struct stopping_member *m = &d->s->members[i];

		if (m->stops && m->no_restart)
			say(d, "no_restart", "%s (see collective status, or use --force)",
				m->no_restart);
	}
}

static void check_service(struct decision *d)
{
	const struct stopping *s = d->s;

	if (!s->unserved.n)
		return;
	say(d, "unserved",
		"%zu %s could not be deployed, because no other candidate serves %s: %s (see "
		"collective check, or use --force)",
		NODES(s->unserved.n), s->unserved.n == 1 ? "it" : "them", s->unserved.names);
	for (size_t i = 0; i < s->n_members; i++) {
		if (s->members[i].no_service)
			say(d, "unserved", "%s", s->members[i].no_service);
	}
}

/* These are no reason by themselves, but may explain the others. */
static void explain_members(struct decision *d)
{
	for (size_t i = 0; i < d->s->n_members; i++) {
		const struct stopping_member *m = &d->s->members[i];

		if (m->holds_stop)
			say(d, d->refused && !m->stops ? "not_ready" : NULL,
				"%s holds a stop, and counts as gone until collective undrain %s",
				m->name, m->name);
		else if (m->not_ready)
			say(d, d->refused ? "not_ready" : NULL, "%s is not ready: %s", m->name,
				m->not_ready);
		if (m->draining && !m->holds_stop && !m->stops)
			say(d, NULL, "%s is drained, but holds no stop", m->name);
	}
}

static void explain_effect(struct decision *d)
{
	const struct stopping *s = d->s;
	const struct tally t = stopping_count(&s->etcd);
	size_t moves = count_moves(s);

	if (s->etcd.external && !stopping_has_voter(&s->etcd))
		say(d, NULL,
			"quorum would hold: judging by names and addresses, the external etcd has "
			"no voter there");
	else
		say(d, NULL, "quorum would hold with %u of %u voter%s", t.left, t.voters,
			t.voters == 1 ? "" : "s");
	if (moves)
		say(d, NULL, "%zu %s would move to another member", NODES(moves));
	else
		say(d, NULL, "no node would have to move");
	for (size_t i = 0; i < s->n_members; i++) {
		const struct stopping_member *m = &s->members[i];

		if (m->gets && m->draining)
			say(d, NULL, "%zu %s would go to %s, although it is drained",
				NODES(m->gets), m->name);
	}
}

bool stopping_decide(const struct stopping *s, stopping_report_fn *report, void *arg)
{
	struct decision d = {s, report, arg, false};

	if (!s->quorum) {
		say(&d, "no_quorum", "this member has no quorum: see collective status");
		return false;
	}
	if (s->unknown) {
		say(&d, "unknown", "the effect is not known: %s", s->unknown);
		return false;
	}
	if (s->unwritable)
		say(&d, "writes", "no node could be moved, and no member could return: %s",
			s->unwritable);
	check_quorum(&d);
	if (!s->force)
		check_nodes(&d);
	for (size_t i = 0; i < s->n_members && !s->force; i++)
		check_bmcs(&d, &s->members[i]);
	check_moves(&d);
	check_servers(&d);
	check_service(&d);
	if (!d.refused)
		explain_effect(&d);
	explain_members(&d);
	return !d.refused;
}

/* ---- any servers ---- */

/* Tries each set of voters that is not larger than the result so far. There are few. */
static void tolerance_try_links(const struct stopping *s, struct stopping_tolerance *t)
{
	const uint32_t all = voters_working(&s->etcd, false);

	for (uint32_t gone = all; gone; gone = (gone - 1) & all) {
		struct err link = {""};

		if (SIZE(gone) > t->servers)
			continue;
		if (SIZE(voters_connected(&s->etcd, all & ~gone, &link)) <
				voters_needed(&s->etcd) ||
			check_clients(s, gone, &link) < 0) {
			t->servers = SIZE(gone) - 1;
			t->link = link;
		}
	}
}

static void tolerance_try_nodes(const struct stopping *s, struct stopping_tolerance *t)
{
	t->all = t->servers;
	if (!t->all || !s->weakest)
		return;
	if (s->holders <= t->all) {
		t->all = MAX(s->holders, 1u) - 1;
		err_set(&t->nodes, 0, "only %u member%s can manage %s", s->holders,
			s->holders == 1 ? "" : "s", s->weakest);
	}
	for (size_t i = 0; i < s->n_members; i++) {
		const struct stopping_member *m = &s->members[i];

		if (!m->gives || !(s->paused || s->leaderless || is_held(m)))
			continue;
		t->all = 0;
		err_set(&t->nodes, 0, "the nodes of %s would not be moved%s", m->name,
			is_held(m) ? " until failover.hold_down has passed" : "");
	}
}

void stopping_tolerance(const struct stopping *s, struct stopping_tolerance *ret)
{
	int spare = (int)SIZE(voters_working(&s->etcd, false)) - (int)voters_needed(&s->etcd);
	int leaders = 0;

	for (size_t i = 0; i < s->n_members; i++)
		leaders += stopping_stays(&s->members[i]) && s->members[i].eligible;
	*ret = (struct stopping_tolerance){.servers = (unsigned)MAX(0, MIN(spare, leaders - 1))};
	tolerance_try_links(s, ret);
	tolerance_try_nodes(s, ret);
}
