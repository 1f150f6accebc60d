#include "config.h"
#include "cli/enable/hardware_merge.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/commands.h"
#include "model/account_rules.h"
#include "model/deployment.h"
#include "plan/backup.h"
#include "plan/comeback.h"

static const struct area {
	const char *name, *kind;
} areas[] = {
	{"nodegroups", "group"}, {"nodes", "node"}, {"usergroups", "usergroup"}, {"users", "user"}};

/* The members of a JSON object, which json_get() would search one by one. */
struct index {
	const json **at;
	size_t n;
};

static struct index index_of(const json *object)
{
	struct index index;

	index.at = answer_sorted(json_is_object(object) ? object : NULL, &index.n);
	return index;
}

static void index_done(struct index *index)
{
	free(index->at);
}

static int index_compare(const void *name, const void *member)
{
	return strcmp(name, json_name(*(const json *const *)member));
}

static const json *index_find(const struct index *index, const char *name)
{
	const json **found = bsearch(name, index->at, index->n, sizeof(*index->at), index_compare);

	return found ? *found : NULL;
}

static bool same(const json *a, const json *b)
{
	return a == b || json_equal(a, b);
}

/* ---- the record ---- */

static bool area_has_accounts(const struct area *area)
{
	return text_starts(area->kind, "user");
}

static bool shares_secret(const json *before, const json *now)
{
	const json *it;

	json_foreach (it, before) {
		if (json_get(it, "cryptvalue") && same(it, json_get(now, json_name(it))))
			return true;
	}
	return false;
}

bool hardware_merge_descends(const json *handed_over, const json *confluent)
{
	for (const struct area *area = areas; area < areas + ARRAY_SIZE(areas); area++) {
		CLEANUP(index_done) struct index now = index_of(json_get(confluent, area->name));
		const json *it;

		json_foreach (it, json_get(handed_over, area->name)) {
			if (shares_secret(it, index_find(&now, json_name(it))))
				return true;
		}
	}
	return false;
}

void hardware_merge_forget_own(json *handed_over, const json *former)
{
	for (const struct area *area = areas; area < areas + ARRAY_SIZE(areas); area++) {
		json *objects = (json *)json_get(handed_over, area->name);
		const json *next = area_has_accounts(area) ? json_first(objects) : NULL;

		for (const json *it = next; it; it = next) {
			next = json_next(it);
			if (!json_get(json_get(former, area->name), json_name(it)))
				json_remove(objects, json_name(it));
		}
	}
}

/* ---- confluent's changes ---- */

static void add_row(json *rows, const struct area *area, const json *object, const char *change)
{
	json *row = json_add(rows, json_new_object());

	json_set_str(row, "kind", area->kind);
	json_set_str(row, "name", json_name(object));
	json_set_str(row, "change", change);
}

json *hardware_merge_changes(const struct hardware_sides *sides)
{
	json *rows = json_new_array();

	for (const struct area *area = areas; area < areas + ARRAY_SIZE(areas); area++) {
		CLEANUP(index_done)
		struct index before = index_of(json_get(sides->handed_over, area->name));
		CLEANUP(index_done)
		struct index now = index_of(json_get(sides->confluent, area->name));

		for (size_t i = 0; i < now.n; i++) {
			const json *old = index_find(&before, json_name(now.at[i]));

			if (!same(old, now.at[i]))
				add_row(rows, area, now.at[i], old ? "changed" : BACKUP_CREATED);
		}
		for (size_t i = 0; i < before.n; i++) {
			if (!index_find(&now, json_name(before.at[i])))
				add_row(rows, area, before.at[i], BACKUP_DELETED);
		}
	}
	return rows;
}

/* ---- merging ---- */

static bool state_is_part_of(const json *part, const json *whole)
{
	const json *it;

	json_foreach (it, part) {
		if (comeback_is_state(json_name(it)) && !same(it, json_get(whole, json_name(it))))
			return false;
	}
	return true;
}

static bool same_state(const json *a, const json *b)
{
	return state_is_part_of(a, b) && state_is_part_of(b, a);
}

/* True: the attribute is as confluent has it. `o` has one object of each side; the collective may lack it. */
static bool takes(const struct hardware_sides *o, const char *name, bool state, bool only_state)
{
	const json *now = json_get(o->confluent, name);
	const bool changed = !same(json_get(o->handed_over, name), now);

	/* The collective may have revoked a key that confluent has merely kept. */
	if (text_eq(name, APIKEY_HASH) || text_eq(name, APIKEY_SEALED))
		return state && changed;
	if (comeback_is_state(name))
		return state;
	/* `disable` itself sets the roles of the site's own, after it has made the record. */
	if (text_eq(name, "role") && o->former && same(json_get(o->former, name), now))
		return false;
	return !only_state && (changed || !o->collective);
}

