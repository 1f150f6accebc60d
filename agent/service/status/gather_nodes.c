/*
 * The facts about the nodes, from the last scans of the executor.
 */
#include "config.h"
#include "status/gather.h"

#include "api/database.h"
#include "copy/replica.h"
#include "database/database.h"
#include "failover/executor.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/db.h"

static void gather_counts(struct gather *g, const struct failover_executor_counts *counts)
{
	struct node_facts *n = &g->facts.nodes;
	usec_t now = loop_now(g->env->rt->loop);

	n->orphaned = counts->orphaned;
	n->left_alone = counts->alone;
	n->stranded = counts->stranded;
	n->waiting = counts->waiting + counts->moving;
	if (counts->waiting && counts->due > now && counts->due != USEC_NEVER)
		n->waiting_until = (clock_wall() + counts->due - now) / USEC_PER_SEC + 1;
	/* their other candidates are gone, or they have none */
	n->kept = counts->kept + counts->fixed - counts->alone;
}

static void gather_outlook(struct node_facts *n, const struct failover_executor_outlook *outlook)
{
	n->no_other = outlook->no_other;
	n->no_candidates = outlook->no_candidates - outlook->invalid;
	n->unusable = outlook->invalid;
	n->why_unusable = outlook->why;
	n->unmanaged = outlook->gaps.unmanaged;
	n->first_unmanaged = outlook->gaps.first_unmanaged;
	n->unknown = outlook->gaps.unknown;
	n->first_unknown = outlook->gaps.first_unknown;
	n->most_affected = outlook->manager;
}

void gather_nodes(struct gather *g)
{
	const struct failover_executor *executor = g->env->parts->executor;
	const struct failover_executor_outlook *outlook = failover_executor_outlook(executor);
	const struct api_database *database = database_api(g->env->database);
	const struct db *db = replica_db(member_replica(g->member));
	bool alone = database->alone(database->arg);
	struct facts *f = &g->facts;
	struct failover_executor_counts counts;

	if (!db)
		return;
	/* this also updates the index of managers */
	failover_executor_counts(executor, &counts);
	f->nodes.all = db_node_count(db);
	for (size_t i = 0; i < f->n_members; i++)
		f->members[i].nodes =
			alone ? f->nodes.all : db_managed_count(db, f->members[i].name);
	/* a server that has invited nobody manages all nodes, whatever their attributes say */
	f->nodes.known = alone || (counts.known && outlook->known);
	if (alone)
		return;
	gather_counts(g, &counts);
	gather_outlook(&f->nodes, outlook);
	/* the scan may be older than the remedy */
	f->nodes.unmanaged = MIN(f->nodes.unmanaged, db_managed_count(db, ""));
}
