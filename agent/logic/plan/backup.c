/*
 * A backup is filled, checked against the database, and restored by a plan (plan_restore.c). While it is filled, each
 * value is checked as if a command had set it, and converted to the form that etcd holds.
 */
#include "config.h"
#include "plan/backup.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/num.h"
#include "base/text.h"
#include "expression/attribute.h"
#include "expression/expression.h"
#include "model/db.h"
#include "model/deployment.h"
#include "model/keys.h"
#include "noderange/noderange_progress.h"
#include "plan/backup_deployment.h"
#include "plan/backup_object.h"

#define BACKUP_SLICE 256 /* objects in one call of backup_check() */

enum backup_phase {
	BACKUP_FILLING,
	BACKUP_SELECTING,
	BACKUP_GROUPS,
	BACKUP_NODES,
	BACKUP_NUMBERS,
	BACKUP_OTHERS,
	BACKUP_STATE,
	BACKUP_PREVIEW,
	BACKUP_CHECKED,
};

struct backup_number {
	int64_t number;
	size_t node;
};

struct problem {
	char *text;
	const char *kind;
	char *name, *attribute;
};

struct backup {
	enum backup_mode mode;
	struct backup_options options;
	struct backup_objects groups, nodes;
	struct backup_object *present; /* is being filled; NULL: none, or it has a problem */
	bool of_node, verbatim, present_data, has_deployments;
	size_t list_len;	/* of the present node's groups, with commas */
	char *name, *attribute; /* that are being read, for problems; NULL: none */
	uint64_t bytes;
	struct problem problems[BACKUP_PROBLEMS_MAX];
	size_t n_problems;
	struct plan_names notes;
	/* checking */
	enum backup_phase phase;
	size_t at;
	const void *seen; /* database to which `at` applies; only compared, never read */
	struct backup_number *numbers;
	size_t n_numbers;
	struct plan_names gone_nodes, gone_groups;
	size_t n_fresh;
	/* backup_select(): */
	char *only;
	struct db *loaded;
	struct noderange_progress *progress;
	struct err refusal;
	/* BACKUP_ADD: */
	struct plan_names differences;
	size_t n_differences;
};

#define INDEX_MAX INT64_C(1000000000000)

/* ---- filling ---- */

struct backup *backup_new(enum backup_mode mode)
{
	struct backup *backup = xcalloc(1, sizeof(*backup));

	backup->present_data = mode == BACKUP_PRESENT;
	backup->mode = backup->present_data ? BACKUP_REPLACE : mode;
	return backup;
}

bool backup_is_present(const struct backup *backup)
{
	return backup->present_data;
}

void backup_set_options(
	struct backup *backup, const struct backup_options *options, const char *only)
{
	backup->options = *options;
	backup->only = xstrdup_null(only);
}

void backup_take_verbatim(struct backup *backup)
{
	backup->verbatim = true;
}

bool backup_is_verbatim(const struct backup *backup)
{
	return backup->verbatim;
}

static void backup_value_done(struct backup_value *value)
{
	if (value->name != value->attribute->name)
		free(value->name);
	mem_wipe(value->text, value->len);
	free(value->text);
}

static void backup_object_done(struct backup_object *object)
{
	for (size_t i = 0; i < object->n; i++)
		backup_value_done(&object->values[i]);
	for (size_t i = 0; i < object->n_state; i++)
		backup_value_done(&object->state[i]);
	free(object->values);
	free(object->state);
	free(object->checked_profile);
	free(object->checked_arming);
	free(object->name);
	plan_names_done(&object->groups);
}

static void backup_objects_done(struct backup_objects *objects)
{
	for (size_t i = 0; i < objects->n; i++)
		backup_object_done(&objects->at[i]);
	free(objects->at);
}

void backup_free(struct backup *backup)
{
	if (!backup)
		return;
	backup_objects_done(&backup->groups);
	backup_objects_done(&backup->nodes);
	for (size_t i = 0; i < MIN(backup->n_problems, (size_t)BACKUP_PROBLEMS_MAX); i++) {
		free(backup->problems[i].text);
		free(backup->problems[i].name);
		free(backup->problems[i].attribute);
	}
	plan_names_done(&backup->gone_nodes);
	plan_names_done(&backup->gone_groups);
	plan_names_done(&backup->differences);
	plan_names_done(&backup->notes);
	db_free(backup->loaded);
	noderange_progress_free(backup->progress);
	free(backup->only);
	free(backup->numbers);
	free(backup->name);
	free(backup->attribute);
	free(backup);
}

/* ---- problems ---- */

static struct backup_place backup_here(const struct backup *backup)
{
	return (struct backup_place){
		backup->of_node ? "node" : "group", backup->name, backup->attribute};
}

void backup_at_attribute(struct backup *backup, const char *attribute)
{
	free(backup->attribute);
	backup->attribute = xstrdup_null(attribute);
}

/* Takes the text. */
static void backup_store_problem(struct backup *backup, struct backup_place place, char *text)
{
	if (backup->n_problems < BACKUP_PROBLEMS_MAX)
		backup->problems[backup->n_problems] = (struct problem){
			text, place.kind, xstrdup_null(place.name), xstrdup_null(place.attribute)};
	else
		free(text);
	backup->n_problems++;
}

void backup_add_problem(struct backup *backup, char *text)
{
	backup_store_problem(backup, (struct backup_place){NULL}, text);
}

void backup_problem_at(struct backup *backup, struct backup_place place, const char *fmt, ...)
{
	CLEANUP(freep) char *text = NULL;
	char shown[TEXT_PRINTABLE_MAX];
	va_list ap;

	va_start(ap, fmt);
	text = xvasprintf(fmt, ap);
	va_end(ap);
	backup_store_problem(backup, place,
		xasprintf("%s %s: %s", place.kind,
			text_printable(place.name, strlen(place.name), shown), text));
}

void backup_problem(struct backup *backup, const char *fmt, ...)
{
	CLEANUP(freep) char *text = NULL;
	va_list ap;

	va_start(ap, fmt);
	text = xvasprintf(fmt, ap);
	va_end(ap);
	if (backup->name)
		backup_problem_at(backup, backup_here(backup), "%s", text);
	else
		backup_add_problem(backup, TAKE(text));
}

