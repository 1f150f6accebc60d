/*
 * Puts and deletes of raw keys. Each key is parsed and its value checked, then it becomes an item
 * of its node or group. A key that can't be used is recorded with the reason (db_invalid.c), which
 * never quotes a value that may be a secret.
 */
#include "config.h"
#include "model/db.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "expression/expression.h"
#include "model/db_private.h"
#include "model/keys.h"

/* Stands for a noderange that can't be used: the group stays dynamic, and using it fails. */
#define UNUSABLE_NODERANGE "#"
#define SEALED		   "sealed:1:"

struct db *db_new(uint64_t seed)
{
	struct db *db = xcalloc(1, sizeof(*db));

	db->key = (struct hash_key){seed, seed ^ 0x9e3779b97f4a7c15u};
	db->order = xcalloc(1, sizeof(*db->order));
	db->managed = xcalloc(1, sizeof(*db->managed));
	db->groups_epoch = 1;
	db->groups_name = db_name_use(db, "groups");
	db->noderange_name = db_name_use(db, "noderange");
	db->manager_name = db_name_use(db, DB_MANAGER);
	db->everything = db_group_get(db, DB_EVERYTHING, strlen(DB_EVERYTHING));
	db_group_set_noderange(db, db->everything, "");
	db->everything->everything = true;
	return db;
}

void db_free(struct db *db)
{
	struct table_link *link;

	if (!db)
		return;
	while ((link = table_take(&db->nodes_by_name)))
		db_node_free(table_entry(link, struct db_node, object.link));
	while ((link = table_take(&db->groups_by_name)))
		db_group_free(table_entry(link, struct db_group, object.link));
	while ((link = table_take(&db->names)))
		free(table_entry(link, struct db_name, link));
	while ((link = table_take(&db->texts)))
		free(table_entry(link, struct db_text, link));
	while ((link = table_take(&db->invalid)))
		db_invalid_free(table_entry(link, struct db_invalid, link));
	table_done(&db->invalid_by_object);
	free(db->nodes.at);
	free(db->nodes.unused);
	free(db->groups.at);
	free(db->groups.unused);
	bitset_done(&db->all);
	db_order_free(db->order);
	db_managed_free(db->managed);
	free(db);
}

bool db_is_ours(const char *key, size_t key_len)
{
	return (key_len >= strlen(KEY_NODES) && memcmp(key, KEY_NODES, strlen(KEY_NODES)) == 0) ||
	       (key_len >= strlen(KEY_GROUPS) && memcmp(key, KEY_GROUPS, strlen(KEY_GROUPS)) == 0);
}

void db_set_revision(struct db *db, int64_t revision)
{
	db->revision = revision;
}

int64_t db_revision(const struct db *db)
{
	return db->revision;
}

uint64_t db_changes(const struct db *db)
{
	return db->changes;
}

/* ---- keys ---- */

/* The parts of a key: "nodes/OBJECT/ATTRIBUTE" or "groups/OBJECT/ATTRIBUTE". */
struct key_parts {
	bool of_group;
	char object[ATTRIBUTE_NAME_MAX + 1];
	size_t object_len;
	char attribute[ATTRIBUTE_NAME_MAX + 1];
};

/* False: part of the key does not fit, or holds a NUL. */
static bool db_key_copy_part(char dst[ATTRIBUTE_NAME_MAX + 1], const char *part, size_t len)
{
	if (len == 0 || len > ATTRIBUTE_NAME_MAX || memchr(part, '\0', len))
		return false;
	memcpy(dst, part, len);
	dst[len] = '\0';
	return true;
}

static int db_key_parse(struct key_parts *parts, const char *key, size_t len, struct err *why)
{
	const char *kind, *object, *slash;

	if (!db_is_ours(key, len))
		return err_set(why, -EINVAL, "it is not a key of a node or group");
	parts->of_group = *key == 'g';
	kind = parts->of_group ? "group" : "node";
	object = key + strlen(parts->of_group ? KEY_GROUPS : KEY_NODES);
	len -= (size_t)(object - key);
	slash = memchr(object, '/', len);
	parts->object_len = slash ? (size_t)(slash - object) : 0;
	if (!slash || !db_key_copy_part(parts->object, object, parts->object_len) ||
		!db_key_copy_part(parts->attribute, slash + 1, len - parts->object_len - 1))
		return err_set(why, -EINVAL,
			"it is not %ss/NAME/ATTRIBUTE with names of 1 to %d characters", kind,
			ATTRIBUTE_NAME_MAX);
	return name_object_check(parts->object, kind, why);
}

