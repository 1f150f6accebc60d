/*
 * Values: the node's own items come first, then those of its groups in their order. All attributes
 * of a node are the merge of these sorted lists through a heap of cursors, so that a node in many
 * groups costs no more than the items there are.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "expression/expression.h"
#include "model/db_private.h"
#include "model/keys.h"

/* ---- expressions ---- */

/*
 * Evaluates expressions on a node. A reference to another attribute is evaluated in the same scope,
 * one level deeper. The attributes under evaluation are on a stack: one that leads back to itself
 * is found there, and everything that depends on it fails with a text that names the cycle. One
 * evaluation has one budget, whatever it refers to. A reference to a hidden value, to a list (as
 * upstream has it) or to a value that is broken for another reason gives an empty text.
 */

/* How deep expressions may refer to expressions. */
#define LEVELS_MAX 32

struct evaluation {
	const struct db_scope *scope;
	const char *stack[LEVELS_MAX];
	size_t level;
	size_t budget;
	int fatal; /* an error that fails the whole evaluation, not only one reference */
};

static int db_evaluate_text(
	struct evaluation *e, const char *text, size_t len, struct buf *out, struct err *err);

/* Fails with "a -> b -> a"; the cycle begins at that level of the stack. */
static int db_evaluate_fail_cycle(
	struct evaluation *e, size_t from, const char *name, struct err *err)
{
	CLEANUP(buf_done) struct buf cycle = BUF_INIT(ERR_TEXT_MAX / 2);

	for (size_t i = from; i < e->level; i++) {
		if (buf_printf(&cycle, "%s -> ", e->stack[i]) < 0)
			break;
	}
	e->fatal = err_set(err, -ELOOP, "circular reference: %s%s", buf_cstr(&cycle), name);
	return e->fatal;
}

static int db_evaluate_reference(struct evaluation *e, const char *name,
	const struct db_value *value, struct buf *out, struct err *err)
{
	size_t before = out->len;
	int rc;

	for (size_t i = 0; i < e->level; i++) {
		if (text_eq(e->stack[i], name))
			return db_evaluate_fail_cycle(e, i, name, err);
	}
	if (e->level == LEVELS_MAX) {
		e->fatal = err_set(err, -ELOOP,
			"attribute references are nested more than %d levels deep", LEVELS_MAX);
		return e->fatal;
	}
	e->stack[e->level++] = name;
	rc = db_evaluate_text(e, value->text, value->len, out, err);
	e->level--;
	if (e->fatal < 0)
		return e->fatal;
	if (rc < 0 && out->data) {
		out->len = before;
		out->data[before] = '\0';
	}
	return 0;
}

static int db_evaluate_on_attribute(
	const char *written, struct buf *out, struct err *err, void *arg)
{
	struct evaluation *e = arg;
	const struct attribute *row = db_attribute_referred(e->scope->db, written, err);
	const char *name = attribute_unalias(written);
	struct db_value value;

	if (row && row->kind == ATTRIBUTE_LIST)
		return 0;
	/* An edit may bring a name that the database does not know yet. */
	if (!e->scope->find(name, &value, e->scope->arg))
		return row ? 0 : -ENOENT;
	if (value.kind == DB_PLAIN)
		return buf_add(out, value.text, value.len);
	if (value.kind == DB_EXPRESSION)
		return db_evaluate_reference(e, name, &value, out, err);
	return 0;
}

static int db_evaluate_text(
	struct evaluation *e, const char *text, size_t len, struct buf *out, struct err *err)
{
	const struct expression_scope scope = {.node = e->scope->node,
		.attribute = db_evaluate_on_attribute,
		.arg = e,
		.budget = &e->budget};

	return expression_evaluate(text, len, &scope, out, err);
}

