#include "config.h"
#include "plan/backup_loss.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/keys.h"
#include "plan/backup_object.h"

/* A longer sealed text is not that of an empty secret, and need not be decrypted. */
#define SEALED_EMPTY_MAX 60

/* An empty value hides those of further groups. */
enum outcome { UNSET, EMPTY, SET };

struct search {
	const struct backup *backup;
	const struct db *db;
	uint32_t node;
	const struct backup_object *object; /* NULL: the restore does not write the node */
	backup_loss_fn *fn;
	void *arg;
};

static enum outcome loss_classify(const struct search *s, bool node, const char *name,
	const char *attribute, const char *text)
{
	CLEANUP(freep) char *key = NULL;

	if (strlen(text) > SEALED_EMPTY_MAX)
		return SET;
	key = xasprintf("%s%s/%s", node ? KEY_NODES : KEY_GROUPS, name, attribute);
	return !*text || backup_is_empty_secret(s->backup, key, text) ? EMPTY : SET;
}

/* Returns what a remaining node or group has itself after the restore. */
static enum outcome loss_outcome(
	const struct search *s, bool node, const char *name, const char *attribute)
{
	const struct backup_object *object = backup_find_written(s->backup, node, name);
	const struct backup_value *value = object ? backup_find_value(object, attribute) : NULL;
	struct db_value own;
	uint32_t number;

	if (value && !value->keep)
		return loss_classify(s, node, name, attribute, value->text);
	if (object && backup_deletes(s->backup, object, node, attribute))
		return UNSET;
	if (!plan_find_object(s->db, node, name, &number) ||
		!plan_own_value(s->db, node, number, attribute, &own))
		return UNSET;
	return loss_classify(s, node, name, attribute, own.text);
}

/* Returns the group from which the node can inherit a value after the restore; NULL: none. */
static const char *loss_next_source(const struct search *s, const char *attribute)
{
	const uint32_t *groups = NULL;
	size_t n = s->object ? s->object->groups.n : db_node_groups(s->db, s->node, &groups);

	for (size_t i = 0; i < n; i++) {
		const char *group =
			s->object ? s->object->groups.at[i] : db_group_name(s->db, groups[i]);
		enum outcome outcome = loss_outcome(s, false, group, attribute);

		if (outcome != UNSET)
			return outcome == SET ? group : NULL;
	}
	return loss_outcome(s, false, DB_EVERYTHING, attribute) == SET ? DB_EVERYTHING : NULL;
}

static bool loss_on_value(const char *attribute, const struct db_value *value, void *arg)
{
	const struct search *s = arg;
	const char *node = db_node_name(s->db, s->node), *source;
	const char *owner = value->inherited ? db_group_name(s->db, value->group) : node;
	enum outcome own;

	if (value->kind != DB_HIDDEN ||
		loss_classify(s, !value->inherited, owner, attribute, value->text) == EMPTY)
		return true;
	own = loss_outcome(s, true, node, attribute);
	if (own == SET)
		return true;
	source = own == UNSET ? loss_next_source(s, attribute) : NULL;
	if (!value->inherited || !text_eq(source, owner))
		s->fn(node, attribute, source, s->arg);
	return true;
}

void backup_each_loss(const struct backup *backup, const struct db *db, uint32_t node,
	backup_loss_fn *fn, void *arg)
{
	struct search s = {backup, db, node,
		backup_find_written(backup, true, db_node_name(db, node)), fn, arg};

	if (s.object || backup_mode(backup) != BACKUP_REPLACE)
		db_node_each(db, node, loss_on_value, &s);
}
