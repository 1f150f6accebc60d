/*
 * The rules are tried in order, and the first one that has a step to take decides. All see the same
 * counts. A rule that has to wait leaves its reason and lets the others go on.
 *
 * Why removals come first: etcd accepts no new member while a voter is down, so a voter that is lost
 * has to go before another can take its place.
 */
#include "config.h"
#include "core/voters.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/macros.h"
#include "base/mem.h"
#include "base/text.h"

/* A new member opens its port for clients only after up to 7.5 s, but can be promoted before. */
#define OPENING (10 * USEC_PER_SEC)
/* While two voters are both needed each moment counts. */
#define HURRY (50 * USEC_PER_MSEC)
#define PAUSE USEC_PER_SEC

struct voters_picture {
	const struct voters_view *view;
	struct voters_step *step;
	size_t voters, answering; /* of etcd's voters */
	size_t staying;		  /* voters whose servers can go on */
	size_t servers;		  /* that can run etcd now */
	size_t target;		  /* number of voters that these should have */
	bool has_learner;
	bool two_more;	  /* no voter is missing, but two more are possible */
	size_t candidate; /* the host that gets the next learner; VOTERS_NOWHERE */
};

/* ---- what a server does with its own etcd ---- */

/*
 * The rule behind all of this: data that etcd has once acknowledged are never replaced by an empty
 * folder under the same id, because such a member could vote twice. It gets a new id instead.
 */

static size_t voters_find_id(const struct voters_own_view *view)
{
	for (size_t i = 0; view->id && i < view->n_members; i++)
		if (view->members[i].id == view->id)
			return i;
	return VOTERS_NOWHERE;
}

static size_t voters_find_url(const struct voters_own_view *view)
{
	for (size_t i = 0; i < view->n_members; i++)
		if (text_eq(view->members[i].url, view->url))
			return i;
	return VOTERS_NOWHERE;
}

/* The server has no data. An old list may not show that the member has started since, and a voter has
 * started in any case. */
static enum voters_own voters_begin(const struct voters_own_view *view, size_t member)
{
	if (!view->current || member == VOTERS_NOWHERE)
		return VOTERS_OWN_KEEP;
	if (view->members[member].started || !view->members[member].learner)
		return VOTERS_OWN_LOST;
	return VOTERS_OWN_JOIN;
}

enum voters_own voters_decide_own(const struct voters_own_view *view, size_t *ret_member)
{
	size_t listed = voters_find_id(view), at_url = voters_find_url(view);
	bool has = view->data || view->running;

	/* A crash after the first start may have prevented that the id was noted. The data have it, too:
	 * etcd ends by itself if they are not this member's. */
	if (!view->id && has && at_url != VOTERS_NOWHERE && view->members[at_url].started)
		listed = at_url;
	*ret_member = listed;
	if (listed == VOTERS_NOWHERE && has) {
		if (view->current)
			return VOTERS_OWN_LEAVE;
		return view->running || !view->id ? VOTERS_OWN_KEEP : VOTERS_OWN_RUN;
	}
	if (view->running)
		return VOTERS_OWN_KEEP;
	if (view->data)
		return VOTERS_OWN_RUN;
	if (listed == VOTERS_NOWHERE)
		*ret_member = listed = at_url;
	return voters_begin(view, listed);
}

/* ---- counting ---- */

/*
 * Which of etcd's members and of the collective's servers count, and how many voters they should
 * have.
 */

static size_t voters_majority(size_t voters)
{
	return voters / 2 + 1;
}

static bool voters_is_over(const struct voters_picture *p, usec_t since, usec_t limit)
{
	return usec_add(since, limit) <= p->view->now;
}

/* NULL: no member of the collective runs it. */
static const struct voters_host *voters_host_of(
	const struct voters_picture *p, const struct voters_member *m)
{
	return m->host < p->view->n_hosts ? &p->view->hosts[m->host] : NULL;
}

/* For texts. */
static const char *voters_name_of(const struct voters_picture *p, const struct voters_member *m)
{
	const struct voters_host *host = voters_host_of(p, m);

	return host ? host->name : m->url;
}

/* Its server is a member of the collective, can run etcd, and has the data. */
static bool voters_goes_on(const struct voters_picture *p, const struct voters_member *m)
{
	const struct voters_host *host = voters_host_of(p, m);

	return host && host->able && host->lost != m->id;
}