int db_evaluate_in(const struct db_scope *scope, const char *expression, struct buf *out,
	size_t *ret_work, struct err *err)
{
	struct evaluation e = {.scope = scope, .budget = DB_EVALUATION_WORK};
	int rc;

	buf_reset(out);
	rc = db_evaluate_text(&e, expression, strlen(expression), out, err);
	*ret_work = DB_EVALUATION_WORK - e.budget;
	if (rc == 0)
		return 0;
	buf_reset(out);
	if (rc != -EINVAL && e.fatal == 0)
		return err_set(err, -EINVAL, "the result is too long");
	return -EINVAL;
}

struct stored_node {
	const struct db *db;
	uint32_t number;
};

static bool db_find_stored(const char *name, struct db_value *ret, const void *arg)
{
	const struct stored_node *node = arg;
	char other[ATTRIBUTE_NAME_MAX + 1];

	return db_node_value(node->db, node->number,
		db_effective_name(node->db, node->number, name, other), ret);
}

int db_evaluate_counted(const struct db *db, uint32_t node, const char *expression, struct buf *out,
	size_t *ret_work, struct err *err)
{
	const struct stored_node stored = {db, node};
	const struct db_scope scope = {db, db_node_name(db, node), db_find_stored, &stored};

	return db_evaluate_in(&scope, expression, out, ret_work, err);
}

int db_node_evaluate(const struct db *db, uint32_t node, const char *expression, struct buf *out,
	struct err *err)
{
	size_t work;

	return db_evaluate_counted(db, node, expression, out, &work, err);
}

int db_node_text(const struct db *db, uint32_t node, const struct db_value *value, struct buf *out,
	struct err *err)
{
	int rc;

	buf_reset(out);
	switch (value->kind) {
	case DB_UNSET:
		return err_set(err, -ENOENT, "the attribute is not set");
	case DB_HIDDEN:
		return err_set(err, -EACCES, "the value is hidden");
	case DB_BROKEN:
		if (expression_classify(value->text, value->len, err) != EXPRESSION_INVALID)
			err_set(err, -EINVAL, "the value is not a valid expression");
		return -EINVAL;
	case DB_EXPRESSION:
		return db_node_evaluate(db, node, value->text, out, err);
	case DB_PLAIN:
		break;
	}
	rc = buf_add(out, value->text, value->len);
	return rc < 0 ? err_set(err, -EINVAL, "the value is too long") : 0;
}

/* ---- values ---- */

/* group: the one that the item is inherited from; NULL: it is the object's own. */
static void db_value_fill(
	struct db_value *ret, const struct db_item *item, const struct db_group *group)
{
	*ret = (struct db_value){.kind = item->kind,
		.text = item->text->text,
		.len = item->text->len,
		.mod_revision = item->mod_revision,
		.inherited = group != NULL,
		.group = group ? group->object.number : 0};
}

static bool db_value_unset(struct db_value *ret)
{
	*ret = (struct db_value){.kind = DB_UNSET, .text = ""};
	return false;
}

static bool db_value_own(
	const struct db *db, const struct db_object *object, const char *text, struct db_value *ret)
{
	const struct db_name *name = db_name_find(db, text);
	const struct db_item *item = name ? db_item_find(object, name) : NULL;

	if (!item)
		return db_value_unset(ret);
	db_value_fill(ret, item, NULL);
	return true;
}

bool db_node_own(const struct db *db, uint32_t node, const char *name, struct db_value *ret)
{
	return db_value_own(db, db->nodes.at[node], name, ret);
}

bool db_group_own(const struct db *db, uint32_t group, const char *name, struct db_value *ret)
{
	return db_value_own(db, db->groups.at[group], name, ret);
}

static bool gives_attributes(const struct db_group *group)
{
	return group->object.exists && !group->dynamic;
}

bool db_value_of(const struct db *db, const struct db_node *node, const struct db_name *name,
	struct db_value *ret)
{
	const struct db_item *item = db_item_find(&node->object, name);

	if (item) {
		db_value_fill(ret, item, NULL);
		return true;
	}
	if (name == db->noderange_name)
		return db_value_unset(ret);
	for (uint32_t i = 0; i < node->n_groups; i++) {
		const struct db_group *group = node->groups[i];

		item = gives_attributes(group) ? db_item_find(&group->object, name) : NULL;
		if (item) {
			db_value_fill(ret, item, group);
			return true;
		}
	}
	return db_value_unset(ret);
}

