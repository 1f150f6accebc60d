#include "config.h"
#include "core/stopping.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/num.h"

#define NODES(n) (n), (n) == 1 ? "node" : "nodes"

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
		[STOPPING_RESTARTS] = "is being restarted",
		[STOPPING_OFFLINE] = "is offline",
		[STOPPING_NOT_READY] = "is not ready",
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
	unsigned needed = t.voters / 2 + 1;

	/* some of its members may be out of reach by design, so the present quorum is the better evidence */
	if (t.left >= needed || (etcd->external && !stopping_has_voter(etcd)))
		return 0;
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

static bool stays(const struct stopping_member *m)
{
	return m->active && !m->stops && !m->not_ready;
}

static size_t count_moves(const struct stopping *s)
{
	size_t n = 0;

	for (size_t i = 0; i < s->n_members; i++)
		n += s->members[i].gets;
	return n;
}

static void check_quorum(struct decision *d)
{
	struct err err = {""};

	if (!d->s->etcd.n)
		say(d, "unknown", "etcd has not listed its voters: try again");
	else if (stopping_check_quorum(&d->s->etcd, &err) < 0)
		say(d, "quorum", "quorum would be lost: %s", err.text);
}

static void check_nodes(struct decision *d)
{
	const struct stopping *s = d->s;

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

static void check_moves(struct decision *d)
{
	const struct stopping *s = d->s;
	size_t moves = count_moves(s);
	bool anybody = false, leader = false;
	char shown[NUM_DURATION_MAX];

	for (size_t i = 0; i < s->n_members; i++) {
		const struct stopping_member *m = &s->members[i];

		anybody |= stays(m);
		leader |= stays(m) && m->eligible;
		if (m->gets && m->error)
			say(d, "hardware", "%zu %s would go to %s, which can't drive hardware: %s",
				NODES(m->gets), m->name, m->error);
		if (m->stops && m->active && m->gives && m->held > 0 && !m->draining)
			say(d, "hold_down",
				"%s failed a short time ago, so its nodes would not be moved for "
				"%s "
				"(failover.hold_down): wait, or run collective drain %s",
				m->name, num_format_duration(m->held, shown), m->name);
	}
	if (moves && s->paused)
		say(d, "paused",
			"%zu %s would not be moved, because automatic moves are paused: run "
			"collective resume",
			NODES(moves));
	if (!anybody)
		say(d, "no_member", "no active member would be left");
	else if (moves && !leader)
		say(d, "no_leader",
			"%zu %s would not be moved, because no remaining member is eligible to "
			"lead",
			NODES(moves));
	else if (moves && s->leaderless)
		say(d, "no_leader", "%zu %s would not be moved, because nobody leads",
			NODES(moves));
}

/* These are no reason by themselves, but may explain the others. */
static void explain_members(struct decision *d)
{
	for (size_t i = 0; i < d->s->n_members; i++) {
		const struct stopping_member *m = &d->s->members[i];

		if (m->not_ready)
			say(d, d->refused ? "not_ready" : NULL, "%s is not ready: %s", m->name,
				m->not_ready);
	}
}

static void explain_effect(struct decision *d)
{
	const struct stopping *s = d->s;
	const struct tally t = stopping_count(&s->etcd);
	size_t moves = count_moves(s);

	if (s->etcd.external && !stopping_has_voter(&s->etcd))
		say(d, NULL,
			"quorum would hold: by its names and addresses, the external etcd has no "
			"voter there");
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
	check_nodes(&d);
	check_moves(&d);
	if (!d.refused)
		explain_effect(&d);
	explain_members(&d);
	return !d.refused;
}
