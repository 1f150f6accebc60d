/*
 * Translates the JSON parameters of a request into the changes of a plan (plan/plan.h).
 *
 *     "text"               as typed by a user    {"value":"text"}        taken literally
 *     null                 clear                 {"expression":"text"}   an expression
 *     ["a","b"]            replace a list        {"prepend":"a,b"}, {"remove":"a,b"}
 *                                                {"hashvalue":"$6$…"}    a hash made elsewhere
 *
 * Confluent's own writes have more forms: true and false, also as a value; a whole number or null as a value; a hash with a
 * "grubhashvalue" beside it; and {} for an emptied hash.
 *
 * Anything else is refused with the name of the parameter, also a value that another confluent has encrypted.
 */
#include "config.h"
#include "api/resource_request.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "expression/attribute.h"
#include "trust/hashed.h"

void resource_changes_done(struct resource_changes *changes)
{
	for (size_t i = 0; i < changes->n_pool; i++)
		secret_free(changes->pool[i]);
	free(changes->pool);
	free(changes->at);
	*changes = (struct resource_changes){0};
}

static int change_parse_list(
	const json *list, struct resource_changes *ret, struct plan_change *change, struct err *err)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT((size_t)4 << 20);
	const json *it;

	json_foreach (it, list) {
		const char *entry = json_text(it);

		if (!entry || !*entry || strchr(entry, ',') ||
			buf_printf(&text, "%s%s", text.len ? "," : "", entry) < 0)
			return err_set(err, -EINVAL, "Bad Request - %s must be a list of names",
				change->name);
	}
	change->how = PLAN_LIST;
	change->value = ret->pool[ret->n_pool++] = xstrdup(buf_cstr(&text));
	return 0;
}

static bool change_is_of_kind(const struct plan_change *change, enum attribute_kind kind)
{
	const struct attribute *row = attribute_find(change->name);

	return row && row->kind == kind;
}

/* The hash that the database keeps of those that confluent sends; NULL: the object is something else. */
static const char *change_hash(const json *object, const struct plan_change *change)
{
	const char *hash = json_text(json_get(object, "hashvalue"));
	const char *grub = json_text(json_get(object, "grubhashvalue"));

	if (!change_is_of_kind(change, ATTRIBUTE_HASH) ||
		json_count(object) != (size_t)(hash != NULL) + (grub != NULL))
		return NULL;
	if (!hash && !grub)
		return "";
	return grub && hashed_for_grub(change->name) ? grub : hash;
}

/* False: the member is not a whole number, a boolean or null. Like an empty value, null overrides that of a group. */
static bool change_parse_scalar(const json *object, const char *name, struct resource_changes *ret,
	struct plan_change *change)
{
	int64_t number;
	bool truth;

	if (json_get(object, name) && json_is_null(json_get(object, name)))
		change->value = "";
	else if (json_bool(object, name, &truth, NULL) == 0)
		change->value = truth ? "true" : "false";
	else if (!json_text(json_get(object, name)) && json_i64(object, name, &number, NULL) == 0)
		change->value = ret->pool[ret->n_pool++] = xasprintf("%" PRId64, number);
	else
		return false;
	change->how = PLAN_VALUE;
	return true;
}

static int change_parse_object(const json *object, struct resource_changes *ret,
	struct plan_change *change, struct err *err)
{
	static const struct {
		const char *name;
		enum plan_how how;
	} forms[] = {
		{"value", PLAN_VALUE},
		{"expression", PLAN_EXPRESSION},
		{"prepend", PLAN_PREPEND},
		{"remove", PLAN_REMOVE},
		{"hashvalue", PLAN_HASHED},
	};
	const json *member = json_first(object);
	const char *hash = change_hash(object, change);

	if (hash) {
		change->how = PLAN_HASHED;
		change->value = hash;
		return 0;
	}
	if (json_count(object) != 1)
		return err_set(err, -EINVAL,
			"Bad Request - %s: expected an object with one member, such as "
			"{\"value\":\"text\"}",
			change->name);
	if (change_parse_scalar(object, "value", ret, change))
		return 0;
	for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
		if (!text_eq(json_name(member), forms[i].name))
			continue;
		if (!json_text(member))
			break;
		change->how = forms[i].how;
		change->value = json_text(member);
		return 0;
	}
	if (text_eq(json_name(member), "cryptvalue"))
		return err_set(err, -EINVAL,
			"Bad Request - %s: a value that was encrypted elsewhere can't be used here",
			change->name);
	return err_set(err, -EINVAL,
		"Bad Request - %s: expected a string as value, expression, prepend, remove or "
		"hashvalue",
		change->name);
}

static int change_parse(const json *parameters, const json *member, struct resource_changes *ret,
	struct plan_change *change, struct err *err)
{
	if (json_text(member)) {
		change->how = PLAN_TYPED;
		change->value = json_text(member);
		return 0;
	}
	if (json_is_object(member))
		return change_parse_object(member, ret, change, err);
	if (json_is_array(member))
		return change_parse_list(member, ret, change, err);
	if (json_is_null(member)) {
		change->how = PLAN_CLEAR;
		change->value = "";
		return 0;
	}
	if (change_is_of_kind(change, ATTRIBUTE_BOOLEAN) &&
		change_parse_scalar(parameters, change->name, ret, change))
		return 0;
	return err_set(err, -EINVAL, "Bad Request - %s: expected a string, found %s", change->name,
		json_type_name(member));
}

int resource_changes_parse(const json *parameters, struct resource_changes *ret, struct err *err)
{
	size_t n = json_count(parameters) - (json_get(parameters, "name") ? 1 : 0);
	const json *it;
	int rc;

	*ret = (struct resource_changes){0};
	if (n > PLAN_CHANGES_MAX)
		return err_set(err, -EINVAL,
			"Bad Request - %zu attributes in one request, at most %d are allowed: set "
			"the rest with another command",
			n, PLAN_CHANGES_MAX);
	ret->at = xcalloc(n + 1, sizeof(*ret->at));
	ret->pool = xcalloc(n + 1, sizeof(*ret->pool));
	json_foreach (it, parameters) {
		struct plan_change *change = &ret->at[ret->n];

		if (text_eq(json_name(it), "name"))
			continue;
		change->name = json_name(it);
		rc = change_parse(parameters, it, ret, change, err);
		if (rc < 0) {
			resource_changes_done(ret);
			return rc;
		}
		ret->n++;
	}
	return 0;
}
