/*
 * nodes: lists the managers with their nodes. candidates: lists the members that may manage each node. Both read this
 * member's copy.
 *
 *     {"operation":"nodes"}                     {"managers":[{"name":NAME or "","nodes":N,
 *                                                 "noderange":TEXT,"state":WORD,"draining":BOOL},…]}
 *     {"operation":"nodes","member":NAME}       {"nodes":[NAME,…]}
 *     {"operation":"nodes","unmanaged":true}    the same, for nodes without a manager
 *     {"operation":"candidates","noderange":TEXT}
 *                                               {"candidates":[{"node","candidates":[NAME,…] or null,
 *                                                 "available":[NAME,…],"manager","text","unknown",
 *                                                 "error"},…]}
 *
 * Both answer with any number of such frames, then {"end":{…}}. The answer to `nodes` shows the database at one
 * revision. The rows of `candidates` are each current when they are sent.
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "command/env.h"
#include "base/mem.h"
#include "base/text.h"
#include "command/row_stream.h"
#include "core/roster.h"
#include "expression/attribute.h"
#include "failover/bmc_reach.h"
#include "member/member.h"
#include "model/candidates.h"
#include "model/db.h"
#include "noderange/natsort.h"
#include "noderange/noderange.h"
#include "noderange/noderange_progress.h"
#include "record/orders.h"

#define CATCH_UP 16 /* nodes between two looks at the clock: one may take half a millisecond */

static const struct roster_member *valid_member(const struct command_env *env, const char *name)
{
	const struct roster_member *m = roster_find(member_roster(env->parts->member), name);

	return m && m->present && m->valid ? m : NULL;
}

/* False: the agent has started without quorum, and has only its cache of the nodes. */
static bool members_are_known(const struct command_env *env)
{
	return roster_complete(member_roster(env->parts->member));
}

/* ---- nodes ---- */

struct manager {
	char *name; /* perhaps of no member; "": for nodes without a manager */
	struct row_names nodes;
};

struct nodes {
	struct command *cmd;
	const struct db *db; /* valid only while managers is being filled */
	bool copied;	     /* managers is filled */
	/* The manager whose nodes are listed, "": none; NULL: lists all managers. */
	const char *wanted;
	struct manager *managers;
	size_t n, at, at_node;
	struct row_abbreviation abbreviation;
};

static void nodes_done(void *work)
{
	struct nodes *w = work;

	for (size_t i = 0; i < w->n; i++) {
		free(w->managers[i].name);
		row_names_done(&w->managers[i].nodes);
	}
	free(w->managers);
	free(w->abbreviation.text);
}

static void add_manager(struct nodes *w, const char *name, const struct bitset *nodes)
{
	CLEANUP(freep) uint32_t *sorted = NULL;
	size_t n = nodes ? db_sorted(w->db, nodes, &sorted) : 0;
	struct manager *manager;

	w->managers = xgrow(w->managers, w->n, sizeof(*w->managers));
	manager = &w->managers[w->n++];
	manager->name = xstrdup(name);
	row_names_of_nodes(&manager->nodes, w->db, sorted, n);
}

/* Adds a manager that is no member, "" included. */
static bool add_other_manager(const char *name, const struct bitset *nodes, void *arg)
{
	struct nodes *w = arg;

	if (!bitset_empty(nodes) && !valid_member(w->cmd->env, name))
		add_manager(w, name, nodes);
	return true;
}

/* Natural order, with "" last. */
static int compare_managers(const void *a, const void *b)
{
	const char *x = ((const struct manager *)a)->name, *y = ((const struct manager *)b)->name;

	if (!*x != !*y)
		return !*x ? 1 : -1;
	return natsort_compare(x, y);
}

static void copy_all_managers(struct nodes *w)
{
	const char *names[ROSTER_MAX];
	size_t n = command_members(w->cmd, names);

	for (size_t i = 0; i < n; i++)
		add_manager(w, names[i], db_managed_by(w->db, names[i]));
	db_managed_each(w->db, add_other_manager, w);
	qsort(w->managers, w->n, sizeof(*w->managers), compare_managers);
}

static int copy_wanted_manager(struct nodes *w, struct err *err)
{
	const struct bitset *nodes = db_managed_by(w->db, w->wanted);
	char shown[TEXT_PRINTABLE_MAX];

	if (*w->wanted && bitset_empty(nodes) && members_are_known(w->cmd->env) &&
		!valid_member(w->cmd->env, w->wanted))
		return err_set(err, -ENOENT,
			"%s is neither a member of the collective nor a node's manager",
			text_printable(w->wanted, strlen(w->wanted), shown));
	add_manager(w, w->wanted, nodes);
	return 0;
}

