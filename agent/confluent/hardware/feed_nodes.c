#include "config.h"
#include "hardware/feed_nodes.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "model/db.h"

#define NO_MEMBER "/" /* no member has this name, and neither has a node's manager "" */

void feed_nodes_init(struct feed_nodes *nodes, const char *member, const struct hash_key *key)
{
	*nodes = (struct feed_nodes){.names.key = *key, .member = xstrdup(member)};
	for (size_t i = 0; i < FEED_STAGES; i++)
		list_init(&nodes->stages[i]);
}

static void feed_node_free(struct feed_nodes *nodes, struct feed_node *node)
{
	list_del(&node->link);
	if (node->number != FEED_NO_NUMBER)
		nodes->at[node->number] = NULL;
	feed_values_done(&node->has, &nodes->names);
	nodes->unreadable -= node->unreadable;
	free(node->refers);
	free(node);
}

void feed_nodes_done(struct feed_nodes *nodes)
{
	struct table_link *link;

	while ((link = table_take(&nodes->by_name)))
		feed_node_free(nodes, table_entry(link, struct feed_node, by_name));
	table_done(&nodes->names.table);
	bitset_done(&nodes->touched);
	bitset_done(&nodes->others);
	free(nodes->at);
	free(nodes->borrowed);
	free(nodes->member);
}

/* ---- nodes ---- */

struct feed_node *feed_nodes_find(const struct feed_nodes *nodes, const char *name)
{
	uint64_t hash = hash_bytes(&nodes->names.key, name, strlen(name));
	struct table_link *link = table_first(&nodes->by_name, hash);

	for (; link; link = table_next(link)) {
		struct feed_node *node = table_entry(link, struct feed_node, by_name);

		if (strcmp(node->name, name) == 0)
			return node;
	}
	return NULL;
}

struct feed_node *feed_nodes_get(struct feed_nodes *nodes, const char *name)
{
	struct feed_node *node = feed_nodes_find(nodes, name);
	size_t len = strlen(name);

	if (node)
		return node;
	node = xcalloc(1, sizeof(*node) + len + 1);
	memcpy(node->name, name, len);
	node->number = FEED_NO_NUMBER;
	list_init(&node->link);
	table_add(&nodes->by_name, &node->by_name, hash_bytes(&nodes->names.key, name, len));
	return node;
}

void feed_node_move(struct feed_nodes *nodes, struct feed_node *node, enum feed_stage stage)
{
	list_del(&node->link);
	node->stage = stage;
	if (stage != FEED_NOWHERE)
		list_add_tail(&nodes->stages[stage], &node->link);
}

bool feed_node_wanted(const struct feed_node *node)
{
	return node->number != FEED_NO_NUMBER && (node->mine || node->referred > 0);
}

void feed_node_gone(struct feed_nodes *nodes, struct feed_node *node)
{
	feed_values_done(&node->has, &nodes->names);
	node->there = node->unread = node->foreign = node->fed = node->apart = false;
	node->created = node->unproved = false;
}

static enum feed_stage feed_node_stage(const struct feed_nodes *nodes, const struct feed_node *node)
{
	if (!nodes->listed || node->reading)
		return FEED_NOWHERE;
	if (!node->there && !feed_node_wanted(node))
		return FEED_NOWHERE;
	if (!node->there)
		return node->due ? FEED_COMING : FEED_MISSING;
	if (node->unread)
		return FEED_UNREAD;
	if (feed_node_wanted(node))
		return FEED_UNEQUAL;
	return node->foreign ? FEED_NOWHERE : FEED_LEAVING;
}

void feed_node_judge(struct feed_nodes *nodes, struct feed_node *node)
{
	feed_node_move(nodes, node, feed_node_stage(nodes, node));
	if (feed_node_wanted(node) || node->there || node->referred || node->n_refers || node->busy)
		return;
	table_remove(&nodes->by_name, &node->by_name);
	feed_node_free(nodes, node);
}

