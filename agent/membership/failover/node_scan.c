/*
 * The scan first updates the index of managers, a slice at a time. Then, in one turn of the loop,
 * it lists the members with their numbers of nodes, and puts the nodes that matter into natural
 * order. Finally it gives these nodes to the planner, a slice at a time, and lets the planner
 * balance where that is wanted.
 */
#include "config.h"
#include "failover/node_scan.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <string.h>

#include "failover/env.h"
#include "failover/bmc_reach.h"
#include "failover/versions.h"
#include "base/bitset.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "findings/stop_answers.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/candidates.h"
#include "model/db.h"
#include "model/deployment.h"
#include "noderange/natsort.h"
#include "noderange/noderange.h"
#include "noderange/noderange_progress.h"
#include "record/history.h"
#include "record/orders.h"

#define SLICE (4 * USEC_PER_MSEC)
/* Nodes between two looks at the clock: one of them may take half a millisecond. */
#define CATCH_UP 16
/* Limits for the noderange in a finding. */
#define NAMED_NODES 1024
#define NAMED_BYTES 200

/* A node for the planner. */
struct scan_node {
	uint32_t number, manager; /* number: in the database */
	enum planner_verdict verdict;
	char *name; /* NULL: it was deleted before its turn */
	/* For node_scan_lacking(): what is known about its BMC, or NULL, and the member that it ends up with. */
	const struct planner_reach *reach;
	uint32_t left_with;
};

struct node_scan {
	const struct failover_env *env;
	struct node_scan_options options;
	node_scan_done_fn *done;
	void *arg;
	struct loop_defer *slice;
	usec_t began, took;

	char *noderange;		     /* NULL: all nodes */
	struct noderange_progress *progress; /* while it is being evaluated */
	struct bitset selected;		     /* its nodes */

	const struct db *db; /* NULL: the scan has to start (again) */
	int64_t revision;
	struct planner_member *members;
	const char **names; /* of the members, for the candidates */
	uint32_t n, n_real;
	bool over_limit;	      /* the roster does not have all members */
	struct bitset runs_3, runs_4; /* members by their version of confluent */
	struct bmc_reach *reach;
	struct planner_reach **reaches; /* of the nodes; neighbours share one */
	size_t n_reaches;
	struct planner *planner;
	struct candidates *candidates;
	int64_t candidates_revision; /* of the database when they were made */

	struct scan_node *nodes; /* in natural order */
	size_t n_nodes, next;	 /* next: the first one that the planner does not have yet */
	size_t n_invalid;
	char *invalid;
	struct node_scan_named named;
	struct node_scan_gaps gaps;
	const char **legacy[LEGACY_SETTINGS]; /* the first NAMED_NODES names of gaps.legacy */
	struct stop_node *deployed;	      /* they point into `candidates`, or at `everybody` */
	size_t n_deployed;
	struct bitset everybody;
};

/* ---- start, and restart ---- */

static void node_scan_clear(struct node_scan *s)
{
	for (uint32_t i = 0; i < s->n; i++)
		free((char *)s->names[i]);
	free(TAKE(s->members));
	free(TAKE(s->names));
	s->n = s->n_real = 0;
	planner_free(TAKE(s->planner));
	bmc_reach_free(TAKE(s->reach));
	for (; s->n_reaches; s->n_reaches--) {
		planner_reach_done(s->reaches[s->n_reaches - 1]);
		free(s->reaches[s->n_reaches - 1]);
	}
	free(TAKE(s->reaches));
	candidates_free(TAKE(s->candidates));
	for (size_t i = 0; i < s->n_nodes; i++)
		free(s->nodes[i].name);
	free(TAKE(s->nodes));
	free(TAKE(s->deployed));
	bitset_done(&s->everybody);
	s->n_nodes = s->next = s->n_invalid = s->n_deployed = 0;
	free(TAKE(s->invalid));
	bitset_done(&s->named.by_managed);
	bitset_done(&s->named.by_unmanaged);
	bitset_done(&s->named.by_preferring);
	s->named = (struct node_scan_named){0};
	bitset_done(&s->selected);
	bitset_done(&s->runs_3);
	bitset_done(&s->runs_4);
	for (size_t i = 0; i < LEGACY_SETTINGS; i++)
		free(TAKE(s->legacy[i]));
	node_scan_gaps_done(&s->gaps);
	s->db = NULL;
}

