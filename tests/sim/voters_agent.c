/* The collective's leader, which takes the steps, and each server's agent, which runs its etcd. */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/voters_world.h"

#define LEASE VSIM_SEC(6)
/* After this time a server replaces an address that it lacks. */
#define MISSING VSIM_SEC(20)

/* How often the leader looks without a reason. */
static usec_t poll_after(const struct vsim *w)
{
	return w->calm ? VSIM_SEC(60) : VSIM_SEC(10);
}

bool vsim_active(const struct vsim *w, int server)
{
	const struct vsim_server *s = &w->servers[server];

	return s->member && ((s->power && s->agent) || w->now < s->active_until);
}

bool vsim_wants_restart(const struct vsim_server *s)
{
	return s->runs && (s->upgraded || s->listens != s->address);
}

static void put_url(char url[VOTERS_URL_MAX], unsigned place)
{
	snprintf(url, VOTERS_URL_MAX, "https://%u:%u", place / VSIM_PLACE(1, 0),
		place % VSIM_PLACE(1, 0));
}

static unsigned place_of(const char *url)
{
	char *colon;
	unsigned long host = strtoul(url + strlen("https://"), &colon, 10);

	return VSIM_PLACE(host, strtoul(colon + 1, NULL, 10));
}

void vsim_stop_etcd(struct vsim *w, int server)
{
	w->servers[server].runs = false;
	w->servers[server].wake = usec_min(w->servers[server].wake, w->now + VSIM_MS(500));
}

void vsim_wake_all(struct vsim *w)
{
	for (int i = 0; i < VSIM_SERVERS; i++)
		w->servers[i].wake = usec_min(
			w->servers[i].wake, w->now + vsim_between(w, VSIM_MS(10), VSIM_MS(300)));
}

void vsim_depose(struct vsim *w)
{
	if (w->lead.server < 0)
		return;
	w->lead.server = -1;
	w->lead.next = w->now + vsim_between(w, VSIM_MS(100), VSIM_SEC(8));
	/* its last request may have left already */
	w->lead.sent.busy = w->lead.sent.busy && vsim_chance(w, 50);
}

void vsim_stop_agent(struct vsim *w, int server, usec_t duration)
{
	struct vsim_server *s = &w->servers[server];

	if (s->agent && s->power)
		s->active_until = w->now + LEASE;
	s->agent = false;
	s->agent_at = usec_add(w->now, duration);
	if (w->lead.server == server)
		vsim_depose(w);
}

/* ---- the leader's view ---- */

struct look {
	struct voters_host hosts[VSIM_SERVERS];
	struct voters_member members[VSIM_LISTED];
	int server_of[VSIM_SERVERS]; /* of each host */
	struct voters_view view;
};

static void add_host(struct vsim *w, struct look *l, int i)
{
	const struct vsim_server *s = &w->servers[i];
	struct voters_host *host = &l->hosts[l->view.n_hosts];

	*host = (struct voters_host){
		.name = {(char)('a' + i)},
		.active = vsim_active(w, i) || w->world->mutation == VSIM_ALL_READY,
		.able = s->able,
		.lost = s->lost,
		.restart = vsim_wants_restart(s),
		.failed_at = w->lead.failed_at[i],
	};
	put_url(host->url, s->published);
	if (w->world->mutation == VSIM_LOST_AGAIN && s->lost)
		for (size_t n = 0; n < w->list.n; n++)
			if (w->list.at[n].server == i)
				host->lost = w->list.at[n].id;
	l->server_of[l->view.n_hosts++] = i;
}

/* A started member is known by its name, another one by its address. */
static size_t host_of(const struct vsim *w, const struct look *l, const struct vsim_entry *e)
{
	for (size_t i = 0; i < l->view.n_hosts; i++)
		if (l->server_of[i] == e->server &&
			(e->started || w->servers[e->server].published == e->address))
			return i;
	return VOTERS_NOWHERE;
}

static struct vsim_seen *remember(struct vsim *w, uint64_t id)
{
	struct vsim_seen *free_one = NULL;