void backup_note(struct backup *backup, const char *fmt, ...)
{
	CLEANUP(freep) char *note = NULL;
	va_list ap;

	if (backup->notes.n > BACKUP_NOTES_MAX)
		return;
	va_start(ap, fmt);
	note = xvasprintf(fmt, ap);
	va_end(ap);
	for (size_t i = 0; i < backup->notes.n; i++) {
		if (text_eq(backup->notes.at[i], note))
			return;
	}
	plan_names_add(&backup->notes,
		backup->notes.n < BACKUP_NOTES_MAX ? note : "further notes are not listed");
}

const char *backup_refusal(const struct backup *backup)
{
	return backup->refusal.text;
}

size_t backup_problem_count(const struct backup *backup)
{
	return backup->n_problems;
}

void backup_each_problem(const struct backup *backup, backup_problem_fn *fn, void *arg)
{
	for (size_t i = 0; i < MIN(backup->n_problems, (size_t)BACKUP_PROBLEMS_MAX); i++) {
		const struct problem *p = &backup->problems[i];

		fn(p->text, (struct backup_place){p->kind, p->name, p->attribute}, arg);
	}
}

/* ---- objects ---- */

static int backup_compare_values(const void *a, const void *b)
{
	const struct backup_value *value_a = a, *value_b = b;

	return strcmp(value_a->name, value_b->name);
}

/* If a secret has two spellings in the backup, keeps the value with the correct one. */
static void backup_drop_respelled(struct backup_object *object)
{
	for (size_t i = 1; i < object->n;) {
		struct backup_value *a = &object->values[i - 1], *b = a + 1;

		if (!text_eq(a->name, b->name) || a->respelled == b->respelled) {
			i++;
			continue;
		}
		if (a->respelled) {
			struct backup_value right = *b;

			*b = *a;
			*a = right;
		}
		backup_value_done(b);
		memmove(b, b + 1, (--object->n - i) * sizeof(*b));
		i = i > 1 ? i - 1 : 1;
	}
}

/* The present object is complete. */
static void backup_end_object(struct backup *backup)
{
	struct backup_object *object = TAKE(backup->present);

	if (!object)
		return;
	if (object->n > 1)
		qsort(object->values, object->n, sizeof(*object->values), backup_compare_values);
	backup_drop_respelled(object);
	for (size_t i = 1; i < object->n; i++) {
		if (!text_eq(object->values[i - 1].name, object->values[i].name))
			continue;
		backup_at_attribute(backup, object->values[i].name);
		backup_problem(backup, "%s appears twice", backup->attribute);
	}
	if (object->dynamic && object->n > 1) {
		backup_at_attribute(backup, "noderange");
		backup_problem(backup,
			"a group with a noderange cannot have other attributes (found %s)",
			object->values[text_eq(object->values[0].name, "noderange")].name);
	}
}

/* Adds to the size of the backup. False: it is too large. */
static bool backup_grow(struct backup *backup, size_t bytes)
{
	bool first = backup->bytes <= BACKUP_BYTES_MAX;

	backup->bytes += bytes + 64;
	if (backup->bytes <= BACKUP_BYTES_MAX)
		return true;
	if (first)
		backup_problem(backup,
			"at this entry the backup exceeds the %d GiB that etcd can hold",
			(int)(BACKUP_BYTES_MAX >> 30));
	return false;
}

static bool backup_begin(
	struct backup *backup, struct backup_objects *objects, const char *kind, const char *name)
{
	const char *last = objects->n ? objects->at[objects->n - 1].name : "";
	struct err err = {""};

	backup_end_object(backup);
	backup_at_attribute(backup, NULL);
	free(backup->name);
	backup->name = xstrdup(name);
	backup->of_node = objects == &backup->nodes;
	if (name_object_check(name, kind, &err) < 0) {
		backup_store_problem(backup, backup_here(backup), xstrdup(err.text));
		return false;
	}
	if (strcmp(name, last) <= 0) {
		backup_problem(backup,
			text_eq(name, last) ? "the name appears twice"
					    : "listed after %s, but names must be sorted bytewise",
			last);
		return false;
	}
	if (!backup_grow(backup, strlen(name)))
		return false;
	backup->list_len = 0;
	objects->at = xgrow(objects->at, objects->n, sizeof(*objects->at));
	backup->present = &objects->at[objects->n++];
	*backup->present = (struct backup_object){.name = xstrdup(name), .fresh = -1};
	return true;
}

bool backup_group(struct backup *backup, const char *name)
{
	return backup_begin(backup, &backup->groups, "group", name);
}

bool backup_node(struct backup *backup, const char *name)
{
	return backup_begin(backup, &backup->nodes, "node", name);
}

void backup_join(struct backup *backup, const char *group)
{
	struct backup_object *object = backup->present;
	struct err err = {""};

	if (!object)
		return;
	/* it is not stored if it is the last one */
	if (!text_eq(group, DB_EVERYTHING))
		backup->list_len += strlen(group) + (backup->list_len > 0);
	if (name_object_check(group, "group", &err) < 0)
		backup_problem(backup, "%s", err.text);
	else if (backup->list_len > ATTRIBUTE_VALUE_MAX)
		backup_problem(backup, "with %s, the list of its groups is longer than %zu bytes",
			group, ATTRIBUTE_VALUE_MAX);
	else if (backup_grow(backup, strlen(group)))
		plan_names_add(&object->groups, group);
}

struct pinning {
	size_t prefix_len;
	bool state;
	uint64_t sum;
};

static void pin_add(const char *key, size_t len UNUSED, int64_t mod, bool usable UNUSED, void *arg)
{
	struct pinning *p = arg;

	if (p->state || !comeback_is_state(key + p->prefix_len))
		p->sum += (uint64_t)mod * (uint64_t)mod;
}

/* A checksum of the revisions of an object's keys. */
static uint64_t pin_of(const struct db *db, bool node, const struct backup_object *object)
{
	CLEANUP(freep)
	char *prefix = xasprintf("%s%s/", node ? KEY_NODES : KEY_GROUPS, object->name);
	struct pinning p = {.prefix_len = strlen(prefix), .state = object->pins_state, .sum = 1};

	db_each_key(db, prefix, pin_add, &p);
	return p.sum;
}

void backup_pin(struct backup *backup, const struct db *db, bool changes)
{
	if (!backup->present)
		return;
	/* In the other modes, the deployment state is decided when the object is written. */
	backup->present->pins_state = backup_is_present(backup);
	backup->present->pin = pin_of(db, backup->of_node, backup->present);
	backup->present->pin_matters = changes;
}

