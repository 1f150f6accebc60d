#include "config.h"
#include "model/preview.h"

#include <stdint.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "expression/expression.h"
#include "expression/former_name.h"
#include "model/db_private.h"

/* An edit is later than everything in the database. */
#define EDITED INT64_MAX

/* ---- one node or group ---- */

static bool is_edited(const struct preview *p, bool node, const char *object, const char *attribute,
	const char **ret_text)
{
	return p->edit && p->edit(node, object, attribute, ret_text, p->arg);
}

/* A text with doubled braces counts as an expression, too: its evaluation makes them single. */
static enum db_value_kind kind_of(const char *attribute, const char *text)
{
	const struct attribute *row = attribute_find(attribute);

	if (row && attribute_hidden(row))
		return DB_HIDDEN;
	return row && row->expression && strpbrk(text, "{}") ? DB_EXPRESSION : DB_PLAIN;
}

static bool find_own(const struct preview *p, bool node, const char *object, const char *attribute,
	struct db_value *ret)
{
	const char *text;
	uint32_t number;

	if (is_edited(p, node, object, attribute, &text)) {
		if (text)
			*ret = (struct db_value){.kind = kind_of(attribute, text),
				.text = text,
				.len = strlen(text),
				.mod_revision = EDITED};
		return text != NULL;
	}
	if (node)
		return db_node_find(p->db, object, &number) &&
		       db_node_own(p->db, number, attribute, ret);
	return db_group_find(p->db, object, &number) && db_group_own(p->db, number, attribute, ret);
}

static bool gives_attributes(const struct preview *p, const char *group)
{
	const char *noderange;
	uint32_t number;

	if (is_edited(p, false, group, "noderange", &noderange))
		return noderange && (!*noderange || text_starts(noderange, DB_LEAVING));
	return !db_group_find(p->db, group, &number) || !*db_group_noderange(p->db, number);
}

/* ---- inheritance ---- */

struct search {
	const struct preview *preview;
	const char *attribute;
	const char *other; /* its other name (model/db_catalog.h); NULL: none */
	struct db_value value;
	const char *group; /* that has the value */
};

/* If the object has both names, the later value counts. */
static bool search_object(struct search *s, bool node, const char *object)
{
	bool found = find_own(s->preview, node, object, s->attribute, &s->value);
	struct db_value other;

	if (s->other && find_own(s->preview, node, object, s->other, &other) &&
		(!found || other.mod_revision > s->value.mod_revision)) {
		s->value = other;
		found = true;
	}
	return found;
}

static bool search_group(struct search *s, const char *group)
{
	s->group = group;
	return search_object(s, false, group) && gives_attributes(s->preview, group);
}

static bool search_in_effect(struct search *s)
{
	const struct preview *p = s->preview;
	const uint32_t *present = NULL;
	size_t n = p->n_groups;
	uint32_t node;

	if (p->group)
		return search_group(s, p->name) || search_group(s, DB_EVERYTHING);
	if (search_object(s, true, p->name))
		return true;
	if (!p->regroups) {
		if (!db_node_find(p->db, p->name, &node))
			return false;
		n = db_node_groups(p->db, node, &present);
	}
	for (size_t i = 0; i < n; i++) {
		if (search_group(s, present ? db_group_name(p->db, present[i]) : p->groups[i]))
			return true;
	}
	return search_group(s, DB_EVERYTHING);
}

/* ---- expressions ---- */

static bool find_referred(const char *attribute, struct db_value *ret, const void *arg)
{
	const struct preview *p = arg;
	char other[ATTRIBUTE_NAME_MAX + 1];
	struct search s = {
		.preview = p, .attribute = former_name_resolve(db_catalog(p->db), attribute)};

	s.other = db_other_name(p->db, s.attribute, other);
	if (!search_in_effect(&s))
		return false;
	*ret = s.value;
	return true;
}

char *preview_text(
	const struct preview *p, const char *attribute, struct preview_origin *ret_origin)
{
	const char *name = p->new_name ? p->new_name : p->name;
	const struct db_scope scope = {p->db, p->group ? "" : name, find_referred, p};
	CLEANUP(buf_done) struct buf result = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct search s = {.preview = p, .attribute = attribute};
	struct preview_origin origin = {};
	const char *text = "";
	size_t work;

	if (p->group ? search_group(&s, p->name) : search_in_effect(&s)) {
		origin = (struct preview_origin){
			.set = true, .group = s.group, .edited = s.value.mod_revision == EDITED};
		text = s.value.text;
		if (s.value.kind == DB_EXPRESSION || s.value.kind == DB_BROKEN) {
			origin.expression = text;
			origin.broken = db_evaluate_in(&scope, text, &result, &work, NULL) < 0;
			text = buf_cstr(&result);
		}
	}
	if (ret_origin)
		*ret_origin = origin;
	return xstrdup(text);
}

char *preview_literal(const char *attribute, const char *text)
{
	CLEANUP(buf_done) struct buf raw = BUF_INIT(2 * ATTRIBUTE_VALUE_MAX);

	if (kind_of(attribute, text) != DB_EXPRESSION ||
		expression_escape(text, strlen(text), &raw) < 0)
		return xstrdup(text);
	return buf_take(&raw);
}