/* Copies all that will be sent, so that it is of one revision. -EAGAIN: call the row function again. */
static int nodes_begin(struct nodes *w, struct err *err)
{
	w->db = command_db(w->cmd, err);
	if (!w->db)
		return -ENOENT;
	if (!db_managed_catch_up(w->db, CATCH_UP))
		return -EAGAIN;
	if (!w->wanted)
		copy_all_managers(w);
	else if (copy_wanted_manager(w, err) < 0)
		return -ENOENT;
	w->copied = true;
	return -EAGAIN;
}

static int manager_row(json **ret, struct err *err, void *arg)
{
	struct nodes *w = arg;
	const struct roster_member *m;
	struct manager *manager;

	if (!w->copied)
		return nodes_begin(w, err);
	if (w->at == w->n)
		return 0;
	manager = &w->managers[w->at];
	if (!row_names_abbreviate(&w->abbreviation, manager->nodes.at, manager->nodes.n))
		return -EAGAIN;
	m = valid_member(w->cmd->env, manager->name);
	*ret = json_new_object();
	json_set_str(*ret, "name", manager->name);
	json_set_number(*ret, "nodes", (int64_t)manager->nodes.n);
	json_set_str(*ret, "noderange", w->abbreviation.text);
	json_set_str(*ret, "state",
		!*manager->name			  ? "nobody"
		: !members_are_known(w->cmd->env) ? "state not known"
		: !m				  ? "unknown"
		: m->is_active			  ? "online"
						  : "offline");
	json_set_bool(*ret, "draining",
		m && orders_drain(w->cmd->env->parts->orders, manager->name) != NULL);
	free(w->abbreviation.text);
	w->abbreviation = (struct row_abbreviation){NULL};
	row_names_done(&manager->nodes);
	w->at++;
	return 1;
}

static int node_row(json **ret, struct err *err, void *arg)
{
	struct nodes *w = arg;

	if (!w->copied)
		return nodes_begin(w, err);
	if (w->at_node == w->managers[0].nodes.n)
		return 0;
	*ret = json_new_str(w->managers[0].nodes.at[w->at_node++]);
	return 1;
}

static void nodes_end(struct command *cmd)
{
	json *end;

	command_reply(cmd, command_end(cmd, &end));
}

static void nodes_go(struct command *cmd)
{
	static const struct row_stream_ops managers = {"managers", "nodes", manager_row, nodes_end};
	static const struct row_stream_ops nodes = {"nodes", "nodes", node_row, nodes_end};
	const struct nodes *w = cmd->work;

	command_rows(cmd, w->wanted ? &nodes : &managers);
}

void command_nodes(struct command *cmd, const json *message)
{
	struct err err = {""};
	const char *name;
	bool unmanaged;
	struct nodes *w;
	int rc = json_str_or(message, "member", NULL, &name, &err);

	if (rc == 0)
		rc = json_bool_or(message, "unmanaged", false, &unmanaged, &err);
	if (rc == 0 && unmanaged && name)
		rc = err_set(&err, -EINVAL, "'member' and 'unmanaged' cannot be used together");
	if (command_refused(cmd, rc, err.text))
		return;
	w = command_work(cmd, sizeof(*w), nodes_done);
	w->cmd = cmd;
	w->wanted = unmanaged ? "" : name;
	command_when_readable(cmd, nodes_go);
}

/* ---- candidates ---- */

struct node_candidates {
	struct command *cmd;
	const char *noderange;		     /* in the message */
	struct noderange_progress *progress; /* evaluating it may take several turns of the loop */
	struct row_names nodes, members;
	size_t at;
	/* Made for one revision of the copy, and again for the next. */
	struct candidates *cache;
	struct bmc_reach *reach;
	const struct db *db; /* to compare only: it may have been freed */
	int64_t revision;
	const char *last_text; /* the cache returns the same pointer for equal texts */
	struct buf unknown;    /* names in last_text that are no members */
};

static void node_candidates_done(void *work)
{
	struct node_candidates *w = work;

	noderange_progress_free(w->progress);
	candidates_free(w->cache);
	bmc_reach_free(w->reach);
	row_names_done(&w->nodes);
	row_names_done(&w->members);
	buf_done(&w->unknown);
}

/* Copies the names of all members, in natural order. */
static void candidates_copy_members(struct node_candidates *w)
{
	const char *names[ROSTER_MAX];
	size_t n = command_members(w->cmd, names);

	natsort_sort(names, n);
	row_names_init(&w->members, names, n);
}

static void candidates_update(struct node_candidates *w, const struct db *db)
{
	if (w->cache && w->db == db && w->revision == db_revision(db))
		return;
	candidates_free(w->cache);
	bmc_reach_free(w->reach);
	w->cache = candidates_new(db, w->members.at, w->members.n);
	w->reach = bmc_reach_new(
		member_replica(w->cmd->env->parts->member), w->members.at, w->members.n);
	w->db = db;
	w->revision = db_revision(db);
	w->last_text = NULL;
}