/* It has been away, or a learner without progress, for longer than it may. */
static bool voters_is_gone(const struct voters_picture *p, const struct voters_member *m)
{
	const struct voters_host *host = voters_host_of(p, m);

	if (m->answers && m->in_sync)
		return false;
	if (!m->learner)
		return voters_is_over(p, m->well_at, p->view->replace_after);
	/* two voters can't wait for a server that is off */
	if (p->voters == 2 && !m->answers && host && !host->active)
		return true;
	return voters_is_over(
		p, m->well_at, p->voters == 2 ? VOTERS_THIRD_LIMIT : VOTERS_LEARNER_LIMIT);
}

static const struct voters_member *voters_member_of(const struct voters_picture *p, size_t host)
{
	for (size_t i = 0; i < p->view->n_members; i++)
		if (p->view->members[i].host == host)
			return &p->view->members[i];
	return NULL;
}

static const struct voters_member *voters_listed_at(const struct voters_picture *p, const char *url)
{
	for (size_t i = 0; i < p->view->n_members; i++)
		if (text_eq(p->view->members[i].url, url))
			return &p->view->members[i];
	return NULL;
}

/* Its server wants another URL than the one in etcd's list. That also counts for a voter that is to
 * be replaced, because it is needed until then. */
static bool voters_has_new_url(const struct voters_picture *p, const struct voters_member *m)
{
	const struct voters_host *host = voters_host_of(p, m);

	return host && host->lost != m->id && !text_eq(host->url, m->url);
}

/* It answers, and the others can connect to it. */
static bool voters_is_in_place(const struct voters_member *m)
{
	return m->answers && !m->misplaced;
}

/* A server without an etcd member could get one now. */
static bool voters_is_ready(const struct voters_picture *p, size_t i)
{
	const struct voters_host *host = &p->view->hosts[i];

	return host->active && host->able && !voters_member_of(p, i) &&
	       !voters_listed_at(p, host->url) &&
	       (!host->failed_at || voters_is_over(p, host->failed_at, VOTERS_RETRY));
}

static bool voters_counts(const struct voters_picture *p, size_t i)
{
	const struct voters_host *host = &p->view->hosts[i];
	const struct voters_member *m = voters_member_of(p, i);

	if (!m)
		return voters_is_ready(p, i);
	if (!host->able)
		return false;
	if (host->lost == m->id && (m->learner || host->active))
		return host->active;
	return !voters_is_gone(p, m);
}

/* A server whose learner has failed gets another turn after all others. But of two more voters it
 * is tried first: if it fails again, their number is still odd. */
static bool voters_is_preferred(const struct voters_picture *p, size_t i)
{
	usec_t failed = p->view->hosts[i].failed_at, best;

	if (p->candidate == VOTERS_NOWHERE)
		return true;
	best = p->view->hosts[p->candidate].failed_at;
	if (p->two_more && !p->has_learner && (!failed || !best))
		return failed && !best;
	return failed < best;
}

/* Fills the counts. */
static void voters_look(struct voters_picture *p)
{
	const struct voters_view *view = p->view;

	for (size_t i = 0; i < view->n_members; i++) {
		const struct voters_member *m = &view->members[i];

		if (m->learner) {
			p->has_learner = true;
			continue;
		}
		p->voters++;
		p->answering += m->answers;
		p->staying += voters_goes_on(p, m);
	}
	for (size_t i = 0; i < view->n_hosts; i++)
		p->servers += voters_counts(p, i);
	p->target = p->servers >= 5 && view->wanted >= 5 ? 5 : p->servers >= 3 ? 3 : 1;
	p->two_more = p->voters % 2 && p->staying == p->voters && p->staying + 2 <= p->target;
	for (size_t i = 0; i < view->n_hosts; i++)
		if (voters_is_ready(p, i) && voters_is_preferred(p, i))
			p->candidate = i;
}

/* The first voter but this one that does not answer; NULL: all do. */
static const struct voters_member *voters_silent(
	const struct voters_picture *p, const struct voters_member *except)
{
	for (size_t i = 0; i < p->view->n_members; i++) {
		const struct voters_member *m = &p->view->members[i];

		if (!m->learner && !m->answers && m != except)
			return m;
	}
	return NULL;
}

/* Returns the first voter that is misplaced, or NULL. */
static const struct voters_member *voters_misplaced(const struct voters_picture *p)
{
	for (size_t i = 0; i < p->view->n_members; i++) {
		const struct voters_member *m = &p->view->members[i];

		if (!m->learner && m->misplaced)
			return m;
	}
	return NULL;
}