/* ---- numbers and references ---- */

struct feed_refers {
	struct feed_nodes *nodes;
	const struct db *db;
	struct feed_node **at;
	size_t n;
	bool borrows;
};

static void feed_refers_add(const char *name, void *arg);

static void feed_refers_drop(struct feed_nodes *nodes, struct feed_node **refers, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (--refers[i]->referred == 0)
			feed_node_judge(nodes, refers[i]);
	}
	free(refers);
}

/* db NULL: the node refers to none any more. */
static void feed_node_refer(struct feed_nodes *nodes, struct feed_node *node, const struct db *db)
{
	struct feed_refers r = {.nodes = nodes, .db = db};
	struct feed_node **before = node->refers;
	size_t n_before = node->n_refers;

	if (db)
		feed_each_reference(db, node->number, feed_refers_add, &r);
	node->refers = r.at;
	node->n_refers = r.n;
	feed_refers_drop(nodes, before, n_before);
}

/* The number is not that of this node any more. Where the node still exists, its new number was touched as well. */
static void feed_node_displace(struct feed_nodes *nodes, struct feed_node *node)
{
	nodes->at[node->number] = NULL;
	node->number = FEED_NO_NUMBER;
	node->mine = false;
	node->due = 0;
	node->busy++; /* keeps it while its references go */
	feed_node_refer(nodes, node, NULL);
	node->busy--;
	feed_node_judge(nodes, node);
}

/* Something has to keep the node meanwhile. */
static void feed_node_place(struct feed_nodes *nodes, struct feed_node *node, uint32_t number)
{
	if (number >= nodes->n_at) {
		size_t n = (size_t)number + number / 2 + 64;

		nodes->at = xrealloc(nodes->at, n, sizeof(struct feed_node *));
		memset(nodes->at + nodes->n_at, 0, (n - nodes->n_at) * sizeof(struct feed_node *));
		nodes->n_at = n;
	}
	if (nodes->at[number] == node)
		return;
	if (nodes->at[number])
		feed_node_displace(nodes, nodes->at[number]);
	if (node->number != FEED_NO_NUMBER)
		nodes->at[node->number] = NULL;
	nodes->at[number] = node;
	node->number = number;
}

static void feed_refers_add(const char *name, void *arg)
{
	struct feed_refers *r = arg;
	struct feed_node *node = feed_nodes_get(r->nodes, name);
	uint32_t number;

	r->at = xgrow(r->at, r->n, sizeof(struct feed_node *));
	r->at[r->n++] = node;
	if (!r->borrows || !feed_node_wanted(node))
		node->only_borrowed = r->borrows;
	node->referred++;
	if (node->number == FEED_NO_NUMBER && db_node_find(r->db, name, &number))
		feed_node_place(r->nodes, node, number);
	if (node->referred == 1)
		feed_node_judge(r->nodes, node);
}

void feed_nodes_borrow(struct feed_nodes *nodes, const struct db *db, const json *names)
{
	struct feed_refers r = {.nodes = nodes, .db = db, .borrows = true};
	const json *name;

	json_foreach (name, names)
		feed_refers_add(json_text(name), &r);
	feed_refers_drop(nodes, nodes->borrowed, nodes->n_borrowed);
	nodes->borrowed = r.at;
	nodes->n_borrowed = r.n;
}

/* ---- changes of the database ---- */

static void feed_nodes_look_at(
	struct feed_nodes *nodes, const struct db *db, uint32_t number, usec_t now)
{
	struct feed_node *node = number < nodes->n_at ? nodes->at[number] : NULL;
	bool exists = bitset_has(db_nodes(db), number), other = bitset_has(&nodes->others, number),
	     mine;

