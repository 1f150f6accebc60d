/*
 * Each name and address has a list of the objects that refer to it, and each object has its entries in those lists. Only the
 * hash of a text is kept. It has 64 bits and a random key, and the results only serve for warnings.
 */
#include "config.h"
#include "model/db_references.h"

#include <string.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/text.h"
#include "model/db_private.h"
#include "noderange/noderange.h"

/* A noderange that is larger is not indexed, which bounds the memory. There are far more nodes than groups. */
#define NODE_NAMES_MAX	    16
#define GROUP_NAMES_MAX	    256
#define NODERANGE_BYTES_MAX 4096
/* So many units of an expression's budget take as long as the look at an attribute. */
#define EVALUATION_UNITS 8

struct target {
	struct table_link link;
	struct list entries;
};

struct db_entry {
	struct list link;
	struct target *target;
	struct db_entry *next; /* of the same object */
	uint32_t number;
	bool of_group;
};

struct db_references {
	struct table targets;
	struct db_objects changed, large;
};

struct visit {
	const struct db *db;
	struct db_object *object;
	bool of_group;
	bool indexes; /* the object has changed since its last visit */
	struct buf text;
	size_t work;
	db_reference_fn *fn;
	void *arg;
};

void db_objects_done(struct db_objects *objects)
{
	bitset_done(&objects->nodes);
	bitset_done(&objects->groups);
}

static struct bitset *objects_of(struct db_objects *objects, bool of_group)
{
	return of_group ? &objects->groups : &objects->nodes;
}

/* ---- the lists ---- */

/* A name and an address with the same text are different targets. */
static uint64_t target_hash(const struct db *db, const char *text, bool is_address)
{
	return db_hash(db, text, strlen(text)) + is_address;
}

static struct target *target_find(const struct db *db, uint64_t hash)
{
	struct table_link *link = table_first(&db->references->targets, hash);

	return link ? table_entry(link, struct target, link) : NULL;
}

static void visit_add_entry(struct visit *v, uint64_t hash)
{
	struct target *target = target_find(v->db, hash);
	struct db_entry *entry = xmalloc(sizeof(*entry));

	if (!target) {
		target = xmalloc(sizeof(*target));
		list_init(&target->entries);
		table_add(&v->db->references->targets, &target->link, hash);
	}
	*entry = (struct db_entry){.target = target,
		.next = v->object->entries,
		.number = v->object->number,
		.of_group = v->of_group};
	list_add_tail(&target->entries, &entry->link);
	v->object->entries = entry;
}

void db_references_forget(const struct db *db, bool of_group, struct db_object *object)
{
	struct db_references *references = db->references;

	while (object->entries) {
		struct db_entry *entry = object->entries;

		object->entries = entry->next;
		list_del(&entry->link);
		if (list_empty(&entry->target->entries)) {
			table_remove(&references->targets, &entry->target->link);
			free(entry->target);
		}
		free(entry);
	}
	bitset_remove(objects_of(&references->changed, of_group), object->number);
	bitset_remove(objects_of(&references->large, of_group), object->number);
}

void db_references_changed(struct db *db, bool of_group, struct db_object *object)
{
	struct db_objects *changed = &db->references->changed;

	if (object->exists)
		bitset_add(objects_of(changed, of_group), object->number);
	if (of_group)
		bitset_unite(&changed->nodes, &db_group_of(object)->members);
}

struct db_references *db_references_new(void)
{
	return xcalloc(1, sizeof(struct db_references));
}

void db_references_free(struct db_references *references)
{
	struct table_link *link;

	while ((link = table_take(&references->targets))) {
		struct target *target = table_entry(link, struct target, link);
		struct db_entry *entry, *next;

		list_foreach_safe (entry, next, &target->entries, link)
			free(entry);
		free(target);
	}
	db_objects_done(&references->changed);
	db_objects_done(&references->large);
	free(references);
}

/* ---- visits ---- */

static void visit_on_name(const char *name, void *arg)
{
	struct visit *v = arg;

	v->work++;
	visit_add_entry(v, target_hash(v->db, name, false));
}

static void visit_index_noderange(struct visit *v, const char *text)
{
	size_t len = strlen(text), max = v->of_group ? GROUP_NAMES_MAX : NODE_NAMES_MAX;

	v->work += MIN(len, NODERANGE_BYTES_MAX);
	if (len > NODERANGE_BYTES_MAX || !noderange_each_name(text, max, visit_on_name, v))
		bitset_add(objects_of(&v->db->references->large, v->of_group), v->object->number);
}