/* The other voters reach each other only through this one. */
static bool voters_is_last_in_place(const struct voters_picture *p, const struct voters_member *m)
{
	for (size_t i = 0; i < p->view->n_members; i++) {
		const struct voters_member *other = &p->view->members[i];

		if (other != m && !other->learner && voters_is_in_place(other))
			return false;
	}
	return p->voters > 2 && voters_is_in_place(m);
}

/* ---- outcomes ---- */

static void PRINTF_LIKE(2, 0) vexplain(struct voters_picture *p, const char *fmt, va_list ap)
{
	vsnprintf(p->step->reason, sizeof(p->step->reason), fmt, ap);
	text_drop_partial_char(p->step->reason);
}

/* The first reason to wait is told. */
static bool PRINTF_LIKE(2, 3) voters_wait_for(struct voters_picture *p, const char *fmt, ...)
{
	va_list ap;

	if (*p->step->reason)
		return false;
	va_start(ap, fmt);
	vexplain(p, fmt, ap);
	va_end(ap);
	return false;
}

/* What an administrator can do about an etcd that does not answer. Whether an offline member should be deleted is left
 * to the finding `offline`, which knows if its absence is planned. */
static const char *voters_remedy(const struct voters_picture *p, const struct voters_member *m)
{
	const struct voters_host *host = voters_host_of(p, m);

	if (!host || m->answers)
		return "";
	return host->active ? ". See its log there"
			    : ". That server is offline: see `collective status`";
}

/* A change of the etcd on `name` has to wait for another one. */
static bool voters_wait_for_other(struct voters_picture *p, const struct voters_member *other,
	const char *name, const char *change)
{
	return voters_wait_for(p, "waiting for etcd on %s before etcd on %s %s%s",
		voters_name_of(p, other), name, change, voters_remedy(p, other));
}

static bool PRINTF_LIKE(4, 5) voters_take(
	struct voters_picture *p, enum voters_kind kind, size_t member, const char *fmt, ...)
{
	va_list ap;

	p->step->kind = kind;
	p->step->member = member;
	if (member != VOTERS_NOWHERE)
		p->step->host = p->view->members[member].host;
	p->step->again = usec_add(p->view->now, p->voters == 2 ? HURRY : PAUSE);
	va_start(ap, fmt);
	vexplain(p, fmt, ap);
	va_end(ap);
	return true;
}

static bool voters_remove(struct voters_picture *p, size_t member, const char *why)
{
	const struct voters_member *m = &p->view->members[member];

	snprintf(p->step->why, sizeof(p->step->why), "%s", why);
	text_drop_partial_char(p->step->why);
	return voters_take(p, VOTERS_REMOVE, member, "removing %s on %s: %s",
		m->learner ? "the learner" : "etcd", voters_name_of(p, m), why);
}

/* ---- nothing can be changed ---- */

static bool voters_has_no_majority(struct voters_picture *p)
{
	const struct voters_member *silent = voters_silent(p, NULL);

	if (p->voters && p->answering >= voters_majority(p->voters))
		return false;
	p->step->again = usec_add(p->view->now, PAUSE);
	if (!p->voters) {
		voters_wait_for(p, "etcd's voters are not known yet");
		return true;
	}
	voters_wait_for(p,
		"waiting for etcd on %s%s: %zu of %zu voters answer, %zu are needed. Start these "
		"servers; if they are permanently lost, see `collective rescue`",
		voters_name_of(p, silent), p->voters - p->answering > 1 ? " and others" : "",
		p->answering, p->voters, voters_majority(p->voters));
	return true;
}

static bool voters_has_no_leader(struct voters_picture *p)
{
	for (size_t i = 0; i < p->view->n_members; i++)
		if (p->view->members[i].leads)
			return false;
	voters_wait_for(p, "waiting until etcd has elected its leader");
	p->step->again = usec_add(p->view->now, PAUSE);
	return true;
}

static bool voters_keep_last_change(struct voters_picture *p)
{
	return p->view->unwritten && voters_take(p, VOTERS_WRITE, VOTERS_NOWHERE,
					     "writing a key so that a power failure does not undo "
					     "the last change of voters or learners");
}

/* ---- addresses ---- */

static void voters_set_url(struct voters_picture *p, const char *url)
{
	snprintf(p->step->url, sizeof(p->step->url), "%s", url);
}