bool backup_is_stale(const struct db *db, const struct backup_object *object, bool node)
{
	return object->pin && object->pin != pin_of(db, node, object);
}

/* ---- values ---- */

static void backup_keep(struct backup *backup, const struct attribute *attribute, const char *name,
	const char *text, size_t len, enum plan_protection protection)
{
	struct backup_object *object = backup->present;

	if (!backup_grow(backup, len))
		return;
	if (len && (text_eq(name, DEPLOYMENT_PENDING) || text_eq(name, APIKEY_ARMED)))
		backup->has_deployments = true;
	object->values = xgrow(object->values, object->n, sizeof(*object->values));
	object->values[object->n++] = (struct backup_value){
		.attribute = attribute,
		.name = text_eq(name, attribute->name) ? (char *)attribute->name : xstrdup(name),
		.text = xstrndup(text, len),
		.len = len,
		.protection = protection,
	};
}

static void backup_take_index(struct backup *backup, const char *text)
{
	if (num_i64_range(text, 1, INDEX_MAX, &backup->present->index) == 0)
		return;
	if (backup->verbatim)
		backup_note(backup, "node %s: invalid %s; assigning a new one", backup->name,
			BACKUP_INDEX);
	else
		backup_problem(backup, "%s is not a number from 1 to %lld", BACKUP_INDEX,
			(long long)INDEX_MAX);
}

static void backup_note_unlisted(struct backup *backup, const struct attribute *attribute,
	const char *name, const char *text)
{
	CLEANUP(freep) char *note = attribute_note(attribute, name, text);

	if (note)
		backup_note(backup, "%s", note);
}

/* False: the value can't be restored as it is. */
static bool backup_keep_verbatim(struct backup *backup, const struct attribute *attribute,
	const char *name, enum backup_form form, const char *text, size_t len)
{
	const struct db_value value = {
		.kind = form == BACKUP_VALUE ? DB_PLAIN : DB_EXPRESSION, .text = text, .len = len};
	CLEANUP(buf_done) struct buf raw = BUF_INIT(2 * ATTRIBUTE_VALUE_MAX);

	if (!backup->verbatim || attribute_hidden(attribute) ||
		plan_raw_text(name, &value, &raw) < 0)
		return false;
	backup_note(backup, "%s %s: %s is invalid; restoring it unchanged",
		backup_here(backup).kind, backup->name, name);
	backup_keep(backup, attribute, name, buf_cstr(&raw), raw.len, PLAN_CLEAR_TEXT);
	return true;
}

/* Checks the value as if a command had set it, with the same errors. A word that is not among the known ones gets a
 * note instead: confluent stores any, and a dump of the collective has what was imported from there. */
static int backup_check_set(struct backup *backup, const struct attribute *attribute,
	const char *name, enum plan_how how, const char *text, struct err *err)
{
	const struct plan_change change = {
		.name = name, .how = how, .value = text, .of_confluent = true};
	struct plan_request request = {.how = how};
	const struct plan_value *value;
	int rc = plan_request_init(
		&request, &change, attribute, false, backup->of_node ? "" : NULL, false, err);

	if (rc == 0)
		rc = plan_request_value(&request, name, &value, err);
	if (rc == 0 && value->plain)
		backup_note_unlisted(backup, attribute, name, value->plain);
	if (rc == 0)
		backup_keep(backup, attribute, name, value->raw, value->len, value->protection);
	plan_request_done(&request);
	return rc;
}

static int backup_check_expression(struct backup *backup, const struct attribute *attribute,
	const char *name, const char *text, size_t len, struct err *err)
{
	int rc;

	if (!attribute->expression || expression_classify(text, len, NULL) != EXPRESSION_INVALID)
		return backup_check_set(backup, attribute, name, PLAN_EXPRESSION, text, err);
	rc = attribute_check_text(text, len, err);
	if (rc < 0)
		return err_wrap(err, rc, "Attribute %s", name);
	backup_keep(backup, attribute, name, text, len, PLAN_CLEAR_TEXT);
	return 0;
}

/* Keeps the existing value of the attribute. */
static void backup_leave(struct backup *backup, const struct attribute *attribute, const char *name)
{
	size_t n = backup->present->n;

	backup_keep(backup, attribute, name, "", 0, PLAN_CLEAR_TEXT);
	if (backup->present->n > n)
		backup->present->values[n].keep = true;
}

static int backup_check_value(struct backup *backup, const struct attribute *attribute,
	const char *name, enum backup_form form, const char *text, size_t len, struct err *err)
{
	enum attribute_kind kind = attribute->kind;

	if (form == BACKUP_SEALED || form == BACKUP_HASH) {
		if (kind != (form == BACKUP_SEALED ? ATTRIBUTE_SECRET : ATTRIBUTE_HASH))
			return err_set(err, -EINVAL, "%s has no %s", name,
				form == BACKUP_SEALED ? "cryptvalue" : "hashvalue");
		backup_keep(backup, attribute, name, text, len,
			form == BACKUP_SEALED ? PLAN_RESEAL : PLAN_CLEAR_TEXT);
		return 0;
	}
	if (form == BACKUP_KEEP) {
		backup_leave(backup, attribute, name);
		return 0;
	}
	if (kind == ATTRIBUTE_LIST)
		return err_set(err, -EINVAL, "%s is a list, not a value", name);
	if (kind == ATTRIBUTE_INTEGER && form == BACKUP_VALUE) {
		backup_take_index(backup, text);
		return 0;
	}
	if (kind == ATTRIBUTE_NODERANGE) {
		if (text_eq(backup->present->name, DB_EVERYTHING) && *text)
			return err_set(err, -EINVAL,
				"this group contains all nodes and cannot have a noderange");
		if (!*text)
			return 0;
		backup->present->dynamic = true;
	}
	if (form == BACKUP_EXPRESSION)
		return backup_check_expression(backup, attribute, name, text, len, err);
	return backup_check_set(backup, attribute, name, PLAN_VALUE, text, err);
}