static void node_scan_name_legacy(struct node_scan *s, enum legacy_setting setting)
{
	const size_t n = s->gaps.legacy[setting].n;
	CLEANUP(freep) char *text = noderange_fold(s->legacy[setting], MIN(n, (size_t)NAMED_NODES));
	const bool whole = n <= NAMED_NODES && strlen(text) <= NAMED_BYTES;

	s->gaps.legacy[setting].noderange =
		xasprintf("%.*s%s", NAMED_BYTES, text, whole ? "" : "...");
}

static void node_scan_finish(struct node_scan *s, int rc, const char *why)
{
	for (enum legacy_setting i = 0; i < LEGACY_SETTINGS; i++) {
		if (s->gaps.legacy[i].n)
			node_scan_name_legacy(s, i);
	}
	s->took = loop_now(s->env->rt->loop) - s->began;
	if (!s->options.deployers)
		candidates_free(TAKE(s->candidates));
	s->done(rc, why, s, s->arg);
}

static int node_scan_by_name(const struct roster_member *a, const struct roster_member *b)
{
	return natsort_compare(a->name, b->name);
}

static bool is_taken_for_gone(const struct node_scan *s, const char *name)
{
	for (size_t i = 0; i < s->options.n_without; i++) {
		if (text_eq(s->options.without[i], name))
			return true;
	}
	return false;
}

static struct planner_member *node_scan_add_member(struct node_scan *s, const char *name)
{
	s->members = xgrow(s->members, s->n, sizeof(*s->members));
	s->names = xgrow(s->names, s->n, sizeof(*s->names));
	s->names[s->n] = xstrdup(name);
	s->members[s->n] = (struct planner_member){.name = s->names[s->n]};
	return &s->members[s->n++];
}

static enum outage_level node_scan_outage(const struct node_scan *s, const char *name)
{
	const struct order *outage = orders_outage(s->env->orders, name);

	if (!outage)
		return OUTAGE_NONE;
	return outage->failed || s->options.at_once ? OUTAGE_FAILED : OUTAGE_DOWN;
}

static void node_scan_add_members(struct node_scan *s)
{
	const struct failover_env *env = s->env;
	CLEANUP(freep) const struct roster_member **list = xcalloc(ROSTER_MAX, sizeof(*list));
	unsigned n =
		roster_list(member_roster(env->member), 0, node_scan_by_name, list, ROSTER_MAX);

	for (unsigned i = 0; i < MIN(n, (unsigned)ROSTER_MAX); i++) {
		const char *name = list[i]->name;
		bool without = is_taken_for_gone(s, name);
		struct planner_member *m = node_scan_add_member(s, name);
		int64_t moved_rev;

		bitset_add(&s->everybody, i);
		m->active = list[i]->is_active && !without;
		m->moved_at = history_moved_at(env->history, name, &moved_rev);
		m->gone_since = without ? 0 : roster_gone_since(list[i], m->moved_at, moved_rev);
		m->draining = orders_drain(env->orders, name) || text_eq(s->options.drain, name);
		m->shut_down = roster_is_after_return(
			member_roster(env->member), history_shutdown(env->history, list[i]));
		m->outage = m->active ? node_scan_outage(s, name) : OUTAGE_NONE;
		m->no_program = orders_no_program(env->orders, name) != NULL;
		m->failing = orders_is_failing(env->orders, name);
		m->never_seen = !m->active && !list[i]->was_seen && !without;
		m->register_by = without ? 0 : list[i]->register_by;
		m->awaited_since =
			without ? 0 : roster_awaited_since(member_roster(env->member), list[i]);
	}
	s->n_real = s->n;
}

static void node_scan_read_versions(struct node_scan *s)
{
	const struct replica *replica = member_replica(s->env->member);

	for (uint32_t i = 0; i < s->n_real; i++) {
		const enum confluent_version version = versions_of_member(replica, s->names[i]);

		if (version == CONFLUENT_3)
			bitset_add(&s->runs_3, i);
		else if (version == CONFLUENT_4_OR_LATER)
			bitset_add(&s->runs_4, i);
	}
}