bool db_node_value(const struct db *db, uint32_t node, const char *name, struct db_value *ret)
{
	const struct db_name *used = db_name_find(db, name);

	return used ? db_value_of(db, db_node_at(db, node), used, ret) : db_value_unset(ret);
}

char *db_value_key(
	const struct db *db, uint32_t node, const char *name, const struct db_value *value)
{
	if (value->inherited)
		return xasprintf(KEY_GROUPS "%s/%s", db_group_name(db, value->group), name);
	return xasprintf(KEY_NODES "%s/%s", db_node_name(db, node), name);
}

/* ---- all of them ---- */

struct cursor {
	const struct db_item *at, *end;
	const struct db_group *group; /* NULL: the node itself */
	uint32_t priority;
};

struct heap {
	struct cursor *at;
	size_t n;
};

static bool cursor_comes_before(const struct cursor *a, const struct cursor *b)
{
	int order = a->at->name == b->at->name ? 0 : strcmp(a->at->name->text, b->at->name->text);

	return order < 0 || (order == 0 && a->priority < b->priority);
}

static void heap_sift_down(struct heap *heap, size_t i)
{
	struct cursor moving = heap->at[i];

	for (;;) {
		size_t child = 2 * i + 1;

		if (child >= heap->n)
			break;
		if (child + 1 < heap->n &&
			cursor_comes_before(&heap->at[child + 1], &heap->at[child]))
			child++;
		if (!cursor_comes_before(&heap->at[child], &moving))
			break;
		heap->at[i] = heap->at[child];
		i = child;
	}
	heap->at[i] = moving;
}

static void db_value_heap_add(struct heap *heap, const struct db_object *object,
	const struct db_group *group, uint32_t priority)
{
	if (object->n_items > 0)
		heap->at[heap->n++] = (struct cursor){
			object->items, object->items + object->n_items, group, priority};
}

/* Moves the first cursor to its next item. */
static void heap_advance(struct heap *heap)
{
	if (++heap->at[0].at == heap->at[0].end)
		heap->at[0] = heap->at[--heap->n];
	if (heap->n > 0)
		heap_sift_down(heap, 0);
}

void db_node_each(const struct db *db, uint32_t number, db_value_fn *fn, void *arg)
{
	const struct db_node *node = db_node_at(db, number);
	CLEANUP(freep)
	struct cursor *cursors = xcalloc((size_t)node->n_groups + 1, sizeof(*cursors));
	struct heap heap = {cursors, 0};
	const struct db_name *last = NULL;
	bool more = true;

	db_value_heap_add(&heap, &node->object, NULL, 0);
	for (uint32_t i = 0; i < node->n_groups; i++) {
		if (gives_attributes(node->groups[i]))
			db_value_heap_add(&heap, &node->groups[i]->object, node->groups[i], i + 1);
	}
	for (size_t i = heap.n / 2; i-- > 0;)
		heap_sift_down(&heap, i);
	while (more && heap.n > 0) {
		const struct cursor *first = &heap.at[0];
		const struct db_name *name = first->at->name;
		struct db_value value;

		if (name != last && name != db->groups_name && name != db->noderange_name) {
			db_value_fill(&value, first->at, first->group);
			more = fn(name->text, &value, arg);
		}
		last = name;
		heap_advance(&heap);
	}
}

void db_group_each(const struct db *db, uint32_t group, db_value_fn *fn, void *arg)
{
	const struct db_object *object = db->groups.at[group];
	bool more = true;

	for (uint32_t i = 0; more && i < object->n_items; i++) {
		struct db_value value;

		if (object->items[i].name == db->noderange_name)
			continue;
		db_value_fill(&value, &object->items[i], NULL);
		more = fn(object->items[i].name->text, &value, arg);
	}
}