static bool voters_list_anew(struct voters_picture *p, enum voters_kind kind, size_t i)
{
	const struct voters_host *host = voters_host_of(p, &p->view->members[i]);

	voters_set_url(p, host->url);
	return voters_take(p, kind, i, "%s has a new address: %s", host->name, host->url);
}

/* The others can't connect to it at its listed URL, so a change of that URL costs nothing. A silent
 * etcd whose server asks for a restart still runs with its former address. */
static bool voters_has_left_url(const struct voters_picture *p, const struct voters_member *m)
{
	return m->misplaced || (!m->answers && !voters_host_of(p, m)->restart);
}

/* What a silent voter's server wants may be outdated, so one that answers has the better claim. */
static bool voters_is_outbid(const struct voters_picture *p, const struct voters_member *m)
{
	for (size_t i = 0; i < p->view->n_members && !m->answers; i++) {
		const struct voters_member *other = &p->view->members[i];

		if (other->answers && voters_has_new_url(p, other) &&
			text_eq(voters_host_of(p, other)->url, voters_host_of(p, m)->url))
			return true;
	}
	return false;
}

/* A voter that still serves at its listed URL is left to voters_restart_one(). */
static bool voters_correct_address(struct voters_picture *p)
{
	for (size_t i = 0; i < p->view->n_members; i++) {
		const struct voters_member *m = &p->view->members[i];
		const struct voters_host *host = voters_host_of(p, m);

		if (!voters_has_new_url(p, m))
			continue;
		/* 3.4 would list it as a voter from then on, which it is not */
		if (m->learner) {
			CLEANUP(freep)
			char *why = xasprintf("it has another address: %s", host->url);

			return voters_remove(p, i, why);
		}
		if (voters_has_left_url(p, m) && !voters_listed_at(p, host->url) &&
			!voters_is_outbid(p, m))
			return voters_list_anew(p, VOTERS_UPDATE, i);
	}
	return false;
}

/* Whether `holder` has to give up its listed URL, which `m` wants. If the servers of both want it, only
 * one that answers takes it from a silent one, so that they can't take it from each other in turn. */
static bool voters_must_yield(const struct voters_picture *p, const struct voters_member *holder,
	const struct voters_member *m)
{
	if (voters_has_new_url(p, holder))
		return !voters_is_in_place(holder);
	return m->answers && !holder->answers;
}

/* A parked voter keeps its address, because its server may take its own from the list. It gets the
 * lowest port that is not listed there. */
static bool voters_park(struct voters_picture *p, size_t i, const char *successor)
{
	const struct voters_member *m = &p->view->members[i];
	const char *colon = strrchr(m->url, ':');
	int len = colon ? (int)(colon - m->url) : 0;
	unsigned port = 0;

	do
		snprintf(p->step->url, sizeof(p->step->url), "%.*s:%u", len, m->url, ++port);
	while (voters_listed_at(p, p->step->url));
	return voters_take(p, VOTERS_UPDATE, i, "parking etcd on %s at %s: %s has its address",
		voters_name_of(p, m), p->step->url, successor);
}

static bool voters_remove_displaced(struct voters_picture *p, size_t i, const char *successor)
{
	char why[VOTERS_REASON_MAX];

	snprintf(why, sizeof(why), "%s has its address", successor);
	return voters_remove(p, i, why);
}

static bool voters_free_address(struct voters_picture *p)
{
	for (size_t i = 0; i < p->view->n_members; i++) {
		const struct voters_member *m = &p->view->members[i], *holder;
		const struct voters_host *host = voters_host_of(p, m);
		size_t at;

		holder = voters_has_new_url(p, m) ? voters_listed_at(p, host->url) : NULL;
		if (!holder)
			continue;
		at = (size_t)(holder - p->view->members);
		if (!voters_must_yield(p, holder, m))
			voters_wait_for(p, "%s has the address %s, which etcd still lists for %s",
				host->name, host->url, voters_name_of(p, holder));
		else if (holder->learner)
			return voters_remove_displaced(p, at, host->name);
		else
			return voters_park(p, at, host->name);
	}
	return false;
}

/* ---- removing ---- */

/* Leadership goes to a voter that stays if possible, and then to one that all can reach. */
static int voters_successor_rank(const struct voters_picture *p, const struct voters_member *m)
{
	return 2 * voters_goes_on(p, m) + !m->misplaced;
}