static int node_scan_compare_names(const void *a, const void *b)
{
	return natsort_compare(*(const char *const *)a, *(const char *const *)b);
}

/* PLANNER_NOBODY: there is no member of that name. */
static uint32_t node_scan_find_member(const struct node_scan *s, const char *name)
{
	const char **found;

	/* without any member, names is NULL */
	if (s->n_real == 0)
		return PLANNER_NOBODY;
	found = bsearch(&name, s->names, s->n_real, sizeof(*s->names), node_scan_compare_names);
	return found ? (uint32_t)(found - s->names) : PLANNER_NOBODY;
}

static int node_scan_check_member(const struct node_scan *s, const char *name, struct err *err)
{
	if (node_scan_find_member(s, name) != PLANNER_NOBODY)
		return 0;
	return err_set(err, -ENOENT, "%s is not a recognized collective member", name);
}

/* Evaluates a piece of the noderange. -EAGAIN: call it again. */
static int node_scan_select(struct node_scan *s, const struct db *db, struct err *err)
{
	struct noderange_source source = db_noderange_source(db);
	struct err why = {""};
	int rc;

	if (!s->progress)
		s->progress = noderange_progress_new();
	source.progress = s->progress;
	source.complete = true;
	rc = noderange_evaluate(&source, s->noderange, &s->selected, &why);
	if (rc == -EAGAIN)
		return rc;
	noderange_progress_free(TAKE(s->progress));
	if (rc < 0 && !s->options.urgent)
		return err_set(err, -EINVAL, "Target not found - Invalid Noderange: %s", why.text);
	if (rc < 0)
		log_warning("failover",
			"rebalancing stopped because its noderange is no longer valid: %s",
			why.text);
	return 0;
}

static bool node_scan_selects(const struct node_scan *s, uint32_t node)
{
	return !s->noderange || bitset_has(&s->selected, node);
}

static enum reach_state node_scan_reach_of(
	const struct node_scan *s, uint32_t member, uint32_t node)
{
	const enum reach_state state = bmc_reach_of(s->reach, member, node);

	return state == REACH_LOST && s->options.at_once ? REACH_DUE : state;
}

/* The nodes that the planner is to get, and the index of its manager for each number of a node. */
struct listing {
	struct node_scan *scan;
	struct bitset wanted;
	uint32_t *managers;
};

/* Counts the nodes of one manager, and notes their manager. A manager that is no member is added to
 * the members; it counts as active where it may be a member that the roster has no room for. */
static bool node_scan_on_manager(const char *manager, const struct bitset *nodes, void *arg)
{
	struct listing *listing = arg;
	struct node_scan *s = listing->scan;
	const bool asked = s->options.every_node || s->options.assign;
	uint32_t index = PLANNER_NOBODY, it;
	const struct reach_record *record = NULL;
	bool loses = false;

	if (*manager) {
		index = node_scan_find_member(s, manager);
		if (index == PLANNER_NOBODY) {
			index = s->n;
			node_scan_add_member(s, manager)->active = s->over_limit;
		}
		s->members[index].nodes = bitset_count(nodes);
		loses = planner_member_loses_nodes(&s->members[index]);
		record = bmc_reach_record_of(s->reach, index);
	}
	if (s->options.assign ? *manager : !loses && !asked && !(record && record->n))
		return true;
	bitset_foreach (it, nodes) {
		if (loses || (asked && node_scan_selects(s, it)) ||
			node_scan_reach_of(s, index, it) == REACH_DUE)
			bitset_add(&listing->wanted, it);
		listing->managers[it] = index;
	}
	return true;
}

