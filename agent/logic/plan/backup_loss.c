#include "config.h"
#include "plan/backup_loss.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/keys.h"
#include "plan/backup_deployment.h"
#include "plan/backup_object.h"

/* A longer sealed text is not that of an empty secret, and need not be decrypted. */
#define SEALED_EMPTY_MAX 60

struct search {
	const struct backup *backup;
	struct preview after;
	backup_loss_fn *fn;
	void *arg;
};

/* group: that has the value; NULL: the node. */
static bool is_empty(
	const struct search *s, const char *group, const char *attribute, const char *text)
{
	CLEANUP(freep) char *key = NULL;

	if (!*text || strlen(text) > SEALED_EMPTY_MAX)
		return !*text;
	key = xasprintf("%s%s/%s", group ? KEY_GROUPS : KEY_NODES, group ? group : s->after.name,
		attribute);
	return backup_is_empty_secret(s->backup, key, text);
}

static bool loss_on_value(const char *attribute, const struct db_value *value, void *arg)
{
	const struct search *s = arg;
	const char *group = value->inherited ? db_group_name(s->after.db, value->group) : NULL;
	CLEANUP(secret_freep) char *after = NULL;
	struct preview_origin origin;

	if (value->kind != DB_HIDDEN || is_empty(s, group, attribute, value->text))
		return true;
	after = preview_text(&s->after, attribute, &origin);
	if (is_empty(s, origin.group, attribute, after))
		s->fn(s->after.name, attribute, NULL, s->arg);
	else if (origin.group && !text_eq(origin.group, group))
		s->fn(s->after.name, attribute, origin.group, s->arg);
	return true;
}

void backup_each_loss(const struct backup *backup, const struct db *db, uint32_t node,
	backup_loss_fn *fn, void *arg)
{
	const char *name = db_node_name(db, node);
	struct search s = {backup, backup_node_after(backup, db, name), fn, arg};

	if (backup_find_written(backup, true, name) || backup_mode(backup) != BACKUP_REPLACE)
		db_node_each(db, node, loss_on_value, &s);
}
