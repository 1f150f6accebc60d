#include "config.h"
#include "members/deletion_notes.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "command/command.h"
#include "command/row_stream.h"
#include "model/candidates.h"
#include "model/db.h"
#include "noderange/natsort.h"
#include "noderange/noderange.h"

/* Nodes or groups in one step; the candidates of one may take a millisecond. */
#define AT_ONCE	 16
#define NO_GROUP UINT32_MAX
#define UNLESS	 "Unless it joins again, "
/* The largest noderange in a command: its names, which are folded in one step, and its bytes. */
#define COMMAND_NAMES_MAX 20000
#define COMMAND_RANGE_MAX 8192

/* Nodes or groups whose own collective.managercandidates names the member. */
struct naming {
	struct bitset objects;
	struct bitset others; /* the other candidates of the first one */
	bool differ;	      /* not all have these */
};

/* What was found so far; sets of the numbers of one database. */
struct found {
	uint32_t next_node;
	size_t next_group;
	struct row_names group_names;
	struct bitset alone; /* nodes that have no other candidate */
	struct naming nodes, groups;
	size_t inheriting;     /* nodes that have the candidates of one of `groups` */
	struct bitset through; /* groups that candidates name, and that contain the member */
	size_t indirect;       /* nodes with such candidates */
};

struct deletion_notes {
	const char *member;
	struct row_names members;
	uint32_t place; /* of the member */
	const struct db *db;
	int64_t revision;
	struct candidates *candidates; /* of db at revision */
	struct found found;

	/* How the text that was read last leads to the member. A pattern does so in neither way, and leaves nothing. */
	const char *text;
	bool by_name;
	uint32_t by_group;
};

static void found_done(struct found *found)
{
	row_names_done(&found->group_names);
	bitset_done(&found->alone);
	bitset_done(&found->nodes.objects);
	bitset_done(&found->nodes.others);
	bitset_done(&found->groups.objects);
	bitset_done(&found->groups.others);
	bitset_done(&found->through);
	memset(found, 0, sizeof(*found));
}

struct deletion_notes *deletion_notes_new(const char *member, const char *const *members, size_t n)
{
	struct deletion_notes *d = xcalloc(1, sizeof(*d));

	d->member = member;
	row_names_init(&d->members, members, n);
	natsort_sort(d->members.at, n);
	while (d->place < n && !text_eq(d->members.at[d->place], member))
		d->place++;
	return d;
}

void deletion_notes_free(struct deletion_notes *d)
{
	if (!d)
		return;
	candidates_free(d->candidates);
	row_names_done(&d->members);
	found_done(&d->found);
	free(d);
}

/* The names of the groups in the set, or of all for NULL, in natural order. */
static void names_of_groups(struct row_names *ret, const struct db *db, const struct bitset *set)
{
	CLEANUP(freep) uint32_t *groups = NULL;
	size_t all = db_groups_sorted(db, &groups), n = 0;
	CLEANUP(freep) const char **names = xcalloc(all + 1, sizeof(*names));

	for (size_t i = 0; i < all; i++) {
		if (!set || bitset_has(set, groups[i]))
			names[n++] = db_group_name(db, groups[i]);
	}
	row_names_init(ret, names, n);
}

static void deletion_update(struct deletion_notes *d, const struct db *db)
{
	if (d->db == db && d->revision == db_revision(db))
		return;
	if (d->db != db) {
		found_done(&d->found);
		names_of_groups(&d->found.group_names, db, NULL);
	}
	candidates_free(d->candidates);
	d->candidates = candidates_new(db, d->members.at, d->members.n);
	d->text = NULL;
	d->db = db;
	d->revision = db_revision(db);
}

/* ---- checking ---- */

/* True: the candidates in the text include the member. */
static bool deletion_evaluate(const struct deletion_notes *d, const char *text, struct bitset *ret)
{
	return candidates_evaluate(d->db, d->members.at, d->members.n, text, ret, NULL, NULL) ==
		       0 &&
	       bitset_has(ret, d->place);
}