static void node_scan_list_nodes(struct node_scan *s)
{
	struct listing listing = {.scan = s};
	CLEANUP(freep) uint32_t *sorted = NULL;

	listing.managers = xcalloc(db_nodes(s->db)->n * 64 + 1, sizeof(*listing.managers));
	db_managed_each(s->db, node_scan_on_manager, &listing);
	s->n_nodes = db_sorted(s->db, &listing.wanted, &sorted);
	s->nodes = xcalloc(s->n_nodes + 1, sizeof(*s->nodes));
	for (size_t i = 0; i < s->n_nodes; i++)
		s->nodes[i] = (struct scan_node){
			.number = sorted[i], .manager = listing.managers[sorted[i]]};
	free(listing.managers);
	bitset_done(&listing.wanted);
}

/* -EAGAIN: call it again. */
static int node_scan_begin(struct node_scan *s, const struct db *db, struct err *err)
{
	const struct conf *conf = s->env->rt->conf;
	struct planner_config config = {.now = loop_now(s->env->rt->loop)};
	int rc = s->noderange ? node_scan_select(s, db, err) : 0;

	if (rc < 0)
		return rc;
	s->db = db;
	s->revision = db_revision(s->db);
	s->over_limit = roster_over_limit(member_roster(s->env->member));
	node_scan_add_members(s);
	node_scan_read_versions(s);
	s->reach = bmc_reach_new(member_replica(s->env->member), s->names, s->n_real);
	rc = s->options.drain ? node_scan_check_member(s, s->options.drain, err) : 0;
	for (size_t i = 0; i < s->options.n_without && rc == 0; i++)
		rc = node_scan_check_member(s, s->options.without[i], err);
	if (rc < 0)
		return rc;
	node_scan_list_nodes(s);
	config.members = s->members;
	config.n = s->n;
	config.delay = s->options.at_once ? 0 : usec_max(conf->failover.delay, PLANNER_DELAY_MIN);
	config.hold_down = s->options.at_once ? 0 : conf->failover.hold_down;
	config.start_delay = s->options.at_once ? 0 : conf->failover.start_delay;
	s->planner = planner_new(&config);
	return 0;
}

/* ---- the nodes ---- */

static void node_scan_note_invalid(struct node_scan *s, const char *node, const char *why)
{
	if (s->n_invalid++ == 0)
		s->invalid = xasprintf("collective.managercandidates of %s: %s", node, why);
}

static struct candidates *node_scan_cache(struct node_scan *s)
{
	if (!s->candidates) {
		s->candidates = candidates_new(s->db, s->names, s->n_real);
		s->candidates_revision = db_revision(s->db);
	}
	return s->candidates;
}

/* The candidates as they are now. */
static const struct bitset *node_scan_candidates_now(
	struct node_scan *s, uint32_t node, const char **why)
{
	return candidates_of(node_scan_cache(s), node, NULL, why);
}

/* NULL: the node has none that can be used. A text that several nodes share is evaluated once in a
 * scan: whoever needs to know about later changes scans again. */
static const struct bitset *node_scan_candidates(struct node_scan *s, const struct scan_node *node)
{
	const char *why = NULL;
	const struct bitset *candidates = node_scan_candidates_now(s, node->number, &why);

	if (why)
		node_scan_note_invalid(s, node->name, why);
	return candidates;
}

/* Returns the node's preferred manager, or PLANNER_NOBODY. One that is no candidate counts as a gap. */
static uint32_t node_scan_preferred(struct node_scan *s, const struct scan_node *node)
{
	CLEANUP(buf_done) struct buf name = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	uint32_t member = PLANNER_NOBODY;
	const struct bitset *candidates;
	struct db_value value;

	if (!db_node_value(s->db, node->number, CANDIDATES_PREFERRED, &value))
		return PLANNER_NOBODY;
	if (db_node_text(s->db, node->number, &value, &name, NULL) >= 0) {
		if (name.len == 0)
			return PLANNER_NOBODY;
		member = node_scan_find_member(s, buf_cstr(&name));
	}
	candidates = node_scan_candidates_now(s, node->number, NULL);
	if (member != PLANNER_NOBODY && candidates && bitset_has(candidates, member))
		return member;
	if (s->gaps.ignored++ == 0)
		s->gaps.first_ignored = xstrdup(node->name);
	return PLANNER_NOBODY;
}