void backup_value(struct backup *backup, const char *name, enum backup_form form, const char *text,
	size_t len)
{
	CLEANUP(freep) char *meant = NULL;
	const struct attribute *attribute;
	char shown[TEXT_PRINTABLE_MAX];
	struct err err = {""};
	size_t n;

	if (!backup->present)
		return;
	n = backup->present->n;
	name = attribute_unalias(name);
	/* in old releases such a name was that of an ordinary attribute */
	meant = attribute_hidden_meant(name);
	if (meant)
		name = meant;
	attribute = attribute_find(name);
	text_printable(name, strlen(name), shown);
	if (!attribute)
		backup_problem(backup, "unknown attribute %s", shown);
	else if (backup->of_node ? !attribute->on_node || attribute->kind == ATTRIBUTE_NODERANGE
				 : !attribute->on_group || attribute->kind == ATTRIBUTE_INTEGER)
		backup_problem(backup, "a %s has no attribute %s",
			backup->of_node ? "node" : "group", shown);
	else if (strlen(text) != len)
		backup_problem(backup, "%s contains a NUL byte", shown);
	else if (backup_check_value(backup, attribute, name, form, text, len, &err) < 0 &&
		 !backup_keep_verbatim(backup, attribute, name, form, text, len))
		backup_problem(backup, "%s", err.text);
	else if (backup->present->n > n)
		backup->present->values[n].respelled = meant != NULL;
}

/* ---- queries ---- */

static int backup_compare_objects(const void *a, const void *b)
{
	const struct backup_object *object_a = a, *object_b = b;

	return strcmp(object_a->name, object_b->name);
}

struct backup_object *backup_find(const struct backup_objects *objects, const char *name)
{
	const struct backup_object key = {.name = (char *)name};

	return objects->n
		       ? bsearch(&key, objects->at, objects->n, sizeof(key), backup_compare_objects)
		       : NULL;
}

const struct backup_value *backup_find_value(const struct backup_object *object, const char *name)
{
	const struct backup_value key = {.name = (char *)name};

	return object->n ? bsearch(&key, object->values, object->n, sizeof(key),
				   backup_compare_values)
			 : NULL;
}

const struct backup_object *backup_find_written(
	const struct backup *backup, bool node, const char *name)
{
	const struct backup_object *object = backup_find(backup_objects(backup, node), name);

	return object && !object->existing ? object : NULL;
}

void backup_set_state_apart(struct backup_object *object)
{
	size_t n = 0;

	for (size_t i = 0; i < object->n; i++) {
		struct backup_value *value = &object->values[i];

		if (!comeback_is_state(value->name)) {
			object->values[n++] = *value;
		} else if (object->apart) {
			backup_value_done(value);
		} else {
			object->state = xgrow(object->state, object->n_state, sizeof(*value));
			object->state[object->n_state++] = *value;
		}
	}
	object->n = n;
	object->apart = true;
}

void backup_set_value(struct backup_object *object, const struct backup_value *value)
{
	const struct backup_value *former = backup_find_value(object, value->name);
	size_t i = former ? (size_t)(former - object->values) : object->n;

	if (former) {
		backup_value_done(&object->values[i]);
	} else {
		/* The array may have shrunk, so its size says nothing about its room. */
		object->values = xrealloc(object->values, ++object->n, sizeof(*value));
	}
	object->values[i] = *value;
	object->values[i].name = xstrdup(value->name);
	object->values[i].text = xstrdup(value->text);
	qsort(object->values, object->n, sizeof(*object->values), backup_compare_values);
}

void backup_override(struct backup_object *object, const char *name, const char *text)
{
	const struct backup_value value = {
		.attribute = attribute_find(name),
		.name = (char *)name,
		.text = (char *)text,
		.len = strlen(text),
		.protection = PLAN_CLEAR_TEXT,
	};

	backup_set_value(object, &value);
}

bool backup_is_empty_secret(const struct backup *backup, const char *key, const char *sealed)
{
	return backup->options.same_secret(key, sealed, "", backup->options.site);
}

bool backup_deletes(const struct backup *backup, const struct backup_object *object, bool node,
	const char *name)
{
	if (backup_find_value(object, name) || text_eq(name, node ? "groups" : "noderange") ||
		(node && text_eq(name, BACKUP_INDEX)))
		return false;
	if (object->partial)
		return false;
	/* A group with a noderange can't have attributes. Its former nodes get the state themselves. */
	if (!object->dynamic && comeback_is_state(name) && !backup->present_data)
		return false;
	if (!object->dynamic && backup->options.keep_managers && text_eq(name, DB_MANAGER))
		return false;
	return !backup->options.config || attribute_is_config(name);
}

/* The groups of a node as etcd has them, new; "" for a group. */
static char *backup_group_list(const struct backup_object *object)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(2 * ATTRIBUTE_VALUE_MAX);
	size_t n = object->groups.n;

	if (n > 0 && text_eq(object->groups.at[n - 1], DB_EVERYTHING))
		n--;
	/* backup_join() has limited the length */
	for (size_t i = 0; i < n; i++)
		(void)buf_printf(&text, "%s%s", i ? "," : "", object->groups.at[i]);
	return xstrdup(buf_cstr(&text));
}

size_t backup_notes(const struct backup *backup, const char *const **ret)
{
	*ret = (const char *const *)backup->notes.at;
	return backup->notes.n;
}

enum backup_mode backup_mode(const struct backup *backup)
{
	return backup->mode;
}

const struct backup_options *backup_options(const struct backup *backup)
{
	return &backup->options;
}

bool backup_has_deployments(const struct backup *backup)
{
	return backup->has_deployments && backup->mode != BACKUP_ADD;
}

const struct backup_objects *backup_objects(const struct backup *backup, bool node)
{
	return node ? &backup->nodes : &backup->groups;
}

size_t backup_numbers(const struct backup *backup, int64_t *ret_above)
{
	*ret_above = backup->n_numbers ? backup->numbers[backup->n_numbers - 1].number : 0;
	/* request at least one number, so that the numbers in the backup are marked as used */
	return backup->n_numbers ? MAX(backup->n_fresh, (size_t)1) : backup->n_fresh;
}

size_t backup_node_count(const struct backup *backup)
{
	return backup->nodes.n;
}

size_t backup_group_count(const struct backup *backup)
{
	return backup->groups.n;
}

size_t backup_gone_nodes(const struct backup *backup, const char *const **ret)
{
	*ret = (const char *const *)backup->gone_nodes.at;
	return backup->gone_nodes.n;
}

size_t backup_gone_groups(const struct backup *backup, const char *const **ret)
{
	*ret = (const char *const *)backup->gone_groups.at;
	return backup->gone_groups.n;
}

/* ---- objects that exist already ---- */

/*
 * BACKUP_ADD: finds the objects that the database has already, and notes how they differ from the backup.
 */