static size_t voters_successor(const struct voters_picture *p)
{
	size_t best = VOTERS_NOWHERE;

	for (size_t i = 0; i < p->view->n_members; i++) {
		const struct voters_member *m = &p->view->members[i];

		if (m->learner || m->leads || !m->answers || !m->in_sync)
			continue;
		if (best == VOTERS_NOWHERE ||
			voters_successor_rank(p, m) >
				voters_successor_rank(p, &p->view->members[best]))
			best = i;
	}
	return best;
}

static bool voters_hand_over(
	struct voters_picture *p, const struct voters_member *from, const char *why)
{
	size_t to = voters_successor(p);

	if (to == VOTERS_NOWHERE)
		return voters_wait_for(p,
			"waiting until another voter is in sync, because etcd on %s is %s",
			voters_name_of(p, from), why);
	return voters_take(p, VOTERS_HAND_OVER, to,
		"transferring etcd's leadership to %s, because etcd on %s is %s",
		voters_name_of(p, &p->view->members[to]), voters_name_of(p, from), why);
}

static bool voters_remove_voter(struct voters_picture *p, size_t i, const char *why)
{
	const struct voters_member *m = &p->view->members[i];

	if (voters_is_last_in_place(p, m))
		return voters_wait_for(p,
			"waiting until another voter has moved before etcd on %s is removed",
			voters_name_of(p, m));
	if (m->leads)
		return voters_hand_over(p, m, "to be removed");
	return voters_remove(p, i, why);
}

/* Why a voter has to go before anything else changes; NULL: it need not. */
static const char *voters_fault_of(const struct voters_picture *p, const struct voters_member *m)
{
	const struct voters_host *host = voters_host_of(p, m);

	if (!host)
		return "the server was deleted from the collective";
	/* as long as no server is there to take its place, the removal would only leave two voters */
	if (host->lost == m->id &&
		(host->active || p->candidate != VOTERS_NOWHERE || p->voters % 2 == 0))
		return "its data are lost, so it has to start from scratch";
	if (!voters_is_gone(p, m))
		return NULL;
	if (!host->able)
		return "this server can't run etcd any more";
	if (p->target >= 3)
		return "it has been away too long, and others can take its place";
	/* With fewer servers it stays: when it returns, any two of the three are enough. A server whose etcd
	 * hangs reports its data as lost (cluster/host_repair.h). */
	return p->voters % 2 == 0 ? "it has been away too long" : NULL;
}

/* Those that answer come last: until the others are gone they are needed. */
static bool voters_remove_faulty_voter(struct voters_picture *p)
{
	for (size_t i = 0; i < 2 * p->view->n_members; i++) {
		size_t at = i % p->view->n_members;
		const struct voters_member *m = &p->view->members[at];
		const char *why = voters_fault_of(p, m);

		if (m->learner || !why || p->voters < 2 || m->answers != (i >= p->view->n_members))
			continue;
		/* it may die before the removal is complete; of two voters both are needed anyway */
		if (p->voters == 2 || p->answering - m->answers >= voters_majority(p->voters))
			return voters_remove_voter(p, at, why);
		voters_wait_for_other(
			p, voters_silent(p, m), voters_name_of(p, m), "can be removed");
	}
	return false;
}

static const char *voters_fault_of_learner(
	const struct voters_picture *p, const struct voters_member *m)
{
	const struct voters_host *host = voters_host_of(p, m);

	if (!host)
		return "the server was deleted from the collective";
	if (host->lost == m->id)
		return "its data are lost, so it has to start from scratch";
	if (!host->able)
		return "this server can't run etcd any more";
	/* Without another server it may stay: perhaps it only has to be switched on. */
	if (voters_is_gone(p, m) && (p->candidate != VOTERS_NOWHERE || p->voters % 2 == 0))
		return "it makes no progress, and others wait for it";
	if (p->target >= 3 && p->staying >= p->target)
		return "there are enough voters";
	if (m->answers && m->in_sync && !host->failed_at && p->two_more &&
		p->candidate != VOTERS_NOWHERE && p->view->hosts[p->candidate].failed_at)
		return "another server, whose learner has failed before, has to succeed first";
	return NULL;
}

static bool voters_remove_faulty_learner(struct voters_picture *p)
{
	for (size_t i = 0; i < p->view->n_members; i++) {
		const struct voters_member *m = &p->view->members[i];
		const struct voters_host *host = voters_host_of(p, m);
		const char *why = m->learner ? voters_fault_of_learner(p, m) : NULL;

		if (!why)
			continue;
		p->step->failed = voters_goes_on(p, m) && host->active && voters_is_gone(p, m);
		return voters_remove(p, i, why);
	}
	return false;
}

