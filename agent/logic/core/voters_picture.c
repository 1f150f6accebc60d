/*
 * Which of etcd's members and of the collective's servers count, and how many voters they should
 * have.
 */
#include "config.h"

#include "base/text.h"
#include "core/voters_private.h"

const struct voters_host *voters_host_of(
	const struct voters_picture *p, const struct voters_member *m)
{
	return m->host < p->view->n_hosts ? &p->view->hosts[m->host] : NULL;
}

const char *voters_name_of(const struct voters_picture *p, const struct voters_member *m)
{
	const struct voters_host *host = voters_host_of(p, m);

	return host ? host->name : m->url;
}

bool voters_goes_on(const struct voters_picture *p, const struct voters_member *m)
{
	const struct voters_host *host = voters_host_of(p, m);

	return host && host->able && host->lost != m->id;
}

bool voters_is_gone(const struct voters_picture *p, const struct voters_member *m)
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

bool voters_is_listed(const struct voters_picture *p, const char *url)
{
	for (size_t i = 0; i < p->view->n_members; i++)
		if (text_eq(p->view->members[i].url, url))
			return true;
	return false;
}

/* A server without an etcd member could get one now. */
static bool voters_is_ready(const struct voters_picture *p, size_t i)
{
	const struct voters_host *host = &p->view->hosts[i];

	return host->active && host->able && !voters_member_of(p, i) &&
	       !voters_is_listed(p, host->url) &&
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

void voters_look(struct voters_picture *p)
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

const struct voters_member *voters_silent(
	const struct voters_picture *p, const struct voters_member *except)
{
	for (size_t i = 0; i < p->view->n_members; i++) {
		const struct voters_member *m = &p->view->members[i];

		if (!m->learner && !m->answers && m != except)
			return m;
	}
	return NULL;
}
