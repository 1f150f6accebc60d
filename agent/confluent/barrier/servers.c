#include "config.h"
#include "barrier/servers.h"

#include <assert.h>
#include <string.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/text.h"
#include "model/candidates.h"
#include "model/db.h"
#include "model/db_table.h"
#include "model/deployment.h"

/* Members that have ceased to be candidates, at this revision or earlier. */
struct former {
	struct bitset members;
	int64_t revision;
};

struct named {
	struct table_link link;
	char *name;
};

/* The nodes whose candidates have the same text. */
struct rack {
	struct named text;
	struct bitset candidates;
	struct former
		former;	    /* the text has got another meaning, as when a member leaves a group */
	size_t nodes, open; /* see deployment_is_open() */
};

/* A node that is removed stays while it has former candidates, since it may be defined again. */
struct node {
	struct named named;
	struct rack *rack; /* NULL: it was removed */
	struct list removed;
	struct former former;
	uint32_t number;
	bool open;
};

struct progress {
	int64_t has, owes;
};

struct servers {
	struct hash_key key;
	char **names;
	struct progress *progress;
	struct bitset members, deleted;
	uint32_t n_members;
	struct table racks, nodes;
	struct list removed;
	struct node **by_number;
	size_t n_numbers;
	struct db_cursor cursor;
	struct bitset unread;
	int64_t loaded; /* the first revision of this database that was seen */
	struct candidates_basis basis;
	bool members_changed;
};

static struct named *named_find(
	const struct servers *s, const struct table *table, const char *name)
{
	struct table_link *link = table_first(table, hash_bytes(&s->key, name, strlen(name)));

	while (link && !text_eq(table_entry(link, struct named, link)->name, name))
		link = table_next(link);
	return link ? table_entry(link, struct named, link) : NULL;
}

static void named_add(
	const struct servers *s, struct table *table, struct named *named, const char *name)
{
	named->name = xstrdup(name);
	table_add(table, &named->link, hash_bytes(&s->key, name, strlen(name)));
}

/* ---- former candidates ---- */

/* Removes the members that know of the change by now, and returns the others. */
static const struct bitset *former_prune(const struct servers *s, struct former *former)
{
	uint32_t member;

	bitset_foreach (member, &former->members) {
		if (s->progress[member].has >= former->revision)
			bitset_remove(&former->members, member);
	}
	return &former->members;
}

static void former_add(struct servers *s, struct former *former, const struct bitset *before,
	const struct bitset *after, int64_t revision)
{
	uint32_t member;

	if (bitset_within(before, after))
		return;
	former_prune(s, former);
	bitset_unite(&former->members, before);
	bitset_subtract(&former->members, after);
	former->revision = revision;
	bitset_foreach (member, &former->members)
		s->progress[member].owes = revision;
}

/* ---- racks ---- */

/* Adds the candidates that the text has without the deleted members. These are the ones whose confluents serve. */
static void add_present_candidates(
	const struct servers *s, const struct db *db, const char *text, struct bitset *set)
{
	CLEANUP(freep) const char **names = xcalloc(s->n_members, sizeof(*names));
	CLEANUP(freep) uint32_t *numbers = xcalloc(s->n_members, sizeof(*numbers));
	CLEANUP(bitset_done) struct bitset found = BITSET_INIT;
	uint32_t n = 0, index;

	for (uint32_t member = 0; member < s->n_members; member++) {
		if (bitset_has(&s->deleted, member))
			continue;
		names[n] = s->names[member];
		numbers[n++] = member;
	}
	if (candidates_evaluate(db, names, n, text, &found, NULL, NULL) < 0)
		return;
	bitset_foreach (index, &found)
		bitset_add(set, numbers[index]);
}

static void rack_evaluate(struct servers *s, const struct db *db, struct rack *rack)
{
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	const char *const *names = (const char *const *)s->names;
	const char *text = rack->text.name;

	if (!*text || candidates_evaluate(db, names, s->n_members, text, &set, NULL, NULL) < 0 ||
		bitset_empty(&set))
		bitset_copy(&set, &s->members);
	else if (!bitset_empty(&s->deleted))
		add_present_candidates(s, db, text, &set);
	former_add(s, &rack->former, &rack->candidates, &set, db_revision(db));
	bitset_copy(&rack->candidates, &set);
	for (uint32_t member = 0; member < s->n_members; member++) {
		if (!bitset_has(&set, member))
			s->progress[member].owes = MAX(s->progress[member].owes, s->loaded);
	}
}