/* The voter that is missed least, of those that go on or of the others: one that does not answer,
 * then one with a newer etcd, then not the leader, then the last. An older etcd could not join again
 * once only newer ones are left. */
static size_t voters_least_missed(const struct voters_picture *p, bool goes_on)
{
	size_t best = VOTERS_NOWHERE;
	int best_rank = -1;

	for (size_t i = 0; i < p->view->n_members; i++) {
		const struct voters_member *m = &p->view->members[i];
		const struct voters_host *host = voters_host_of(p, m);
		int rank = !m->answers ? 4 : 2 * (host && host->newer) + !m->leads;

		if (m->learner || voters_goes_on(p, m) != goes_on || rank < best_rank ||
			(rank == best_rank && m->host < p->view->members[best].host))
			continue;
		best = i;
		best_rank = rank;
	}
	return best;
}

static bool voters_remove_surplus_voter(struct voters_picture *p)
{
	const struct voters_member *silent;
	const char *why = "this server can't run etcd any more";
	size_t victim;

	/* One of two goes even if both servers can't go on: two are worse than one. */
	if (p->voters < 2 || (p->staying < p->target && (p->voters > 2 || p->servers)))
		return false;
	victim = voters_least_missed(p, false);
	if (victim == VOTERS_NOWHERE && p->staying > p->target) {
		victim = voters_least_missed(p, true);
		why = p->target == 1 ? "with fewer than three servers, there is only one voter"
				     : "there are more voters than needed";
	}
	if (victim == VOTERS_NOWHERE)
		return false;
	silent = voters_silent(p, p->target >= 3 ? &p->view->members[victim] : NULL);
	if (!silent)
		return voters_remove_voter(p, victim, why);
	return silent != &p->view->members[victim] &&
	       voters_wait_for_other(
		       p, silent, voters_name_of(p, &p->view->members[victim]), "can be removed");
}

/* ---- restarting ---- */

/* The highest goes first. A move is finished before the next one begins, also one to another port,
 * which shows only as a restart that is due. */
enum restart_rank {
	RESTART_NONE,
	RESTART_LEADER_TO_MOVE,
	RESTART_FOLLOWER_TO_MOVE,
	RESTART_LEADER,
	RESTART_FOLLOWER,
	RESTART_LEARNER,
	RESTART_MISPLACED_LEADER,
	RESTART_MISPLACED,
	RESTART_SILENT,
};

static enum restart_rank voters_restart_rank(
	const struct voters_picture *p, const struct voters_member *m)
{
	const struct voters_host *host = voters_host_of(p, m);

	if (!m->started || !voters_goes_on(p, m) || !host->restart || !host->active)
		return RESTART_NONE;
	if (!m->answers)
		return RESTART_SILENT;
	if (m->learner)
		return RESTART_LEARNER;
	if (voters_has_new_url(p, m) && voters_listed_at(p, host->url))
		return RESTART_NONE;
	if (voters_has_new_url(p, m))
		return m->leads ? RESTART_LEADER_TO_MOVE : RESTART_FOLLOWER_TO_MOVE;
	if (m->misplaced)
		return m->leads ? RESTART_MISPLACED_LEADER : RESTART_MISPLACED;
	return m->leads ? RESTART_LEADER : RESTART_FOLLOWER;
}

/* Another one that has not been back long enough; NULL: all are well. */
static const struct voters_member *voters_unsettled(
	const struct voters_picture *p, const struct voters_member *except)
{
	/* A learner may be silent only because it can't reach the voter where that is now. */
	bool moves = except->misplaced || voters_has_new_url(p, except);

	for (size_t i = 0; i < p->view->n_members; i++) {
		const struct voters_member *m = &p->view->members[i];

		if (m == except || (m->learner && (moves || !m->started || voters_is_gone(p, m))))
			continue;
		/* The majority that answers needs neither of two silent ones, and they must not wait for each other. */
		if (!m->answers && !except->answers)
			continue;
		if (!m->answers || !voters_is_over(p, m->answers_since, VOTERS_SETTLED))
			return m;
	}
	return NULL;
}