static void visit_report(
	struct visit *v, enum db_reference_kind kind, const char *attribute, const char *text)
{
	const struct db_reference reference = {kind, attribute, text};

	if (!*text)
		return;
	if (v->indexes && kind == DB_REFERENCE_NODERANGE)
		visit_index_noderange(v, text);
	else if (v->indexes)
		visit_add_entry(v, target_hash(v->db, text, kind == DB_REFERENCE_ADDRESS));
	if (v->fn)
		v->fn(&reference, v->arg);
}

/* Puts the value into v->text. It is empty if an expression has no value here. */
static const char *visit_read(struct visit *v, const struct db_value *value)
{
	size_t work = value->len;

	buf_reset(&v->text);
	if (value->kind == DB_PLAIN)
		(void)buf_str(&v->text, value->text);
	else if (value->kind == DB_EXPRESSION && !v->of_group)
		(void)db_evaluate_counted(
			v->db, v->object->number, value->text, &v->text, &work, NULL);
	v->work += work / EVALUATION_UNITS;
	return buf_cstr(&v->text);
}

static bool visit_on_attribute(const char *name, const struct db_value *value, void *arg)
{
	struct visit *v = arg;

	v->work++;
	if (!v->of_group && attribute_identifies_node(name)) {
		visit_read(v, value);
		text_lower_all(v->text.data, v->text.len);
		visit_report(v, DB_REFERENCE_ADDRESS, name, buf_cstr(&v->text));
	}
	if (value->inherited && value->kind == DB_PLAIN)
		return true;
	if (attribute_refers_to_node(name) || text_eq(name, "enclosure.extends"))
		visit_report(v, DB_REFERENCE_NODE, name, visit_read(v, value));
	else if (value->kind == DB_PLAIN &&
		 (text_eq(name, DB_CANDIDATES) || text_eq(name, "ssh.trustnodes")))
		visit_report(v, DB_REFERENCE_NODERANGE, name, value->text);
	return true;
}

size_t db_references_visit(
	const struct db *db, bool of_group, uint32_t number, db_reference_fn *fn, void *arg)
{
	const struct db_numbers *numbers = of_group ? &db->groups : &db->nodes;
	struct visit v = {.db = db,
		.object = number < numbers->end ? numbers->at[number] : NULL,
		.of_group = of_group,
		.indexes = bitset_has(objects_of(&db->references->changed, of_group), number),
		.text = BUF_INIT(ATTRIBUTE_VALUE_MAX),
		.work = 1,
		.fn = fn,
		.arg = arg};

	if (!v.object || (!v.indexes && !fn))
		return v.work;
	if (v.indexes)
		db_references_forget(db, of_group, v.object);
	if (of_group) {
		visit_report(
			&v, DB_REFERENCE_NODERANGE, "noderange", db_group_noderange(db, number));
		db_group_each(db, number, visit_on_attribute, &v);
	} else {
		db_node_each(db, number, visit_on_attribute, &v);
	}
	buf_done(&v.text);
	return v.work;
}

/* ---- questions ---- */

void db_references_unindexed(const struct db *db, struct db_objects *objects)
{
	const struct db_references *references = db->references;

	bitset_unite(&objects->nodes, &references->changed.nodes);
	bitset_unite(&objects->nodes, &references->large.nodes);
	bitset_unite(&objects->groups, &references->changed.groups);
	bitset_unite(&objects->groups, &references->large.groups);
}

void db_references_find(const struct db *db, const char *name, struct db_objects *objects)
{
	const struct target *target = target_find(db, target_hash(db, name, false));
	const struct db_entry *entry;

	if (!target)
		return;
	list_foreach (entry, &target->entries, link)
		bitset_add(objects_of(objects, entry->of_group), entry->number);
}

bool db_references_find_twin(const struct db *db, uint32_t node, const char *address, uint32_t *ret)
{
	const struct target *target = target_find(db, target_hash(db, address, true));
	const struct db_entry *entry;

	if (!target)
		return false;
	list_foreach (entry, &target->entries, link) {
		if (entry->number != node) {
			*ret = entry->number;
			return true;
		}
	}
	return false;
}