static void node_scan_note_named(struct node_scan *s, const struct scan_node *node,
	const struct planner_limits *limits, uint32_t preferred)
{
	const struct bitset *candidates = node_scan_candidates_now(s, node->number, NULL);
	bool managed = node->manager != PLANNER_NOBODY;

	if (!candidates || bitset_empty(candidates))
		return;
	if (planner_is_eligible(s->planner, candidates, limits, preferred))
		bitset_unite(&s->named.by_preferring, candidates);
	else
		bitset_unite(managed ? &s->named.by_managed : &s->named.by_unmanaged, candidates);
	s->named.unmanaged += !managed;
}

static void node_scan_note_deployers(struct node_scan *s, const struct scan_node *node)
{
	const char *text;
	const struct bitset *candidates =
		candidates_of(node_scan_cache(s), node->number, &text, NULL);

	if (!candidates && *text)
		return;
	s->deployed = xgrow(s->deployed, s->n_deployed, sizeof(*s->deployed));
	s->deployed[s->n_deployed++] =
		(struct stop_node){node->name, candidates ? candidates : &s->everybody,
			deployment_allows_pxe(s->db, node->number)};
}

struct evaluated {
	struct node_scan *scan;
	const struct scan_node *node;
};

/* Counts the node, and stops, at its first attribute for hardware that does not evaluate. */
static bool node_scan_on_attribute(const char *name, const struct db_value *value, void *arg)
{
	const struct evaluated *e = arg;
	struct node_scan *s = e->scan;
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct err err;

	if (value->kind != DB_EXPRESSION && value->kind != DB_BROKEN)
		return true;
	if (!text_starts(name, "hardwaremanagement.") && !text_starts(name, "console.") &&
		!text_starts(name, "enclosure.") && !text_starts(name, "power."))
		return true;
	if (db_node_text(s->db, e->node->number, value, &text, &err) != -EINVAL)
		return true;
	if (s->gaps.broken++ == 0) {
		s->gaps.first_broken = xstrdup(e->node->name);
		s->gaps.why_broken = xasprintf("%s of %s (%s)", name, e->node->name, err.text);
	}
	return false;
}

static bool node_scan_has_bmc(const struct node_scan *s, const struct scan_node *node)
{
	struct db_value bmc;

	return db_node_value(s->db, node->number, "hardwaremanagement.manager", &bmc) && bmc.len;
}

static void node_scan_note_gaps(struct node_scan *s, const struct scan_node *node)
{
	const char *why = NULL;
	bool candidates = node_scan_candidates_now(s, node->number, &why) || why;
	const char *unknown = candidates_last_unknown(s->candidates);

	if (unknown && s->gaps.unknown++ == 0)
		s->gaps.first_unknown = xasprintf("%.200s, in %s", unknown, node->name);
	if (node->manager != PLANNER_NOBODY)
		return;
	if ((candidates || node_scan_has_bmc(s, node)) && s->gaps.unmanaged++ == 0)
		s->gaps.first_unmanaged = xstrdup(node->name);
}

static void node_scan_note_holders(struct node_scan *s, const struct scan_node *node,
	const struct bitset *candidates, const struct planner_limits *limits)
{
	unsigned max = s->gaps.weakest ? s->gaps.holders : UINT_MAX;
	unsigned n = planner_holders(s->planner, node->manager, candidates, limits, max);

	if (n >= max)
		return;
	s->gaps.holders = n;
	free(s->gaps.weakest);
	s->gaps.weakest = xstrdup(node->name);
}

/* A single server manages all nodes, and any member may claim one that has neither manager nor candidates. */
static bool node_scan_may_get_4(struct node_scan *s, const struct scan_node *node)
{
	const struct bitset *candidates = node_scan_candidates_now(s, node->number, NULL);
	uint32_t member;

	bitset_foreach (member, &s->runs_4) {
		if (member == node->manager || s->n_real == 1)
			return true;
		if (candidates ? bitset_has(candidates, member) : node->manager == PLANNER_NOBODY)
			return true;
	}
	return false;
}