static bool voters_restart_one(struct voters_picture *p)
{
	const struct voters_member *m, *other;
	size_t next = VOTERS_NOWHERE;
	enum restart_rank best = RESTART_NONE;

	/* with two voters, which is only for a moment, none can be missed */
	if (p->voters % 2 == 0)
		return false;
	for (size_t i = 0; i < p->view->n_members; i++) {
		enum restart_rank rank = voters_restart_rank(p, &p->view->members[i]);

		if (rank > best) {
			best = rank;
			next = i;
		}
	}
	if (next == VOTERS_NOWHERE)
		return false;
	m = &p->view->members[next];
	other = voters_unsettled(p, m);
	if (other)
		return voters_wait_for_other(p, other, voters_name_of(p, m), "is restarted");
	other = voters_misplaced(p);
	if (other && !m->learner && voters_is_in_place(m))
		return voters_wait_for(p,
			"waiting until etcd on %s has moved before etcd on %s is restarted",
			voters_name_of(p, other), voters_name_of(p, m));
	for (size_t i = 0; i < p->view->n_members && !m->learner; i++) {
		other = &p->view->members[i];
		if (other != m && !other->learner && other->host != VOTERS_NOWHERE &&
			p->view->hosts[other->host].stops)
			return voters_wait_for(p,
				"waiting for the stop of %s to end before etcd on %s is restarted",
				voters_name_of(p, other), voters_name_of(p, m));
	}
	if (m->leads && p->voters > 1)
		return voters_hand_over(p, m, "to be restarted");
	if (m->answers && voters_has_new_url(p, m))
		return voters_list_anew(p, VOTERS_MOVE, next);
	return voters_take(p, VOTERS_RESTART, next, "restarting etcd on %s, which has %s",
		voters_name_of(p, m),
		m->misplaced ? "a new address" : "a new version or new certificates");
}

/* ---- growing ---- */

static bool voters_add_learner(struct voters_picture *p)
{
	const struct voters_member *silent = voters_silent(p, NULL);

	if (p->candidate == VOTERS_NOWHERE || (p->staying >= p->target && p->target > 1))
		return false;
	if (silent)
		return voters_wait_for_other(
			p, silent, p->view->hosts[p->candidate].name, "can be added");
	voters_take(p, VOTERS_ADD, VOTERS_NOWHERE, "adding etcd on %s as a learner",
		p->view->hosts[p->candidate].name);
	p->step->host = p->candidate;
	voters_set_url(p, p->view->hosts[p->candidate].url);
	return true;
}

static bool voters_promote(struct voters_picture *p, size_t i)
{
	const struct voters_member *m = &p->view->members[i];
	bool usable = m->answers && m->in_sync;

	/* Any loss would stop two voters, and one voter more can't make that worse: etcd itself refuses
	 * as long as the learner is behind. */
	if (p->voters == 2)
		usable = m->answers ||
			 (m->unstarted_at && !voters_is_over(p, m->unstarted_at, OPENING));
	if (!usable)
		return voters_wait_for(
			p, "waiting until etcd on %s has copied the data", voters_name_of(p, m));
	/* the learner may die in this moment; the second voter is needed at once in any case */
	if (p->voters > 1 && p->answering < voters_majority(p->voters + 1))
		return voters_wait_for_other(
			p, voters_silent(p, NULL), voters_name_of(p, m), "becomes a voter");
	if (p->voters == 1 && !voters_is_over(p, m->answers_since, VOTERS_SETTLED))
		return voters_wait_for(p,
			"waiting until etcd on %s has been connected for %d seconds",
			voters_name_of(p, m), (int)(VOTERS_SETTLED / USEC_PER_SEC));
	return voters_take(
		p, VOTERS_PROMOTE, i, "promoting etcd on %s to voter", voters_name_of(p, m));
}

static bool voters_grow(struct voters_picture *p)
{
	for (size_t i = 0; i < p->view->n_members; i++)
		if (p->view->members[i].learner)
			return p->staying < p->target && voters_promote(p, i);
	return voters_add_learner(p);
}

/* ---- deciding ---- */

static void voters_sooner(struct voters_picture *p, usec_t at)
{
	if (at > p->view->now)
		p->step->again = usec_min(p->step->again, at);
}

/* When time alone changes the decision. */
static void voters_set_alarm(struct voters_picture *p)
{
	for (size_t i = 0; i < p->view->n_members; i++) {
		const struct voters_member *m = &p->view->members[i];

		if (m->answers)
			voters_sooner(p, usec_add(m->answers_since, VOTERS_SETTLED));
		if (!m->answers || !m->in_sync)
			voters_sooner(p, usec_add(m->well_at, m->learner ? VOTERS_LEARNER_LIMIT
									 : p->view->replace_after));
		if (p->voters == 2 || (m->learner && !m->in_sync && !voters_is_gone(p, m)))
			voters_sooner(p, usec_add(p->view->now, p->voters == 2 ? HURRY : PAUSE));
	}
	for (size_t i = 0; i < p->view->n_hosts; i++)
		if (p->view->hosts[i].failed_at)
			voters_sooner(p, usec_add(p->view->hosts[i].failed_at, VOTERS_RETRY));
}

