#include "config.h"
#include "copy/member_tables.h"

#include <string.h>

#include "base/mem.h"
#include "copy/other_keys.h"
#include "model/db_catalog.h"
#include "model/keys.h"
#include "record/records.h"

#define FIRST_WITHOUT_FORMER_NAMES "0.10.0"

static bool is_below(const char *key, size_t len, const char *folder)
{
	return len > strlen(folder) && memcmp(key, folder, strlen(folder)) == 0;
}

unsigned member_tables_depend_on(const char *key, size_t len)
{
	if (is_below(key, len, KEY_ATTRIBUTES))
		return MEMBER_TABLES_CATALOG | MEMBER_TABLES_READERS;
	if (is_below(key, len, KEY_MEMBERS) || is_below(key, len, KEY_ACTIVE))
		return MEMBER_TABLES_READERS;
	return 0;
}

static void tables_on_table(const struct store_kv *kv, void *arg)
{
	struct catalog **catalog = arg;

	if (!*catalog)
		*catalog = catalog_new();
	catalog_add(*catalog, kv->value, kv->value_len);
}

bool member_tables_record_is_former(const struct store_kv *record)
{
	CLEANUP(json_freep) json *fields = NULL;
	const char *version;

	if (!record || json_parse(record->value, record->value_len, &fields, NULL) < 0)
		return false;
	version = json_text(json_get(fields, "version"));
	return version && strverscmp(version, FIRST_WITHOUT_FORMER_NAMES) < 0;
}

struct survey {
	const struct other_keys *others;
	enum db_readers readers;
};

/* Returns the key in this folder that belongs to the member of the record, or NULL. */
static const struct store_kv *survey_find(
	const struct survey *s, const char *folder, const struct store_kv *record)
{
	const size_t head = strlen(KEY_MEMBERS);
	CLEANUP(freep)
	char *key = xasprintf("%s%.*s", folder, (int)(record->key_len - head), record->key + head);

	return other_keys_get(s->others, key, strlen(key));
}

static enum db_readers survey_judge(const struct survey *s, const struct store_kv *record)
{
	const struct store_kv *active = survey_find(s, KEY_ACTIVE, record);
	CLEANUP(json_freep) json *fields = NULL;

	if (active && json_parse(active->value, active->value_len, &fields, NULL) == 0)
		return json_get(fields, ACTIVE_READS_NAMES) ? DB_READERS_CURRENT
							    : DB_READERS_FORMER;
	if (!survey_find(s, KEY_ATTRIBUTES, record) && member_tables_record_is_former(record))
		return DB_READERS_FORMER;
	return DB_READERS_UNKNOWN;
}

static void tables_on_member(const struct store_kv *kv, void *arg)
{
	struct survey *s = arg;
	const enum db_readers readers = survey_judge(s, kv);

	s->readers = MAX(s->readers, readers);
}

void member_tables_update(struct db *db, const struct other_keys *others, unsigned parts)
{
	if (parts & MEMBER_TABLES_CATALOG) {
		struct catalog *catalog = NULL;

		other_keys_each(others, KEY_ATTRIBUTES, tables_on_table, &catalog);
		db_set_catalog(db, catalog);
	}
	if (parts & MEMBER_TABLES_READERS) {
		struct survey s = {others, DB_READERS_CURRENT};

		other_keys_each(others, KEY_MEMBERS, tables_on_member, &s);
		db_set_readers(db, s.readers);
	}
}