/* Finds the attribute, and checks that a node or group can have it. The caller owns one use of
 * *ret. */
static int db_key_name(
	struct db *db, const struct key_parts *parts, struct db_name **ret, struct err *why)
{
	struct db_name *name = db_name_use(db, parts->attribute);
	char shown[TEXT_PRINTABLE_MAX];

	if (!name)
		return err_set(why, -EINVAL,
			"there is no attribute %s (nodeattributes(5) lists them; any name that "
			"begins with custom. may be used)",
			text_printable(parts->attribute, strlen(parts->attribute), shown));
	if (parts->of_group ? !name->row->on_group
			    : !name->row->on_node || name->row->kind == ATTRIBUTE_NODERANGE) {
		db_name_drop(db, name);
		return err_set(why, -EINVAL, "a %s has no attribute %s",
			parts->of_group ? "group" : "node", parts->attribute);
	}
	/* only the nodes say which groups they belong to */
	if (parts->of_group && name->row->kind == ATTRIBUTE_LIST) {
		db_name_drop(db, name);
		return err_set(why, -EINVAL,
			"a group's nodes are determined by the attribute groups of each node");
	}
	*ret = name;
	return 0;
}

/* ---- values ---- */

static bool db_is_hash(const char *value, size_t len)
{
	return (len > 1 && *value == '$') ||
	       (len > strlen("grub.pbkdf2.") && text_starts(value, "grub.pbkdf2."));
}

/* True: sealed in a later format, as "sealed:2:…" would be. */
static bool is_sealed_by_later_release(const char *value)
{
	const char *number = text_after(value, "sealed:");
	size_t digits = number ? strspn(number, "0123456789") : 0;

	return digits > 0 && number[digits] == ':' && !text_starts(value, SEALED);
}

/* True: the value should be sealed or hashed, but anyone who can read etcd can read it. */
static bool db_is_in_clear(const char *name, const char *value, size_t len)
{
	const struct attribute *row = attribute_find(name);
	CLEANUP(freep) char *meant = attribute_hidden_meant(name);

	if (meant)
		row = attribute_find(meant);
	if (!row || !attribute_hidden(row) || len == 0)
		return false;
	if (row->kind == ATTRIBUTE_HASH)
		return !db_is_hash(value, len);
	return !text_starts(value, SEALED) && !is_sealed_by_later_release(value);
}

static int db_check_hidden(
	const struct attribute *row, const char *value, size_t len, struct err *why)
{
	if (len > DB_HIDDEN_MAX)
		return err_set(why, -EINVAL, "a value of %zu bytes is too long (at most %zu)", len,
			DB_HIDDEN_MAX);
	if (len == 0) /* an empty value hides that of a group */
		return 0;
	if (row->kind == ATTRIBUTE_HASH && !db_is_hash(value, len))
		return err_set(why, -EINVAL,
			"the value is not a hash, and is not used (collective secret seal hashes "
			"it; then change it, because it may have been read in etcd)");
	if (row->kind == ATTRIBUTE_SECRET && is_sealed_by_later_release(value))
		return err_set(why, -EINVAL,
			"the value is sealed by a later release, and is not used: upgrade this "
			"member");
	if (row->kind == ATTRIBUTE_SECRET && (len == strlen(SEALED) || !text_starts(value, SEALED)))
		return err_set(why, -EINVAL,
			"the value is not sealed, and is not used (collective secret seal seals "
			"it; then change it, because it may have been read in etcd)");
	for (size_t i = 0; i < len; i++) {
		if (value[i] <= ' ' || value[i] > '~')
			return err_set(why, -EINVAL,
				"the value is not one that a member wrote, and is not used");
	}
	return 0;
}

static int db_check_plain(
	const struct attribute *row, const char *value, size_t len, struct err *why)
{
	int rc = attribute_check_text(value, len, why);

	if (rc < 0)
		return rc;
	if (row->kind == ATTRIBUTE_BOOLEAN && !text_eq(value, "true") && !text_eq(value, "false"))
		return err_set(why, -EINVAL, "the value is neither true nor false");
	if (row->kind == ATTRIBUTE_INTEGER &&
		(len == 0 || len > 18 || strspn(value, "0123456789") < len))
		return err_set(why, -EINVAL, "the value is not a number");
	return 0;
}