#define NAMED_MAX 5 /* attributes in the text about one object */

struct difference {
	struct buf names;
	size_t n;
};

static void difference_add(struct difference *d, const char *name)
{
	if (d->n++ < NAMED_MAX)
		(void)buf_printf(&d->names, "%s%s", d->n > 1 ? ", " : "", name);
}

bool backup_has_text(const struct db *db, bool node, uint32_t number, const char *name,
	const char *text, size_t len)
{
	CLEANUP(buf_done) struct buf raw = BUF_INIT(2 * ATTRIBUTE_VALUE_MAX);
	struct db_value own;

	return plan_own_value(db, node, number, name, &own) &&
	       plan_raw_text(name, &own, &raw) == 0 && raw.len == len &&
	       memcmp(buf_cstr(&raw), text, len) == 0;
}

static bool existing_is_in(const struct db *db, uint32_t node, const char *group)
{
	uint32_t number;

	return text_eq(group, DB_EVERYTHING) ||
	       (db_group_find(db, group, &number) &&
		       bitset_has(db_group_members(db, number), node));
}

static void existing_compare(const struct backup_object *object, const struct db *db, bool node,
	uint32_t number, struct difference *d)
{
	for (size_t i = 0; i < object->n; i++) {
		const struct backup_value *value = &object->values[i];

		/* the manager changes without an administrator */
		if (!value->keep && !text_eq(value->name, DB_MANAGER) &&
			!backup_has_text(db, node, number, value->name, value->text, value->len))
			difference_add(d, value->name);
	}
	for (size_t i = 0; node && i < object->groups.n; i++) {
		if (!existing_is_in(db, number, object->groups.at[i])) {
			difference_add(d, "groups");
			return;
		}
	}
}

static bool backup_on_any_value(
	const char *name UNUSED, const struct db_value *value UNUSED, void *arg)
{
	*(bool *)arg = true;
	return false;
}

/* The group of all nodes always exists. It can be given attributes as long as it has none, and no nodes that
 * would inherit them. */
static bool existing_group(const struct db *db, const struct backup_object *object, uint32_t *ret)
{
	bool attributes = false;

	if (!db_group_find(db, object->name, ret))
		return false;
	if (!text_eq(object->name, DB_EVERYTHING) || object->n == 0 || db_node_count(db) > 0)
		return true;
	db_group_each(db, *ret, backup_on_any_value, &attributes);
	return attributes;
}

static void existing_note(struct backup *backup, const struct backup_object *object, bool node,
	const struct difference *d)
{
	if (backup->n_differences++ >= BACKUP_PROBLEMS_MAX)
		return;
	if (d->n > NAMED_MAX)
		plan_names_addf(&backup->differences, "%s %s: %s and %zu more",
			node ? "node" : "group", object->name, buf_cstr(&d->names),
			d->n - NAMED_MAX);
	else
		plan_names_addf(&backup->differences, "%s %s: %s", node ? "node" : "group",
			object->name, buf_cstr(&d->names));
}

/* True: the mode is BACKUP_ADD, and the database has the object already. Marks it, and notes how it
 * differs. */
static bool backup_look_up(
	struct backup *backup, const struct db *db, struct backup_object *object, bool node)
{
	struct difference d = {.names = BUF_INIT(NAMED_MAX * (size_t)(ATTRIBUTE_NAME_MAX + 2))};
	uint32_t number;

	if (backup->mode != BACKUP_ADD || !(node ? db_node_find(db, object->name, &number)
						 : existing_group(db, object, &number)))
		return false;
	object->existing = true;
	if (node)
		backup->nodes.n_existing++;
	else
		backup->groups.n_existing++;
	existing_compare(object, db, node, number, &d);
	if (d.n > 0)
		existing_note(backup, object, node, &d);
	buf_done(&d.names);
	return true;
}

size_t backup_existing_count(const struct backup *backup, bool node)
{
	return backup_objects(backup, node)->n_existing;
}

size_t backup_each_difference(
	const struct backup *backup, void (*fn)(const char *text, void *arg), void *arg)
{
	for (size_t i = 0; i < backup->differences.n; i++)
		fn(backup->differences.at[i], arg);
	return backup->n_differences;
}

/* ---- what is missing ---- */

/*
 * BACKUP_FILL: reduces the nodes of the backup to what the database lacks.
 */

static void select_load(struct db *db, const struct backup_object *object, bool node);

/* Gives the object the present groups of the node, and those of the backup that are missing or empty. A node that has
 * left any other group stays outside. True: it joins a group. */
static bool fill_groups(const struct db *db, struct backup_object *object, uint32_t node)
{
	struct plan_names list = {0};
	const uint32_t *present;
	size_t n = db_node_groups(db, node, &present), next = 0;

	for (size_t i = 0; i < object->groups.n; i++) {
		const char *name = object->groups.at[i];
		uint32_t group;

		if (!db_group_find(db, name, &group) ||
			(!text_eq(name, DB_EVERYTHING) &&
				bitset_empty(db_group_members(db, group))))
			plan_names_add(&list, name);
		else if (next < n && existing_is_in(db, node, name))
			plan_names_add(&list, db_group_name(db, present[next++]));
	}
	while (next < n)
		plan_names_add(&list, db_group_name(db, present[next++]));
	plan_names_done(&object->groups);
	object->groups = list;
	return list.n > n;
}

/* Finds the value that the node would inherit. Returns the name of its group; NULL: there is none. */
static const char *fill_find_inherited(const struct db *db, const struct backup_object *object,
	const char *attribute, struct db_value *ret)
{
	for (size_t i = 0; i <= object->groups.n; i++) {
		const char *name = i < object->groups.n ? object->groups.at[i] : DB_EVERYTHING;
		uint32_t group;

		if (db_group_find(db, name, &group) && db_group_own(db, group, attribute, ret))
			return name;
	}
	return NULL;
}

