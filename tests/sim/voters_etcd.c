/* etcd's membership, as measured. Data are only a number: how far a member has got. */
#include "config.h"

#include "tests/sim/voters_world.h"

size_t vsim_voters(const struct vsim_list *list)
{
	size_t n = 0;

	for (size_t i = 0; i < list->n; i++)
		n += !list->at[i].learner;
	return n;
}

struct vsim_entry *vsim_find(struct vsim_list *list, uint64_t id)
{
	for (size_t i = 0; i < list->n; i++)
		if (list->at[i].id == id)
			return &list->at[i];
	return NULL;
}

bool vsim_differ(const struct vsim_list *a, const struct vsim_list *b)
{
	if (a->n != b->n)
		return true;
	for (size_t i = 0; i < a->n; i++)
		if (a->at[i].id != b->at[i].id || a->at[i].learner != b->at[i].learner ||
			a->at[i].started != b->at[i].started ||
			a->at[i].address != b->at[i].address)
			return true;
	return false;
}

unsigned vsim_new_place(struct vsim *w)
{
	return VSIM_PLACE(++w->last_host, VSIM_PORT);
}

bool vsim_is_in_place(const struct vsim *w, const struct vsim_entry *e)
{
	const struct vsim_server *s = &w->servers[e->server];

	return s->listens == e->address && !s->vanished_at;
}

static bool is_up(const struct vsim *w, const struct vsim_entry *e)
{
	const struct vsim_server *s = &w->servers[e->server];

	return s->power && s->runs && s->data == e->id && s->connected <= w->now && !s->vanished_at;
}

/* A misplaced member needs a voter that it can connect to, which then is the one to lead. */
bool vsim_serves(const struct vsim *w, const struct vsim_entry *e)
{
	if (!is_up(w, e))
		return false;
	if (vsim_is_in_place(w, e) || (!e->learner && vsim_voters(&w->list) == 1))
		return true;
	for (size_t i = 0; i < w->list.n; i++) {
		const struct vsim_entry *other = &w->list.at[i];

		if (!other->learner && is_up(w, other) && vsim_is_in_place(w, other))
			return true;
	}
	return false;
}

static size_t serving(const struct vsim *w, usec_t since)
{
	size_t n = 0;

	for (size_t i = 0; i < w->list.n; i++) {
		const struct vsim_entry *e = &w->list.at[i];

		n += !e->learner && vsim_serves(w, e) &&
		     (e->server == w->leads || w->servers[e->server].connected <= since);
	}
	return n;
}

bool vsim_has_quorum(const struct vsim *w)
{
	return serving(w, w->now) > vsim_voters(&w->list) / 2;
}

void vsim_found(struct vsim *w)
{
	struct vsim_server *s = &w->servers[0];

	w->last_id = 1;
	w->index = 100;
	w->list = (struct vsim_list){
		.n = 1, .at = {{.id = 1, .address = s->address, .started = true}}};
	w->written = w->list;
	w->begun[1] = true;
	w->leads = 0;
	s->noted = s->data = 1;
	s->runs = true;
}

/* ---- requests ---- */

static enum vsim_answer add(struct vsim *w, const struct vsim_request *r)
{
	for (size_t i = 0; i < w->list.n; i++)
		if (w->list.at[i].learner || w->list.at[i].address == r->address)
			return VSIM_REFUSED;
	if (serving(w, w->now - VSIM_SEC(5)) < vsim_voters(&w->list) || w->list.n == VSIM_LISTED)
		return VSIM_REFUSED;
	w->list.at[w->list.n++] = (struct vsim_entry){.id = ++w->last_id % VSIM_IDS,
		.server = r->server,
		.address = r->address,
		.learner = true};
	return VSIM_OK;
}

/* Whether the learner is alive does not matter. */
static enum vsim_answer promote(struct vsim *w, struct vsim_entry *e)
{
	const struct vsim_server *s = &w->servers[e->server];

	if (!e->learner || !e->started || s->data != e->id || s->index < w->index * 9 / 10)
		return VSIM_REFUSED;
	e->learner = false;
	return VSIM_OK;
}

static enum vsim_answer drop(struct vsim *w, struct vsim_entry *e)
{
	size_t voters = vsim_voters(&w->list);

