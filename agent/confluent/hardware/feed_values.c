#include "config.h"
#include "hardware/feed_values.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "expression/former_name.h"
#include "model/db_catalog.h"

struct feed_name {
	struct table_link link;
	size_t users;
	char text[];
};

const char *const feed_pins[] = {"pubkeys.ssh", "pubkeys.tls", "pubkeys.tls_hardwaremanager", NULL};

/* ---- names ---- */

static struct feed_name *feed_name_use(struct feed_names *names, const char *text)
{
	size_t len = strlen(text);
	uint64_t hash = hash_bytes(&names->key, text, len);
	struct table_link *link = table_first(&names->table, hash);
	struct feed_name *name;

	for (; link; link = table_next(link)) {
		name = table_entry(link, struct feed_name, link);
		if (strcmp(name->text, text) == 0) {
			name->users++;
			return name;
		}
	}
	name = xcalloc(1, sizeof(*name) + len + 1);
	name->users = 1;
	memcpy(name->text, text, len);
	table_add(&names->table, &name->link, hash);
	return name;
}

static void feed_name_drop(struct feed_names *names, struct feed_name *name)
{
	if (--name->users > 0)
		return;
	table_remove(&names->table, &name->link);
	free(name);
}

/* ---- lists of values ---- */

const char *feed_value_name(const struct feed_value *value)
{
	return value->name->text;
}