/* Adds the names in the text that are no members. */
static void add_unknown(struct node_candidates *w, json *row, const char *text)
{
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;

	if (w->last_text != text) {
		buf_reset(&w->unknown);
		w->last_text = text;
		if (candidates_evaluate(
			    w->db, w->members.at, w->members.n, text, &set, &w->unknown, NULL) < 0)
			buf_reset(&w->unknown);
	}
	if (w->unknown.len)
		json_set_str(row, "unknown", buf_cstr(&w->unknown));
}

static void add_candidates(
	struct node_candidates *w, json *row, uint32_t node, const struct bitset *set)
{
	const struct command_env *env = w->cmd->env;
	json *all = json_set(row, "candidates", json_new_array());
	json *available = json_set(row, "available", json_new_array());
	uint32_t i;

	bitset_foreach (i, set) {
		const char *name = w->members.at[i];
		const struct roster_member *m = valid_member(env, name);

		json_add_str(all, name);
		if (m && m->is_active && !orders_drain(env->parts->orders, name) &&
			!orders_outage(env->parts->orders, name) &&
			bmc_reach_of(w->reach, i, node) < REACH_LOST)
			json_add_str(available, name);
	}
}

static int candidates_row(json **ret, struct err *err, void *arg)
{
	struct node_candidates *w = arg;
	const struct db *db = command_db(w->cmd, err);
	const char *text = "", *why = NULL;
	const struct bitset *set;
	uint32_t node;

	if (!db)
		return -ENOENT;
	if (w->at == w->nodes.n)
		return 0;
	if (!w->members.n && !members_are_known(w->cmd->env))
		return err_set(err, -ENODATA,
			"the members are not known, because etcd has not answered since the agent "
			"started: see collective status");
	if (!db_managed_catch_up(db, CATCH_UP))
		return -EAGAIN;
	if (!db_node_find(db, w->nodes.at[w->at++], &node))
		return -EAGAIN;
	candidates_update(w, db);
	set = candidates_of(w->cache, node, &text, &why);
	*ret = json_new_object();
	json_set_str(*ret, "node", db_node_name(db, node));
	if (set)
		add_candidates(w, *ret, node, set);
	else
		json_set_null(*ret, "candidates");
	json_set_str(*ret, "manager", db_managed_text(db, node));
	json_set_str(*ret, "text", text);
	if (why)
		json_set_str(*ret, "error", why);
	else if (set)
		add_unknown(w, *ret, text);
	return 1;
}

static void candidates_end(struct command *cmd)
{
	const struct node_candidates *w = cmd->work;
	json *end, *frame = command_end(cmd, &end);

	json_set_number(end, "nodes", (int64_t)w->nodes.n);
	command_reply(cmd, frame);
}

/* Copies the names of the noderange's nodes. The error is worded as upstream words it. */
static int candidates_copy_nodes(struct node_candidates *w, struct err *err)
{
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	CLEANUP(freep) uint32_t *sorted = NULL;
	const struct db *db = command_db(w->cmd, err);
	struct noderange_source source;
	struct err why = {""};
	size_t n;
	int rc;

	if (!db)
		return -ENOENT;
	source = db_noderange_source(db);
	source.progress = w->progress;
	rc = noderange_evaluate(&source, w->noderange, &set, &why);
	if (rc == -EAGAIN)
		return rc;
	if (rc < 0)
		return err_set(err, -ENOENT, "Target not found - Invalid Noderange: %s", why.text);
	n = db_sorted(db, &set, &sorted);
	row_names_of_nodes(&w->nodes, db, sorted, n);
	return 0;
}

static void candidates_go(struct command *cmd)
{
	static const struct row_stream_ops ops = {
		"candidates", "candidates", candidates_row, candidates_end};
	struct err err = {""};
	int rc = candidates_copy_nodes(cmd->work, &err);

	if (rc == -EAGAIN) {
		command_later(cmd, candidates_go);
	} else if (rc < 0) {
		command_fail(cmd, err.text);
	} else {
		candidates_copy_members(cmd->work);
		command_rows(cmd, &ops);
	}
}

void command_candidates(struct command *cmd, const json *message)
{
	const char *noderange = command_argument(cmd, message, "noderange");
	struct node_candidates *w;

	if (!noderange)
		return;
	w = command_work(cmd, sizeof(*w), node_candidates_done);
	w->cmd = cmd;
	w->noderange = noderange;
	w->progress = noderange_progress_new();
	buf_init(&w->unknown, ATTRIBUTE_VALUE_MAX);
	command_when_readable(cmd, candidates_go);
}
