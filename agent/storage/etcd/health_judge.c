/*
 * Which rows of the table count as dead. A member of an external etcd may be an endpoint under an address that its list does
 * not have.
 */
#include "config.h"
#include "etcd/health_private.h"

#include "base/mem.h"
#include "io/loop.h"

#define START_MAX (3 * 60 * USEC_PER_SEC) /* of a new member of the built-in etcd */

bool etcd_health_has_address(const struct listed *m, const struct address *a)
{
	for (size_t i = 0; i < m->n; i++) {
		if (m->at[i] == a)
			return true;
	}
	return false;
}

static bool address_answers(const struct address *a)
{
	return a->failures < FAILURES_MIN;
}

/* True if the endpoint is that member: its address is listed there, or its answers have that id. */
static bool endpoint_is_member(const struct etcd_health *h, size_t endpoint, const struct listed *m)
{
	return etcd_health_has_address(m, h->addresses[endpoint]) ||
	       (m->seen->listed.id &&
		       h->addresses[endpoint]->endpoint->header.member_id == m->seen->listed.id);
}

/* True if the endpoint may be any member: no list has its address, and no answer has shown its
 * id. */
static bool endpoint_may_be_any(const struct etcd_health *h, size_t endpoint)
{
	if (h->addresses[endpoint]->endpoint->header.member_id)
		return false;
	for (size_t i = 0; i < h->n_members; i++) {
		if (etcd_health_has_address(&h->members[i], h->addresses[endpoint]))
			return false;
	}
	return true;
}

static bool member_is_silent(const struct listed *m)
{
	for (size_t i = 0; i < m->n; i++) {
		if (address_answers(m->at[i]))
			return false;
	}
	return !m->unknown;
}

/* If that depends on which member an endpoint is, the endpoint is asked, and the next round
 * decides. */
static bool member_is_dead(const struct etcd_health *h, const struct listed *m)
{
	bool dead = member_is_silent(m);

	for (size_t i = 0; i < h->n_endpoints && dead; i++) {
		if (!address_answers(h->addresses[i]))
			continue;
		if (endpoint_may_be_any(h, i))
			etcd_session_wait(h->addresses[i]->endpoint, NULL);
		dead = !endpoint_may_be_any(h, i) && !endpoint_is_member(h, i, m);
	}
	return dead;
}

/* True: this is how members of the built-in etcd begin. */
static bool member_is_new(const struct etcd_health *h, const struct listed *m)
{
	bool starts = !m->n && !m->unknown && loop_now(h->etcd->loop) - m->since < START_MAX;

	return h->config.own && (m->seen->listed.learner || starts);
}

void etcd_health_forget_dead(struct etcd_health *h)
{
	for (size_t i = 0; i < h->n_dead; i++) {
		free(h->dead[i].name);
		free(h->dead[i].url);
		free(h->dead[i].why);
	}
	h->n_dead = 0;
}

static void health_add_dead(
	struct etcd_health *h, const char *name, const char *url, const char *why)
{
	h->dead[h->n_dead++] = (struct etcd_dead){xstrdup(name), xstrdup(url), xstrdup(why)};
}

/* Reports a dead member. True: it is one of the endpoints. */
static bool health_report_member(struct etcd_health *h, const struct listed *m, bool reported[])
{
	bool found = false;

	health_add_dead(h, m->seen->listed.name, m->n ? m->at[0]->url : "",
		m->n ? m->at[0]->why : "it was added and has not started yet");
	for (size_t i = 0; i < h->n_endpoints; i++) {
		found |= endpoint_is_member(h, i, m);
		reported[i] |= endpoint_is_member(h, i, m);
	}
	return found;
}

void etcd_health_judge(struct etcd_health *h)
{
	bool reported[ETCD_ENDPOINTS_MAX] = {false};
	size_t elsewhere = 0; /* dead members that may be endpoints under other addresses */

	etcd_health_forget_dead(h);
	for (size_t i = 0; i < h->n_members; i++) {
		if (!member_is_new(h, &h->members[i]) && member_is_dead(h, &h->members[i]))
			elsewhere += !health_report_member(h, &h->members[i], reported);
	}
	for (size_t i = 0; i < h->n_endpoints; i++) {
		const struct address *a = h->addresses[i];

		if (address_answers(a) || reported[i])
			continue;
		if (endpoint_may_be_any(h, i) && elsewhere > 0)
			elsewhere--;
		else
			health_add_dead(h, "", a->url, a->why);
	}
}
