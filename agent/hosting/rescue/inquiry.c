#include "config.h"
#include "rescue/inquiry.h"

#include <errno.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/text.h"
#include "channel/fanout.h"
#include "conf/conf.h"
#include "identity/identity.h"
#include "identity/runtime.h"
#include "io/worker.h"
#include "member/member.h"
#include "record/etcd_records.h"

struct respondent {
	struct inquiry *inquiry;
	struct survey_member *of;
};

struct inquiry {
	struct inquiry_config config;
	struct etcd_members_record members;
	struct fanout *fanout;
	struct source *sources;
	size_t n_sources;
	struct survey survey;
	struct respondent *respondents; /* parallel to survey.at */
};

static void inquiry_on_done(void *arg)
{
	const struct inquiry *s = arg;

	s->config.done(0, "", s->config.arg);
}

static void inquiry_on_cancel(struct fanout_question *q)
{
	const struct respondent *r = q->arg;

	if (r == r->inquiry->respondents)
		worker_forget(q->call);
	else
		peers_cancel(q->call);
}

static void inquiry_on_state(int rc, const char *why, const struct peers_state *state, void *arg)
{
	struct fanout_question *q = arg;
	const struct respondent *r = q->arg;
	struct survey_member *one = r->of;

	one->answers = rc == 0;
	if (rc == -EREMOTEIO)
		snprintf(one->refusal, sizeof(one->refusal), "%s", why);
	if (rc == 0)
		one->state = *state;
	fanout_end(q, 0, NULL);
}

static void inquiry_on_sources(int rc, const char *why, const struct peers_state *state,
	const struct source *at, size_t n, void *arg)
{
	struct fanout_question *q = arg;
	const struct respondent *r = q->arg;
	struct inquiry *s = r->inquiry;

	q->call = NULL;
	/* Without its own data this server need not wait for the others. */
	if (rc < 0) {
		s->config.done(rc, why, s->config.arg);
		return;
	}
	s->sources = xmemdup(at, n * sizeof(*at));
	s->n_sources = n;
	s->survey.at[0].state = *state;
	s->survey.at[0].answers = true;
	fanout_end(q, 0, NULL);
}

static void inquiry_find_roles(struct inquiry *s)
{
	for (size_t i = 0; i < s->members.n; i++) {
		const struct etcd_record_member *etcd = &s->members.at[i];
		size_t k = 0;

		while (k < s->survey.n && !text_eq(etcd->host, s->survey.at[k].name))
			k++;
		if (k == s->survey.n)
			s->survey.deleted += !etcd->learner;
		else if (s->survey.at[k].role == ROLE_NONE)
			s->survey.at[k].role = etcd->learner ? ROLE_LEARNER : ROLE_VOTER;
	}
}

struct inquiry *inquiry_new(const struct inquiry_config *config)
{
	const struct runtime *rt = config->rt;
	const struct sources_config disk = {.worker = rt->disk,
		.etcd_dir = rt->conf->paths.etcd_dir,
		.identity = rt->identity,
		.check_all = true};
	CLEANUP(freep) places_name *names = xcalloc(1 + PEERS_MEMBERS_MAX, sizeof(*names));
	struct inquiry *s = xcalloc(1, sizeof(*s));

	s->config = *config;
	snprintf(names[0], sizeof(names[0]), "%s", rt->identity->name);
	s->survey.n = 1;
	if (config->peers) {
		s->members = *config->members;
		s->survey.n += places_members(config->member, false, names + 1, PEERS_MEMBERS_MAX);
	}
	s->fanout = fanout_new(&(struct fanout_config){
		.loop = rt->loop, .cancel = inquiry_on_cancel, .done = inquiry_on_done, .arg = s});
	s->survey.at = xcalloc(s->survey.n, sizeof(*s->survey.at));
	s->respondents = xcalloc(s->survey.n, sizeof(*s->respondents));
	for (size_t i = 0; i < s->survey.n; i++) {
		struct respondent *r = &s->respondents[i];
		struct fanout_question *q = fanout_add(s->fanout, names[i], r);

		*r = (struct respondent){.inquiry = s, .of = &s->survey.at[i]};
		snprintf(r->of->name, sizeof(r->of->name), "%s", names[i]);
		if (i > 0)
			q->call = peers_ask_state(config->peers, names[i], inquiry_on_state, q);
		else
			q->call = sources_read(&disk, config->own, inquiry_on_sources, q);
	}
	inquiry_find_roles(s);
	return s;
}

void inquiry_free(struct inquiry *s)
{
	if (!s)
		return;
	fanout_free(s->fanout);
	free(s->respondents);
	free(s->survey.at);
	free(s->sources);
	free(s);
}

char *inquiry_step(const struct inquiry *s)
{
	const char *first = NULL;
	const struct fanout_question *q;
	size_t others = 0;

	list_foreach (q, fanout_questions(s->fanout), link) {
		if (q->ended || q->arg == s->respondents)
			continue;
		if (first)
			others++;
		else
			first = q->member;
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
