#include "config.h"
#include "backup/restore_entry.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "backup/dump_entry.h"
#include "backup/restore_keys.h"
#include "base/mem.h"
#include "base/text.h"
#include "model/db_catalog.h"
#include "model/keys.h"
#include "plan/backup.h"
#include "plan/backup_edit.h"
#include "trust/hashed.h"
#include "trust/keyset.h"
#include "trust/seal.h"

/* In backups of confluentdbutil: the attributes that the node's expressions use. */
#define EXPRESSION_KEYS "_expressionkeys"
#define WITHOUT		"(--without-secrets leaves such values out)"

struct entry_reader {
	struct restore_reader *reader;
	bool node;
	const char *name;
};

static void restore_entry_missing(
	const struct entry_reader *r, const char *attribute, const char *why)
{
	if (r->reader->without_secrets) {
		r->reader->left_out++;
		backup_value(r->reader->backup, attribute, BACKUP_KEEP, "", 0);
	} else {
		backup_problem(r->reader->backup, "%s: %s " WITHOUT, attribute, why);
	}
}

static void restore_entry_note(
	const struct entry_reader *r, const char *attribute, const char *text)
{
	backup_note(r->reader->backup, "%s %s: %s %s", r->node ? "node" : "group", r->name,
		attribute, text);
}

static bool has_keys_of_confluent(const struct entry_reader *r)
{
	return r->reader->keys && restore_keys_of_confluent(r->reader->keys);
}

int restore_entry_open(const struct restore_reader *reader, const char *key, const char *text,
	char **ret, size_t *ret_len, struct err *err)
{
	size_t len = strlen(text);

	/* Such a backup has the collective's own secrets beside those of a confluent. */
	if (reader->keys && !(backup_is_present(reader->backup) && seal_is_sealed(text, len)))
		return restore_keys_open(reader->keys, key, text, ret, ret_len, err);
	if (!seal_is_sealed(text, len))
		return err_set(err, -EINVAL,
			"the secret is not in the format that this program writes: to decrypt a "
			"secret from confluentdbutil, put its keys.json beside main.json");
	if (reader->former && keyset_open(reader->former, key, text, len, ret, ret_len, NULL) == 0)
		return 0;
	return seal_open(reader->bundle, key, text, len, ret, ret_len, err);
}

/* False: the object has no such value of its own in the database. */
static bool restore_entry_own(
	const struct entry_reader *r, const char *attribute, struct db_value *ret)
{
	const struct db *db = r->reader->db;
	const char *name = attribute_unalias(attribute);
	uint32_t number;

	if (!db)
		return false;
	if (r->node)
		return db_node_find(db, r->name, &number) && db_node_own(db, number, name, ret);
	return db_group_find(db, r->name, &number) && db_group_own(db, number, name, ret);
}

/* The sealed text of this secret in the database; NULL: it has another value there, or none. */
static const char *restore_entry_same_secret(const struct entry_reader *r, const char *attribute,
	const char *key, const char *clear, size_t len)
{
	struct db_value own;
	char *here = NULL;
	size_t here_len = 0;
	bool same;

	if (!restore_entry_own(r, attribute, &own) ||
		seal_open(r->reader->bundle, key, own.text, own.len, &here, &here_len, NULL) < 0)
		return NULL;
	same = here_len == len && mem_equal_const(here, clear, len);
	mem_wipe(here, here_len);
	free(here);
	return same ? own.text : NULL;
}

/* Adds a secret to the backup, sealed with this collective's key. A secret from confluentdbutil is added in clear: no
 * member has checked it yet, so it is checked like a new value, and the writer seals it. */
static void restore_entry_add_secret(const struct entry_reader *r, const char *attribute,
	const char *key, const char *clear, size_t len)
{
	const char *same = restore_entry_same_secret(r, attribute, key, clear, len);
	CLEANUP(freep) char *sealed = NULL;
	struct err err = {""};
	bool usable = attribute_check_text(clear, len, NULL) == 0;

	if (!usable && has_keys_of_confluent(r))
		restore_entry_note(r, attribute,
			"is stored, but confluent won't get it: it has control characters, or is "
			"not text; set it again");
	if (same)
		backup_value(r->reader->backup, attribute, BACKUP_SEALED, same, strlen(same));
	else if (usable && has_keys_of_confluent(r))
		backup_value(r->reader->backup, attribute, BACKUP_VALUE, clear, len);
	else if (seal_value(r->reader->bundle, key, clear, len, &sealed, &err) < 0)
		backup_problem(r->reader->backup, "%s: %s", attribute, err.text);
	else
		backup_value(r->reader->backup, attribute, BACKUP_SEALED, sealed, strlen(sealed));
}

/* The caller frees the key. */
static char *restore_entry_key(const struct entry_reader *r, const char *attribute)
{
	return xasprintf(
		"%s%s/%s", r->node ? KEY_NODES : KEY_GROUPS, r->name, attribute_unalias(attribute));
}

