#include "config.h"
#include "check/bmc_names.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "findings/findings.h"
#include "model/candidates.h"
#include "noderange/noderange_list.h"
#include "plan/plan_objects.h"

#define BMC	  "hardwaremanagement.manager"
#define SLICE	  128 /* nodes; each may have costly expressions */
#define HOST_MAX  255
#define RANGE_MAX 400

/* ---- one member ---- */

/* Returns the name, which is in `b`; NULL: the node has no BMC, or one with an address. Confluent ignores "/24". */
static const char *node_bmc_name(const struct db *db, uint32_t node, struct buf *b)
{
	struct db_value value;
	const char *name;

	if (!db_node_value(db, node, BMC, &value) || db_node_text(db, node, &value, b, NULL) < 0)
		return NULL;
	buf_cut(b, strcspn(buf_cstr(b), "/"));
	name = buf_cstr(b);
	return b->len <= HOST_MAX && name[strspn(name, "0123456789.")] && !strchr(name, ':') ? name
											     : NULL;
}

static bool query_wants(const struct bmc_names_query *query, const struct db *db,
	struct candidates *candidates, uint32_t node)
{
	const struct bitset *set;
	uint32_t member;

	if (query->manager && !db_managed_is(db, node, query->manager))
		return false;
	set = candidates_of(candidates, node, NULL, NULL);
	if (!set)
		return false;
	bitset_foreach (member, set) {
		if (text_eq(query->members[member], query->member))
			return true;
	}
	return db_managed_is(db, node, query->member);
}

bool bmc_names_collect(
	const struct db *db, const struct bmc_names_query *query, uint32_t *next, json *names)
{
	CLEANUP(candidates_freep)
	struct candidates *candidates = candidates_new(db, query->members, query->n_members);
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	uint32_t node;

	for (unsigned i = 0; i < SLICE; i++) {
		if (!bitset_next(db_nodes(db), *next, &node))
			return true;
		*next = node + 1;
		if (node_bmc_name(db, node, &text) && query_wants(query, db, candidates, node))
			json_set_str(names, db_node_name(db, node), buf_cstr(&text));
	}
	return false;
}

bool bmc_names_may_exist(const struct db *db, const char *manager)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct db_value value;
	unsigned n = 0;
	uint32_t node;

	bitset_foreach (node, db_nodes(db)) {
		if ((!manager || text_eq(db_managed_text(db, node), manager)) &&
			db_node_value(db, node, BMC, &value) &&
			(++n > SLICE || node_bmc_name(db, node, &text)))
			return true;
	}
	return false;
}

/* ---- all members ---- */

struct resolving_member {
	char *name;
	struct bitset unknown; /* nodes */
	size_t late;
};

struct resolved {
	char *address; /* the first one that a member has found; NULL: none has */
	size_t member;
};

struct bmc_names {
	struct noderange_list nodes; /* gives them their numbers */
	struct resolved *resolved;
	struct resolving_member *members;
	size_t n_members;
	struct bitset differing;
	char *example; /* of these */
};

struct bmc_names *bmc_names_new(void)
{
	return xcalloc(1, sizeof(struct bmc_names));
}

void bmc_names_free(struct bmc_names *b)
{
	for (size_t i = 0; i < b->nodes.n; i++)
		free(b->resolved[i].address);
	for (size_t i = 0; i < b->n_members; i++) {
		free(b->members[i].name);
		bitset_done(&b->members[i].unknown);
	}
	noderange_list_done(&b->nodes);
	bitset_done(&b->differing);
	free(b->resolved);
	free(b->members);
	free(b->example);
	free(b);
}

static void names_note(struct bmc_names *b, size_t member, const char *node, const char *address)
{
	const size_t n = b->nodes.n;
	struct resolved *first;
	uint32_t number;

	if (noderange_list_add(&b->nodes, node, strlen(node), &number) < 0)
		return;
	if (number == n) {
		b->resolved = xgrow(b->resolved, n, sizeof(*b->resolved));
		b->resolved[n] = (struct resolved){NULL};
	}
	first = &b->resolved[number];
	if (!*address) {
		bitset_add(&b->members[member].unknown, number);
	} else if (!first->address) {
		*first = (struct resolved){xstrdup(address), member};
	} else if (!text_eq(first->address, address)) {
		bitset_add(&b->differing, number);
		if (!b->example)
			b->example = xasprintf("that of %s is %s on %s, and %s on %s", node,
				first->address, b->members[first->member].name, address,
				b->members[member].name);
	}
}

void bmc_names_add(struct bmc_names *b, const char *member, const json *addresses)
{
	const size_t index = b->n_members++;
	const json *it;

	b->members = xgrow(b->members, index, sizeof(*b->members));
	b->members[index] = (struct resolving_member){.name = xstrdup(member)};
	json_foreach (it, addresses) {
		if (json_name(it) && json_text(it))
			names_note(b, index, json_name(it), json_text(it));
		else
			b->members[index].late++;
	}
}

/* Returns the noderange of those nodes that some member resolves; NULL: there are none. */
static char *names_fold(const struct bmc_names *b, const struct bitset *set, size_t *ret_n)
{
	CLEANUP(freep) const char **nodes = xcalloc(b->nodes.n + 1, sizeof(*nodes));
	uint32_t number;

	*ret_n = 0;
	bitset_foreach (number, set) {
		if (b->resolved[number].address)
			nodes[(*ret_n)++] = noderange_list_name(&b->nodes, number);
	}
	return *ret_n ? plan_fold(nodes, *ret_n, RANGE_MAX) : NULL;
}

void bmc_names_add_findings(const struct bmc_names *b, struct findings *list)
{
	size_t n;
	CLEANUP(freep) char *differing = names_fold(b, &b->differing, &n);

	if (differing)
		findings_add_named(list, FINDING_NAMES_DIFFER, NULL, n, b->example, differing);
	for (const struct resolving_member *m = b->members; m < b->members + b->n_members; m++) {
		CLEANUP(freep) char *unknown = names_fold(b, &m->unknown, &n);

		if (unknown)
			findings_add(list, FINDING_NAMES_UNKNOWN, m->name, n, unknown);
		if (m->late)
			findings_add(list, FINDING_NAMES_LATE, m->name, m->late, NULL);
	}
}