/* A value that is to become an item. */
struct new_value {
	const char *text; /* NUL-terminated */
	size_t len;
	enum db_value_kind kind;
	struct buf plain; /* holds text if that differs from the raw value */
};

static void new_value_done(struct new_value *new)
{
	buf_done(&new->plain);
}

static int db_check_braces(struct new_value *new, struct err *why)
{
	int rc;

	switch (expression_classify(new->text, new->len, NULL)) {
	case EXPRESSION_FIELDS:
		new->kind = DB_EXPRESSION;
		return 0;
	case EXPRESSION_INVALID:
		new->kind = DB_BROKEN;
		return 0;
	case EXPRESSION_PLAIN:
		break;
	}
	rc = expression_unescape(new->text, new->len, &new->plain);
	if (rc < 0)
		return err_errno(why, rc, "the value can't be read");
	new->text = buf_cstr(&new->plain);
	new->len = new->plain.len;
	return 0;
}

static int db_check_value(struct new_value *new, const struct attribute *row, struct err *why)
{
	int rc;

	if (attribute_hidden(row)) {
		new->kind = DB_HIDDEN;
		return db_check_hidden(row, new->text, new->len, why);
	}
	new->kind = DB_PLAIN;
	rc = db_check_plain(row, new->text, new->len, why);
	/* blanks and line ends around names have no meaning */
	if (row->kind == ATTRIBUTE_NODERANGE ||
		(text_eq(row->name, DB_MANAGER) && !strpbrk(new->text, "{}"))) {
		const char *text = text_trim(new->text, &new->len);

		if (rc == 0)
			rc = buf_add(&new->plain, text, new->len);
		new->text = buf_cstr(&new->plain);
	}
	if (rc == 0 && row->expression && strpbrk(new->text, "{}"))
		rc = db_check_braces(new, why);
	return rc;
}

/* ---- changes ---- */

/* Applies an item that was set, or removed (value NULL). *why is a new text where not all of the
 * value can be used. */
static void db_group_changed(struct db *db, struct db_group *group, const struct db_name *name,
	const char *value, char **why)
{
	if (name != db->noderange_name) {
		db_managed_group_changed(db, group, name);
		return;
	}
	db_group_set_noderange(db, group, value);
	if (!value)
		return;
	if (group->everything && *value)
		*why = xasprintf("every node belongs to the group %s, its noderange does not count",
			DB_EVERYTHING);
	else if (!group->object.exists)
		*why = xasprintf("there are more than %u groups", DB_OBJECTS_MAX);
}

static void db_item_changed(struct db *db, const struct key_parts *parts, struct db_object *object,
	const struct db_name *name, const char *value, char **why)
{
	if (parts->of_group)
		db_group_changed(db, db_group_of(object), name, value, why);
	else if (name == db->groups_name)
		db_node_set_groups(db, db_node_of(object), value, why);
	else
		db_managed_node_changed(db, db_node_of(object), name);
}

static void db_remove_item(struct db *db, const struct key_parts *parts)
{
	struct db_name *name = db_name_find(db, parts->attribute);
	struct db_object *object =
		name ? db_object_find(db, parts->of_group, parts->object, parts->object_len) : NULL;
	struct db_item *item = object ? db_item_find(object, name) : NULL;

	if (!item)
		return;
	name->refs++; /* keeps the name after the item is removed */
	db_item_remove(db, object, item);
	db_item_changed(db, parts, object, name, NULL, NULL);
	if (parts->of_group)
		db_group_free_if_unused(db, db_group_of(object));
	else
		db_node_free_if_unused(db, db_node_of(object));
	db_name_drop(db, name);
}

/* Takes over the use of name. Returns a new text where not all of the value can be used. */
static char *db_store_item(struct db *db, const struct key_parts *parts, struct db_name *name,
	const struct new_value *new, int64_t mod_revision)
{
	struct db_object *object =
		parts->of_group ? &db_group_get(db, parts->object, parts->object_len)->object
				: &db_node_get(db, parts->object, parts->object_len)->object;
	struct db_item *item = db_item_add(db, object, name);
	char *why = NULL;

	if (item->name) {
		db_name_drop(db, name);
		db_text_drop(db, item->text);
	}
	*item = (struct db_item){.name = name,
		.text = db_text_use(db, new->text, new->len),
		.mod_revision = mod_revision,
		.kind = new->kind};
	db_item_changed(db, parts, object, name, new->text, &why);
	return why;
}

