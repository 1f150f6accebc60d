/*
 * Fills a backup. Each value is checked as if a command had set it, and converted to the form that
 * etcd holds.
 */
#include "config.h"
#include "plan/backup.h"

#include <errno.h>
#include <stdarg.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/num.h"
#include "base/text.h"
#include "expression/expression.h"
#include "model/db.h"
#include "noderange/noderange_progress.h"
#include "plan/backup_private.h"

#define INDEX	  "id.index"
#define INDEX_MAX INT64_C(1000000000000)

struct backup *backup_new(enum backup_mode mode)
{
	struct backup *backup = xcalloc(1, sizeof(*backup));

	backup->mode = mode;
	return backup;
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

void backup_object_done(struct backup_object *object)
{
	for (size_t i = 0; i < object->n; i++)
		backup_value_done(&object->values[i]);
	free(object->values);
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
	for (size_t i = 0; i < MIN(backup->n_problems, (size_t)BACKUP_PROBLEMS_MAX); i++)
		free(backup->problems[i]);
	plan_names_done(&backup->gone_nodes);
	plan_names_done(&backup->gone_groups);
	plan_names_done(&backup->differences);
	plan_names_done(&backup->notes);
	db_free(backup->loaded);
	noderange_progress_free(backup->progress);
	free(backup->only);
	free(backup->numbers);
	free(backup->about);
	free(backup);
}

/* ---- problems ---- */

void backup_add_problem(struct backup *backup, char *text)
{
	if (backup->n_problems < BACKUP_PROBLEMS_MAX)
		backup->problems[backup->n_problems] = text;
	else
		free(text);
	backup->n_problems++;
}

void backup_problem(struct backup *backup, const char *fmt, ...)
{
	CLEANUP(freep) char *text = NULL;
	va_list ap;

	va_start(ap, fmt);
	text = xvasprintf(fmt, ap);
	va_end(ap);
	backup_add_problem(
		backup, backup->about ? xasprintf("%s: %s", backup->about, text) : TAKE(text));
}

void backup_blame(struct backup *backup, bool node, const char *name, const char *fmt, ...)
{
	CLEANUP(freep) char *text = NULL;
	va_list ap;

	va_start(ap, fmt);
	text = xvasprintf(fmt, ap);
	va_end(ap);
	backup_add_problem(backup, xasprintf("%s %s: %s", node ? "node" : "group", name, text));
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

void backup_each_problem(
	const struct backup *backup, void (*fn)(const char *text, void *arg), void *arg)
{
	for (size_t i = 0; i < MIN(backup->n_problems, (size_t)BACKUP_PROBLEMS_MAX); i++)
		fn(backup->problems[i], arg);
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

void backup_end_object(struct backup *backup)
{
	struct backup_object *object = TAKE(backup->present);

	if (!object)
		return;
	if (object->n > 1)
		qsort(object->values, object->n, sizeof(*object->values), backup_compare_values);
	backup_drop_respelled(object);
	for (size_t i = 1; i < object->n; i++) {
		if (text_eq(object->values[i - 1].name, object->values[i].name))
			backup_problem(backup, "%s appears twice", object->values[i].name);
	}
	if (object->dynamic && object->n > 1)
		backup_problem(backup,
			"a group with a noderange has no other attributes (it has %s)",
			object->values[text_eq(object->values[0].name, "noderange")].name);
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
			"here the backup is larger than the %d GiB that etcd can hold",
			(int)(BACKUP_BYTES_MAX >> 30));
	return false;
}

static bool backup_begin(
	struct backup *backup, struct backup_objects *objects, const char *kind, const char *name)
{
	const char *last = objects->n ? objects->at[objects->n - 1].name : "";
	char shown[TEXT_PRINTABLE_MAX];
	struct err err = {""};

	backup_end_object(backup);
	free(backup->about);
	backup->about = xasprintf("%s %s", kind, text_printable(name, strlen(name), shown));
	backup->of_node = objects == &backup->nodes;
	if (name_object_check(name, kind, &err) < 0) {
		free(TAKE(backup->about));
		backup_problem(backup, "%s", err.text);
		return false;
	}
	if (strcmp(name, last) <= 0) {
		backup_problem(backup,
			text_eq(name, last)
				? "it appears twice"
				: "it comes after %s, but names must be sorted bytewise",
			last);
		return false;
	}
	if (!backup_grow(backup, strlen(name)))
		return false;
	backup->list_len = 0;
	if (objects->n == objects->cap) {
		objects->cap = objects->cap ? 2 * objects->cap : 64;
		objects->at = xrealloc(objects->at, objects->cap, sizeof(*objects->at));
	}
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

/* ---- values ---- */

static void backup_keep(struct backup *backup, const struct attribute *attribute, const char *name,
	const char *text, size_t len, enum plan_protection protection)
{
	struct backup_object *object = backup->present;

	if (!backup_grow(backup, len))
		return;
	if (object->n == object->cap) {
		object->cap = object->cap ? 2 * object->cap : 8;
		object->values = xrealloc(object->values, object->cap, sizeof(*object->values));
	}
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
		backup_note(backup, "%s: its %s is not valid, and it gets a new one", backup->about,
			INDEX);
	else
		backup_problem(
			backup, "%s is not a number from 1 to %lld", INDEX, (long long)INDEX_MAX);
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
	backup_note(backup, "%s: %s is invalid, and is restored as it was", backup->about, name);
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
		&request, &change, false, backup->of_node ? "" : NULL, false, err);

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
				"all nodes are members of this group, it has no noderange");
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
	attribute = attribute_name_valid(name) ? attribute_find(name) : NULL;
	text_printable(name, strlen(name), shown);
	if (!attribute)
		backup_problem(backup, "there is no attribute %s", shown);
	else if (backup->of_node ? !attribute->on_node || attribute->kind == ATTRIBUTE_NODERANGE
				 : !attribute->on_group || attribute->kind == ATTRIBUTE_INTEGER)
		backup_problem(backup, "a %s has no attribute %s",
			backup->of_node ? "node" : "group", shown);
	else if (strlen(text) != len)
		backup_problem(backup, "%s has a NUL in its value", shown);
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

bool backup_deletes(const struct backup *backup, const struct backup_object *object, bool node,
	const char *name)
{
	if (backup_find_value(object, name) || text_eq(name, node ? "groups" : "noderange") ||
		(node && text_eq(name, INDEX)))
		return false;
	if (backup->options.keep_state && attribute_is_state(name))
		return false;
	return !backup->options.config || attribute_is_config(name);
}

char *backup_group_list(const struct backup_object *object)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(2 * ATTRIBUTE_VALUE_MAX);
	size_t n = object->groups.n;

	if (n > 0 && text_eq(object->groups.at[n - 1], DB_EVERYTHING))
		n--;
	/* backup_join() has limited the length */
	for (size_t i = 0; i < n; i++)
		(void)!buf_printf(&text, "%s%s", i ? "," : "", object->groups.at[i]);
	return xstrdup(buf_cstr(&text));
}

size_t backup_notes(const struct backup *backup, const char *const **ret)
{
	*ret = (const char *const *)backup->notes.at;
	return backup->notes.n;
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
