/* What must hold for each change, all the time, and in the end. */
#include "config.h"

#include "tests/sim/voters_world.h"

/* Each voter may be parked, and be listed at an outdated address and then at its present one. */
#define RELISTINGS_MAX (3 * VSIM_SERVERS)

/* The leader sees a death only when it looks, and its request takes a moment. */
static bool lived(const struct vsim *w, const struct vsim_entry *e, usec_t ago)
{
	return vsim_serves(w, e) || w->servers[e->server].served >= w->now - ago;
}

static size_t living(const struct vsim *w, const struct vsim_list *list, uint64_t except)
{
	size_t n = 0;

	for (size_t i = 0; i < list->n; i++)
		n += !list->at[i].learner && list->at[i].id != except &&
		     lived(w, &list->at[i], VSIM_MS(200));
	return n;
}

static size_t table(size_t servers, unsigned wanted)
{
	return servers >= 5 && wanted >= 5 ? 5 : servers >= 3 ? 3 : 1;
}

/* A server that can run etcd, as far as the leader may know. */
static bool is_fit(const struct vsim *w, int i)
{
	const struct vsim_server *s = &w->servers[i];

	return s->member && s->able && !s->broken && s->power && s->agent && !w->lead.failed_at[i];
}

static size_t count_fit(const struct vsim *w)
{
	size_t n = 0;

	for (int i = 0; i < VSIM_SERVERS; i++)
		n += is_fit(w, i);
	return n;
}

static bool is_listed(const struct vsim_list *list, int server)
{
	for (size_t i = 0; i < list->n; i++)
		if (list->at[i].server == server)
			return true;
	return false;
}

/* ---- single changes ---- */

static void check_promotion(
	struct vsim *w, const struct vsim_entry *e, const struct vsim_list *before)
{
	size_t voters = vsim_voters(before);
	bool third = false, alone = true;

	if (!lived(w, e, VSIM_SEC(12)))
		vsim_fail(w, "%c was promoted although it is dead", 'a' + e->server);
	if (voters > 1 && living(w, before, 0) <= (voters + 1) / 2)
		vsim_fail(w, "%c became a voter that must not die", 'a' + e->server);
	for (int i = 0; i < VSIM_SERVERS; i++)
		third |= !is_listed(before, i) &&
			 (vsim_active(w, i) || w->servers[i].active_until > w->now - VSIM_SEC(1));
	for (size_t i = 0; i < before->n; i++)
		alone &= before->at[i].learner || !w->servers[before->at[i].server].member ||
			 !w->servers[before->at[i].server].able;
	if (voters == 1 && !third && !alone)
		vsim_fail(w, "%c became the second voter without a third", 'a' + e->server);
}

static void check_removal(
	struct vsim *w, const struct vsim_entry *e, const struct vsim_list *before)
{
	const struct vsim_server *s = &w->servers[e->server];
	size_t voters = vsim_voters(before), others = living(w, before, e->id);

	if (e->learner)
		return;
	if (others <= (voters - 1) / 2)
		vsim_fail(w, "the removal of %c has cost the majority", 'a' + e->server);
	if (voters > 2 && others <= voters / 2)
		vsim_fail(w, "%c had to live until it was removed", 'a' + e->server);
	/* the leader may not know yet of a server that has just come */
	if (w->disturbed < w->now - VSIM_MS(200) && s->member && s->able && s->lost != e->id &&
		voters <= table(count_fit(w), w->wanted) &&
		s->steady > w->now - VSIM_REPLACE_AFTER + VSIM_SEC(15))
		vsim_fail(w, "%c was replaced too early", 'a' + e->server);
}

/* Counts the voters but `except` that serve and, as `in_place` says, do or do not listen where they are listed. */
static size_t count_others(
	const struct vsim *w, const struct vsim_list *list, uint64_t except, bool in_place)
{
	size_t n = 0;

	for (size_t i = 0; i < list->n; i++) {
		const struct vsim_entry *e = &list->at[i];

		n += !e->learner && e->id != except && lived(w, e, VSIM_MS(200)) &&
		     vsim_is_in_place(w, e) == in_place;
	}
	return n;
}

