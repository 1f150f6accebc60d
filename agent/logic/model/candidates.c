/*
 * Candidates are a noderange whose source has the members for nodes: each number is the index of a
 * member, and one more number, `no_member`, stands for every node that is no member. So operators,
 * groups and filters mean what they mean elsewhere, and the cost of a text depends on the members
 * and on the names in it.
 *
 * Errors: a text that can't be parsed (the error gives the position), a broken expression, exceeded
 * limits.
 */
#include "config.h"
#include "model/candidates.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "model/db_private.h"
#include "noderange/natsort.h"
#include "noderange/noderange.h"

#define UNKNOWN_BYTES_MAX (CANDIDATES_UNKNOWN_MAX * (NAME_MAX_LEN + 1))
/* A cache that lasts keeps the texts that no node has any more. */
#define SPARE_TEXTS 256

/* ---- the members ---- */

struct named {
	const char *name;
	uint32_t index;
};

struct members {
	const char *const *names;
	uint32_t n;
	struct named *by_name; /* in natural order */
	uint32_t *ranks;       /* rank in natural order by index, `no_member` last */
};

static int compare_naturally(const void *a, const void *b)
{
	return natsort_compare(((const struct named *)a)->name, ((const struct named *)b)->name);
}

static void members_init(struct members *members, const char *const *names, size_t n)
{
	*members = (struct members){.names = names, .n = (uint32_t)MIN(n, (size_t)BITSET_MAX - 1)};
	members->by_name = xcalloc((size_t)members->n + 1, sizeof(*members->by_name));
	members->ranks = xcalloc((size_t)members->n + 1, sizeof(*members->ranks));
	for (uint32_t i = 0; i < members->n; i++)
		members->by_name[i] = (struct named){names[i], i};
	qsort(members->by_name, members->n, sizeof(*members->by_name), compare_naturally);
	for (uint32_t i = 0; i < members->n; i++)
		members->ranks[members->by_name[i].index] = i;
	members->ranks[members->n] = members->n;
}

static void members_done(struct members *members)
{
	free(members->by_name);
	free(members->ranks);
}

static bool member_find(const struct members *members, const char *name, uint32_t *ret)
{
	const struct named key = {.name = name};
	const struct named *found = bsearch(
		&key, members->by_name, members->n, sizeof(*members->by_name), compare_naturally);

	if (found)
		*ret = found->index;
	return found != NULL;
}

/* ---- the source ---- */

struct unknown {
	struct buf names;			 /* comma separated */
	uint64_t hashes[CANDIDATES_UNKNOWN_MAX]; /* of each name */
	size_t n;
};

#define NO_NODE UINT32_MAX

struct scope {
	const struct db *db;
	const struct members *members;
	uint32_t *nodes; /* by index of the member: its number as a node, or NO_NODE */
	struct noderange_source database; /* the database as a source */
	struct bitset all;		  /* indexes of the members */
	struct unknown *unknown;
};

static bool candidates_find_node(const void *arg, const char *name, uint32_t *ret)
{
	const struct scope *scope = arg;
	uint32_t node;

	if (member_find(scope->members, name, ret))
		return true;
	*ret = scope->members->n; /* no_member */
	return db_node_find(scope->db, name, &node);
}

static bool candidates_find_group(
	const void *arg, const char *name, struct bitset *members, const char **noderange)
{
	const struct scope *scope = arg;
	const struct bitset *nodes;
	uint32_t group;

	if (!db_group_find(scope->db, name, &group))
		return false;
	nodes = db_group_members(scope->db, group);
	for (uint32_t i = 0; i < scope->members->n; i++) {
		if (scope->nodes[i] != NO_NODE && bitset_has(nodes, scope->nodes[i]))
			bitset_add(members, i);
	}
	*noderange = db_group_noderange(scope->db, group);
	return true;
}

static const char *candidates_name_of(const void *arg, uint32_t index)
{
	const struct members *members = ((const struct scope *)arg)->members;

	return index < members->n ? members->names[index] : "";
}

static const uint32_t *candidates_ranks_of(const void *arg)
{
	return ((const struct scope *)arg)->members->ranks;
}

static int candidates_may_filter(const void *arg, const char *name, struct err *err)
{
	const struct scope *scope = arg;

	return scope->database.may_filter(scope->database.arg, name, err);
}

/* A member that is no node has no attributes. */
static bool candidates_some_value(const void *arg, uint32_t index, const char *name,
	bool (*fn)(const char *value, void *fn_arg), void *fn_arg, uint64_t *spent)
{
	const struct scope *scope = arg;

	if (index >= scope->members->n || scope->nodes[index] == NO_NODE)
		return false;
	return scope->database.some_value(
		scope->database.arg, scope->nodes[index], name, fn, fn_arg, spent);
}