static void deletion_on_name(const char *name, void *arg)
{
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	struct deletion_notes *d = arg;
	uint32_t group;

	if (text_eq(name, d->member))
		d->by_name = true;
	else if (d->by_group == NO_GROUP && db_group_find(d->db, name, &group) &&
		 deletion_evaluate(d, name, &set))
		d->by_group = group;
}

static void deletion_read_text(struct deletion_notes *d, const char *text)
{
	if (d->text == text)
		return;
	d->text = text;
	d->by_name = false;
	d->by_group = NO_GROUP;
	noderange_each_name(text, CANDIDATES_NAMES_MAX, deletion_on_name, d);
}

static void naming_add(
	struct naming *naming, uint32_t object, const struct bitset *candidates, uint32_t place)
{
	CLEANUP(bitset_done) struct bitset others = BITSET_INIT;

	bitset_copy(&others, candidates);
	bitset_remove(&others, place);
	if (bitset_empty(&naming->objects))
		bitset_copy(&naming->others, &others);
	naming->differ |= !bitset_equal(&others, &naming->others);
	bitset_add(&naming->objects, object);
}

static void deletion_check_node(struct deletion_notes *d, uint32_t node)
{
	struct found *found = &d->found;
	struct db_value value;
	const char *text;
	const struct bitset *set = candidates_of(d->candidates, node, &text, NULL);

	if (!set || !bitset_has(set, d->place) ||
		!db_node_value(d->db, node, DB_CANDIDATES, &value))
		return;
	if (bitset_count(set) == 1)
		bitset_add(&found->alone, node);
	deletion_read_text(d, text);
	if (d->by_name && value.inherited) {
		naming_add(&found->groups, value.group, set, d->place);
		found->inheriting++;
	} else if (d->by_name) {
		naming_add(&found->nodes, node, set, d->place);
	}
	if (d->by_group != NO_GROUP) {
		bitset_add(&found->through, d->by_group);
		found->indirect++;
	}
}

/* Finds the groups from which no node inherits yet. */
static void deletion_check_group(struct deletion_notes *d, const char *name)
{
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	struct db_value value;
	uint32_t group;

	if (!db_group_find(d->db, name, &group) ||
		!db_group_own(d->db, group, DB_CANDIDATES, &value) || value.kind != DB_PLAIN ||
		!deletion_evaluate(d, value.text, &set))
		return;
	deletion_read_text(d, value.text);
	if (d->by_name)
		naming_add(&d->found.groups, group, &set, d->place);
	if (d->by_group != NO_GROUP)
		bitset_add(&d->found.through, d->by_group);
}

/* ---- the sentences ---- */

/* Those of the nodes that exist, in natural order; nodes may be NULL. */
static void names_of_nodes(struct row_names *ret, const struct db *db, const struct bitset *nodes)
{
	CLEANUP(bitset_done) struct bitset existing = BITSET_INIT;
	CLEANUP(freep) uint32_t *sorted = NULL;
	size_t n;

	if (nodes)
		bitset_copy(&existing, nodes);
	bitset_intersect(&existing, db_nodes(db));
	n = db_sorted(db, &existing, &sorted);
	row_names_of_nodes(ret, db, sorted, n);
}

static void note_role(const struct deletion_notes *d, json *list, const struct bitset *nodes,
	const char *role, const char *effect)
{
	CLEANUP(row_names_done) struct row_names names = {0};
	CLEANUP(freep) char *some = NULL;

	names_of_nodes(&names, d->db, nodes);
	if (!names.n)
		return;
	some = row_names_text(names.at, names.n);
	command_note(list, "%s was the %s of %zu node%s (%s): %s", d->member, role, names.n,
		PLURAL(names.n), some, effect);
}

/* The quote that a shell needs around a noderange. */
static const char *quote_for(const char *noderange)
{
	return strchr(noderange, '[') ? "'" : "";
}

/* The command that corrects the candidates, new. It has placeholders unless one value suits all objects, and all of
 * these fit into it. */