	if (!e->learner && voters == 1)
		return VSIM_REFUSED;
	if (!e->learner && vsim_serves(w, e) &&
		serving(w, w->now - VSIM_SEC(5)) < 2 + (voters - 1) / 2)
		return VSIM_REFUSED;
	*e = w->list.at[--w->list.n];
	return VSIM_OK;
}

static enum vsim_answer update(struct vsim *w, struct vsim_entry *e, unsigned address)
{
	for (size_t i = 0; i < w->list.n; i++)
		if (w->list.at[i].address == address)
			return VSIM_REFUSED;
	e->address = address;
	w->servers[e->server].connected = usec_max(w->servers[e->server].connected, w->now);
	return VSIM_OK;
}

static enum vsim_answer change(struct vsim *w, const struct vsim_request *r)
{
	struct vsim_entry *e = vsim_find(&w->list, r->id);
	enum vsim_answer answer;

	if (r->kind != VOTERS_ADD && !e)
		return VSIM_REFUSED;
	if (r->kind == VOTERS_HAND_OVER) {
		w->leads = vsim_serves(w, e) && !e->learner ? e->server : w->leads;
		return VSIM_OK;
	}
	answer = r->kind == VOTERS_ADD	     ? add(w, r)
		 : r->kind == VOTERS_PROMOTE ? promote(w, e)
		 : r->kind == VOTERS_REMOVE  ? drop(w, e)
					     : update(w, e, r->address);
	if (answer != VSIM_OK)
		return answer;
	w->changes++;
	w->changed = w->now;
	w->unwritten = vsim_differ(&w->list, &w->written);
	return VSIM_OK;
}

enum vsim_answer vsim_ask(struct vsim *w, const struct vsim_request *r)
{
	if (w->leads < 0 || !vsim_has_quorum(w)) {
		if (r->kind == VOTERS_REMOVE && vsim_chance(w, 50))
			w->late = *r;
		return VSIM_SILENCE;
	}
	w->index++;
	if (r->kind != VOTERS_WRITE)
		return change(w, r);
	w->written = w->list;
	w->unwritten = false;
	return VSIM_OK;
}

/* ---- time ---- */

static void elect(struct vsim *w)
{
	for (size_t i = 0; i < w->list.n; i++) {
		const struct vsim_entry *e = &w->list.at[i];

		if (!e->learner && e->server == w->leads && vsim_serves(w, e) && vsim_has_quorum(w))
			return;
	}
	if (w->leads >= 0 || !vsim_has_quorum(w)) {
		w->leads = -1;
		w->election = w->now + VSIM_MS(1500);
	}
	for (size_t i = 0; i < w->list.n && w->leads < 0 && w->election <= w->now; i++)
		if (!w->list.at[i].learner && vsim_serves(w, &w->list.at[i]) &&
			vsim_chance(w, 50)) {
			w->leads = w->list.at[i].server;
			vsim_wake_all(w);
		}
}

void vsim_settle(struct vsim *w)
{
	elect(w);
	if (w->late.kind && w->leads >= 0) {
		vsim_trace(w, "a removal is carried out late");
		(void)change(w, &w->late);
		w->late.kind = VOTERS_NOTHING;
		elect(w);
	}
	if (w->leads < 0)
		return;
	for (size_t i = 0; i < w->list.n; i++) {
		struct vsim_entry *e = &w->list.at[i];
		struct vsim_server *s = &w->servers[e->server];

		if (!vsim_serves(w, e))
			continue;
		s->served = w->now;
		if (s->opens < w->now - VSIM_SEC(12))
			s->steady = w->now;
		e->started = w->begun[e->id] = true;
		if (s->copied <= w->now)
			s->index = w->index;
	}
	/* those that were removed are told so */
	for (int i = 0; i < VSIM_SERVERS; i++) {
		struct vsim_server *s = &w->servers[i];

		if (s->power && s->runs && s->data && !vsim_find(&w->list, s->data))
			vsim_stop_etcd(w, i);
	}
}

void vsim_forget(struct vsim *w)
{
	if (w->unwritten && vsim_chance(w, 70)) {
		vsim_trace(w, "the power failure undoes the last change");
		if (w->lead.server >= 0 && w->now - w->changed > VSIM_SEC(15) &&
			w->now - w->disturbed > VSIM_SEC(15))
			vsim_fail(w, "a power failure has undone a change of %d seconds ago",
				(int)((w->now - w->changed) / USEC_PER_SEC));
		w->list = w->written;
	}
	w->unwritten = false;
	w->leads = -1;
}