/* A server that could make the collective safer, if only its etcd got ready. */
static const struct voters_host *voters_find_failed(const struct voters_picture *p)
{
	for (size_t i = 0; i < p->view->n_hosts; i++) {
		const struct voters_host *host = &p->view->hosts[i];

		if (p->target < 3 && host->failed_at && host->active && host->able)
			return host;
	}
	return NULL;
}

static void voters_rest(struct voters_picture *p)
{
	const struct voters_host *failed = voters_find_failed(p);
	const struct voters_member *misplaced = voters_misplaced(p);
	const struct voters_member *silent = NULL;

	for (size_t i = 0; i < p->view->n_members && !silent; i++)
		if (!p->view->members[i].answers)
			silent = &p->view->members[i];
	if (silent && silent->unstarted_at && !voters_is_over(p, silent->unstarted_at, OPENING))
		voters_wait_for(
			p, "waiting until etcd on %s has started", voters_name_of(p, silent));
	else if (silent)
		voters_wait_for(p, "etcd on %s does not answer; the others continue%s",
			voters_name_of(p, silent), voters_remedy(p, silent));
	else if (misplaced)
		voters_wait_for(p, "waiting until etcd on %s listens at %s",
			voters_name_of(p, misplaced), misplaced->url);
	else if (!p->staying)
		voters_wait_for(
			p, "the voter has to be replaced, but no other server can run etcd");
	else if (failed)
		voters_wait_for(p,
			"etcd on %s did not become ready: see its log there. It is retried after "
			"%d hours, or when another member leads (`collective resign`)",
			failed->name, (int)(VOTERS_RETRY / USEC_PER_SEC / 3600));
	else if (p->target > 1)
		voters_wait_for(p, "complete: %zu voters", p->voters);
	else if (p->servers > 1)
		voters_wait_for(p,
			"one voter and one learner; with a third server (`collective invite`) "
			"the collective survives the loss of any one");
	else
		voters_wait_for(p,
			"one voter; with two more servers (`collective invite`) the collective "
			"survives the loss of any one");
}

/* What no rule may break, whichever has chosen the step. */
static void voters_assert_safe(const struct voters_picture *p)
{
	const struct voters_step *step = p->step;
	const struct voters_member *m =
		step->member == VOTERS_NOWHERE ? NULL : &p->view->members[step->member];

	if (step->kind == VOTERS_NOTHING)
		return;
	assert(p->answering >= voters_majority(p->voters));
	/* A change is made durable before the next one begins. */
	assert(p->view->unwritten == (step->kind == VOTERS_WRITE));
	/* A server begins as a learner, and etcd takes only one at a time. */
	if (step->kind == VOTERS_ADD)
		assert(!p->has_learner && p->answering == p->voters);
	if (step->kind == VOTERS_PROMOTE)
		assert(m && m->learner);
	/* The last voter has the only copy of the data, and the leader hands over first. */
	if (step->kind == VOTERS_REMOVE)
		assert(m && (m->learner || (p->voters > 1 && !m->leads)));
	if (step->kind == VOTERS_HAND_OVER)
		assert(m && !m->learner && m->answers && m->in_sync);
}

void voters_decide(const struct voters_view *view, struct voters_step *ret)
{
	struct voters_picture p = {.view = view, .step = ret, .candidate = VOTERS_NOWHERE};

	*ret = (struct voters_step){
		.member = VOTERS_NOWHERE, .host = VOTERS_NOWHERE, .again = USEC_NEVER};
	voters_look(&p);
	if (voters_has_no_majority(&p) || voters_has_no_leader(&p) || voters_keep_last_change(&p) ||
		voters_correct_address(&p) || voters_free_address(&p) ||
		voters_remove_faulty_voter(&p) || voters_remove_faulty_learner(&p) ||
		voters_restart_one(&p) || voters_remove_surplus_voter(&p) || voters_grow(&p)) {
		voters_assert_safe(&p);
		return;
	}
	voters_set_alarm(&p);
	voters_rest(&p);
}