static bool candidates_missing(const void *arg, const char *name)
{
	const struct scope *scope = arg;
	struct unknown *unknown = scope->unknown;
	uint64_t hash;

	if (!name_valid(name))
		return false;
	hash = db_hash(scope->db, name, strlen(name));
	for (size_t i = 0; i < unknown->n; i++) {
		if (unknown->hashes[i] == hash)
			return true;
	}
	if (unknown->n == CANDIDATES_UNKNOWN_MAX ||
		buf_printf(&unknown->names, "%s%s", unknown->n ? "," : "", name) < 0)
		return false;
	unknown->hashes[unknown->n++] = hash;
	return true;
}

static int candidates_too_long(size_t len, struct err *err)
{
	return err_set(err, -EINVAL,
		"the list of candidates is too long (%zu bytes, at most %d): use a group of nodes "
		"that are named after the members",
		len, CANDIDATES_TEXT_MAX);
}

static int candidates_do_evaluate(const struct db *db, const struct members *members,
	const char *text, struct bitset *ret, struct unknown *unknown, struct err *err)
{
	CLEANUP(freep) uint32_t *nodes = xcalloc((size_t)members->n + 1, sizeof(*nodes));
	struct scope scope = {.db = db,
		.members = members,
		.nodes = nodes,
		.database = db_noderange_source(db),
		.unknown = unknown};
	const struct noderange_source source = {.node = candidates_find_node,
		.group = candidates_find_group,
		.all = &scope.all,
		.name = candidates_name_of,
		.ranks = candidates_ranks_of,
		.may_filter = candidates_may_filter,
		.some_value = candidates_some_value,
		.missing = candidates_missing,
		.names_max = CANDIDATES_NAMES_MAX,
		.work_max = CANDIDATES_WORK_MAX,
		.arg = &scope};
	char shown[TEXT_PRINTABLE_MAX];
	size_t len = strlen(text);
	int rc;

	bitset_reset(ret);
	if (len > CANDIDATES_TEXT_MAX)
		return candidates_too_long(len, err);
	for (uint32_t i = 0; i < members->n; i++) {
		bitset_add(&scope.all, i);
		if (!db_node_find(db, members->names[i], &nodes[i]))
			nodes[i] = NO_NODE;
	}
	rc = noderange_evaluate(&source, text, ret, err);
	bitset_done(&scope.all);
	if (rc < 0)
		return err_wrap(err, rc, "candidates '%s'", text_printable(text, len, shown));
	bitset_remove(ret, members->n);
	return 0;
}

int candidates_evaluate(const struct db *db, const char *const *names, size_t n, const char *text,
	struct bitset *ret, struct buf *unknown, struct err *err)
{
	struct unknown found = {.names = BUF_INIT(UNKNOWN_BYTES_MAX)};
	struct members members;
	int rc;

	members_init(&members, names, n);
	rc = candidates_do_evaluate(db, &members, text, ret, &found, err);
	members_done(&members);
	if (unknown) {
		buf_reset(unknown);
		if (rc == 0 && buf_str(unknown, buf_cstr(&found.names)) < 0)
			buf_reset(unknown);
	}
	buf_done(&found.names);
	return rc;
}

/* ---- following the database ---- */

/* A text may name the groups of a node that has a member's name, and filter by that node's attributes. */
bool candidates_basis_update(struct candidates_basis *basis, const struct db *db,
	const char *const *members, size_t n, const struct bitset *touched)
{
	bool changed = basis->group_changes != db_group_changes(db);
	uint32_t node;

	basis->group_changes = db_group_changes(db);
	bitset_intersect(&basis->member_nodes, touched);
	changed |= !bitset_empty(&basis->member_nodes);
	bitset_reset(&basis->member_nodes);
	for (size_t i = 0; i < n; i++) {
		if (!db_node_find(db, members[i], &node))
			continue;
		bitset_add(&basis->member_nodes, node);
		changed |= bitset_has(touched, node);
	}
	return changed;
}

void candidates_basis_done(struct candidates_basis *basis)
{
	bitset_done(&basis->member_nodes);
}

/* ---- the node's text ---- */

static bool candidates_blank(const char *text)
{
	return text[strspn(text, " \t\r\n")] == '\0';
}

/* Evaluates the node's effective value into out. 1: out has the text; 0: the value is unset or blank; -EINVAL: its
 * expression is broken. */
static int candidates_text(const struct db *db, uint32_t node, struct buf *out, struct err *err)
{
	struct db_value value;
	int rc;

	buf_reset(out);
	if (!db_node_value(db, node, DB_CANDIDATES, &value))
		return 0;
	rc = db_node_text(db, node, &value, out, err);
	if (rc < 0)
		return err_wrap(err, -EINVAL, DB_CANDIDATES);
	return !candidates_blank(buf_cstr(out));
}

/* ---- the cache ---- */

struct entry {
	struct table_link link;
	struct bitset set;
	char *why;     /* NULL, or why the text can't be used */
	char *unknown; /* its names that are no node, group or member; NULL: none */
	size_t len;
	bool broken; /* text is no candidates, but the reason why an expression is broken */
	char text[];
};