	for (size_t i = 0; i < VSIM_LISTED; i++) {
		struct vsim_seen *seen = &w->lead.seen[i];

		if (seen->id == id)
			return seen;
		if (!vsim_find(&w->list, seen->id))
			free_one = seen;
	}
	*free_one = (struct vsim_seen){.id = id, .well_at = w->now};
	return free_one;
}

static void add_member(struct vsim *w, struct look *l, const struct vsim_entry *e)
{
	const struct vsim_server *s = &w->servers[e->server];
	struct vsim_seen *seen = remember(w, e->id);
	bool answers = vsim_serves(w, e) && s->opens <= w->now;
	bool in_sync = answers && s->index >= w->index - w->index / 20;
	bool misplaced = !vsim_is_in_place(w, e);

	if (w->world->mutation == VSIM_ALL_IN_PLACE)
		misplaced = false;
	if (w->world->mutation == VSIM_MOVE_AT_ONCE && s->published != e->address)
		misplaced = true;
	if ((e->learner && w->world->mutation == VSIM_LEARNERS_LIVE) ||
		(!e->learner && w->world->mutation == VSIM_VOTERS_LIVE))
		answers = in_sync = true;
	if (answers && !seen->answers)
		seen->answers_since = w->now;
	if (in_sync)
		w->lead.failed_at[e->server] = 0;
	if (in_sync || (answers && s->index > seen->index))
		seen->well_at = w->now;
	if (!e->started)
		seen->unstarted_at = w->now;
	seen->answers = answers;
	seen->index = s->index;
	l->members[l->view.n_members] = (struct voters_member){
		.id = e->id,
		.host = host_of(w, l, e),
		.learner = e->learner,
		.started = e->started,
		.leads = e->server == w->leads && !e->learner,
		.answers = answers,
		.in_sync = in_sync,
		.misplaced = answers && misplaced,
		.answers_since = seen->answers_since,
		.unstarted_at = seen->unstarted_at,
		.well_at = w->world->mutation == VSIM_HASTY ? 0 : seen->well_at,
	};
	put_url(l->members[l->view.n_members++].url, e->address);
}

static void lead(struct vsim *w)
{
	struct look l = {.view = {.now = w->now,
				 .wanted = w->wanted,
				 .replace_after = VSIM_REPLACE_AFTER,
				 .hosts = l.hosts,
				 .members = l.members,
				 .unwritten = vsim_differ(&w->list, &w->written)}};
	struct vsim_request *sent = &w->lead.sent;
	struct voters_step step;

	for (int i = 0; i < VSIM_SERVERS; i++)
		if (w->servers[i].member)
			add_host(w, &l, i);
	for (size_t i = 0; i < w->list.n; i++)
		add_member(w, &l, &w->list.at[i]);
	if (w->world->mutation == VSIM_NO_WRITE)
		l.view.unwritten = false;
	voters_decide(&l.view, &step);
	w->lead.wake = usec_min(step.again, w->now + poll_after(w));
	vsim_trace(w, "%c: %s", 'a' + w->lead.server, step.reason);
	if (step.kind == VOTERS_NOTHING)
		return;
	if (w->world->mutation == VSIM_NO_PARKING && strstr(step.reason, "parking"))
		return;
	w->steps++;
	*sent = (struct vsim_request){
		.kind = step.kind,
		.due = w->now + vsim_between(w, VSIM_MS(1), VSIM_MS(50)),
		.again = step.again,
		.failed = step.failed,
		.busy = true,
	};
	if (step.member != VOTERS_NOWHERE) {
		sent->id = l.members[step.member].id;
		sent->server = vsim_find(&w->list, sent->id)->server;
	} else if (step.host != VOTERS_NOWHERE) {
		sent->server = l.server_of[step.host];
	}
	if (*step.url)
		sent->address = place_of(step.url);
}

/* ---- its steps ---- */

static void restart(struct vsim *w, const struct vsim_request *r)
{
	struct vsim_server *s = &w->servers[r->server];

	if (!vsim_wants_restart(s) || !s->agent || !s->power)
		return;
	vsim_check_change(w, r, &w->list);
	s->ordered = true;
	vsim_stop_etcd(w, r->server);
	if (vsim_chance(w, 5))
		vsim_stop_agent(w, r->server, VSIM_SEC(60));
}