/* The secret was sealed for its name in the backup, which may be a former one. */
static void read_secret(
	const struct entry_reader *r, const char *attribute, const json *item, const char *text)
{
	CLEANUP(freep) char *sealed_for = restore_entry_key(r, json_name(item));
	CLEANUP(freep) char *key = restore_entry_key(r, attribute);
	char *clear = NULL;
	struct err err = {""};
	size_t len;
	int rc;

	if (text_eq(text, DUMP_REDACTED)) {
		restore_entry_missing(r, attribute, "the secret was redacted");
		return;
	}
	if (!*text) {
		backup_value(r->reader->backup, attribute, BACKUP_VALUE, "", 0);
		return;
	}
	rc = restore_entry_open(r->reader, sealed_for, text, &clear, &len, &err);
	if (rc < 0 && has_keys_of_confluent(r)) {
		restore_entry_note(
			r, attribute, "is left out: it can't be decrypted; set it again");
		r->reader->unopened++;
		r->reader->left_out++;
		backup_value(r->reader->backup, attribute, BACKUP_KEEP, "", 0);
		return;
	}
	if (rc < 0) {
		restore_entry_missing(r, attribute, err.text);
		return;
	}
	r->reader->opened++;
	restore_entry_add_secret(r, attribute, key, clear, len);
	mem_wipe(clear, len);
	free(clear);
}

static void read_hash(const struct entry_reader *r, const char *attribute, const char *text)
{
	if (text_eq(text, DUMP_REDACTED))
		restore_entry_missing(r, attribute, "the hash was redacted");
	else if (*text && !backup_is_verbatim(r->reader->backup) && !attribute_is_hash(text))
		restore_entry_missing(
			r, attribute, "the hashvalue is not a hash of a known format");
	else
		backup_value(r->reader->backup, attribute, BACKUP_HASH, text, strlen(text));
}

/* Adds a value or an expression. In a dump of the configuration, an edited one gets the checks of a command. */
static void read_text(const struct entry_reader *r, const char *attribute, const json *item,
	enum backup_form form, const char *text)
{
	const struct backup_edit edit = {r->node, form == BACKUP_EXPRESSION, r->name,
		json_name(item), text, db_catalog(r->reader->db)};
	struct backup *backup = r->reader->backup;
	CLEANUP(freep) char *mark = NULL;
	struct db_value own;
	struct err err;
	bool same;

	if (!r->reader->config || backup_edit_check(&edit, &err) == 0) {
		backup_value(backup, attribute, form, text, strlen(text));
		return;
	}
	mark = backup_edit_mark(&edit);
	same = restore_entry_own(r, attribute, &own) && text_eq(own.text, text) &&
	       edit.expression == (own.kind != DB_PLAIN);
	/* A group is dynamic only if the backup has the text of its noderange. */
	if (same && !text_eq(attribute, "noderange")) {
		backup_value(backup, attribute, BACKUP_KEEP, "", 0);
		return;
	}
	if (!same && !text_eq(json_text(json_get(item, BACKUP_EDIT_MARK)), mark)) {
		if (!strstr(err.text, attribute))
			err_wrap(&err, 0, "%s", attribute);
		if (r->reader->strict) {
			backup_problem(backup, "%s", err.text);
			return;
		}
		/* Without the name of the object, many nodes with this value have one note. */
		backup_note(backup, RESTORE_UNCHECKED "%s", err.text);
	}
	backup_value(backup, attribute, form, text, strlen(text));
}

static void read_plain(const struct entry_reader *r, const char *attribute, const json *item)
{
	struct backup *backup = r->reader->backup;
	const json *value = json_get(item, "value");
	const char *text = json_text(value);
	char number[32];
	int64_t n;
	bool truth;

	if (!text && json_i64(item, "value", &n, NULL) == 0) {
		snprintf(number, sizeof(number), "%" PRId64, n);
		text = number;
	} else if (json_as_bool(value, &truth)) {
		text = truth ? "true" : "false";
	}
	if (text)
		read_text(r, attribute, item, BACKUP_VALUE, text);
	else if (!json_is_null(value))
		backup_problem(backup, "%s: its value is %s, not a string", attribute,
			json_type_name(value));
}

static bool restore_entry_is_hash(const char *name)
{
	const struct attribute *attribute = attribute_find(attribute_unalias(name));

	return attribute && attribute->kind == ATTRIBUTE_HASH;
}

/* Release 0.1.0 did not treat names like custom.NodeSecret.x as secrets, so they may hold expressions. A secret
 * can't, and a backup does not have the expression's value for each node. */
static void read_expression(
	const struct entry_reader *r, const char *attribute, const json *item, const char *text)
{
	CLEANUP(freep) char *meant = attribute_hidden_meant(attribute);

	if (meant)
		restore_entry_missing(
			r, attribute, "a secret cannot be an expression: set it again");
	else
		read_text(r, attribute, item, BACKUP_EXPRESSION, text);
}

