/*
 * backup_options.preview: reports what plan_restore.c would change, some hundred objects per call.
 */
#include "config.h"
#include "plan/backup.h"

#include <inttypes.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/keys.h"
#include "plan/backup_private.h"

#define INDEX "id.index"

struct comparison {
	const struct backup *backup;
	const struct db *db;
	const struct backup_object *object;
	bool node;
	uint32_t number;
	size_t prefix_len;
};

void backup_report(
	const struct backup *backup, const char *kind, const char *name, const char *text)
{
	if (backup->options.preview)
		backup->options.preview(kind, name, text, backup->options.arg);
}

static const char *preview_shown(const char *text, bool hidden)
{
	if (!text)
		return "(unset)";
	if (!*text)
		return "\"\"";
	return hidden ? "********" : text;
}

/* Reports the attribute if its text in etcd would change. to NULL: it would be deleted. */
static void preview_value(const struct comparison *c, const char *name, const char *to)
{
	const struct attribute *attribute = attribute_find(name);
	bool hidden = !attribute || attribute_hidden(attribute);
	CLEANUP(buf_done) struct buf from = BUF_INIT(2 * ATTRIBUTE_VALUE_MAX);
	CLEANUP(freep) char *text = NULL;
	const char *old = NULL;
	struct db_value own;
	bool found = c->node ? db_node_own(c->db, c->number, name, &own)
			     : db_group_own(c->db, c->number, name, &own);

	if (found && plan_raw_text(name, &own, &from) == 0)
		old = buf_cstr(&from);
	if (old && text_eq(old, to))
		return;
	/* a key without a value that is deleted is one that the database could not use */
	text = xasprintf("%s: %s -> %s", name, old || to ? preview_shown(old, hidden) : "(invalid)",
		preview_shown(to, hidden));
	backup_report(c->backup, c->node ? "node" : "group", c->object->name, text);
}

static void preview_on_key(
	const char *key, size_t len, int64_t revision UNUSED, bool usable, void *arg)
{
	const struct comparison *c = arg;
	const char *name = key + c->prefix_len;
	char shown[TEXT_PRINTABLE_MAX];

	if (strlen(key) != len || !backup_deletes(c->backup, c->object, c->node, name))
		return;
	preview_value(c, usable ? name : text_printable(name, strlen(name), shown), NULL);
}

static void preview_object(
	const struct backup *backup, const struct db *db, struct backup_object *object, bool node)
{
	CLEANUP(freep)
	char *prefix = xasprintf("%s%s/", node ? KEY_NODES : KEY_GROUPS, object->name);
	CLEANUP(freep) char *groups = backup_group_list(object);
	CLEANUP(freep) char *index = xasprintf("%" PRId64, object->index);
	struct comparison c = {backup, db, object, node, 0, strlen(prefix)};

	if (!(node ? db_node_find(db, object->name, &c.number)
		   : db_group_find(db, object->name, &c.number))) {
		backup_report(backup, node ? "node" : "group", object->name, BACKUP_CREATED);
		return;
	}
	if (node)
		preview_value(&c, "groups", groups);
	else if (!object->dynamic && *db_group_noderange(db, c.number))
		preview_value(&c, "noderange", NULL);
	if (node && !backup_keeps_number(backup, db, object, c.number))
		preview_value(&c, INDEX, object->fresh < 0 ? index : "(a new number)");
	for (size_t i = 0; i < object->n; i++) {
		if (!object->values[i].keep)
			preview_value(&c, object->values[i].name, object->values[i].text);
	}
	db_each_key(db, prefix, preview_on_key, &c);
}

bool backup_preview(struct backup *backup, const struct db *db)
{
	size_t groups = backup->groups.n, nodes = groups + backup->nodes.n;
	size_t all = nodes + backup->gone_nodes.n;

	for (size_t end = MIN(backup->at + BACKUP_SLICE, all); backup->at < end; backup->at++) {
		size_t i = backup->at;

		if (i < groups)
			preview_object(backup, db, &backup->groups.at[i], false);
		else if (i < nodes)
			preview_object(backup, db, &backup->nodes.at[i - groups], true);
		else
			backup_report(
				backup, "node", backup->gone_nodes.at[i - nodes], BACKUP_DELETED);
	}
	if (backup->at < all)
		return true;
	for (size_t i = 0; i < backup->gone_groups.n; i++)
		backup_report(backup, "group", backup->gone_groups.at[i], BACKUP_DELETED);
	return false;
}
