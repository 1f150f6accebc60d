/*
 * What happens to servers. Everything is allowed but what no etcd survives: the data of so many
 * voters that the others are no majority, or the addresses of all voters.
 */
#include "config.h"

#include "tests/sim/voters_world.h"

/* ---- what may be lost for good ---- */

static bool would_survive(const struct vsim *w, const struct vsim_list *list, int server)
{
	size_t intact = 0;

	for (size_t i = 0; i < list->n; i++) {
		const struct vsim_entry *e = &list->at[i];
		const struct vsim_server *s = &w->servers[e->server];

		intact += !e->learner && e->server != server && s->data == e->id &&
			  s->power_at != USEC_NEVER;
	}
	return intact > vsim_voters(list) / 2;
}

/* A voter outside this set of bits stays where the list has it, so that the others find it. */
static bool has_anchor(const struct vsim *w, const struct vsim_list *list, unsigned servers)
{
	for (size_t i = 0; i < list->n; i++) {
		const struct vsim_entry *e = &list->at[i];
		const struct vsim_server *s = &w->servers[e->server];

		if (e->learner || s->data != e->id || s->power_at == USEC_NEVER)
			continue;
		if (vsim_voters(list) == 1)
			return true;
		if (!(servers & (1u << e->server)) && vsim_is_in_place(w, e) && !s->ordered)
			return true;
	}
	return false;
}

bool vsim_may_leave(const struct vsim *w, unsigned servers)
{
	if (w->late.kind)
		servers |= 1u << w->late.server;
	if (w->lead.sent.busy && w->lead.sent.kind != VOTERS_WRITE)
		servers |= 1u << w->lead.sent.server;
	return has_anchor(w, &w->list, servers) &&
	       (!w->unwritten || has_anchor(w, &w->written, servers));
}

/* Also if the last change is undone, or the present one is made. */
static bool can_spare(const struct vsim *w, int server)
{
	struct vsim_list next = w->list;
	struct vsim_entry *e = vsim_find(&next, w->lead.sent.id);

	if (w->late.kind || (w->lead.sent.busy && w->lead.sent.kind == VOTERS_REMOVE))
		return false;
	if (!vsim_may_leave(w, 1u << server))
		return false;
	if (w->lead.sent.busy && w->lead.sent.kind == VOTERS_PROMOTE && e)
		e->learner = false;
	return would_survive(w, &w->list, server) && would_survive(w, &next, server) &&
	       (!w->unwritten || would_survive(w, &w->written, server));
}

/* ---- faults ---- */

void vsim_power_off(struct vsim *w, int i, usec_t duration)
{
	struct vsim_server *s = &w->servers[i];

	if (!s->power)
		return;
	vsim_stop_agent(w, i, duration);
	vsim_stop_etcd(w, i);
	s->power = false;
	/* files of the agent may come from a backup, of any age */
	if (vsim_chance(w, 20))
		s->copy = s->backup;
	else if (vsim_chance(w, 20))
		s->backup = s->copy;
	s->power_at = usec_add(w->now, duration);
	w->disturbed = w->now;
	for (size_t n = 0; n < w->list.n; n++)
		if (w->servers[w->list.at[n].server].power)
			return;
	vsim_forget(w);
}

static void power_cut(struct vsim *w)
{
	for (int i = 0; i < VSIM_SERVERS; i++)
		vsim_power_off(w, i, vsim_between(w, VSIM_SEC(5), VSIM_SEC(300)));
}

static void lose_data(struct vsim *w, int i)
{
	struct vsim_server *s = &w->servers[i];

	if (!can_spare(w, i) || !s->data)
		return;
	vsim_trace(w, "%c loses its data", 'a' + i);
	vsim_power_off(w, i, vsim_between(w, VSIM_SEC(5), VSIM_SEC(200)));
	s->data = 0;
	if (vsim_chance(w, 50))
		s->noted = 0;
}

/* ---- addresses ---- */

/* The server keeps its former address, too, so its etcd goes on there until it is restarted. */
static void want_another_address(struct vsim *w, int i)
{
	struct vsim_server *s = &w->servers[i];

	vsim_trace(w, "%c wants another address", 'a' + i);
	s->home = s->address;
	s->address = vsim_new_place(w);
}

static void lose_address(struct vsim *w, int i)
{
	if (w->servers[i].vanished_at || !vsim_may_leave(w, 1u << i))
		return;
	vsim_trace(w, "%c loses its address", 'a' + i);
	w->servers[i].vanished_at = w->now;
}

static void regain_address(struct vsim *w, int i)
{
	struct vsim_server *s = &w->servers[i];

	vsim_trace(w, "%c has its former address again", 'a' + i);
	if (s->vanished_at) {
		s->vanished_at = 0;
		s->connected = w->now + VSIM_MS(200);
	} else if (s->home) {
		s->address = s->home;
		s->home = 0;
	}
}

static void boot_at(struct vsim *w, int i, unsigned place)
{
	struct vsim_server *s = &w->servers[i];

	vsim_trace(w, "%c boots with another address", 'a' + i);
	vsim_power_off(w, i, vsim_between(w, VSIM_SEC(5), VSIM_SEC(60)));
	s->address = s->listens = place;
	s->home = 0;
	s->vanished_at = 0;
}

/* Each of n servers boots with the address of the next one. One alone gets a new address. */
static void rotate_addresses(struct vsim *w, int first, int n)
{
	unsigned servers = 0, places[VSIM_SERVERS];

	for (int k = 0; k < n; k++) {
		servers |= 1u << (first + k) % VSIM_SERVERS;
		places[k] = w->servers[(first + k) % VSIM_SERVERS].listens;
	}
	if (n == 1)
		places[0] = vsim_new_place(w);
	if (!vsim_may_leave(w, servers))
		return;
	for (int k = 0; k < n; k++)
		boot_at(w, (first + k) % VSIM_SERVERS, places[(k + 1) % n]);
}