/* Records that the key can't be used, and says so in err. Takes ownership of why. */
static int db_reject_key(struct db *db, const char *key, size_t len, int64_t mod_revision,
	bool has_item, char *why, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];

	err_set(err, -EINVAL, "%s: %s", text_printable(key, len, shown), why);
	db_invalid_set(db, key, len, mod_revision, has_item, why);
	return -EINVAL;
}

/* The same for a value, which may be a secret in clear. */
static int db_reject_value(struct db *db, const char *key, size_t len,
	const struct key_parts *parts, const struct new_value *new, int64_t mod_revision,
	const char *why, struct err *err)
{
	int rc = db_reject_key(db, key, len, mod_revision, false, xstrdup(why), err);

	if (db_is_in_clear(parts->attribute, new->text, new->len)) {
		db_invalid_find(db, key, len)->clear = true;
		db->n_clear++;
	}
	return rc;
}

int db_put(struct db *db, const char *key, size_t key_len, const char *value, size_t value_len,
	int64_t mod_revision, struct err *err)
{
	CLEANUP(freep) char *copy = xmalloc(value_len + 1);
	CLEANUP(new_value_done)
	struct new_value new = {
		.text = copy, .len = value_len, .plain = BUF_INIT(ATTRIBUTE_VALUE_MAX)};
	struct db_invalid *invalid = db_invalid_find(db, key, key_len);
	struct db_name *name = NULL;
	struct err reason;
	struct key_parts parts;
	char *why;

	db->changes++;
	if (value_len > 0)
		memcpy(copy, value, value_len);
	copy[value_len] = '\0';
	if (invalid)
		db_invalid_drop(db, invalid);
	if (db_key_parse(&parts, key, key_len, &reason) < 0)
		return db_reject_key(
			db, key, key_len, mod_revision, false, xstrdup(reason.text), err);
	if (db_key_name(db, &parts, &name, &reason) < 0)
		return db_reject_value(
			db, key, key_len, &parts, &new, mod_revision, reason.text, err);
	if (db_check_value(&new, name->row, &reason) == 0) {
		why = db_store_item(db, &parts, name, &new, mod_revision);
		return why ? db_reject_key(db, key, key_len, mod_revision, true, why, err) : 0;
	}
	if (name != db->groups_name && name != db->noderange_name) {
		db_name_drop(db, name);
		db_remove_item(db, &parts);
		return db_reject_value(
			db, key, key_len, &parts, &new, mod_revision, reason.text, err);
	}
	/* the node or group exists in spite of the unusable value */
	new.text = parts.of_group ? UNUSABLE_NODERANGE : "";
	new.len = strlen(new.text);
	free(db_store_item(db, &parts, name, &new, mod_revision));
	return db_reject_key(db, key, key_len, mod_revision, true, xstrdup(reason.text), err);
}

void db_delete(struct db *db, const char *key, size_t key_len)
{
	struct db_invalid *invalid = db_invalid_find(db, key, key_len);
	struct key_parts parts;

	db->changes++;
	if (invalid)
		db_invalid_drop(db, invalid);
	if (db_key_parse(&parts, key, key_len, NULL) == 0)
		db_remove_item(db, &parts);
}

bool db_raw(const struct db *db, const char *key, int64_t *mod_revision)
{
	size_t len = strlen(key);
	const struct db_invalid *invalid = db_invalid_find(db, key, len);
	const struct db_object *object;
	const struct db_name *name;
	const struct db_item *item;
	struct key_parts parts;

	*mod_revision = invalid ? invalid->mod_revision : 0;
	if (invalid)
		return true;
	if (db_key_parse(&parts, key, len, NULL) < 0)
		return false;
	name = db_name_find(db, parts.attribute);
	object = db_object_find(db, parts.of_group, parts.object, parts.object_len);
	item = name && object ? db_item_find(object, name) : NULL;
	*mod_revision = item ? item->mod_revision : 0;
	return item != NULL;
}