struct candidates {
	const struct db *db;
	struct members members;
	struct table entries;
	size_t bytes;
	struct buf text;
	const char *last_unknown;
};

static const char too_many[] =
	"there are too many different lists of candidates: they need more than 64 MiB";

struct candidates *candidates_new(const struct db *db, const char *const *names, size_t n)
{
	struct candidates *c = xcalloc(1, sizeof(*c));

	c->db = db;
	members_init(&c->members, names, n);
	buf_init(&c->text, ATTRIBUTE_VALUE_MAX);
	return c;
}

void candidates_free(struct candidates *c)
{
	struct table_link *link;

	if (!c)
		return;
	while ((link = table_take(&c->entries))) {
		struct entry *entry = table_entry(link, struct entry, link);

		bitset_done(&entry->set);
		free(entry->why);
		free(entry->unknown);
		free(entry);
	}
	members_done(&c->members);
	buf_done(&c->text);
	free(c);
}

static void candidates_entry_fill(struct candidates *c, struct entry *entry)
{
	struct unknown unknown = {.names = BUF_INIT(UNKNOWN_BYTES_MAX)};
	struct err err = {""};

	if (candidates_do_evaluate(c->db, &c->members, entry->text, &entry->set, &unknown, &err) <
		0)
		entry->why = xstrdup(err.text);
	else if (unknown.names.len)
		entry->unknown = xstrdup(buf_cstr(&unknown.names));
	c->bytes += unknown.names.len;
	buf_done(&unknown.names);
}

/* NULL: there are too many. */
static struct entry *candidates_entry_get(
	struct candidates *c, const char *text, size_t len, bool broken)
{
	uint64_t hash = db_hash(c->db, text, len);
	struct table_link *link = table_first(&c->entries, hash);
	struct entry *entry;

	for (; link; link = table_next(link)) {
		entry = table_entry(link, struct entry, link);
		if (entry->broken == broken && entry->len == len &&
			memcmp(entry->text, text, len) == 0)
			return entry;
	}
	c->bytes += sizeof(*entry) + len + 1 + c->members.n / 8;
	if (c->bytes > CANDIDATES_CACHE_MAX)
		return NULL;
	entry = xcalloc(1, sizeof(*entry) + len + 1);
	memcpy(entry->text, text, len);
	entry->len = len;
	entry->broken = broken;
	if (!broken)
		candidates_entry_fill(c, entry);
	table_add(&c->entries, &entry->link, hash);
	return entry;
}

const struct bitset *candidates_of(
	struct candidates *c, uint32_t node, const char **ret_text, const char **why)
{
	struct err err = {""};
	const char *reason = NULL, *text = "";
	const struct bitset *set = NULL;
	struct entry *entry;
	int rc = candidates_text(c->db, node, &c->text, &err);

	c->last_unknown = NULL;
	if (rc > 0 && c->text.len > CANDIDATES_TEXT_MAX)
		rc = candidates_too_long(c->text.len, &err);
	if (rc < 0) {
		entry = candidates_entry_get(c, err.text, strlen(err.text), true);
		reason = entry ? entry->text : too_many;
	} else if (rc > 0) {
		entry = candidates_entry_get(c, buf_cstr(&c->text), c->text.len, false);
		reason = entry ? entry->why : too_many;
		text = entry ? entry->text : "";
		set = reason ? NULL : &entry->set;
		c->last_unknown = set ? entry->unknown : NULL;
	}
	if (ret_text)
		*ret_text = text;
	if (why)
		*why = reason;
	return set;
}

bool candidates_refresh(struct candidates *c)
{
	CLEANUP(bitset_done) struct bitset former = BITSET_INIT;
	bool changed = false;

	for (struct table_link *at = NULL; (at = table_each(&c->entries, at));) {
		struct entry *entry = table_entry(at, struct entry, link);

		if (entry->broken)
			continue;
		bitset_copy(&former, &entry->set);
		c->bytes -= entry->unknown ? strlen(entry->unknown) : 0;
		free(TAKE(entry->why));
		free(TAKE(entry->unknown));
		candidates_entry_fill(c, entry);
		changed |= !bitset_equal(&former, &entry->set);
	}
	c->last_unknown = NULL;
	return changed;
}

bool candidates_is_crowded(const struct candidates *c)
{
	return c->bytes > CANDIDATES_CACHE_MAX ||
	       c->entries.count > bitset_count(db_nodes(c->db)) + SPARE_TEXTS;
}

bool candidates_admit(struct candidates *c, uint32_t node, uint32_t member)
{
	const char *text;
	const struct bitset *set = candidates_of(c, node, &text, NULL);

	return set ? bitset_has(set, member) : !*text;
}

const char *candidates_last_unknown(const struct candidates *c)
{
	return c->last_unknown;
}
