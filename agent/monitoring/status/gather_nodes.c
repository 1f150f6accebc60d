/*
 * The facts about the nodes, from the last scans of the executor.
 */
#include "config.h"
#include "status/gather.h"

#include "api/database.h"
#include "base/mem.h"
#include "copy/replica.h"
#include "database/database.h"
#include "failover/executor.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/db.h"

#define VALUE_SHOWN 120

/* NULL: it is not set. */
static const char *gather_value(
	struct gather *g, const struct db *db, uint32_t node, const char *name)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct db_value value;

	if (!db_node_value(db, node, name, &value) ||
		db_node_text(db, node, &value, &text, NULL) < 0 || !text.len)
		return NULL;
	return gather_keep(
		g, xasprintf("%.*s%s", VALUE_SHOWN, text.data, text.len > VALUE_SHOWN ? "…" : ""));
}

static struct node_example gather_example(struct gather *g, const char *name)
{
	const struct db *db = replica_db(member_replica(g->member));
	struct node_example e = {.node = name};
	uint32_t node;

	if (!name || !db_node_find(db, name, &node))
		return (struct node_example){0};
	e.manager = gather_value(g, db, node, "collective.manager");
	e.candidates = gather_value(g, db, node, "collective.managercandidates");
	e.no_member = e.manager && !gather_find(g, e.manager);
	return e.manager ? e : (struct node_example){0};
}

static void gather_counts(struct gather *g, const struct failover_executor_counts *counts)
{
	struct node_facts *n = &g->facts.nodes;
	usec_t now = loop_now(g->env->rt->loop);

	n->example.orphaned = gather_example(g, counts->one_orphaned);
	n->example.left_alone = gather_example(g, counts->one_alone);
	n->example.stranded = gather_example(g, counts->one_stranded);
	n->example.waiting = gather_example(g, counts->one_waiting);
	n->example.kept = gather_example(g, counts->one_kept);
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
	n->ignored = outlook->gaps.ignored;
	n->first_ignored = outlook->gaps.first_ignored;
	n->to_rebalance = outlook->to_rebalance;
	n->why_rebalance = outlook->why_rebalance;
	n->most_affected = outlook->manager;
}

void gather_nodes(struct gather *g)
{
	const struct failover_executor *executor = g->env->parts->executor;
	const struct failover_executor_outlook *outlook =
		g->outlook ? g->outlook : failover_executor_outlook(executor);
	const struct api_database *database = database_api(g->env->database);
	const struct db *db = replica_db(member_replica(g->member));
	bool alone = database->alone(database->arg);
	struct facts *f = &g->facts;
	struct failover_executor_counts counts;

	if (!db)
		return;
	/* this also updates the index of managers */
	failover_executor_counts(executor, &counts);
	if (g->counts)
		counts = *g->counts;
	f->nodes.all = db_node_count(db);
	for (size_t i = 0; i < f->n_members; i++)
		f->members[i].nodes =
			alone ? f->nodes.all : db_managed_count(db, f->members[i].name);
	/* a server that has invited nobody manages all nodes, whatever their attributes say */
	f->nodes.known = alone || (counts.known && outlook->known);
	f->nodes.broken = outlook->gaps.broken;
	f->nodes.first_broken = outlook->gaps.first_broken;
	f->nodes.why_broken = outlook->gaps.why_broken;
	for (size_t i = 0; i < LEGACY_SETTINGS; i++) {
		f->nodes.legacy[i].n = outlook->gaps.legacy[i].n;
		f->nodes.legacy[i].noderange = outlook->gaps.legacy[i].noderange;
	}
	if (alone)
		return;
	gather_counts(g, &counts);
	gather_outlook(&f->nodes, outlook);
	f->nodes.example.no_other = gather_example(g, outlook->one_no_other);
	/* nodes whose candidates are invalid have the same verdict, and a row of their own */
	f->nodes.example.no_candidates =
		gather_example(g, outlook->invalid ? NULL : outlook->one_no_candidates);
	/* the scan may be older than the remedy */
	f->nodes.unmanaged = MIN(f->nodes.unmanaged, db_managed_count(db, ""));
}
