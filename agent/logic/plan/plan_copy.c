/*
 * Copies a node or group to another name, with all its keys.
 *
 * The conditions are that nothing was written below the old name since (one condition, which also
 * finds new keys), that none of its keys was deleted (one condition per key), and that the new name
 * has no keys.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "expression/expression.h"
#include "model/keys.h"
#include "plan/plan_private.h"

struct copying {
	const struct db *db;
	const char *folder, *to;
	struct unit *unit;
	struct err *err;
	uint32_t number;
	size_t skip; /* length of "nodes/n1/" */
	int rc;
};

int plan_raw_text(const char *name, const struct db_value *value, struct buf *out)
{
	const struct attribute *attribute = attribute_find(name);

	if (value->kind == DB_PLAIN && attribute && attribute->expression)
		return expression_escape(value->text, value->len, out);
	return buf_add(out, value->text, value->len);
}

char *plan_raw_string(const char *name, const struct db_value *value)
{
	CLEANUP(buf_wipe) struct buf raw = BUF_INIT(2 * ATTRIBUTE_VALUE_MAX);

	return xstrdup(plan_raw_text(name, value, &raw) == 0 ? buf_cstr(&raw) : value->text);
}

static void plan_copy_put_value(
	struct copying *c, const char *key, const char *name, const struct db_value *value)
{
	const struct attribute *attribute = attribute_find(name);
	CLEANUP(buf_done) struct buf raw = BUF_INIT(2 * ATTRIBUTE_VALUE_MAX);
	bool sealed = attribute && attribute->kind == ATTRIBUTE_SECRET;

	c->rc = plan_raw_text(name, value, &raw);
	if (c->rc < 0)
		c->rc = err_errno(c->err, c->rc, "%s", key);
	else
		unit_put(c->unit, unit_key(c->unit, c->folder, c->to, name),
			unit_copy(c->unit, buf_cstr(&raw), raw.len), raw.len,
			sealed ? PLAN_RESEAL : PLAN_CLEAR_TEXT, sealed ? key : NULL);
}

static void plan_copy_on_key(const char *key, size_t len, int64_t revision, bool usable, void *arg)
{
	struct copying *c = arg;
	bool of_node = text_eq(c->folder, KEY_NODES);
	const char *copy, *name;
	char shown[TEXT_PRINTABLE_MAX];
	struct db_value value;

	if (c->rc < 0)
		return;
	copy = unit_copy(c->unit, key, len);
	name = copy + c->skip;
	unit_compare(c->unit, PLAN_MOD, copy, revision);
	/* the caller writes these two keys */
	if (text_eq(name, of_node ? "groups" : "noderange"))
		return;
	if (usable && strlen(copy) == len &&
		plan_own_value(c->db, of_node, c->number, name, &value))
		plan_copy_put_value(c, copy, name, &value);
	else
		c->rc = err_set(c->err, -EINVAL,
			"the key %s can't be used and would be lost: delete it first",
			text_printable(key, strlen(key), shown));
}

int plan_copy_object(const struct db *db, const char *folder, const char *from, const char *to,
	uint32_t number, struct unit *unit, struct err *err)
{
	const char *old = unit_key(unit, folder, from, "");
	struct copying c = {.db = db,
		.folder = folder,
		.to = to,
		.unit = unit,
		.err = err,
		.number = number,
		.skip = strlen(old)};

	db_each_key(db, old, plan_copy_on_key, &c);
	if (c.rc < 0)
		return c.rc;
	unit_compare(unit, PLAN_UNCHANGED, old, db_revision(db));
	plan_compare_none(db, unit_key(unit, folder, to, ""), unit);
	return 0;
}