static void carry_out(struct vsim *w)
{
	struct vsim_request r = w->lead.sent;
	struct vsim_list before = w->list;
	enum vsim_answer answer = VSIM_OK;

	w->lead.sent.busy = false;
	vsim_strike(w, &r);
	if (r.kind == VOTERS_RESTART)
		restart(w, &r);
	else
		answer = vsim_ask(w, &r);
	if (answer == VSIM_OK && r.kind != VOTERS_RESTART)
		vsim_check_change(w, &r, &before);
	if (answer == VSIM_OK && r.kind == VOTERS_WRITE)
		vsim_wake_all(w);
	if (answer == VSIM_OK && r.failed && w->world->mutation != VSIM_NO_MEMORY)
		w->lead.failed_at[r.server] = w->now;
	w->lead.wake = answer == VSIM_OK	? w->now + VSIM_MS(1)
		       : answer == VSIM_REFUSED ? usec_max(r.again, w->now + VSIM_MS(1))
						: w->now + VSIM_SEC(5);
}

/* ---- each server ---- */

static void start_etcd(struct vsim *w, int i, uint64_t id, bool empty)
{
	struct vsim_server *s = &w->servers[i];
	const struct vsim_entry *e = vsim_find(&w->list, id);

	if (empty && w->begun[id]) {
		if (e && !e->learner)
			vsim_fail(w, "%c starts without data as a voter that had some", 'a' + i);
		return;
	}
	if (empty && s->broken)
		return;
	if (empty)
		s->index = 0;
	s->data = id;
	s->runs = true;
	s->upgraded = false;
	/* Voters that all start at new addresses need a rescue, which is not simulated. */
	if (empty || s->ordered || (e && e->address == s->address) || vsim_may_leave(w, 1u << i))
		s->listens = s->address;
	s->ordered = false;
	s->connected = w->now + vsim_between(w, VSIM_MS(200), VSIM_MS(700));
	s->copied = s->connected +
		    (empty ? vsim_between(w, VSIM_MS(50), VSIM_SEC(vsim_chance(w, 10) ? 20 : 2))
			   : VSIM_MS(100));
	s->opens = s->connected + (empty && vsim_chance(w, 30) ? VSIM_MS(7500) : VSIM_MS(200));
}

static void leave(struct vsim *w, int i)
{
	struct vsim_server *s = &w->servers[i];
	const struct vsim_entry *e = vsim_find(&w->list, s->data);

	if (e && !e->learner && w->begun[s->data])
		vsim_fail(w, "%c sets the data of a voter aside", 'a' + i);
	s->runs = false;
	s->data = 0;
	if (vsim_chance(w, 5))
		vsim_stop_agent(w, i, VSIM_SEC(3));
	else
		s->noted = 0;
}

/* Without the address at which it listens, etcd is restarted at a substitute, and no leader is asked. */
static void take_substitute(struct vsim *w, int i)
{
	struct vsim_server *s = &w->servers[i];

	vsim_trace(w, "%c takes a substitute address", 'a' + i);
	s->vanished_at = 0;
	s->home = s->listens;
	s->address = s->listens = vsim_new_place(w);
	vsim_stop_etcd(w, i);
}