static struct rack *rack_of(struct servers *s, const struct db *db, uint32_t node)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct db_value value;
	struct named *found;
	struct rack *rack;

	if (db_node_value(db, node, DB_CANDIDATES, &value) &&
		(db_node_text(db, node, &value, &text, NULL) < 0 || text.len > CANDIDATES_TEXT_MAX))
		buf_reset(&text);
	found = named_find(s, &s->racks, buf_cstr(&text));
	if (found)
		return CONTAINER_OF(found, struct rack, text);
	rack = xcalloc(1, sizeof(*rack));
	named_add(s, &s->racks, &rack->text, buf_cstr(&text));
	rack_evaluate(s, db, rack);
	return rack;
}

static void rack_free(struct rack *rack)
{
	bitset_done(&rack->candidates);
	bitset_done(&rack->former.members);
	free(rack->text.name);
	free(rack);
}

/* ---- nodes ---- */

static void node_free(struct node *node)
{
	list_del(&node->removed);
	bitset_done(&node->former.members);
	free(node->named.name);
	free(node);
}

/* to: NULL if the node was removed. */
static void node_move(
	struct servers *s, struct node *node, struct rack *to, bool open, int64_t revision)
{
	static const struct bitset nobody = BITSET_INIT;
	const struct bitset *after = to ? &to->candidates : &nobody;
	struct rack *from = node->rack;

	list_del(&node->removed);
	if (to) {
		to->nodes++;
		to->open += open;
	} else {
		list_add_tail(&s->removed, &node->removed);
	}
	if (from) {
		assert(from->nodes > 0 && from->open >= node->open);
		from->nodes--;
		from->open -= node->open;
	}
	node->rack = to;
	node->open = open;
	if (!from || from == to)
		return;
	former_add(s, &node->former, &from->candidates, after, revision);
	former_add(s, &node->former, former_prune(s, &from->former), after, revision);
	if (!from->nodes) {
		table_remove(&s->racks, &from->text.link);
		rack_free(from);
	}
}

static struct node *node_named(struct servers *s, const char *name)
{
	struct named *found = named_find(s, &s->nodes, name);
	struct node *node;

	if (found)
		return CONTAINER_OF(found, struct node, named);
	node = xcalloc(1, sizeof(*node));
	named_add(s, &s->nodes, &node->named, name);
	return node;
}

static void node_read(struct servers *s, const struct db *db, uint32_t number)
{
	const char *name = bitset_has(db_nodes(db), number) ? db_node_name(db, number) : NULL;
	struct node *node;

	bitset_remove(&s->unread, number);
	for (; s->n_numbers <= number; s->n_numbers++) {
		s->by_number = xgrow(s->by_number, s->n_numbers, sizeof(*s->by_number));
		s->by_number[s->n_numbers] = NULL;
	}
	node = TAKE(s->by_number[number]);
	if (node && !text_eq(node->named.name, name))
		node_move(s, node, NULL, false, db_revision(db));
	if (!name)
		return;
	node = node_named(s, name);
	/* A node that was removed and defined again may have had another number, which has not been read yet. */
	if (node->rack)
		s->by_number[node->number] = NULL;
	s->by_number[number] = node;
	node->number = number;
	node_move(s, node, rack_of(s, db, number), deployment_is_open(db, number), db_revision(db));
}

/* ---- following the database ---- */

static void servers_forget_nodes(struct servers *s)
{
	struct table_link *link;

	while ((link = table_take(&s->nodes)))
		node_free(table_entry(link, struct node, named.link));
	while ((link = table_take(&s->racks)))
		rack_free(table_entry(link, struct rack, text.link));
	free(TAKE(s->by_number));
	s->n_numbers = 0;
	bitset_done(&s->unread);
}

