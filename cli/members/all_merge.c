#include "config.h"
#include "cli/members/all_merge.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/commands.h"
#include "noderange/natsort.h"
#include "wire/envelope.h"

#define MAC_LEN 17

/* ---- errors ---- */

const json *all_error(const json *answer)
{
	const json *frame;

	json_foreach (frame, answer) {
		if (json_get(frame, "error"))
			return frame;
	}
	return NULL;
}

bool all_error_is(const json *answer, int code)
{
	return answer_count(all_error(answer), "errorcode") == code;
}

json *all_new_error(int code, const char *text)
{
	json *answer = json_new_array();

	json_add(answer, envelope_new_error(code, text));
	return answer;
}

/* Any other error says more than "not found", which is the normal answer of most members. */
static json *merge_errors(const json *answers)
{
	const json *answer;

	if (!json_first(answers))
		return all_new_error(ALL_UNAVAILABLE, "no member of the collective responded");
	json_foreach (answer, answers) {
		if (!all_error_is(answer, ALL_NOT_FOUND))
			return json_clone(answer);
	}
	return json_clone(json_first(answers));
}

/* ---- sorted entries ---- */

struct entry {
	const char *key;
	const json *value;
	size_t position; /* keeps the order of the members among equal keys */
};

struct entries {
	struct entry *at;
	size_t n;
};

static void entries_done(struct entries *entries)
{
	free(entries->at);
}

static void entries_add(struct entries *entries, const char *key, const json *value)
{
	entries->at = xgrow(entries->at, entries->n, sizeof(*entries->at));
	entries->at[entries->n] = (struct entry){key, value, entries->n};
	entries->n++;
}

static void entries_sort(struct entries *entries, int (*compare)(const void *, const void *))
{
	if (entries->n)
		qsort(entries->at, entries->n, sizeof(*entries->at), compare);
}

/* MAC addresses and UUIDs are hexadecimal, so natural order would mix them up. */
static bool key_is_address(const char *key)
{
	return strspn(key, "0123456789abcdef:-") >= MAC_LEN;
}

static int compare_keys(const void *a, const void *b)
{
	const struct entry *x = a, *y = b;
	bool address = key_is_address(x->key);

	if (address != key_is_address(y->key))
		return address ? -1 : 1;
	return address ? strcmp(x->key, y->key) : natsort_compare(x->key, y->key);
}

static int compare_entries(const void *a, const void *b)
{
	const struct entry *x = a, *y = b;
	int rc = compare_keys(x, y);

	return rc ? rc : (x->position > y->position) - (x->position < y->position);
}

/* ---- records ---- */

json *all_join(const json *answer)
{
	json *record = json_new_object();
	const json *frame, *field;

	json_foreach (frame, answer) {
		json_foreach (field, frame)
			json_set(record, json_name(field), json_clone(field));
	}
	return record;
}

json *all_split(const json *record)
{
	json *answer = json_new_array();
	const json *field;

	json_foreach (field, record)
		json_add(answer, json_new_object_with(json_name(field), json_clone(field)));
	return answer;
}

/* False counts as empty, so a scan is running as long as it runs on any member. */
static bool field_is_empty(const json *field)
{
	bool flag;

	if (json_as_bool(field, &flag))
		return !flag;
	if (json_is_array(field))
		return !json_first(field);
	return json_is_null(field) || text_eq(json_text(field), "");
}

/* Tools take the last port for the device's own. It is the one with the fewest addresses. */
static int compare_ports(const void *a, const void *b)
{
	const struct entry *x = a, *y = b;
	int64_t first = answer_count(x->value, "macsonport");
	int64_t second = answer_count(y->value, "macsonport");

	if (first == second)
		return compare_entries(x, y);
	return first > second ? -1 : 1;
}

static void ports_add(struct entries *ports, const json *port)
{
	for (size_t i = 0; i < ports->n; i++) {
		if (text_eq(ports->at[i].key, answer_text(port, "switch")) &&
			json_equal(json_get(ports->at[i].value, "port"), json_get(port, "port")))
			return;
	}
	entries_add(ports, answer_text(port, "switch"), port);
}

static json *merge_ports(const struct entry *records, size_t n)
{
	CLEANUP(entries_done) struct entries ports = {0};
	json *merged = json_new_array();
	const json *port;

	for (size_t i = 0; i < n; i++) {
		json_foreach (port, json_get(records[i].value, "ports"))
			ports_add(&ports, port);
	}
	entries_sort(&ports, compare_ports);
	for (size_t i = 0; i < ports.n; i++)
		json_add(merged, json_clone(ports.at[i].value));
	return merged;
}

static void record_fill(json *record, const json *other)
{
	const json *field;

	if (!json_is_object(other))
		return;
	json_foreach (field, other) {
		if (field_is_empty(field) || !field_is_empty(json_get(record, json_name(field))))
			continue;
		json_remove(record, json_name(field));
		json_set(record, json_name(field), json_clone(field));
	}
}

static void array_add_new(json *array, const json *value)
{
	const json *it;

	json_foreach (it, array) {
		if (json_equal(it, value))
			return;
	}
	json_add(array, json_clone(value));
}

/* In the table of /networking, an address has a list of its locations in place of a record. */
static json *merge_locations(const struct entry *lists, size_t n)
{
	json *merged = json_new_array();
	const json *location;

	for (size_t i = 0; i < n; i++) {
		json_foreach (location, lists[i].value)
			array_add_new(merged, location);
	}
	return merged;
}