/* Returns the members that can drive the node; NULL: all. A node that needs confluent 3 counts as a gap. */
static const struct bitset *node_scan_capable(struct node_scan *s, const struct scan_node *node)
{
	const struct bitset *capable = NULL;

	if (bitset_empty(&s->runs_4))
		return NULL;
	for (enum legacy_setting i = 0; i < LEGACY_SETTINGS; i++) {
		const size_t n = s->gaps.legacy[i].n;

		if (!legacy_node_has(s->db, node->number, i) || !node_scan_may_get_4(s, node))
			continue;
		if (n < NAMED_NODES) {
			s->legacy[i] = xgrow(s->legacy[i], n, sizeof(*s->legacy[i]));
			s->legacy[i][n] = node->name;
		}
		s->gaps.legacy[i].n++;
		capable = &s->runs_3;
	}
	return capable;
}

static void reach_add(struct planner_reach *reach, uint32_t member, enum reach_state state)
{
	if (state == REACH_OK)
		bitset_add(&reach->reaching, member);
	if (state == REACH_PROBING)
		bitset_add(&reach->unprobed, member);
	if (state == REACH_DOUBTED)
		bitset_add(&reach->doubted, member);
	if (state >= REACH_LOST)
		bitset_add(&reach->cut_off, member);
	if (state == REACH_DUE)
		bitset_add(&reach->overdue, member);
}

static bool reach_equal(const struct planner_reach *a, const struct planner_reach *b)
{
	return bitset_equal(&a->reaching, &b->reaching) && bitset_equal(&a->doubted, &b->doubted) &&
	       bitset_equal(&a->unprobed, &b->unprobed) && bitset_equal(&a->cut_off, &b->cut_off) &&
	       bitset_equal(&a->overdue, &b->overdue);
}

/* Returns how the node's manager and candidates reach its BMC. NULL: that makes no difference. */
static const struct planner_reach *node_scan_node_reach(
	struct node_scan *s, const struct scan_node *node, const struct bitset *candidates)
{
	struct planner_reach *last = s->n_reaches ? s->reaches[s->n_reaches - 1] : NULL;
	struct planner_reach reach = {};
	uint32_t m;

	if (bmc_reach_is_plain(s->reach) || !node_scan_has_bmc(s, node))
		return NULL;
	reach_add(&reach, node->manager, node_scan_reach_of(s, node->manager, node->number));
	for (m = 0; candidates && bitset_next(candidates, m, &m); m++)
		reach_add(&reach, m, node_scan_reach_of(s, m, node->number));
	if (last && reach_equal(last, &reach)) {
		planner_reach_done(&reach);
		return last;
	}
	s->reaches = xgrow(s->reaches, s->n_reaches, sizeof(*s->reaches));
	s->reaches[s->n_reaches] = xmemdup(&reach, sizeof(reach));
	return s->reaches[s->n_reaches++];
}

/* A node that stays where it is counts only if it loses a way out. */
static uint32_t node_scan_left_with(const struct node_scan *s, const struct scan_node *node)
{
	const struct planner_move *moves;
	const size_t n_moves = planner_moves(s->planner, &moves);
	uint32_t m;

	if (node->verdict == PLANNER_MOVES)
		return moves[n_moves - 1].to;
	if (node->verdict != PLANNER_UNREACHED)
		return PLANNER_NOBODY;
	bitset_foreach (m, &node->reach->reaching) {
		if (is_taken_for_gone(s, s->names[m]))
			return node->manager;
	}
	return PLANNER_NOBODY;
}