static void check_places(struct vsim *w, const struct vsim_request *r, const struct vsim_entry *e,
	const struct vsim_list *before)
{
	bool relisted = r->kind == VOTERS_UPDATE || r->kind == VOTERS_MOVE;
	bool interrupted = r->kind == VOTERS_RESTART || r->kind == VOTERS_REMOVE;
	size_t misplaced = count_others(w, before, e->id, false);

	w->relistings += relisted;
	if (w->relistings > RELISTINGS_MAX)
		vsim_fail(w, "the URL of %c is changed again and again", 'a' + e->server);
	if (relisted && !vsim_has_quorum(w))
		vsim_fail(w, "the new URL of %c has cost the quorum", 'a' + e->server);
	/* The leader may not know yet of an etcd that has just started, or of an address that has just changed. */
	if (e->learner || !vsim_is_in_place(w, e) || w->servers[e->server].steady < w->now ||
		w->readdressed > w->now - VSIM_MS(200))
		return;
	if (relisted && misplaced)
		vsim_fail(w, "%c began to move while another voter was misplaced", 'a' + e->server);
	if (relisted && living(w, before, e->id) < vsim_voters(before) - 1)
		vsim_fail(w, "%c began to move while another voter was down", 'a' + e->server);
	if (interrupted && misplaced > 1 && !count_others(w, before, e->id, true))
		vsim_fail(w, "without %c the voters do not reach each other", 'a' + e->server);
}

static void check_restart(
	struct vsim *w, const struct vsim_entry *e, const struct vsim_list *before)
{
	size_t voters = vsim_voters(before), others = living(w, before, e->id);

	if (others <= voters / 2)
		vsim_fail(
			w, "%c was restarted although the others had no majority", 'a' + e->server);
	if (others < voters - 1 && lived(w, e, 0))
		vsim_fail(w, "%c was restarted while another voter was down", 'a' + e->server);
}

void vsim_check_change(struct vsim *w, const struct vsim_request *r, const struct vsim_list *before)
{
	struct vsim_list list = *before;
	const struct vsim_entry *e = vsim_find(&list, r->id);
	size_t voters = vsim_voters(before);

	if (!e)
		return;
	check_places(w, r, e, before);
	if (r->kind == VOTERS_PROMOTE)
		check_promotion(w, e, before);
	else if (r->kind == VOTERS_REMOVE)
		check_removal(w, e, before);
	else if ((r->kind == VOTERS_UPDATE || r->kind == VOTERS_MOVE) && e->learner)
		vsim_fail(w, "etcd forgets that %c is a learner", 'a' + e->server);
	else if (r->kind == VOTERS_RESTART && !e->learner && voters > 1)
		check_restart(w, e, before);
}

/* ---- time ---- */

static bool is_disturbed(const struct vsim *w)
{
	if (w->lead.server < 0 || w->leads < 0)
		return true;
	for (size_t i = 0; i < w->list.n; i++)
		if (!w->list.at[i].learner && !vsim_serves(w, &w->list.at[i]))
			return true;
	return false;
}

/* Two voters are left behind at once, except for a minute with each server that is broken. */
void vsim_check_time(struct vsim *w)
{
	usec_t limit = VSIM_SEC(45);

	if (is_disturbed(w))
		w->disturbed = w->now;
	if (vsim_voters(&w->list) != 2) {
		w->two_since = w->now;
		return;
	}
	for (int i = 0; i < VSIM_SERVERS; i++)
		if (w->servers[i].broken)
			limit += VSIM_SEC(65);
	if (w->now - usec_max(w->two_since, w->disturbed) > limit)
		vsim_fail(w, "two voters for %d seconds",
			(int)((w->now - w->two_since) / USEC_PER_SEC));
}

/* ---- the end ---- */

static const char *fault_of(const struct vsim *w, const struct vsim_entry *e)
{
	const struct vsim_server *s = &w->servers[e->server];

	return !s->member		  ? "a server that was deleted is listed"
	       : !s->able		  ? "a server that is not able is listed"
	       : vsim_wants_restart(s)	  ? "a restart is not done"
	       : s->address != e->address ? "an address is wrong"
	       : e->learner && s->broken  ? NULL
	       : !vsim_is_in_place(w, e)  ? "a member is not listed where it listens"
	       : !vsim_serves(w, e)	  ? "a member does not run"
	       : s->index != w->index	  ? "a member is behind"
					  : NULL;
}

const char *vsim_missing(const struct vsim *w)
{
	size_t servers = 0, learners = 0, voters = vsim_voters(&w->list);

	for (int i = 0; i < VSIM_SERVERS; i++) {
		const struct vsim_server *s = &w->servers[i];

		servers += s->member && s->able && s->power && (!s->broken || s->runs);
	}
	for (size_t i = 0; i < w->list.n; i++) {
		if (fault_of(w, &w->list.at[i]))
			return fault_of(w, &w->list.at[i]);
		learners += w->list.at[i].learner && vsim_serves(w, &w->list.at[i]);
	}
	return w->leads < 0			     ? "etcd has no leader"
	       : w->unwritten			     ? "no write has followed"
	       : voters != table(servers, w->wanted) ? "the number of voters is wrong"
	       : learners != (servers == 2)	     ? "the number of learners is wrong"
						     : NULL;
}