/* True: the node would inherit this very value. flat has the node as it is in the backup, for expressions. */
static bool fill_inherits(const struct backup *backup, const struct db *db, const struct db *flat,
	const struct backup_object *object, const struct backup_value *value)
{
	CLEANUP(buf_done) struct buf result = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct db_value inherited, own;
	const char *group = fill_find_inherited(db, object, value->name, &inherited);
	uint32_t node;

	if (!group)
		return false;
	if (value->protection == PLAN_SEAL) {
		CLEANUP(freep) char *key = xasprintf(KEY_GROUPS "%s/%s", group, value->name);

		return backup->options.same_secret(
			key, inherited.text, value->text, backup->options.site);
	}
	if (!db_node_find(flat, object->name, &node) || !db_node_own(flat, node, value->name, &own))
		return false;
	if (inherited.kind == DB_EXPRESSION)
		return db_node_evaluate(flat, node, inherited.text, &result, NULL) == 0 &&
		       text_eq(buf_cstr(&result), own.text);
	if (db_is_boolean(db, value->name, inherited.text) &&
		db_is_boolean(db, value->name, own.text))
		return attribute_truth(inherited.text) == attribute_truth(own.text);
	return text_eq(inherited.text, own.text);
}

/* True: the database has the node. */
static bool fill_node(struct backup *backup, const struct db *db, struct backup_object *object)
{
	CLEANUP(db_freep) struct db *flat = db_new(backup->bytes);
	uint32_t node = 0;
	bool exists = db_node_find(db, object->name, &node);
	bool lacks = exists && fill_groups(db, object, node);

	select_load(flat, object, true);
	for (size_t i = 0; i < object->n; i++) {
		struct backup_value *value = &object->values[i];
		struct db_value present;

		/* The state of that time would arm a node again that has been deployed since. */
		if (exists && (attribute_is_state(value->name) ||
				      db_node_value(db, node, value->name, &present)))
			value->keep = true;
		if (!value->keep)
			value->keep = fill_inherits(backup, db, flat, object, value);
		lacks |= !value->keep;
	}
	object->partial = exists && lacks;
	object->existing = exists && !lacks;
	backup->nodes.n_existing += object->existing;
	return exists;
}

/* ---- the preview ---- */

/*
 * backup_options.preview: reports what the plan would change, some hundred objects per call.
 */

struct comparison {
	const struct backup *backup;
	const struct db *db;
	const struct backup_object *object;
	bool node;
	uint32_t number;
	size_t prefix_len;
};

void backup_report(
	const struct backup *backup, const char *kind, const char *name, const char *text)
{
	if (backup->options.preview)
		backup->options.preview(kind, name, text, backup->options.arg);
}

static const char *preview_shown(const char *text, bool hidden)
{
	if (!text)
		return "(unset)";
	if (!*text)
		return "\"\"";
	return hidden ? "********" : text;
}

char *backup_describe_change(const char *name, const char *from, const char *to)
{
	const struct attribute *attribute = attribute_find(name);
	bool hidden = !attribute || attribute_hidden(attribute);

	/* a key without a value that is deleted is one that the database could not use */
	return xasprintf("%s: %s -> %s", name,
		from || to ? preview_shown(from, hidden) : "(invalid)", preview_shown(to, hidden));
}

/* Reports the attribute if its text in etcd would change. to NULL: it would be deleted. */
static void preview_value(const struct comparison *c, const char *name, const char *to)
{
	CLEANUP(buf_done) struct buf from = BUF_INIT(2 * ATTRIBUTE_VALUE_MAX);
	CLEANUP(freep) char *text = NULL;
	const char *old = NULL;
	struct db_value own;

	if (plan_own_value(c->db, c->node, c->number, name, &own) &&
		plan_raw_text(name, &own, &from) == 0)
		old = buf_cstr(&from);
	if (old && text_eq(old, to))
		return;
	text = backup_describe_change(name, old, to);
	backup_report(c->backup, c->node ? "node" : "group", c->object->name, text);
}

static void preview_on_key(
	const char *key, size_t len, int64_t revision UNUSED, bool usable, void *arg)
{
	const struct comparison *c = arg;
	const char *name = key + c->prefix_len;
	char shown[TEXT_PRINTABLE_MAX];

	if (strlen(key) != len || !backup_deletes(c->backup, c->object, c->node, name))
		return;
	preview_value(c, usable ? name : text_printable(name, strlen(name), shown), NULL);
}

static int backup_compare_numbers(const void *a, const void *b)
{
	const struct backup_number *number_a = a, *number_b = b;

	return (number_a->number > number_b->number) - (number_a->number < number_b->number);
}

/* The node that has this number in the backup; NULL: none. */
static struct backup_object *backup_number_owner(const struct backup *backup, int64_t number)
{
	const struct backup_number key = {.number = number};
	const struct backup_number *found = bsearch(
		&key, backup->numbers, backup->n_numbers, sizeof(key), backup_compare_numbers);

	return found ? &backup->nodes.at[found->node] : NULL;
}

bool backup_keeps_number(const struct backup *backup, const struct db *db,
	const struct backup_object *object, uint32_t node)
{
	struct db_value own;
	int64_t number;

	if (object->partial)
		return true;
	if (object->fresh < 0 || !db_node_own(db, node, BACKUP_INDEX, &own))
		return false;
	return !object->renumber ||
	       (num_i64(own.text, &number) == 0 && !backup_number_owner(backup, number));
}

static void preview_object(
	const struct backup *backup, const struct db *db, struct backup_object *object, bool node)
{
	CLEANUP(freep)
	char *prefix = xasprintf("%s%s/", node ? KEY_NODES : KEY_GROUPS, object->name);
	CLEANUP(freep) char *groups = backup_group_list(object);
	CLEANUP(freep) char *index = xasprintf("%" PRId64, object->index);
	struct comparison c = {backup, db, object, node, 0, strlen(prefix)};

	if (object->existing)
		return;
	if (!plan_find_object(db, node, object->name, &c.number)) {
		backup_report(backup, node ? "node" : "group", object->name, BACKUP_CREATED);
		return;
	}
	if (node)
		preview_value(&c, "groups", groups);
	else if (!object->dynamic && *db_group_noderange(db, c.number))
		preview_value(&c, "noderange", NULL);
	if (node && !backup_keeps_number(backup, db, object, c.number))
		preview_value(&c, BACKUP_INDEX, object->fresh < 0 ? index : "(a new number)");
	for (size_t i = 0; i < object->n; i++) {
		if (!object->values[i].keep)
			preview_value(&c, object->values[i].name, object->values[i].text);
	}
	db_each_key(db, prefix, preview_on_key, &c);
}