/* The record of a member that has identified the device counts first. The others fill its gaps. */
static json *merge_record(const struct entry *records, size_t n)
{
	size_t named = 0;
	json *merged;

	if (json_is_array(records[0].value))
		return merge_locations(records, n);
	while (named < n && !*answer_text(records[named].value, "nodename"))
		named++;
	merged = json_clone(records[named < n ? named : 0].value);
	if (n == 1 || !json_is_object(merged))
		return merged;
	for (size_t i = 0; i < n; i++)
		record_fill(merged, records[i].value);
	if (json_get(merged, "ports")) {
		json_remove(merged, "ports");
		json_set(merged, "ports", merge_ports(records, n));
	}
	return merged;
}

static json *merge_records(const struct entries *answers)
{
	CLEANUP(entries_done) struct entries records = {0};
	CLEANUP(json_freep) json *joined = json_new_array();
	CLEANUP(json_freep) json *record = NULL;
	json *merged;

	for (size_t i = 0; i < answers->n; i++)
		entries_add(&records, "", json_add(joined, all_join(answers->at[i].value)));
	record = merge_record(records.at, records.n);
	if (json_count(answers->at[0].value) > 1)
		return all_split(record);
	merged = json_new_array();
	json_add(merged, TAKE(record));
	return merged;
}

static json *merge_tables(const struct entries *answers)
{
	CLEANUP(entries_done) struct entries rows = {0};
	json *merged = json_new_array();
	json *table = json_add(merged, json_new_object());
	const json *row;

	for (size_t i = 0; i < answers->n; i++) {
		json_foreach (row, json_first(answers->at[i].value))
			entries_add(&rows, json_name(row), row);
	}
	entries_sort(&rows, compare_entries);
	for (size_t begin = 0, end = 0; begin < rows.n; begin = end) {
		while (end < rows.n && text_eq(rows.at[end].key, rows.at[begin].key))
			end++;
		json_set(table, rows.at[begin].key, merge_record(rows.at + begin, end - begin));
	}
	return merged;
}

/* ---- listings ---- */

static const char *item_name(const json *frame)
{
	return json_text(json_at(frame, "item/href"));
}

static void items_add(struct entries *items, const json *listing)
{
	const json *frame;

	json_foreach (frame, listing) {
		if (item_name(frame))
			entries_add(items, item_name(frame), frame);
	}
}

static json *merge_listings(const struct entries *answers)
{
	CLEANUP(entries_done) struct entries items = {0};
	json *merged = json_new_array();

	for (size_t i = 0; i < answers->n; i++)
		items_add(&items, answers->at[i].value);
	entries_sort(&items, compare_entries);
	for (size_t i = 0; i < items.n; i++) {
		if (i == 0 || !text_eq(items.at[i].key, items.at[i - 1].key))
			json_add(merged, json_clone(items.at[i].value));
	}
	return merged;
}

struct all_index {
	json *listing;
	struct entries items;
};

static int compare_bytes(const void *a, const void *b)
{
	const struct entry *x = a, *y = b;

	return strcmp(x->key, y->key);
}

struct all_index *all_index_new(const json *listing)
{
	struct all_index *index = xcalloc(1, sizeof(*index));

	index->listing = json_clone(listing);
	items_add(&index->items, index->listing);
	entries_sort(&index->items, compare_bytes);
	return index;
}

void all_index_free(struct all_index *index)
{
	if (!index)
		return;
	entries_done(&index->items);
	json_free(index->listing);
	free(index);
}

bool all_index_has(const struct all_index *index, const char *name)
{
	const struct entry item = {.key = name};

	return index->items.n &&
	       bsearch(&item, index->items.at, index->items.n, sizeof(item), compare_bytes);
}

json *all_subtract(const json *listing, const json *other)
{
	struct all_index *index = all_index_new(other);
	json *rest = json_new_array();
	const json *frame;

	json_foreach (frame, listing) {
		if (!item_name(frame) || !all_index_has(index, item_name(frame)))
			json_add(rest, json_clone(frame));
	}
	all_index_free(index);
	return rest;
}

char *all_device_id(const char *name)
{
	char *id = xstrdup(name);

	for (char *dash = strchr(id, '-'); dash; dash = strchr(dash, '-'))
		*dash = ':';
	return id;
}

json *all_listing_by_id(const json *listing)
{
	json *converted = json_new_array();
	const json *frame;

	json_foreach (frame, listing) {
		CLEANUP(freep) char *id = item_name(frame) ? all_device_id(item_name(frame)) : NULL;

		json_add(converted, id ? envelope_new_item(id) : json_clone(frame));
	}
	return converted;
}

json *all_merge(const json *answers, bool tables)
{
	CLEANUP(entries_done) struct entries good = {0};
	bool succeeded = false;
	const json *answer;

	json_foreach (answer, answers) {
		if (all_error(answer))
			continue;
		succeeded = true;
		if (json_first(answer))
			entries_add(&good, json_name(answer), answer);
	}
	if (!good.n)
		return succeeded ? json_new_array() : merge_errors(answers);
	if (item_name(json_first(good.at[0].value)))
		return merge_listings(&good);
	return tables ? merge_tables(&good) : merge_records(&good);
}
