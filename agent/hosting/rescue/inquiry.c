#include "config.h"
#include "rescue/inquiry.h"

#include <errno.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "etcd/cluster.h"
#include "identity/identity.h"
#include "identity/runtime.h"
#include "io/worker.h"
#include "member/member.h"
#include "record/etcd_records.h"

#define STATUS_TIMEOUT (2 * USEC_PER_SEC)

/* The requests to one member. */
struct question {
	struct inquiry *inquiry;
	struct survivor *of;
	const struct etcd_record_member *etcd; /* NULL: it is no member of etcd */
	struct peers_call *call;
	struct etcd_cluster_call *status;
};

struct inquiry {
	struct inquiry_config config;
	struct etcd_members_record members;
	struct worker_job *job;
	struct source *sources;
	size_t n_sources;
	struct survey survey;
	struct question *questions; /* parallel to survey.at */
	size_t left;
};

static void inquiry_answered(struct inquiry *s)
{
	if (--s->left == 0)
		s->config.done(0, "", s->config.arg);
}

static void inquiry_on_status(const struct etcd_cluster_result *result, void *arg)
{
	struct question *q = arg;

	q->status = NULL;
	if (result->outcome == ETCD_OK && result->status->id == q->etcd->id) {
		/* an empty etcd reports revision 1 */
		q->of->state.revision = result->status->revision > 1 ? result->status->revision : 0;
		q->of->verified = true;
	}
	inquiry_answered(q->inquiry);
}

static void inquiry_on_state(int rc, const char *why, const struct peers_state *state, void *arg)
{
	struct question *q = arg;
	struct survivor *one = q->of;

	q->call = NULL;
	one->answers = rc == 0;
	if (rc == -EREMOTEIO)
		snprintf(one->refusal, sizeof(one->refusal), "%s", why);
	if (rc == 0) {
		one->state = *state;
		one->verified = state->from_disk;
	}
	if (rc == 0 && !one->verified && state->data && q->etcd && *q->etcd->client) {
		const struct etcd_cluster_request request = {.kind = ETCD_CLUSTER_STATUS,
			.at = q->etcd->client,
			.timeout = STATUS_TIMEOUT};

		q->status = etcd_cluster_ask(
			member_etcd(q->inquiry->config.member), &request, inquiry_on_status, q);
	} else {
		inquiry_answered(q->inquiry);
	}
}

static void inquiry_on_sources(int rc, const char *why, const struct peers_state *state,
	const struct source *at, size_t n, void *arg)
{
	struct inquiry *s = arg;

	s->job = NULL;
	if (rc < 0) {
		s->config.done(rc, why, s->config.arg);
		return;
	}
	s->sources = xmemdup(at, n * sizeof(*at));
	s->n_sources = n;
	s->survey.at[0].state = *state;
	s->survey.at[0].answers = s->survey.at[0].verified = true;
	inquiry_answered(s);
}

static void inquiry_find_roles(struct inquiry *s)
{
	for (size_t i = 0; i < s->members.n; i++) {
		const struct etcd_record_member *etcd = &s->members.at[i];
		size_t k = 0;

		while (k < s->survey.n && !text_eq(etcd->host, s->survey.at[k].name))
			k++;
		if (k == s->survey.n) {
			s->survey.deleted += !etcd->learner;
		} else if (!s->questions[k].etcd) {
			s->questions[k].etcd = etcd;
			s->survey.at[k].role = etcd->learner ? ROLE_LEARNER : ROLE_VOTER;
		}
	}
}

struct inquiry *inquiry_new(const struct inquiry_config *config)
{
	const struct runtime *rt = config->rt;
	CLEANUP(freep) places_name *names = xcalloc(1 + PEERS_MEMBERS_MAX, sizeof(*names));
	struct inquiry *s = xcalloc(1, sizeof(*s));

	s->config = *config;
	snprintf(names[0], sizeof(names[0]), "%s", rt->identity->name);
	s->survey.n = 1;
	if (config->peers) {
		s->members = *config->members;
		s->survey.n += places_members(config->member, false, names + 1, PEERS_MEMBERS_MAX);
	}
	s->left = s->survey.n;
	s->survey.at = xcalloc(s->survey.n, sizeof(*s->survey.at));
	s->questions = xcalloc(s->survey.n, sizeof(*s->questions));
	for (size_t i = 0; i < s->survey.n; i++) {
		struct question *q = &s->questions[i];

		*q = (struct question){.inquiry = s, .of = &s->survey.at[i]};
		snprintf(q->of->name, sizeof(q->of->name), "%s", names[i]);
		if (i > 0)
			q->call = peers_ask_state(config->peers, names[i], inquiry_on_state, q);
	}
	inquiry_find_roles(s);
	s->job = sources_read(
		rt->disk, rt->conf->paths.etcd_dir, config->own, inquiry_on_sources, s);
	return s;
}

void inquiry_free(struct inquiry *s)
{
	if (!s)
		return;
	worker_forget(s->job);
	for (size_t i = 0; i < s->survey.n; i++) {
		peers_cancel(s->questions[i].call);
		etcd_cluster_cancel(s->questions[i].status);
	}
	free(s->questions);
	free(s->survey.at);
	free(s->sources);
	free(s);
}

char *inquiry_step(const struct inquiry *s)
{
	const char *first = NULL;
	size_t others = 0;

	for (size_t i = 0; i < s->survey.n; i++) {
		if (!s->questions[i].call && !s->questions[i].status)
			continue;
		if (first)
			others++;
		else
			first = s->survey.at[i].name;
	}
	if (!first)
		return xstrdup("reading this server's database and snapshots");
	return others ? xasprintf("waiting for an answer from %s and %zu more", first, others)
		      : xasprintf("waiting for an answer from %s", first);
}

const struct survey *inquiry_survey(const struct inquiry *s)
{
	return &s->survey;
}

const struct source *inquiry_sources(const struct inquiry *s, size_t *ret_n)
{
	*ret_n = s->n_sources;
	return s->sources;
}