static void node_scan_add_node(struct node_scan *s, uint32_t index)
{
	struct scan_node *node = &s->nodes[index];
	bool fixed =
		node->manager == PLANNER_NOBODY || (s->over_limit && node->manager >= s->n_real);
	const struct bitset *candidates;
	struct planner_limits limits;
	uint32_t preferred;

	/* it was deleted meanwhile */
	if (!bitset_has(db_nodes(s->db), node->number))
		return;
	node->name = xstrdup(db_node_name(s->db, node->number));
	if (s->options.gaps) {
		node_scan_note_gaps(s, node);
		db_node_each(
			s->db, node->number, node_scan_on_attribute, &(struct evaluated){s, node});
	}
	if (s->options.deployers)
		node_scan_note_deployers(s, node);
	preferred = node_scan_preferred(s, node);
	candidates = fixed && !s->options.assign ? NULL : node_scan_candidates(s, node);
	node->reach = node_scan_node_reach(s, node, candidates);
	limits = (struct planner_limits){
		.capable = node_scan_capable(s, node), .reach = node->reach};
	if (s->options.named && node_scan_selects(s, node->number))
		node_scan_note_named(s, node, &limits, preferred);
	if (s->options.gaps && !fixed)
		node_scan_note_holders(s, node, candidates, &limits);
	if (s->options.assign)
		node->verdict = planner_assign(s->planner, index, candidates, &limits, preferred);
	else
		node->verdict = planner_add(
			s->planner, index, node->manager, candidates, &limits, preferred);
	node->left_with = node_scan_left_with(s, node);
}

/* ---- slices ---- */

bool node_scan_catch_up(const struct db *db, const struct loop *loop, usec_t until)
{
	while (!db_managed_catch_up(db, CATCH_UP)) {
		if (loop_now(loop) >= until)
			return false;
	}
	return true;
}

/* Does a part of the work; the candidates of one node may take a millisecond. True: the scan is
 * complete. */
static bool node_scan_step(struct node_scan *s)
{
	const struct planner_move *moves;

	if (s->next < s->n_nodes) {
		node_scan_add_node(s, (uint32_t)s->next++);
		return false;
	}
	return !s->options.balance || (s->options.urgent && planner_moves(s->planner, &moves)) ||
	       planner_balance(s->planner, s->options.max_moves);
}

static void node_scan_on_slice(void *arg)
{
	struct node_scan *s = arg;
	const struct failover_env *env = s->env;
	const struct db *db = env->member ? replica_db(member_replica(env->member)) : NULL;
	usec_t since = loop_now(env->rt->loop);
	struct err err = {""};
	int rc;

	loop_doing(env->rt->loop, "survey");
	if (!db || !roster_complete(member_roster(env->member))) {
		node_scan_finish(s, -ENODATA, "the database is not loaded yet");
		return;
	}
	if (s->db && s->db != db)
		node_scan_clear(s);
	if (!s->db && node_scan_catch_up(db, env->rt->loop, since + SLICE)) {
		rc = node_scan_begin(s, db, &err);
		if (rc < 0 && rc != -EAGAIN) {
			node_scan_finish(s, rc, err.text);
			return;
		}
	} else if (s->db) {
		while (loop_now(env->rt->loop) - since < SLICE) {
			if (node_scan_step(s)) {
				node_scan_finish(s, 0, "");
				return;
			}
		}
	}
	loop_defer_schedule(s->slice);
}

/* ---- new and free ---- */

struct node_scan *node_scan_new(const struct failover_env *env,
	const struct node_scan_options *options, node_scan_done_fn *done, void *arg)
{
	struct node_scan *s = xcalloc(1, sizeof(*s));

	s->env = env;
	s->options = *options;
	s->options.every_node = options->every_node || options->balance;
	s->options.max_moves = options->max_moves ? options->max_moves : SIZE_MAX;
	s->noderange = xstrdup_null(options->noderange);
	s->done = done;
	s->arg = arg;
	s->began = loop_now(env->rt->loop);
	s->slice = options->urgent ? loop_defer_new(env->rt->loop, node_scan_on_slice, s)
				   : loop_low_priority_new(env->rt->loop, node_scan_on_slice, s);
	loop_defer_schedule(s->slice);
	return s;
}

void node_scan_free(struct node_scan *s)
{
	if (!s)
		return;
	node_scan_clear(s);
	noderange_progress_free(s->progress);
	free(s->noderange);
	loop_defer_free(s->slice);
	free(s);
}

/* ---- results ---- */

const struct planner *node_scan_planner(const struct node_scan *s)
{
	return s->planner;
}

uint32_t node_scan_member(const struct node_scan *s, const char *name)
{
	for (uint32_t i = 0; i < s->n; i++) {
		if (text_eq(s->names[i], name))
			return i;
	}
	return PLANNER_NOBODY;
}

size_t node_scan_count(const struct node_scan *s)
{
	return s->n_nodes;
}