static bool backup_preview(struct backup *backup, const struct db *db)
{
	size_t groups = backup->groups.n, nodes = groups + backup->nodes.n;
	size_t all = nodes + backup->gone_nodes.n;

	for (size_t end = MIN(backup->at + BACKUP_SLICE, all); backup->at < end; backup->at++) {
		size_t i = backup->at;

		if (i < groups)
			preview_object(backup, db, &backup->groups.at[i], false);
		else if (i < nodes)
			preview_object(backup, db, &backup->nodes.at[i - groups], true);
		else
			backup_report(
				backup, "node", backup->gone_nodes.at[i - nodes], BACKUP_DELETED);
	}
	if (backup->at < all)
		return true;
	for (size_t i = 0; i < backup->gone_groups.n; i++)
		backup_report(backup, "group", backup->gone_groups.at[i], BACKUP_DELETED);
	return false;
}

/* ---- selecting ---- */

/*
 * backup_options.only: evaluates a noderange in the backup, and drops what is not to be restored. Groups and filters
 * of the noderange need a database, so the backup is loaded into one, some hundred objects per call.
 */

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

/* Steps of backup_check(). False: the step is complete. */
static bool backup_select(struct backup *backup, const struct db *db)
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
			"--only matches no node in the backup; nothing was written");
	bitset_foreach (node, &nodes) {
		select_node(backup, db,
			backup_find(&backup->nodes, db_node_name(backup->loaded, node)));
	}
	select_drop_others(&backup->groups);
	select_drop_others(&backup->nodes);
	return false;
}

/* ---- checks ---- */

/*
 * Checks a backup in itself and against the database, some hundred objects per call: first the
 * groups, then the nodes, the numbers, and the other objects in the database.
 *
 * The database may change between two calls, and afterwards. The plan therefore checks again; this
 * check exists to report problems before anything is written.
 */

int backup_check_mode(enum backup_mode mode, const struct db *db, struct err *err)
{
	CLEANUP(freep) uint32_t *groups = NULL;
	size_t nodes = db_node_count(db), n = db_groups_sorted(db, &groups), others = n;
	bool attributes = false;

	if (mode != BACKUP_INTO_EMPTY)
		return 0;
	for (size_t i = 0; i < n; i++) {
		if (!text_eq(db_group_name(db, groups[i]), DB_EVERYTHING))
			continue;
		others--;
		db_group_each(db, groups[i], backup_on_any_value, &attributes);
	}
	if (nodes == 0 && others == 0 && !attributes)
		return 0;
	return err_set(err, -EEXIST,
		"the collective already has %zu node%s and %zu group%s%s: --merge overwrites what "
		"is in the backup; --replace also deletes the rest",
		nodes, nodes == 1 ? "" : "s", others, others == 1 ? "" : "s",
		attributes && nodes + others == 0 ? ", and attributes of the group " DB_EVERYTHING
						  : "");
}

/* For an object that exists. One that does not has no manager to keep, and gets that of the backup. */
static void backup_keep_manager(const struct backup *backup, struct backup_object *object)
{
	for (size_t i = 0; i < object->n && backup->options.keep_managers; i++)
		object->values[i].keep |= text_eq(object->values[i].name, DB_MANAGER);
}

/* ---- groups ---- */

/* A group that gets a noderange must have no members. Nodes in the backup leave it before, so only
 * others are a problem. */
static void backup_check_members(struct backup *backup, const struct db *db,
	const struct backup_object *object, uint32_t group)
{
	const struct bitset *members = db_group_members(db, group);
	uint32_t node;

	if (backup->mode == BACKUP_REPLACE)
		return;
	bitset_foreach (node, members) {
		const char *name = db_node_name(db, node);

		if (backup_find(&backup->nodes, name))
			continue;
		backup_problem_at(backup, (struct backup_place){"group", object->name, "noderange"},
			"the backup gives it a noderange, but it currently has nodes "
			"that are not in the backup, such as %s",
			name);
		return;
	}
}

static void backup_check_group(struct backup *backup, const struct db *db, size_t i)
{
	struct backup_object *object = &backup->groups.at[i];
	struct err err = {""};
	uint32_t group;

	if (backup_look_up(backup, db, object, false))
		return;
	if (!db_group_find(db, object->name, &group))
		return;
	if (backup->mode == BACKUP_FILL) {
		object->existing = true;
		backup->groups.n_existing++;
		return;
	}
	backup_keep_manager(backup, object);
	if (plan_group_check(db, group, &err) < 0)
		backup_problem_at(
			backup, (struct backup_place){"group", object->name}, "%s", err.text);
	else if (object->dynamic)
		backup_check_members(backup, db, object, group);
}

/* ---- nodes ---- */

static int backup_check_join(
	const struct backup *backup, const struct db *db, const char *name, struct err *err)
{
	const struct backup_object *group = backup_find(&backup->groups, name);
	bool keeps = backup->mode != BACKUP_INTO_EMPTY && backup->mode != BACKUP_REPLACE;
	uint32_t number;

	if (group && group->existing)
		group = NULL;
	if (text_eq(name, DB_EVERYTHING) || (group && !group->dynamic))
		return 0;
	if (group)
		return err_set(err, -EINVAL,
			"cannot be added to group %s, whose nodes are determined by its noderange "
			"alone",
			name);
	if (keeps && db_group_find(db, name, &number))
		return plan_group_check_join(db, name, &number, err);
	return err_set(err, -EINVAL, "there is no group %s in the backup%s", name,
		keeps ? " or in the collective" : "");
}

/* Removes the groups that the node can't join, and those that it has joined already. */
static void backup_repair_groups(
	struct backup *backup, const struct db *db, struct backup_object *object)
{
	struct plan_names kept = {0};
	bool twice = plan_names_twice(&object->groups) != NULL;

	for (size_t i = 0; i < object->groups.n; i++) {
		const char *name = object->groups.at[i];
		struct err err = {""};
		size_t same = twice ? 0 : kept.n;

		while (same < kept.n && !text_eq(kept.at[same], name))
			same++;
		if (same < kept.n)
			backup_note(backup,
				"node %s: group %s is listed twice; using the first occurrence",
				object->name, name);
		else if (backup_check_join(backup, db, name, &err) < 0)
			backup_note(backup, "node %s: %s; the node is left out of that group",
				object->name, err.text);
		else
			plan_names_add(&kept, name);
	}
	plan_names_done(&object->groups);
	object->groups = kept;
}