static void read_attribute(const struct entry_reader *r, const char *attribute, const json *item)
{
	struct backup *backup = r->reader->backup;
	const char *hash, *grub_hash, *crypt, *expression;
	struct err err = {""};

	if (text_eq(json_text(item), DUMP_REDACTED)) {
		restore_entry_missing(r, attribute, "the secret was redacted");
		return;
	}
	if (!json_is_object(item)) {
		backup_problem(backup, "%s: expected an object with its value, found %s", attribute,
			json_type_name(item));
		return;
	}
	if (json_str_or(item, "hashvalue", NULL, &hash, &err) < 0 ||
		json_str_or(item, "grubhashvalue", NULL, &grub_hash, &err) < 0 ||
		json_str_or(item, "cryptvalue", NULL, &crypt, &err) < 0 ||
		json_str_or(item, "expression", NULL, &expression, &err) < 0) {
		backup_problem(backup, "%s: %s", attribute, err.text);
		return;
	}
	if (r->reader->strict && json_count(item) != (json_get(item, BACKUP_EDIT_MARK) ? 2u : 1u))
		backup_problem(backup,
			"%s: expected either \"value\" or \"expression\", and nothing else",
			attribute);
	else if (grub_hash && hashed_for_grub(attribute))
		read_hash(r, attribute, grub_hash);
	else if (hash)
		read_hash(r, attribute, hash);
	else if (crypt)
		read_secret(r, attribute, item, crypt);
	else if (expression)
		read_expression(r, attribute, item, expression);
	else if (json_get(item, "value"))
		read_plain(r, attribute, item);
	else if (json_count(item) > 0)
		backup_problem(backup, "%s: it has neither value nor expression", attribute);
	else if (restore_entry_is_hash(attribute))
		/* an empty hash was set on purpose, to override the hash of a group */
		read_hash(r, attribute, "");
}

static void read_under_stored_name(
	const struct entry_reader *r, const json *entry, const json *item)
{
	const struct db *db = r->reader->db;
	const char *given = json_name(item), *plain = attribute_unalias(given);
	char buffer[ATTRIBUTE_NAME_MAX + 1];
	const char *stored = db_stored_name(db, given, buffer);
	struct err err = {""};

	if (db_check_storable(db, given, &err) < 0) {
		backup_problem(r->reader->backup, "%s", err.text);
		return;
	}
	if (!text_eq(stored, given) && json_get(entry, stored)) {
		restore_entry_note(
			r, given, "is left out: the backup also has it under its other name");
		return;
	}
	/* Without the name of the object, many nodes with this attribute have one note. */
	if (!r->reader->config && attribute_find(plain) && !catalog_find(db_catalog(db), plain))
		backup_note(r->reader->backup, "%s is stored, but no member's confluent lists it",
			plain);
	read_attribute(r, stored, item);
}

static void read_groups(const struct entry_reader *r, const json *list)
{
	const json *it;

	if (!json_is_array(list)) {
		backup_problem(r->reader->backup, "groups: expected a list, found %s",
			json_type_name(list));
		return;
	}
	json_foreach (it, list) {
		if (json_text(it))
			backup_join(r->reader->backup, json_text(it));
		else
			backup_problem(r->reader->backup, "groups: expected a name, found %s",
				json_type_name(it));
	}
}

void restore_entry_read(struct restore_reader *reader, bool node, const char *name,
	const json *entry, bool continued)
{
	struct entry_reader r = {.reader = reader, .node = node, .name = name};
	const json *it;

	if (!continued &&
		!(node ? backup_node(reader->backup, name) : backup_group(reader->backup, name)))
		return;
	if (!json_is_object(entry)) {
		backup_problem(reader->backup, "expected an object with its attributes, found %s",
			json_type_name(entry));
		return;
	}
	json_foreach (it, entry) {
		const char *attribute = json_name(it);
		char shown[TEXT_PRINTABLE_MAX];

		backup_at_attribute(reader->backup, attribute);
		if (text_eq(attribute, node ? "groups" : "nodes")) {
			if (node)
				read_groups(&r, it);
		} else if (text_eq(attribute, EXPRESSION_KEYS)) {
			continue;
		} else if (!attribute_name_valid(attribute)) {
			backup_problem(reader->backup, "unknown attribute %s",
				text_printable(attribute, strlen(attribute), shown));
		} else {
			read_under_stored_name(&r, entry, it);
		}
	}
	/* Whatever is written from now on is newer still. */
	if (backup_is_present(reader->backup) && reader->db)
		backup_pin(reader->backup, reader->db, true);
}

void restore_entry_check_keys(const struct restore_reader *reader)
{
	if (reader->unopened > 0 && reader->opened == 0 && !reader->without_secrets)
		backup_add_problem(reader->backup,
			xstrdup("the secrets can't be decrypted with the keys in keys.json: they "
				"belong to another confluent, or the file was changed " WITHOUT));
}