	if (node && (!exists || strcmp(node->name, db_node_name(db, number)) != 0)) {
		feed_node_displace(nodes, node);
		other = false;
	}
	bitset_remove(&nodes->others, number);
	if (!exists)
		return;
	mine = nodes->alone || db_managed_is(db, number, nodes->member);
	if (!mine && *db_managed_text(db, number))
		bitset_add(&nodes->others, number);
	node = mine ? feed_nodes_get(nodes, db_node_name(db, number))
		    : feed_nodes_find(nodes, db_node_name(db, number));
	if (!node)
		return;
	node->busy++; /* keeps it while its references change */
	feed_node_place(nodes, node, number);
	if (!mine)
		node->due = 0;
	else if (other && !node->there)
		node->due = usec_add(now, FEED_HANDOVER);
	node->mine = mine;
	if (mine)
		node->only_borrowed = false;
	feed_node_refer(nodes, node, mine ? db : NULL);
	node->busy--;
	feed_node_judge(nodes, node);
}

/* The database is a new one, with other numbers. */
static void feed_nodes_look_again(struct feed_nodes *nodes, const struct db *db)
{
	bitset_reset(&nodes->others);
	bitset_copy(&nodes->touched, db_nodes(db));
	for (uint32_t i = 0; i < nodes->n_at; i++) {
		if (nodes->at[i])
			bitset_add(&nodes->touched, i);
	}
}

bool feed_nodes_look(struct feed_nodes *nodes, const struct db *db, usec_t now, size_t max)
{
	CLEANUP(bitset_done) struct bitset touched = BITSET_INIT;
	uint32_t number = 0;

	if (db_touched(db, &nodes->cursor, &touched, NULL))
		feed_nodes_look_again(nodes, db);
	else
		bitset_unite(&nodes->touched, &touched);
	for (; max > 0 && bitset_next(&nodes->touched, number, &number); max--) {
		bitset_remove(&nodes->touched, number);
		feed_nodes_look_at(nodes, db, number, now);
	}
	return !bitset_next(&nodes->touched, number, &number);
}

/* ---- all nodes ---- */

void feed_nodes_drop(struct feed_nodes *nodes)
{
	free(nodes->member);
	nodes->member = xstrdup(NO_MEMBER);
	nodes->alone = false;
	nodes->cursor = (struct db_cursor){};
}

void feed_nodes_set_alone(struct feed_nodes *nodes, bool alone)
{
	if (nodes->alone == alone)
		return;
	nodes->alone = alone;
	nodes->cursor = (struct db_cursor){}; /* all nodes are looked at again */
}

void feed_nodes_set_consoles(struct feed_nodes *nodes, bool consoles)
{
	struct table_link *link = NULL;

	if (nodes->consoles == consoles)
		return;
	nodes->consoles = consoles;
	/* a node that is mine is wanted, so it is not freed */
	while ((link = table_each(&nodes->by_name, link))) {
		struct feed_node *node = table_entry(link, struct feed_node, by_name);

		if (node->mine)
			feed_node_judge(nodes, node);
	}
}

void feed_nodes_lost(struct feed_nodes *nodes)
{
	struct table_link *link = NULL, *next;

	nodes->listed = false;
	for (link = table_each(&nodes->by_name, NULL); link; link = next) {
		struct feed_node *node = table_entry(link, struct feed_node, by_name);

		next = table_each(&nodes->by_name, link);
		feed_node_gone(nodes, node);
		node->written = node->listed = 0;
		node->reading = false;
		feed_node_judge(nodes, node);
	}
}

void feed_nodes_count(const struct feed_nodes *nodes, struct feed_count *ret)
{
	struct table_link *link = NULL;

	*ret = (struct feed_count){0};
	while ((link = table_each(&nodes->by_name, link))) {
		const struct feed_node *node = table_entry(link, struct feed_node, by_name);

		ret->wanted += feed_node_wanted(node);
		ret->fed += feed_node_wanted(node) && node->fed;
		ret->foreign += node->foreign && !feed_node_wanted(node);
		ret->consoles +=
			node->there && (node->unread || feed_values_find(&node->has, FEED_CONSOLE));
	}
}
