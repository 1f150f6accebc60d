/*
 * Evaluates expressions on a node. A reference to another attribute is evaluated in the same scope,
 * one level deeper. The attributes under evaluation are on a stack: one that leads back to itself
 * is found there, and everything that depends on it fails with a text that names the cycle. One
 * evaluation has one budget, whatever it refers to. A reference to a hidden value, to a list (as
 * upstream has it) or to a value that is broken for another reason gives an empty text.
 */
#include "config.h"
#include "model/db_private.h"

#include <errno.h>
#include <string.h>

#include "base/text.h"
#include "expression/expression.h"

/* How deep expressions may refer to expressions. */
#define LEVELS_MAX 32

struct evaluation {
	const struct db *db;
	const struct db_node *node;
	const struct db_name *stack[LEVELS_MAX];
	size_t level;
	size_t budget;
	int fatal; /* an error that fails the whole evaluation, not only one reference */
};

static int db_evaluate_text(
	struct evaluation *e, const char *text, size_t len, struct buf *out, struct err *err);

/* Fails with "a -> b -> a"; the cycle begins at that level of the stack. */
static int db_evaluate_fail_cycle(
	struct evaluation *e, size_t from, const struct db_name *name, struct err *err)
{
	CLEANUP(buf_done) struct buf cycle = BUF_INIT(ERR_TEXT_MAX / 2);

	for (size_t i = from; i < e->level; i++) {
		if (buf_printf(&cycle, "%s -> ", e->stack[i]->text) < 0)
			break;
	}
	e->fatal = err_set(err, -ELOOP, "attributes refer to each other in a circle: %s%s",
		buf_cstr(&cycle), name->text);
	return e->fatal;
}

static int db_evaluate_reference(struct evaluation *e, const struct db_name *name,
	const struct db_value *value, struct buf *out, struct err *err)
{
	size_t before = out->len;
	int rc;

	for (size_t i = 0; i < e->level; i++) {
		if (e->stack[i] == name)
			return db_evaluate_fail_cycle(e, i, name, err);
	}
	if (e->level == LEVELS_MAX) {
		e->fatal = err_set(err, -ELOOP,
			"attributes refer to each other more than %d levels deep", LEVELS_MAX);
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
	const char *full = attribute_unalias(written);
	const struct attribute *row = attribute_find(full);
	const struct db_name *name;
	struct db_value value;
	char shown[TEXT_PRINTABLE_MAX];

	if (!row || !row->on_node)
		return err_set(err, -ENOENT, "%s is not a valid attribute name",
			text_printable(written, strlen(written), shown));
	name = row->kind == ATTRIBUTE_LIST ? NULL : db_name_find(e->db, full);
	if (!name || !db_value_of(e->db, e->node, name, &value))
		return 0;
	if (value.kind == DB_PLAIN)
		return buf_add(out, value.text, value.len);
	if (value.kind == DB_EXPRESSION)
		return db_evaluate_reference(e, name, &value, out, err);
	return 0;
}

static int db_evaluate_text(
	struct evaluation *e, const char *text, size_t len, struct buf *out, struct err *err)
{
	const struct expression_scope scope = {.node = e->node->object.name,
		.attribute = db_evaluate_on_attribute,
		.arg = e,
		.budget = &e->budget};

	return expression_evaluate(text, len, &scope, out, err);
}

int db_evaluate_counted(const struct db *db, uint32_t node, const char *expression, struct buf *out,
	size_t *ret_work, struct err *err)
{
	struct evaluation e = {
		.db = db, .node = db_node_at(db, node), .budget = DB_EVALUATION_WORK};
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
		return err_set(err, -ENOENT, "it is not set");
	case DB_HIDDEN:
		return err_set(err, -EACCES, "its value is not shown");
	case DB_BROKEN:
		if (expression_classify(value->text, value->len, err) != EXPRESSION_INVALID)
			err_set(err, -EINVAL, "it is not a valid expression");
		return -EINVAL;
	case DB_EXPRESSION:
		return db_node_evaluate(db, node, value->text, out, err);
	case DB_PLAIN:
		break;
	}
	rc = buf_add(out, value->text, value->len);
	return rc < 0 ? err_set(err, -EINVAL, "the value is too long") : 0;
}