static void servers_note_changes(struct servers *s, const struct db *db)
{
	CLEANUP(bitset_done) struct bitset touched = BITSET_INIT;
	bool outdated = s->members_changed;

	if (db_touched(db, &s->cursor, &touched, NULL) || !s->loaded) {
		servers_forget_nodes(s);
		bitset_copy(&touched, db_nodes(db));
		/* The new database may be of an etcd that was restored, whose revisions begin lower. */
		for (uint32_t member = 0; member < s->n_members; member++)
			s->progress[member] = (struct progress){0};
		s->loaded = db_revision(db);
	}
	bitset_unite(&s->unread, &touched);
	outdated |= candidates_basis_update(
		&s->basis, db, (const char *const *)s->names, s->n_members, &touched);
	s->members_changed = false;
	for (struct table_link *at = NULL; outdated && (at = table_each(&s->racks, at));)
		rack_evaluate(s, db, table_entry(at, struct rack, text.link));
}

bool servers_update(struct servers *s, const struct db *db, size_t nodes)
{
	uint32_t number = 0;
	struct node *node;

	servers_note_changes(s, db);
	for (; nodes > 0 && bitset_next(&s->unread, number, &number); nodes--)
		node_read(s, db, number);
	for (; nodes > 0; nodes--) {
		node = list_first(&s->removed, struct node, removed);
		if (!node || !bitset_empty(former_prune(s, &node->former)))
			return true;
		table_remove(&s->nodes, &node->named.link);
		node_free(node);
	}
	return false;
}

/* ---- questions ---- */

bool servers_of(struct servers *s, const struct db *db, const char *name, struct bitset *set)
{
	struct node *node;
	uint32_t number;

	if (!db_node_find(db, name, &number))
		return false;
	servers_note_changes(s, db);
	node_read(s, db, number);
	node = s->by_number[number];
	/* That includes members that join while the node waits. */
	if (bitset_equal(&node->rack->candidates, &s->members))
		return false;
	bitset_unite(set, &node->rack->candidates);
	bitset_unite(set, former_prune(s, &node->rack->former));
	bitset_unite(set, former_prune(s, &node->former));
	for (uint32_t member = 0; member < s->n_members; member++) {
		if (s->progress[member].has < s->loaded ||
			db_managed_is(db, number, s->names[member]))
			bitset_add(set, member);
	}
	return true;
}

int64_t servers_owed(const struct servers *s, uint32_t member)
{
	const struct progress *progress = &s->progress[member];

	return progress->has < progress->owes ? progress->owes : 0;
}

void servers_confirm(struct servers *s, uint32_t member, int64_t revision)
{
	s->progress[member].has = MAX(s->progress[member].has, revision);
}

bool servers_is_deploying(const struct servers *s, uint32_t member)
{
	for (struct table_link *at = NULL; (at = table_each(&s->racks, at));) {
		const struct rack *rack = table_entry(at, struct rack, text.link);

		if (rack->open && bitset_has(&rack->candidates, member))
			return true;
	}
	return false;
}

/* ---- life ---- */

uint32_t servers_member(struct servers *s, const char *name)
{
	for (uint32_t member = 0; member < s->n_members; member++) {
		if (text_eq(s->names[member], name))
			return member;
	}
	s->names = xgrow(s->names, s->n_members, sizeof(*s->names));
	s->progress = xgrow(s->progress, s->n_members, sizeof(*s->progress));
	s->names[s->n_members] = xstrdup(name);
	s->progress[s->n_members] = (struct progress){0};
	bitset_add(&s->members, s->n_members);
	s->members_changed = true;
	return s->n_members++;
}

void servers_set_present(struct servers *s, const struct bitset *present)
{
	CLEANUP(bitset_done) struct bitset deleted = BITSET_INIT;

	bitset_copy(&deleted, &s->members);
	bitset_subtract(&deleted, present);
	s->members_changed |= !bitset_equal(&deleted, &s->deleted);
	bitset_copy(&s->deleted, &deleted);
}

const char *servers_member_name(const struct servers *s, uint32_t member)
{
	return s->names[member];
}

struct servers *servers_new(const struct hash_key *key)
{
	struct servers *s = xcalloc(1, sizeof(*s));

	s->key = *key;
	list_init(&s->removed);
	return s;
}

void servers_free(struct servers *s)
{
	if (!s)
		return;
	servers_forget_nodes(s);
	while (s->n_members > 0)
		free(s->names[--s->n_members]);
	free(s->names);
	free(s->progress);
	bitset_done(&s->members);
	bitset_done(&s->deleted);
	candidates_basis_done(&s->basis);
	free(s);
}
