/*
 * How many servers may fail: the facts of `can_stop` (core/stopping.h), from memory.
 */
#include "config.h"
#include "status/gather.h"

#include "base/mem.h"
#include "failover/executor.h"
#include "health/health.h"
#include "status/stop_voters.h"

void gather_tolerance(struct gather *g)
{
	const struct member_parts *parts = g->env->parts;
	const struct failover_executor_outlook *outlook =
		failover_executor_outlook(parts->executor);
	struct facts *f = &g->facts;
	CLEANUP(freep)
	struct stopping_member *members = xcalloc(f->n_members + 1, sizeof(*members));
	struct stopping s = {.paused = f->paused,
		.leaderless = !f->leader,
		.members = members,
		.n_members = f->n_members,
		.weakest = outlook->gaps.weakest};
	unsigned usable = 0;

	stop_voters_gather(g->env->rt, parts, health_table(parts->health), NULL, 0, &s.etcd);
	/* each endpoint of an external etcd stands for a voter if they can't be listed */
	if (s.etcd.external && !s.etcd.n) {
		s.etcd.n = MIN(f->etcd.voters, (unsigned)STOPPING_ETCD_MAX);
		for (size_t i = f->etcd.working; i < s.etcd.n; i++)
			s.etcd.at[i].state = STOPPING_DOWN;
	}
	for (size_t i = 0; i < f->n_members; i++) {
		const struct member_facts *m = &f->members[i];

		members[i] = stop_voters_member(g->env->rt, parts, m->name);
		members[i].gives = m->nodes;
		members[i].unreached = m->unreached;
		members[i].not_ready = m->behind ? "it gets no data" : NULL;
		stopping_set_member(&s.etcd, &members[i]);
		usable += m->active && !m->behind && !m->outage && !m->holds_stop;
	}
	/* any member that has dropped out since the scan may be a candidate */
	s.holders = outlook->gaps.holders -
		    MIN(outlook->gaps.holders, outlook->usable - MIN(outlook->usable, usable));
	stopping_tolerance(&s, &f->tolerance);
}