static json *merge_object(const struct hardware_sides *o, bool only_state)
{
	const bool state = !same_state(o->handed_over, o->confluent) &&
			   (!only_state || (o->former && same_state(o->former, o->collective)));
	json *merged = json_new_object();
	const json *it;

	json_foreach (it, o->collective) {
		if (!takes(o, json_name(it), state, only_state))
			json_set(merged, json_name(it), json_clone(it));
	}
	json_foreach (it, o->confluent) {
		if (takes(o, json_name(it), state, only_state))
			json_set(merged, json_name(it), json_clone(it));
	}
	return merged;
}

static json *merge_area(
	const struct hardware_sides *sides, const struct area *area, bool only_state)
{
	const json *base = sides->handed_over ? sides->handed_over : sides->collective;
	CLEANUP(index_done) struct index before = index_of(json_get(base, area->name));
	CLEANUP(index_done) struct index former = index_of(json_get(sides->former, area->name));
	CLEANUP(index_done)
	struct index confluent = index_of(json_get(sides->confluent, area->name));
	CLEANUP(index_done)
	struct index collective = index_of(json_get(sides->collective, area->name));
	json *merged = json_new_object();

	for (size_t i = 0; i < collective.n; i++) {
		const char *name = json_name(collective.at[i]);
		const struct hardware_sides o = {.handed_over = index_find(&before, name),
			.former = index_find(&former, name),
			.confluent = index_find(&confluent, name),
			.collective = collective.at[i]};

		if (o.confluent)
			json_set(merged, name, merge_object(&o, only_state));
		else if (!o.handed_over || only_state)
			json_set(merged, name, json_clone(o.collective));
	}
	for (size_t i = 0; i < confluent.n && !only_state; i++) {
		const char *name = json_name(confluent.at[i]);
		const struct hardware_sides o = {
			.handed_over = index_find(&before, name), .confluent = confluent.at[i]};

		/* To delete an account is to revoke it. */
		if (index_find(&collective, name) || (o.handed_over && area_has_accounts(area)))
			continue;
		if (!same(o.handed_over, o.confluent))
			json_set(merged, name, merge_object(&o, false));
	}
	return merged;
}

json *hardware_merge(const struct hardware_sides *sides, bool only_state)
{
	json *merged = json_new_object();

	for (size_t i = 0; i < ARRAY_SIZE(areas); i++)
		json_set(merged, areas[i].name, merge_area(sides, &areas[i], only_state));
	return merged;
}

void hardware_merge_revoke(const struct hardware_sides *sides, const json *missing, json *merged)
{
	const json *row;

	json_foreach (row, missing) {
		const char *name = answer_text(row, "name");
		const json *before = json_get(json_get(sides->handed_over, "users"), name);
		const json *now = json_get(json_get(sides->confluent, "users"), name);
		json *user = (json *)json_get(json_get(merged, "users"), name);
		CLEANUP(json_wipep) json *suspects = NULL;
		const json *it;

		if (!user || !text_eq(answer_text(row, "kind"), "user"))
			continue;
		suspects = json_clone(before ? before : user);
		json_foreach (it, suspects) {
			if (account_attribute_is_secret(json_name(it)) &&
				(!sides->handed_over ||
					(before && !same(it, json_get(now, json_name(it))))))
				json_remove(user, json_name(it));
		}
	}
}

/* ---- the collective's changes ---- */

/* Returns an object with a member "KIND NAME" for each row. */
static json *objects_of(const json *rows)
{
	json *objects = json_new_object();
	const json *it;

	json_foreach (it, rows) {
		CLEANUP(freep)
		char *key = xasprintf("%s %s", answer_text(it, "kind"), answer_text(it, "name"));

		json_set_null(objects, key);
	}
	return objects;
}

bool hardware_merge_diverges(
	const json *of_collective, const json *of_confluent, const json *missing)
{
	CLEANUP(json_freep) json *changed = objects_of(of_collective);
	CLEANUP(json_freep) json *offered = objects_of(of_confluent);
	CLEANUP(json_freep) json *lacking = objects_of(missing);
	CLEANUP(index_done) struct index is_offered = index_of(offered);
	CLEANUP(index_done) struct index is_lacking = index_of(lacking);
	const json *it;

	json_foreach (it, changed) {
		if (!index_find(&is_offered, json_name(it)) ||
			index_find(&is_lacking, json_name(it)))
			return true;
	}
	return false;
}