static void change_addresses(struct vsim *w, int i)
{
	uint64_t kind = prng_below(&w->prng, 10);

	w->readdressed = w->now;
	w->relistings = 0;
	if (kind == 0) {
		want_another_address(w, i);
	} else if (kind == 1) {
		for (int k = 0; k < VSIM_SERVERS; k++)
			want_another_address(w, k);
	} else if (kind < 4) {
		lose_address(w, i);
	} else if (kind < 6) {
		for (int k = 0; k <= i; k++)
			regain_address(w, k);
	} else {
		rotate_addresses(w, i, 1 + (int)prng_below(&w->prng, 3));
	}
}

/* ---- the collective ---- */

static int count_members(const struct vsim *w)
{
	int n = 0;

	for (int i = 0; i < VSIM_SERVERS; i++)
		n += w->servers[i].member && w->servers[i].power_at != USEC_NEVER;
	return n;
}

static void enlist(struct vsim *w, int i)
{
	struct vsim_server *s = &w->servers[i];

	if (s->member || s->power_at == USEC_NEVER || (s->data && !can_spare(w, i)))
		return;
	vsim_trace(w, "%c joins the collective", 'a' + i);
	vsim_stop_etcd(w, i);
	*s = (struct vsim_server){.member = true,
		.power = true,
		.agent = true,
		.able = true,
		.address = s->address,
		.listens = s->address,
		.published = s->address,
		.wake = w->now};
}

static void expel(struct vsim *w, int i)
{
	struct vsim_server *s = &w->servers[i];

	if (!s->member || count_members(w) < 2)
		return;
	vsim_trace(w, "%c is deleted from the collective", 'a' + i);
	s->member = false;
	s->active_until = 0;
	if (w->lead.server == i)
		vsim_depose(w);
	if (vsim_chance(w, 50) && can_spare(w, i))
		vsim_power_off(w, i, VSIM_SEC(3000));
}

static void lose_server(struct vsim *w, int i)
{
	if (count_members(w) < 3 || !can_spare(w, i))
		return;
	vsim_trace(w, "%c is lost for good", 'a' + i);
	vsim_power_off(w, i, USEC_NEVER);
	w->servers[i].power_at = USEC_NEVER;
}

static void upgrade(struct vsim *w)
{
	for (int i = 0; i < VSIM_SERVERS; i++)
		w->servers[i].upgraded = w->servers[i].runs;
}

void vsim_fault(struct vsim *w)
{
	int i = (int)prng_below(&w->prng, VSIM_SERVERS);
	struct vsim_server *s = &w->servers[i];
	uint64_t kind = prng_below(&w->prng, 32);

	w->faults++;
	w->disturbed = w->now;
	if (kind < 6)
		enlist(w, i);
	else if (kind < 10)
		vsim_power_off(w, i, vsim_between(w, VSIM_SEC(5), VSIM_SEC(kind < 8 ? 100 : 2400)));
	else if (kind < 12)
		vsim_stop_etcd(w, i);
	else if (kind < 14)
		vsim_stop_agent(w, i, vsim_between(w, VSIM_SEC(1), VSIM_SEC(100)));
	else if (kind == 14)
		lose_data(w, i);
	else if (kind == 15 || kind > 23)
		change_addresses(w, i);
	else if (kind == 16)
		expel(w, i);
	else if (kind == 17)
		lose_server(w, i);
	else if (kind == 18)
		upgrade(w);
	else if (kind == 19)
		w->wanted = w->wanted == 3 ? 5 : 3;
	else if (kind == 20)
		s->able = !s->able;
	else if (kind == 21)
		s->broken = !s->broken;
	else if (kind == 22)
		vsim_depose(w);
	else
		power_cut(w);
	if (kind == 20 || kind == 21)
		vsim_trace(w, "%c is %s, %s", 'a' + i, s->able ? "able" : "not able",
			s->broken ? "broken" : "sound");
}

void vsim_strike(struct vsim *w, const struct vsim_request *r)
{
	if (w->calm || !vsim_chance(w, 12))
		return;
	w->faults++;
	w->disturbed = w->now;
	if (vsim_chance(w, 40) && r->kind != VOTERS_WRITE)
		vsim_power_off(w, r->server, vsim_between(w, VSIM_SEC(5), VSIM_SEC(900)));
	else if (vsim_chance(w, 80))
		vsim_depose(w);
	else
		power_cut(w);
}

/* From now on only what is lost stays lost. Some server has to be able to run etcd. */
void vsim_repair(struct vsim *w)
{
	bool stays_broken = vsim_chance(w, 25), one_is_sound = false;

	w->calm = true;
	w->disturbed = w->now;
	for (int i = 0; i < VSIM_SERVERS; i++) {
		struct vsim_server *s = &w->servers[i];

		s->broken = s->broken && stays_broken;
		if (s->power_at != USEC_NEVER)
			s->power_at = usec_min(s->power_at, w->now + VSIM_SEC(60));
		s->agent_at = usec_min(s->agent_at, w->now + VSIM_SEC(60));
		one_is_sound |= s->member && s->able && !s->broken && s->power_at != USEC_NEVER;
	}
	for (int i = 0; i < VSIM_SERVERS && !one_is_sound; i++) {
		w->servers[i].able = true;
		w->servers[i].broken = false;
	}
}