static void backup_check_node(struct backup *backup, const struct db *db, size_t i)
{
	struct backup_object *object = &backup->nodes.at[i];
	const struct backup_place groups = {"node", object->name, "groups"};
	const char *twice;

	if (backup->verbatim)
		backup_repair_groups(backup, db, object);
	if (backup_look_up(backup, db, object, true))
		return;
	if (backup->mode == BACKUP_FILL && fill_node(backup, db, object))
		return;
	for (size_t j = 0; j < object->groups.n; j++) {
		struct err err = {""};

		if (backup_check_join(backup, db, object->groups.at[j], &err) < 0)
			backup_problem_at(backup, groups, "%s", err.text);
	}
	twice = plan_names_twice(&object->groups);
	if (twice)
		backup_problem_at(backup, groups, "group %s is listed twice", twice);
	if (object->index > 0)
		backup->numbers[backup->n_numbers++] =
			(struct backup_number){.number = object->index, .node = i};
}

/* ---- numbers ---- */

static void backup_check_numbers(struct backup *backup)
{
	const struct backup_number *numbers = backup->numbers;

	qsort(backup->numbers, backup->n_numbers, sizeof(*numbers), backup_compare_numbers);
	for (size_t i = 1; i < backup->n_numbers; i++) {
		struct backup_object *object = &backup->nodes.at[numbers[i].node];
		const char *other = backup->nodes.at[numbers[i - 1].node].name;

		if (numbers[i - 1].number != numbers[i].number)
			continue;
		object->renumber = backup->verbatim;
		if (backup->verbatim)
			backup_note(backup,
				"node %s: its " BACKUP_INDEX
				" %lld is also used by %s; assigning a new one",
				object->name, (long long)numbers[i].number, other);
		else
			backup_problem_at(backup,
				(struct backup_place){"node", object->name, BACKUP_INDEX},
				"its " BACKUP_INDEX " %lld is also used by %s",
				(long long)numbers[i].number, other);
	}
}

/* Checks a node of the database. */
static void backup_check_other(struct backup *backup, const struct db *db, uint32_t node)
{
	const char *name = db_node_name(db, node);
	struct backup_object *object = backup_find(&backup->nodes, name), *other = NULL;
	struct db_value value;
	int64_t number;

	if (object)
		backup_keep_manager(backup, object);
	if (!object && backup->mode == BACKUP_REPLACE) {
		plan_names_add(&backup->gone_nodes, name);
		return;
	}
	if (db_node_own(db, node, BACKUP_INDEX, &value) && num_i64(value.text, &number) == 0)
		other = backup_number_owner(backup, number);
	if (!other)
		return;
	/* a node that stays keeps its number, so the backup's node with that number needs another
	 * one */
	if (!object || object->existing || object->partial)
		other->renumber = true;
	else if (object->index == 0)
		object->renumber = true;
}

static void backup_give_numbers(struct backup *backup)
{
	for (size_t i = 0; i < backup->nodes.n; i++) {
		struct backup_object *object = &backup->nodes.at[i];

		if (!object->existing && !object->partial &&
			(object->index == 0 || object->renumber))
			object->fresh = (int64_t)backup->n_fresh++;
	}
}

static void backup_find_gone_groups(struct backup *backup, const struct db *db)
{
	CLEANUP(freep) uint32_t *groups = NULL;
	size_t n = db_groups_sorted(db, &groups);

	for (size_t i = 0; i < n && backup->mode == BACKUP_REPLACE; i++) {
		const char *name = db_group_name(db, groups[i]);

		if (!text_eq(name, DB_EVERYTHING) && !backup_find(&backup->groups, name))
			plan_names_add(&backup->gone_groups, name);
	}
}

static bool backup_check_others(struct backup *backup, const struct db *db)
{
	uint32_t node;

	if (backup->seen != db) {
		backup->seen = db;
		backup->at = 0;
		plan_names_done(&backup->gone_nodes);
	}
	for (unsigned i = 0; i < BACKUP_SLICE; i++) {
		if (!bitset_next(db_nodes(db), (uint32_t)backup->at, &node)) {
			backup_find_gone_groups(backup, db);
			backup_give_numbers(backup);
			return false;
		}
		backup_check_other(backup, db, node);
		backup->at = (size_t)node + 1;
	}
	return true;
}

/* ---- the deployment state ---- */

/* The groups come first, because the nodes inherit what is decided for them. */
static bool backup_check_state(struct backup *backup, const struct db *db)
{
	const size_t groups = backup->groups.n, all = groups + backup->nodes.n;

	/* A group is a slice of its own, because each of its nodes may need a preview. */
	if (backup->at < groups) {
		backup_decide_state(backup, db, &backup->groups.at[backup->at++], false, true);
		return true;
	}
	for (size_t end = MIN(backup->at + BACKUP_SLICE, all); backup->at < end; backup->at++)
		backup_decide_state(backup, db, &backup->nodes.at[backup->at - groups], true, true);
	return backup->at < all;
}

/* ---- the whole backup ---- */

static bool backup_check_some(struct backup *backup, const struct db *db,
	const struct backup_objects *objects,
	void (*check)(struct backup *backup, const struct db *db, size_t i))
{
	for (unsigned i = 0; i < BACKUP_SLICE && backup->at < objects->n; i++)
		check(backup, db, backup->at++);
	return backup->at < objects->n;
}

/* False: the phase is complete. */
static bool backup_check_phase(struct backup *backup, const struct db *db)
{
	switch (backup->phase) {
	case BACKUP_FILLING:
		backup_end_object(backup);
		free(TAKE(backup->name));
		backup->numbers = xcalloc(backup->nodes.n + 1, sizeof(*backup->numbers));
		break;
	case BACKUP_SELECTING:
		return backup->only && backup_select(backup, db);
	case BACKUP_GROUPS:
		return backup_check_some(backup, db, &backup->groups, backup_check_group);
	case BACKUP_NODES:
		return backup_check_some(backup, db, &backup->nodes, backup_check_node);
	case BACKUP_NUMBERS:
		backup_check_numbers(backup);
		break;
	case BACKUP_OTHERS:
		return backup_check_others(backup, db);
	case BACKUP_STATE:
		return !backup->n_problems && backup_check_state(backup, db);
	case BACKUP_PREVIEW:
		return backup->options.preview && !backup->n_problems && backup_preview(backup, db);
	case BACKUP_CHECKED:
		break;
	}
	return false;
}

bool backup_check(struct backup *backup, const struct db *db)
{
	if (backup->phase != BACKUP_CHECKED && !backup_check_phase(backup, db)) {
		backup->phase++;
		backup->at = 0;
	}
	return backup->phase != BACKUP_CHECKED;
}