static void run_own(struct vsim *w, int i)
{
	static const char *const names[] = {[VOTERS_OWN_RUN] = "run",
		[VOTERS_OWN_JOIN] = "join",
		[VOTERS_OWN_LEAVE] = "leave",
		[VOTERS_OWN_LOST] = "be replaced"};
	struct vsim_server *s = &w->servers[i];
	struct voters_member members[VSIM_LISTED];
	char url[VOTERS_URL_MAX];
	struct voters_own_view view = {
		.members = members,
		.current = w->leads >= 0 && vsim_has_quorum(w),
		.url = url,
		.id = s->noted,
		.data = s->data,
		.running = s->runs,
	};
	size_t member;
	enum voters_own own;

	if (view.current)
		s->copy = w->world->mutation == VSIM_NO_WRITE ? w->list : w->written;
	if (w->world->mutation == VSIM_OLD_LIST)
		view.current = true;
	for (view.n_members = 0; view.n_members < s->copy.n; view.n_members++) {
		const struct vsim_entry *e = &s->copy.at[view.n_members];

		members[view.n_members] = (struct voters_member){
			.id = e->id, .learner = e->learner, .started = e->started};
		put_url(members[view.n_members].url, e->address);
	}
	put_url(url, s->address);
	own = voters_decide_own(&view, &member);
	if (own == VOTERS_OWN_LOST && w->world->mutation == VSIM_EMPTY_START)
		own = VOTERS_OWN_JOIN;
	if (own != VOTERS_OWN_KEEP)
		vsim_trace(w, "%c: its etcd has to %s", 'a' + i, names[own]);
	s->wake = w->now + 2 * poll_after(w);
	if (own == VOTERS_OWN_RUN) {
		start_etcd(w, i, s->data, false);
	} else if (own == VOTERS_OWN_LEAVE) {
		leave(w, i);
		s->wake = w->now + VSIM_MS(5);
	} else if (own == VOTERS_OWN_LOST) {
		s->lost = members[member].id;
	} else if (own == VOTERS_OWN_JOIN) {
		s->noted = members[member].id;
		if (vsim_chance(w, 5))
			vsim_stop_agent(w, i, VSIM_SEC(3));
		else
			start_etcd(w, i, s->noted, true);
	}
}

/* ---- time ---- */

static void elect_lead(struct vsim *w)
{
	int i = (int)prng_below(&w->prng, VSIM_SERVERS);

	w->lead.next = w->now + VSIM_MS(200);
	if (w->leads < 0 || !vsim_active(w, i) || !w->servers[i].power || !w->servers[i].agent)
		return;
	w->lead =
		(struct vsim_lead){.server = i, .wake = w->now + VSIM_MS(1), .sent = w->lead.sent};
	vsim_trace(w, "%c leads the collective", 'a' + i);
}

static void switch_on(struct vsim *w, int i)
{
	struct vsim_server *s = &w->servers[i];

	if (!s->power && s->power_at <= w->now) {
		vsim_trace(w, "%c has power", 'a' + i);
		s->power = true;
	}
	if (s->power && !s->agent && s->agent_at <= w->now) {
		s->agent = true;
		s->wake = w->now;
		/* The leader has decided on its present step without this server. */
		if (w->lead.sent.busy)
			w->disturbed = w->now;
	}
}

void vsim_agents(struct vsim *w)
{
	for (int i = 0; i < VSIM_SERVERS; i++) {
		struct vsim_server *s = &w->servers[i];

		switch_on(w, i);
		if (s->power && s->agent && s->vanished_at && s->vanished_at + MISSING <= w->now)
			take_substitute(w, i);
		if (s->power && s->agent && w->leads >= 0)
			s->published = s->address;
		if (s->power && s->agent && s->wake <= w->now)
			run_own(w, i);
	}
	if (w->lead.sent.busy && w->lead.sent.due <= w->now)
		carry_out(w);
	if (w->lead.server < 0 && w->lead.next <= w->now)
		elect_lead(w);
	else if (w->lead.server >= 0 && !w->lead.sent.busy && w->lead.wake <= w->now)
		lead(w);
}

static void sooner(const struct vsim *w, usec_t *next, usec_t at)
{
	if (at > w->now)
		*next = usec_min(*next, at);
}

usec_t vsim_next(const struct vsim *w)
{
	usec_t next = w->now + poll_after(w);

	for (int i = 0; i < VSIM_SERVERS; i++) {
		const struct vsim_server *s = &w->servers[i];

		sooner(w, &next, s->power ? s->wake : s->power_at);
		sooner(w, &next, s->agent_at);
		sooner(w, &next, s->vanished_at ? s->vanished_at + MISSING : 0);
		sooner(w, &next, s->connected);
		sooner(w, &next, s->copied);
		sooner(w, &next, s->opens);
	}
	sooner(w, &next, w->election);
	sooner(w, &next, w->lead.sent.busy ? w->lead.sent.due : 0);
	sooner(w, &next, w->lead.server < 0 ? w->lead.next : w->lead.wake);
	return next;
}
