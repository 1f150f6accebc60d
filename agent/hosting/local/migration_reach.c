#include "config.h"
#include "local/migration_reach.h"

#include <errno.h>
#include <string.h>

#include "local/env.h"
#include "local/peering.h"
#include "base/mem.h"
#include "base/text.h"
#include "peers/peers.h"
#include "conf/conf.h"
#include "core/roster.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/member.h"
#include "member/reach.h"

struct question {
	struct migration_reach *reach;
	struct peers_call *call;
	char name[NAME_MAX_LEN + 1];
};

struct migration_reach {
	const struct local_env *env;
	struct question *questions;
	size_t n, left;
	struct err why; /* the first failure */
	struct loop_defer *end;
	void (*done)(int rc, const char *why, void *arg);
	void *arg;
};

static void migration_reach_on_end(void *arg)
{
	struct migration_reach *r = arg;

	r->done(*r->why.text ? -EHOSTUNREACH : 0, r->why.text, r->arg);
}

static void migration_reach_fail(const struct question *question, int rc, const char *why)
{
	struct migration_reach *r = question->reach;
	int port = r->env->rt->conf->etcd.client_port;
	const char *own = r->env->rt->identity->name;

	if (rc == -EREMOTEIO)
		reach_report(r->env->rt->conf, question->name, own, true, port, why, ERR_TEXT_MAX,
			&r->why);
	else
		err_set(&r->why, rc,
			"%s can't be asked whether it reaches port %d/tcp of %s, which it will "
			"need: %s",
			question->name, port, own, why);
}

static void migration_reach_on_answer(int rc, const char *why, void *arg)
{
	struct question *question = arg;
	struct migration_reach *r = question->reach;

	question->call = NULL;
	if (rc < 0 && !*r->why.text)
		migration_reach_fail(question, rc, why);
	if (--r->left == 0)
		loop_defer_schedule(r->end);
}

struct migration_reach *migration_reach_new(const struct local_env *env, struct peering *peering,
	void (*done)(int rc, const char *why, void *arg), void *arg)
{
	struct migration_reach *r = xcalloc(1, sizeof(*r));
	const struct roster_member *members[ROSTER_MAX];
	unsigned n = MIN(roster_list(member_roster(env->parts->member), ROSTER_ACTIVE, NULL,
				 members, ROSTER_MAX),
		ROSTER_MAX);

	r->env = env;
	r->done = done;
	r->arg = arg;
	r->end = loop_defer_new(env->rt->loop, migration_reach_on_end, r);
	r->questions = xcalloc(n + 1, sizeof(*r->questions));
	peering_need(peering);
	for (unsigned i = 0; i < n; i++) {
		struct question *question = &r->questions[r->n];

		if (text_eq(members[i]->name, env->rt->identity->name))
			continue;
		r->n++;
		question->reach = r;
		memcpy(question->name, members[i]->name, sizeof(question->name));
	}
	r->left = r->n;
	for (size_t i = 0; i < r->n; i++)
		r->questions[i].call = peers_ask_reach(env->parts->peers, r->questions[i].name,
			env->rt->address, env->rt->conf->etcd.client_port,
			migration_reach_on_answer, &r->questions[i]);
	if (!r->n)
		loop_defer_schedule(r->end);
	return r;
}

void migration_reach_free(struct migration_reach *r)
{
	if (!r)
		return;
	for (size_t i = 0; i < r->n; i++)
		peers_cancel(r->questions[i].call);
	loop_defer_free(r->end);
	free(r->questions);
	free(r);
}
