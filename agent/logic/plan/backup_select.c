/*
 * backup_options.only: evaluates a noderange in the backup, and drops what is not to be restored. Groups and filters
 * of the noderange need a database, so the backup is loaded into one, some hundred objects per call.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/mem.h"
#include "model/keys.h"
#include "noderange/noderange_progress.h"
#include "plan/backup_private.h"

static void select_put(struct db *db, const char *prefix, const char *name, const char *text)
{
	CLEANUP(freep) char *key = xasprintf("%s%s", prefix, name);

	/* a value that is invalid matches no filter, as in the database */
	(void)db_put(db, key, strlen(key), text, strlen(text), 1, NULL);
}

static void select_load(struct db *db, const struct backup_object *object, bool node)
{
	CLEANUP(freep)
	char *prefix = xasprintf("%s%s/", node ? KEY_NODES : KEY_GROUPS, object->name);
	CLEANUP(freep) char *groups = backup_group_list(object);
	CLEANUP(freep) char *index = xasprintf("%" PRId64, object->index);

	select_put(db, prefix, node ? "groups" : "noderange", groups);
	if (object->index)
		select_put(db, prefix, "id.index", index);
	for (size_t i = 0; i < object->n; i++) {
		if (!object->values[i].keep && object->values[i].protection == PLAN_CLEAR_TEXT)
			select_put(db, prefix, object->values[i].name, object->values[i].text);
	}
}

/* Other nodes may inherit from a group that exists, so only a missing one is restored. */
static void select_node(struct backup *backup, const struct db *db, struct backup_object *node)
{
	node->selected = true;
	for (size_t i = 0; i < node->groups.n; i++) {
		struct backup_object *group = backup_find(&backup->groups, node->groups.at[i]);
		uint32_t number;

		if (group && !db_group_find(db, group->name, &number))
			group->selected = true;
	}
}

static void select_drop_others(struct backup_objects *objects)
{
	size_t n = 0;

	for (size_t i = 0; i < objects->n; i++) {
		if (objects->at[i].selected)
			objects->at[n++] = objects->at[i];
		else
			backup_object_done(&objects->at[i]);
	}
	objects->n = n;
}

bool backup_select(struct backup *backup, const struct db *db)
{
	CLEANUP(bitset_done) struct bitset nodes = BITSET_INIT;
	size_t groups = backup->groups.n, all = groups + backup->nodes.n;
	struct noderange_source source;
	struct err why = {""};
	uint32_t node;
	int rc;

	if (!backup->loaded) {
		backup->loaded = db_new(backup->bytes);
		backup->progress = noderange_progress_new();
	}
	for (size_t end = MIN(backup->at + BACKUP_SLICE, all); backup->at < end; backup->at++) {
		if (backup->at < groups)
			select_load(backup->loaded, &backup->groups.at[backup->at], false);
		else
			select_load(backup->loaded, &backup->nodes.at[backup->at - groups], true);
	}
	if (backup->at < all)
		return true;
	source = db_noderange_source(backup->loaded);
	source.complete = true;
	source.progress = backup->progress;
	rc = noderange_evaluate(&source, backup->only, &nodes, &why);
	if (rc == -EAGAIN)
		return true;
	if (rc < 0)
		err_set(&backup->refusal, rc,
			"--only can't be evaluated in the backup: %s; nothing was written",
			why.text);
	else if (bitset_empty(&nodes))
		err_set(&backup->refusal, 0,
			"--only matches no node of the backup; nothing was written");
	bitset_foreach(node, &nodes)
	{
		select_node(backup, db,
			backup_find(&backup->nodes, db_node_name(backup->loaded, node)));
	}
	select_drop_others(&backup->groups);
	select_drop_others(&backup->nodes);
	return false;
}
