#include "config.h"
#include "backup/dump_entry.h"

#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/name.h"
#include "base/num.h"
#include "base/text.h"
#include "copy/replica.h"
#include "expression/attribute.h"
#include "model/db.h"
#include "model/deployment.h"
#include "model/keys.h"
#include "record/records.h"

/* The largest integer that JSON readers with numbers as doubles can represent. */
#define NUMBER_MAX (INT64_C(1) << 53)

struct entry {
	json *object;
	bool redact;
	size_t bytes;
};

static void dump_entry_add_plain(
	json *item, const struct attribute *attribute, const struct db_value *value)
{
	int64_t number;

	if (attribute->kind == ATTRIBUTE_INTEGER &&
		num_i64_range(value->text, 0, NUMBER_MAX, &number) == 0)
		json_set_number(item, "value", number);
	else if (attribute->kind == ATTRIBUTE_BOOLEAN)
		json_set_bool(item, "value", text_eq(value->text, "true"));
	else
		json_set_str(item, "value", value->text);
}

static bool dump_entry_add(const char *name, const struct db_value *value, void *arg)
{
	struct entry *e = arg;
	const struct attribute *attribute = attribute_find(name);
	json *item;

	if (value->inherited || value->kind == DB_UNSET || !attribute)
		return true;
	e->bytes += strlen(name) + value->len;
	if (e->redact && value->len && text_eq(name, APIKEY_SEALED)) {
		json_set_str(e->object, name, DUMP_REDACTED);
		return true;
	}
	item = json_set(e->object, name, json_new_object());
	if (value->kind == DB_HIDDEN)
		json_set_str(item, attribute->kind == ATTRIBUTE_HASH ? "hashvalue" : "cryptvalue",
			e->redact && value->len ? DUMP_REDACTED : value->text);
	else if (value->kind == DB_PLAIN)
		dump_entry_add_plain(item, attribute, value);
	else
		json_set_str(item, "expression", value->text);
	return true;
}

json *dump_entry_node(const struct db *db, uint32_t node, bool redact, size_t *ret_bytes)
{
	struct entry e = {.object = json_new_object(), .redact = redact};
	json *list = json_set(e.object, "groups", json_new_array());
	const uint32_t *groups;
	size_t n = db_node_groups(db, node, &groups);

	for (size_t i = 0; i < n; i++) {
		/* the members of a group with a noderange follow from the noderange */
		if (*db_group_noderange(db, groups[i]))
			continue;
		json_add_str(list, db_group_name(db, groups[i]));
		e.bytes += strlen(db_group_name(db, groups[i]));
	}
	db_node_each(db, node, dump_entry_add, &e);
	*ret_bytes = e.bytes;
	return e.object;
}

json *dump_entry_group(const struct db *db, uint32_t group, bool redact, size_t *ret_bytes)
{
	struct entry e = {.object = json_new_object(), .redact = redact};
	const char *noderange = db_group_noderange(db, group);

	if (*noderange)
		json_set_str(
			json_set(e.object, "noderange", json_new_object()), "value", noderange);
	else
		db_group_each(db, group, dump_entry_add, &e);
	*ret_bytes = e.bytes + strlen(noderange);
	return e.object;
}

static const struct hash_key fingerprint_key = {1, 2};

static void fingerprint_add(const char *key, size_t len, int64_t revision, bool usable, void *arg)
{
	uint64_t words[2] = {
		hash_bytes(&fingerprint_key, key, len), (uint64_t)revision * 2 + usable};

	*(uint64_t *)arg += hash_bytes(&fingerprint_key, words, sizeof(words));
}

uint64_t dump_entry_fingerprint(const struct db *db, bool node, const char *name, uint32_t number)
{
	CLEANUP(freep) char *prefix = xasprintf("%s%s/", node ? KEY_NODES : KEY_GROUPS, name);
	const uint32_t *groups;
	size_t n = node ? db_node_groups(db, number, &groups) : 0;
	uint64_t fingerprint = 1;

	for (size_t i = 0; i < n; i++)
		fingerprint = fingerprint * 31 + (uint64_t)db_group_created(db, groups[i]);
	db_each_key(db, prefix, fingerprint_add, &fingerprint);
	return fingerprint;
}

struct members {
	json *object;
	const struct bundle *bundle;
};

static void dump_entry_add_member(const struct store_kv *kv, void *arg)
{
	static const char folder[] = KEY_MEMBERS;
	struct members *m = arg;
	struct member_record record;
	char name[NAME_MAX_LEN + 1];
	json *one;

	if (kv->key_len <= strlen(folder) || memcmp(kv->key, folder, strlen(folder)) != 0 ||
		kv->key_len - strlen(folder) > NAME_MAX_LEN)
		return;
	snprintf(name, sizeof(name), "%.*s", (int)(kv->key_len - strlen(folder)),
		kv->key + strlen(folder));
	if (member_record_decode(&record, name, kv->value, kv->value_len, m->bundle, NULL) < 0)
		return;
	one = json_set(m->object, name, json_new_object());
	json_set_str(one, "address", record.address);
	json_set_str(one, "fingerprint", record.key);
	json_set_str(one, "name", name);
	json_set_number(one, "port", record.port);
	json_set_str(one, "role", record.nonvoting ? "nonvoting" : "voting");
}

json *dump_entry_members(const struct replica *replica, const struct bundle *bundle)
{
	struct members m = {.object = json_new_object(), .bundle = bundle};

	replica_each_other(replica, dump_entry_add_member, &m);
	return m.object;
}