/* The index of the value with that name, or the one where it would be inserted. */
static size_t feed_values_index(const struct feed_values *values, const char *name, bool *found)
{
	size_t low = 0, high = values->n;

	*found = false;
	while (low < high) {
		size_t middle = low + (high - low) / 2;
		int order = strcmp(values->at[middle].name->text, name);

		if (order == 0) {
			*found = true;
			return middle;
		}
		if (order < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

struct feed_value *feed_values_find(const struct feed_values *values, const char *name)
{
	bool found;
	size_t at = feed_values_index(values, name, &found);

	return found ? &values->at[at] : NULL;
}

/* 0 and FEED_ABSENT have other meanings. */
static uint64_t feed_hash(const struct feed_names *names, const char *text)
{
	uint64_t hash = hash_bytes(&names->key, text, strlen(text));

	return MAX(hash, FEED_ABSENT + 1);
}

struct feed_value *feed_values_set(
	struct feed_values *values, struct feed_names *names, const char *name, const char *text)
{
	bool found;
	size_t at = feed_values_index(values, name, &found);
	struct feed_value *value;

	if (!found) {
		values->at = xgrow(values->at, values->n, sizeof(*values->at));
		memmove(values->at + at + 1, values->at + at,
			(values->n - at) * sizeof(*values->at));
		values->at[at] = (struct feed_value){.name = feed_name_use(names, name)};
		values->n++;
	}
	value = &values->at[at];
	secret_free(value->text);
	value->text = xstrdup_null(text);
	value->hash = text ? feed_hash(names, text) : 0;
	value->shown = 0;
	value->sent = value->cleared = value->own = value->number = value->boolean = false;
	value->hidden = !text;
	return value;
}

void feed_values_remove(
	struct feed_values *values, struct feed_names *names, struct feed_value *value)
{
	size_t at = (size_t)(value - values->at);

	secret_free(value->text);
	feed_name_drop(names, value->name);
	values->n--;
	memmove(value, value + 1, (values->n - at) * sizeof(*value));
}

void feed_values_forget(struct feed_values *values)
{
	for (size_t i = 0; i < values->n; i++)
		secret_free(TAKE(values->at[i].text));
}

void feed_values_done(struct feed_values *values, struct feed_names *names)
{
	feed_values_forget(values);
	for (size_t i = 0; i < values->n; i++)
		feed_name_drop(names, values->at[i].name);
	free(values->at);
	*values = (struct feed_values){0};
}

/* ---- about names ---- */

bool feed_is_pin(const char *name)
{
	for (size_t i = 0; feed_pins[i]; i++) {
		if (text_eq(name, feed_pins[i]))
			return true;
	}
	return false;
}

bool feed_is_fed(const char *name)
{
	static const char *const without[] = {
		"collective.", "crypted.", "deployment.", "secret.selfapiarmtoken"};

	for (size_t i = 0; i < ARRAY_SIZE(without); i++) {
		if (text_starts(name, without[i]))
			return false;
	}
	return !text_eq(name, "groups");
}

bool feed_is_found(const char *name)
{
	const struct attribute *row;

	if (feed_is_pin(name) || text_eq(name, "id.uuid") || text_eq(name, "id.serial") ||
		text_eq(name, "id.model"))
		return true;
	row = attribute_find(name);
	return row && text_eq(row->name, "net.hwaddr");
}

/* ---- from the database ---- */

struct feed_reading {
	struct feed_values *ret;
	struct feed_names *names;
	const struct feed_source *source;
	uint32_t node;
	bool console;
	struct buf text;
	struct hash_key sum; /* of the secrets */
	struct err *err;
};

static void feed_reading_add_sum(struct feed_reading *r, const char *text, size_t len)
{
	r->sum.k0 = hash_bytes(&r->sum, text, len);
}

static void feed_reading_add_secret(
	struct feed_reading *r, const char *name, const char *stored, const struct db_value *value)
{
	CLEANUP(freep) char *key = db_value_key(r->source->db, r->node, stored, value);
	CLEANUP(secret_freep) char *clear = NULL;
	struct err why = {""};
	int rc = r->source->open(key, value->text, value->len, &clear, &why, r->source->arg);

	if (rc < 0) {
		err_set(r->err, rc, "%s: %s", key, why.text);
		return;
	}
	if (!*clear)
		return;
	feed_values_set(r->ret, r->names, name, clear)->hidden = true;
	feed_reading_add_sum(r, name, strlen(name));
	feed_reading_add_sum(r, value->text, value->len);
}

static bool feed_reading_on_value(const char *stored, const struct db_value *value, void *arg)
{
	struct feed_reading *r = arg;
	const struct db *db = r->source->db;
	const char *name = former_name_resolve(db_catalog(db), stored);
	const struct attribute *row = attribute_find(name);
	char mark[ATTRIBUTE_NAME_MAX + sizeof(FEED_KEPT)], other[ATTRIBUTE_NAME_MAX + 1];
	struct feed_value *wanted;

	if (!row || !feed_is_fed(name) || text_eq(name, FEED_MARK) ||
		text_starts(name, FEED_KEPT) || (text_eq(name, FEED_CONSOLE) && !r->console))
		return true;
	if (!text_eq(stored, db_effective_name(db, r->node, stored, other)))
		return true;
	if (value->kind == DB_HIDDEN) {
		if (value->len > 0)
			feed_reading_add_secret(r, name, stored, value);
		return true;
	}
	if (db_node_text(db, r->node, value, &r->text, NULL) < 0 || r->text.len == 0)
		return true;
	wanted = feed_values_set(r->ret, r->names, name, buf_cstr(&r->text));
	wanted->number = row->kind == ATTRIBUTE_INTEGER;
	wanted->boolean = db_is_boolean(db, name, wanted->text);
	if (feed_is_pin(name)) {
		snprintf(mark, sizeof(mark), FEED_KEPT "%s", name);
		feed_values_set(r->ret, r->names, mark, "1");
	}
	return true;
}

void feed_values_wanted(struct feed_values *ret, struct feed_names *names,
	const struct feed_source *source, uint32_t node, bool console, struct err *err)
{
	struct feed_reading r = {
		.ret = ret,
		.names = names,
		.source = source,
		.node = node,
		.console = console,
		.text = BUF_INIT(ATTRIBUTE_VALUE_MAX),
		.sum = {1, 2}, /* fixed: another run of the agent has to find the same */
		.err = err,
	};
	char mark[17];

	*ret = (struct feed_values){0};
	err_clear(err);
	db_node_each(source->db, node, feed_reading_on_value, &r);
	buf_done(&r.text);
	snprintf(mark, sizeof(mark), "%016" PRIx64, r.sum.k0);
	feed_values_set(ret, names, FEED_MARK, mark);
}

struct feed_references {
	const struct db *db;
	uint32_t node;
	void (*fn)(const char *name, void *arg);
	void *arg;
};

static bool feed_references_on_value(const char *name, const struct db_value *value, void *arg)
{
	struct feed_references *r = arg;
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);

	if (attribute_refers_to_node(name) &&
		db_node_text(r->db, r->node, value, &text, NULL) == 0 &&
		name_object_valid(buf_cstr(&text)) &&
		!text_eq(buf_cstr(&text), db_node_name(r->db, r->node)))
		r->fn(buf_cstr(&text), r->arg);
	return true;
}

void feed_each_reference(
	const struct db *db, uint32_t node, void (*fn)(const char *name, void *arg), void *arg)
{
	struct feed_references r = {.db = db, .node = node, .fn = fn, .arg = arg};

	db_node_each(db, node, feed_references_on_value, &r);
}
