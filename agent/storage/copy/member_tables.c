#include "config.h"
#include "copy/member_tables.h"

#include <string.h>

#include "base/mem.h"
#include "copy/other_keys.h"
#include "model/db_catalog.h"
#include "model/keys.h"
#include "record/records.h"

static bool is_below(const char *key, size_t len, const char *folder)
{
	return len > strlen(folder) && memcmp(key, folder, strlen(folder)) == 0;
}

unsigned member_tables_depend_on(const char *key, size_t len)
{
	if (is_below(key, len, KEY_ATTRIBUTES))
		return MEMBER_TABLES_CATALOG;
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

struct survey {
	const struct other_keys *others;
	enum db_readers readers;
};

static void tables_on_member(const struct store_kv *kv, void *arg)
{
	struct survey *s = arg;
	const size_t head = strlen(KEY_MEMBERS);
	CLEANUP(freep)
	char *key = xasprintf(KEY_ACTIVE "%.*s", (int)(kv->key_len - head), kv->key + head);
	const struct store_kv *active = other_keys_get(s->others, key, strlen(key));
	CLEANUP(json_freep) json *record = NULL;

	if (!active || json_parse(active->value, active->value_len, &record, NULL) < 0)
		s->readers = MAX(s->readers, DB_READERS_UNKNOWN);
	else if (!json_get(record, ACTIVE_READS_NAMES))
		s->readers = DB_READERS_FORMER;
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
