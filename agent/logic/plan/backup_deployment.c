#include "config.h"
#include "plan/backup_deployment.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/deployment.h"
#include "model/keys.h"
#include "plan/backup_object.h"

#define LOCKED "locked"

/* ---- values before and after ---- */

/* Returns what the node has or inherits now; "": nothing. The caller frees it, as all strings here. */
static char *value_before(const struct db *db, const char *node, const char *attribute)
{
	struct db_value value;
	uint32_t number;

	if (!db_node_find(db, node, &number) || !db_node_value(db, number, attribute, &value))
		return xstrdup("");
	return plan_raw_string(attribute, &value);
}

/* Takes the string, and empties it if it is an empty token: that is encrypted like any secret, but arms nothing. */
static char *without_empty_token(
	const struct backup *backup, bool node, const char *name, const char *attribute, char *text)
{
	CLEANUP(freep) char *key = NULL;

	if (!text_eq(attribute, APIKEY_TOKEN))
		return text;
	key = xasprintf("%s%s/%s", node ? KEY_NODES : KEY_GROUPS, name, attribute);
	if (backup_is_empty_secret(backup, key, text))
		*text = '\0';
	return text;
}

/* Returns what a remaining node or group has itself after the restore; NULL: nothing. */
static char *own_value_after(const struct backup *backup, const struct db *db, bool node,
	const char *name, const char *attribute)
{
	const struct backup_object *object = backup_find_written(backup, node, name);
	const struct backup_value *value = object ? backup_find_value(object, attribute) : NULL;
	struct db_value own;
	uint32_t number;

	if (value && !value->keep)
		return without_empty_token(backup, node, name, attribute, xstrdup(value->text));
	if (!plan_find_object(db, node, name, &number) ||
		!plan_own_value(db, node, number, attribute, &own))
		return NULL;
	if (object && backup_deletes(backup, object, node, attribute))
		return NULL;
	return without_empty_token(backup, node, name, attribute, plan_raw_string(attribute, &own));
}

/* Returns what the node has or inherits after the restore; "": nothing. */
static char *value_after(
	const struct backup *backup, const struct db *db, const char *node, const char *attribute)
{
	const struct backup_object *object = backup_find_written(backup, true, node);
	char *text = own_value_after(backup, db, true, node, attribute);
	const uint32_t *groups = NULL;
	uint32_t number;
	size_t n = 0;

	if (object)
		n = object->groups.n;
	else if (db_node_find(db, node, &number))
		n = db_node_groups(db, number, &groups);
	for (size_t i = 0; i < n && !text; i++) {
		const char *group = object ? object->groups.at[i] : db_group_name(db, groups[i]);

		text = own_value_after(backup, db, false, group, attribute);
	}
	if (!text)
		text = own_value_after(backup, db, false, DB_EVERYTHING, attribute);
	return text ? text : xstrdup("");
}

/* True: the restore gives the node a value that is new and not empty. An unchanged secret keeps its ciphertext. */
static bool sets_another(
	const struct backup *backup, const struct db *db, const char *node, const char *attribute)
{
	CLEANUP(freep) char *before = value_before(db, node, attribute);
	CLEANUP(secret_freep) char *after = value_after(backup, db, node, attribute);

	return *after && !text_eq(before, after);
}

/* ---- locks ---- */

bool backup_is_deployment_state(const char *name)
{
	return attribute_is_state(name) && !text_eq(name, DB_MANAGER);
}

bool backup_has_own_lock(const struct db *db, bool node, uint32_t number)
{
	struct db_value lock;

	return plan_own_value(db, node, number, DEPLOYMENT_LOCK, &lock) &&
	       text_eq(lock.text, LOCKED);
}

static bool lock_applies(const struct db *db, bool node, uint32_t number)
{
	struct db_value lock;

	if (!node)
		return backup_has_own_lock(db, false, number);
	return db_node_value(db, number, DEPLOYMENT_LOCK, &lock) && text_eq(lock.text, LOCKED);
}

struct lock_search {
	const struct backup *backup;
	const struct backup_object *object;
	bool node, differs;
};

static bool lock_on_value(const char *name, const struct db_value *value, void *arg)
{
	struct lock_search *s = arg;

	if (!value->inherited && backup_is_deployment_state(name) &&
		backup_deletes(s->backup, s->object, s->node, name))
		s->differs = true;
	return true;
}

/* True: the node would have inherited another value, and gets the present one as its own. */
static bool lock_keep_inherited(const struct backup *backup, const struct db *db,
	struct backup_object *object, const char *attribute)
{
	CLEANUP(freep) char *before = value_before(db, object->name, attribute);
	CLEANUP(freep) char *after = value_after(backup, db, object->name, attribute);

	if (text_eq(before, after))
		return false;
	backup_override(object, attribute, before);
	return true;
}

bool backup_respect_lock(const struct backup *backup, const struct db *db,
	struct backup_object *object, bool node, uint32_t number)
{
	static const char *const decisive[] = {DEPLOYMENT_LOCK, DEPLOYMENT_PENDING, APIKEY_ARMED};
	struct lock_search s = {.backup = backup, .object = object, .node = node};

	if (object->existing || object->locked || !lock_applies(db, node, number))
		return false;
	if (node)
		db_node_each(db, number, lock_on_value, &s);
	else
		db_group_each(db, number, lock_on_value, &s);
	object->locked = true;
	for (size_t i = 0; i < object->n; i++) {
		struct backup_value *value = &object->values[i];

		if (value->keep || !backup_is_deployment_state(value->name))
			continue;
		value->keep = true;
		if (!backup_has_text(db, node, number, value->name, value->text, value->len))
			s.differs = true;
	}
	for (size_t i = 0; node && i < ARRAY_SIZE(decisive); i++) {
		if (lock_keep_inherited(backup, db, object, decisive[i]))
			s.differs = true;
	}
	/* A group's token is encrypted for the group's key in etcd, so the node hides it instead of copying it. */
	if (node && sets_another(backup, db, object->name, APIKEY_TOKEN)) {
		backup_override(object, APIKEY_TOKEN, "");
		s.differs = true;
	}
	return s.differs;
}

/* ---- arming ---- */

bool backup_arms(const struct backup *backup, const struct db *db, const char *node)
{
	static const char *const arming[] = {DEPLOYMENT_PENDING, APIKEY_ARMED, APIKEY_TOKEN};

	if (backup_mode(backup) == BACKUP_REPLACE && !backup_find_written(backup, true, node))
		return false;
	for (size_t i = 0; i < ARRAY_SIZE(arming); i++) {
		if (sets_another(backup, db, node, arming[i]))
			return true;
	}
	return false;
}