uint32_t node_scan_members(const struct node_scan *s)
{
	return s->n;
}

uint32_t node_scan_real_members(const struct node_scan *s)
{
	return s->n_real;
}

size_t node_scan_nodes(const struct node_scan *s, enum planner_verdict verdict, uint32_t manager,
	const char *const **ret)
{
	const char **list = xcalloc(s->n_nodes + 1, sizeof(*list));
	size_t n = 0;

	for (size_t i = 0; i < s->n_nodes; i++) {
		const struct scan_node *node = &s->nodes[i];

		if (node->verdict == verdict &&
			(manager == PLANNER_NOBODY || node->manager == manager))
			list[n++] = node_scan_node_name(s, (uint32_t)i);
	}
	*ret = (const char *const *)list;
	return n;
}

size_t node_scan_lacking(
	const struct node_scan *s, uint32_t member, bool cut_off, const char *const **ret)
{
	const char **list = NULL;
	size_t n = 0;

	for (size_t i = 0; s->n_reaches && i < s->n_nodes; i++) {
		const struct scan_node *node = &s->nodes[i];

		if (!node->reach || node->left_with != member ||
			!bitset_has(
				cut_off ? &node->reach->cut_off : &node->reach->unprobed, member))
			continue;
		list = xgrow(list, n, sizeof(*list));
		list[n++] = node->name;
	}
	*ret = (const char *const *)list;
	return n;
}

size_t node_scan_deployers(const struct node_scan *s, const struct stop_node **ret)
{
	*ret = s->deployed;
	return s->n_deployed;
}

const struct reach_record *node_scan_reach(const struct node_scan *s, uint32_t member)
{
	return bmc_reach_record_of(s->reach, member);
}

const char *node_scan_node_name(const struct node_scan *s, uint32_t node)
{
	return s->nodes[node].name ? s->nodes[node].name : "";
}

bool node_scan_is_candidate(
	struct node_scan *s, const struct db *db, uint32_t node, uint32_t member)
{
	const struct bitset *candidates;

	assert(!s->options.deployers);
	if (s->db != db)
		return false;
	if (s->candidates_revision != db_revision(db))
		candidates_free(TAKE(s->candidates));
	candidates = node_scan_candidates_now(s, node, NULL);
	return candidates && bitset_has(candidates, member);
}

size_t node_scan_invalid(const struct node_scan *s, const char **ret)
{
	*ret = s->invalid ? s->invalid : "";
	return s->n_invalid;
}

const struct node_scan_named *node_scan_named(const struct node_scan *s)
{
	return &s->named;
}

const struct node_scan_gaps *node_scan_gaps(const struct node_scan *s)
{
	return &s->gaps;
}

struct node_scan_gaps node_scan_gaps_copy(const struct node_scan_gaps *gaps)
{
	struct node_scan_gaps copy = *gaps;

	copy.first_broken = xstrdup_null(gaps->first_broken);
	copy.why_broken = xstrdup_null(gaps->why_broken);
	copy.first_unmanaged = xstrdup_null(gaps->first_unmanaged);
	copy.first_ignored = xstrdup_null(gaps->first_ignored);
	copy.first_unknown = xstrdup_null(gaps->first_unknown);
	copy.weakest = xstrdup_null(gaps->weakest);
	for (size_t i = 0; i < LEGACY_SETTINGS; i++)
		copy.legacy[i].noderange = xstrdup_null(gaps->legacy[i].noderange);
	return copy;
}

void node_scan_gaps_done(struct node_scan_gaps *gaps)
{
	free(gaps->first_broken);
	free(gaps->why_broken);
	free(gaps->first_unmanaged);
	free(gaps->first_ignored);
	free(gaps->first_unknown);
	free(gaps->weakest);
	for (size_t i = 0; i < LEGACY_SETTINGS; i++)
		free(gaps->legacy[i].noderange);
	*gaps = (struct node_scan_gaps){0};
}

int64_t node_scan_revision(const struct node_scan *s)
{
	return s->revision;
}

usec_t node_scan_took(const struct node_scan *s)
{
	return s->took;
}