static char *naming_command(const struct deletion_notes *d, const struct naming *naming,
	const char *program, const struct row_names *all, const char *placeholder)
{
	CLEANUP(freep)
	char *range = all->n <= COMMAND_NAMES_MAX ? noderange_fold(all->at, all->n) : NULL;
	const char *objects = range && strlen(range) <= COMMAND_RANGE_MAX ? range : placeholder;
	CLEANUP(freep) char *others = NULL;
	const char *names[ROSTER_MAX];
	size_t n = 0;
	uint32_t it;

	bitset_foreach (it, &naming->others)
		names[n++] = d->members.at[it];
	others = n && !naming->differ ? noderange_fold(names, n) : xstrdup("MEMBERS");
	return xasprintf("%s %s%s%s " DB_CANDIDATES "=%s%s%s", program, quote_for(objects), objects,
		quote_for(objects), quote_for(others), others, quote_for(others));
}

static void note_nodes(const struct deletion_notes *d, json *list)
{
	CLEANUP(row_names_done) struct row_names names = {0};
	CLEANUP(freep) char *command = NULL;

	names_of_nodes(&names, d->db, &d->found.nodes.objects);
	if (!names.n)
		return;
	command = naming_command(d, &d->found.nodes, "nodeattrib", &names, "NODES");
	command_note(list, "%zu node%s still name%s %s as a candidate. " UNLESS "run: %s", names.n,
		PLURAL(names.n), names.n == 1 ? "s" : "", d->member, command);
}

static void note_groups(const struct deletion_notes *d, json *list)
{
	CLEANUP(freep) char *some = NULL;
	CLEANUP(freep) char *command = NULL;
	size_t nodes = d->found.inheriting;
	CLEANUP(row_names_done) struct row_names names = {0};

	names_of_groups(&names, d->db, &d->found.groups.objects);
	if (!names.n)
		return;
	some = row_names_text(names.at, names.n);
	command = naming_command(d, &d->found.groups, "nodegroupattrib", &names, "GROUPS");
	command_note(list,
		"the group%s %s still name%s %s as a candidate, for %zu "
		"node%s. " UNLESS "run: %s",
		PLURAL(names.n), some, names.n == 1 ? "s" : "", d->member, nodes, PLURAL(nodes),
		command);
}

static void note_through(const struct deletion_notes *d, json *list)
{
	CLEANUP(freep) char *some = NULL;
	size_t nodes = d->found.indirect;
	uint32_t node;
	bool is_node = db_node_find(d->db, d->member, &node);
	CLEANUP(row_names_done) struct row_names names = {0};

	names_of_groups(&names, d->db, &d->found.through);
	if (!names.n)
		return;
	some = row_names_text(names.at, names.n);
	command_note(list,
		"%s is still a candidate of %zu node%s, as a part of the "
		"group%s %s. " UNLESS "remove it from there%s%s",
		d->member, nodes, PLURAL(nodes), PLURAL(names.n), some,
		is_node ? ", or run: noderemove " : "", is_node ? d->member : "");
}

static void deletion_write(const struct deletion_notes *d, json *list)
{
	note_role(d, list, db_managed_by(d->db, d->member), "manager",
		"the leader moves them to their other candidates, if any");
	note_role(d, list, &d->found.alone, "only candidate",
		"no member takes them over until " DB_CANDIDATES " names other members");
	note_groups(d, list);
	note_nodes(d, list);
	note_through(d, list);
}

bool deletion_notes_step(struct deletion_notes *d, const struct db *db, json *list)
{
	struct found *found = &d->found;
	uint32_t node;

	if (!db_managed_catch_up(db, AT_ONCE))
		return false;
	deletion_update(d, db);
	for (int i = 0; i < AT_ONCE; i++) {
		if (bitset_next(db_nodes(db), found->next_node, &node)) {
			found->next_node = node + 1;
			deletion_check_node(d, node);
		} else if (found->next_group < found->group_names.n) {
			deletion_check_group(d, found->group_names.at[found->next_group++]);
		} else {
			deletion_write(d, list);
			return true;
		}
	}
	return false;
}
