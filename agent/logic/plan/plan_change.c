/*
 * Checks the new values of attributes, and converts them to the form that etcd holds.
 *
 * A typed value is stored as it is. A literal value is stored with its braces doubled, so that it
 * is not read as an expression. In secrets and hashes braces have no meaning. Secrets are kept in
 * clear until the plan is freed, and wiped then.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "expression/expression.h"
#include "model/placeholders.h"
#include "plan/plan_private.h"

static void plan_value_free(struct plan_value *value)
{
	if (value->raw)
		mem_wipe(value->raw, value->len);
	free(value->raw);
	if (value->plain)
		mem_wipe(value->plain, value->plain_len);
	free(value->plain);
	free(value->name);
	free(value);
}

DEFINE_CLEANUP(struct plan_value *, plan_value_free)

void plan_request_done(struct plan_request *request)
{
	for (size_t i = 0; i < request->n; i++)
		plan_value_free(request->values[i]);
	free(request->values);
	free(request->name);
	secret_free(request->value);
	plan_names_done(&request->list);
}

static void plan_value_set_raw(struct plan_value *value, const char *text, size_t len)
{
	value->raw = xstrndup(text, len);
	value->len = len;
}

static void plan_value_set_plain(struct plan_value *value, const char *text, size_t len)
{
	value->plain = xstrndup(text, len);
	value->plain_len = len;
}

static int refuse_expression(const struct plan_value *value, struct err *err)
{
	return err_set(err, -EINVAL, "Attribute %s does not accept an expression%s", value->name,
		attribute_hidden(value->attribute) ? "" : " (write {{ and }} for literal braces)");
}

static int plan_value_set_literal(struct plan_value *value, const char *text, struct err *err)
{
	CLEANUP(buf_done) struct buf raw = BUF_INIT(2 * ATTRIBUTE_VALUE_MAX);
	int rc = attribute_check_value(value->attribute, value->name, text, err);

	if (rc < 0)
		return rc;
	rc = expression_escape(text, strlen(text), &raw);
	if (rc == 0 && raw.len > ATTRIBUTE_VALUE_MAX)
		rc = -EMSGSIZE;
	if (rc < 0)
		return err_set(err, -EINVAL,
			"Attribute %s: the value is too long (at most %zu bytes, braces count "
			"twice)",
			value->name, ATTRIBUTE_VALUE_MAX);
	plan_value_set_raw(value, buf_cstr(&raw), raw.len);
	plan_value_set_plain(value, text, strlen(text));
	return 0;
}

/* A typed value. must: it must be an expression. */
static int plan_value_set_typed(
	struct plan_value *value, const char *text, bool must, struct err *err)
{
	CLEANUP(buf_done) struct buf plain = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	size_t len = strlen(text);
	enum expression_kind kind;
	int rc = attribute_check_text(text, len, err);

	if (rc < 0)
		return err_wrap(err, rc, "Attribute %s", value->name);
	kind = expression_classify(text, len, err);
	if (kind == EXPRESSION_INVALID)
		return -EINVAL;
	/* the result of an expression can't be checked against the list of accepted values */
	if ((kind == EXPRESSION_FIELDS || must) &&
		(!value->attribute->expression || attribute_restricted(value->attribute)))
		return refuse_expression(value, err);
	if (kind == EXPRESSION_PLAIN) {
		rc = expression_unescape(text, len, &plain);
		if (rc < 0)
			return err_errno(err, rc, "Attribute %s", value->name);
		rc = attribute_check_value(value->attribute, value->name, buf_cstr(&plain), err);
		if (rc < 0)
			return rc;
		plan_value_set_plain(value, buf_cstr(&plain), plain.len);
	}
	plan_value_set_raw(value, text, len);
	return 0;
}

static bool has_only(const char *text, const char *accepted)
{
	return text[strspn(text, accepted)] == '\0';
}

/* True: PLAN_HASHED accepts it. It has a form of crypt(5) that is still secure, such as "$6$salt$86 characters", or
 * GRUB's form of PBKDF2. */
static bool plan_is_hash(const char *text)
{
	static const char alphabet[] =
		"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz$=";
	static const struct {
		const char *prefix;
		size_t digest;
	} forms[] = {{"$6$", 86}, {"$5$", 43}, {"$7$", 43}, {"$y$", 43}, {"$gy$", 43}, {"$2a$", 53},
		{"$2b$", 53}, {"$2y$", 53}};
	const char *rest = text_after(text, "grub.pbkdf2.sha512.");

	if (rest)
		return strlen(rest) > 32 && has_only(rest, "0123456789ABCDEFabcdef.");
	for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
		rest = text_after(text, forms[i].prefix);
		if (rest)
			return strlen(rest) > forms[i].digest && strlen(text) <= 256 &&
			       has_only(text, alphabet);
	}
	return false;
}

static int plan_value_set_hash(
	struct plan_value *value, enum plan_how how, const char *text, struct err *err)
{
	int rc = attribute_check_value(value->attribute, value->name, text, err);

	if (rc < 0)
		return rc;
	if (how == PLAN_HASHED && *text && !plan_is_hash(text))
		return err_set(err, -EINVAL,
			"Attribute %s: the value is not a hash ($6$..., $5$... or $y$... of "
			"crypt(5), or grub.pbkdf2.sha512....)",
			value->name);
	plan_value_set_raw(value, text, strlen(text));
	/* an empty value is stored as it is: there is nothing to hash */
	value->protection = how == PLAN_HASHED || !*text ? PLAN_CLEAR_TEXT : PLAN_HASH;
	return 0;
}

static int plan_value_set_secret(struct plan_value *value, const char *text, struct err *err)
{
	int rc = attribute_check_value(value->attribute, value->name, text, err);

	if (rc < 0)
		return rc;
	plan_value_set_raw(value, text, strlen(text));
	value->protection = PLAN_SEAL;
	return 0;
}

static int plan_value_fill(
	struct plan_value *value, enum plan_how how, const char *text, struct err *err)
{
	const struct attribute *attribute = value->attribute;
	bool hidden = attribute_hidden(attribute);

	if (text_eq(value->name, DB_CANDIDATES) && strstr(text, MIRROR_UNSERVED))
		return err_set(err, -EINVAL,
			"Attribute %s: a value with '%s' is what confluent shows in the place of "
			"the candidates; leave it out, or name members",
			value->name, MIRROR_UNSERVED);
	if (how == PLAN_HASHED && attribute->kind != ATTRIBUTE_HASH)
		return err_set(err, -EINVAL, "Attribute %s does not accept a hash", value->name);
	if (how == PLAN_PREPEND || how == PLAN_REMOVE || how == PLAN_LIST)
		return err_set(err, -EINVAL,
			"Attribute %s is not a list (only groups and nodes are)", value->name);
	if (how == PLAN_EXPRESSION && (hidden || attribute->kind == ATTRIBUTE_BOOLEAN))
		return refuse_expression(value, err);
	if (attribute->kind == ATTRIBUTE_SECRET)
		return plan_value_set_secret(value, text, err);
	if (attribute->kind == ATTRIBUTE_HASH)
		return plan_value_set_hash(value, how, text, err);
	if (attribute->kind == ATTRIBUTE_BOOLEAN) {
		const char *word = attribute_truth(text) ? "true" : "false";

		if (how == PLAN_TYPED &&
			expression_classify(text, strlen(text), err) != EXPRESSION_PLAIN)
			return refuse_expression(value, err);
		plan_value_set_raw(value, word, strlen(word));
		plan_value_set_plain(value, word, strlen(word));
		return 0;
	}
	if (attribute->kind == ATTRIBUTE_NODERANGE) {
		if (text_starts(text, "#"))
			return err_set(err, -EINVAL, "a noderange cannot begin with '#'");
		plan_value_set_raw(value, text, strlen(text));
		return attribute_check_value(attribute, value->name, text, err);
	}
	if (how == PLAN_VALUE || how == PLAN_UNSET)
		return plan_value_set_literal(value, text, err);
	return plan_value_set_typed(value, text, how == PLAN_EXPRESSION, err);
}

static int plan_value_fill_of_confluent(
	struct plan_value *value, enum plan_how how, const char *text, struct err *err)
{
	const struct attribute *row = value->attribute;
	struct attribute unrestricted = *row;
	int rc;

	if (how == PLAN_HASHED && row->kind == ATTRIBUTE_HASH && attribute_is_hash(text)) {
		plan_value_set_raw(value, text, strlen(text));
		return 0;
	}
	unrestricted.values = ATTRIBUTE_ANY;
	value->attribute = &unrestricted;
	rc = plan_value_fill(value, how, text, err);
	value->attribute = row;
	return rc;
}

/* The index of the value with this name, or the one at which it must be inserted. */
static size_t plan_request_find_value(
	const struct plan_request *request, const char *name, bool *ret_there)
{
	size_t low = 0, high = request->n;

	*ret_there = false;
	while (low < high) {
		size_t middle = low + (high - low) / 2;
		int order = strcmp(name, request->values[middle]->name);

		if (order == 0) {
			*ret_there = true;
			return middle;
		}
		if (order < 0)
			high = middle;
		else
			low = middle + 1;
	}
	return low;
}

/* A pattern may match an attribute that no confluent lists any more. */
static const struct attribute *plan_request_row(
	const struct plan_request *request, const char *name)
{
	const struct attribute *row = request->attribute;

	if (!row)
		row = catalog_find(request->catalog, name);
	return row ? row : attribute_find(name);
}

int plan_request_value(struct plan_request *request, const char *name,
	const struct plan_value **ret, struct err *err)
{
	CLEANUP(plan_value_freep) struct plan_value *value = NULL;
	bool there;
	size_t at = plan_request_find_value(request, name, &there);
	int rc;

	if (there) {
		*ret = request->values[at];
		return 0;
	}
	value = xcalloc(1, sizeof(*value));
	value->name = xstrdup(name);
	value->attribute = plan_request_row(request, name);
	value->clear = request->how == PLAN_CLEAR;
	if (!value->clear) {
		if (!value->attribute)
			return err_set(err, -EINVAL, "%s attribute is invalid", name);
		if (request->of_confluent)
			rc = plan_value_fill_of_confluent(value, request->how, request->value, err);
		else
			rc = plan_value_fill(value, request->how, request->value, err);
		if (rc < 0)
			return rc;
	}
	request->values = xgrow(request->values, request->n, sizeof(struct plan_value *));
	memmove(request->values + at + 1, request->values + at,
		(request->n - at) * sizeof(struct plan_value *));
	request->n++;
	*ret = value;
	request->values[at] = TAKE(value);
	return 0;
}

bool plan_value_same(const struct plan *plan, const char *key, const struct plan_value *value,
	const struct db_value *own)
{
	if (value->protection == PLAN_SEAL && plan->same_secret)
		return plan->same_secret(key, own, value->raw, value->len, plan->same_secret_arg);
	if (own->kind == DB_PLAIN)
		return value->plain && value->plain_len == own->len &&
		       memcmp(value->plain, own->text, own->len) == 0;
	if (own->kind == DB_UNSET || value->plain || value->protection != PLAN_CLEAR_TEXT)
		return false;
	return value->len == own->len && memcmp(value->raw, own->text, own->len) == 0;
}

static int refuse_unknown_name(const char *name, bool clear, const char *node, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX], hint[ATTRIBUTE_HINT_MAX];

	text_printable(name, strlen(name), shown);
	attribute_hint(name, hint);
	if (!node)
		return err_set(err, -EINVAL, "%s attribute is invalid%s", shown, hint);
	if (clear)
		return err_set(err, -EINVAL,
			"No attribute matches '%s' (try wildcard if trying to clear a group)%s",
			shown, hint);
	return err_set(err, -EINVAL, "%s attribute on node %s is invalid%s", shown, node, hint);
}

static bool plan_change_is_pattern(const char *name)
{
	static const char accepted[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ"
				       "abcdefghijklmnopqrstuvwxyz-_.*";

	return strchr(name, '*') && strlen(name) <= ATTRIBUTE_NAME_MAX && has_only(name, accepted);
}

static int plan_change_list_of_groups(struct plan_request *request, struct err *err)
{
	const char *twice;

	if (request->how == PLAN_EXPRESSION || request->how == PLAN_HASHED)
		return err_set(err, -EINVAL, "Attribute groups does not accept an expression");
	plan_names_split(&request->list, request->value);
	if (request->list.n > PLAN_LIST_MAX)
		return err_set(err, -EINVAL, "%zu groups in one list, at most %d are accepted",
			request->list.n, PLAN_LIST_MAX);
	twice = plan_names_twice(&request->list);
	if (twice)
		return err_set(err, -EINVAL, "Group %s has been specified multiple times", twice);
	return 0;
}

int plan_request_init(struct plan_request *ret, const struct plan_change *change,
	const struct attribute *attribute, bool clearing_any, const char *first, bool patterns,
	struct err *err)
{
	const char *name = attribute_unalias(change->name);
	bool clear = change->how == PLAN_CLEAR;
	const struct plan_value *value;
	const char *given = change->value ? change->value : "";
	size_t len = strlen(given);

	ret->how = change->how;
	ret->of_confluent = change->of_confluent;
	ret->name = xstrdup(name);
	/* ignore blanks and line ends around the name */
	if (text_eq(name, "collective.manager"))
		given = text_trim(given, &len);
	ret->value = xstrndup(given, len);
	if (patterns && plan_change_is_pattern(name))
		return 0;
	ret->attribute = attribute;
	if (clear && clearing_any && (!ret->attribute || !ret->attribute->on_group)) {
		ret->attribute = NULL;
		return 0;
	}
	if (!attribute_name_valid(name)) {
		char shown[TEXT_PRINTABLE_MAX];

		return first && patterns
			       ? err_set(err, -EINVAL, "Syntax error in attribute name: \"%s\"%s",
					 text_printable(name, strlen(name), shown),
					 strlen(name) > ATTRIBUTE_NAME_MAX ? " (name too long)"
									   : "")
			       : refuse_unknown_name(name, clear, first, err);
	}
	if (!clear && ret->attribute && attribute_hidden(ret->attribute)) {
		CLEANUP(freep) char *meant = attribute_hidden_meant(name);

		if (meant)
			return err_set(err, -EINVAL, "%s would not be stored as a secret: write %s",
				name, meant);
		/* only typed ones: a backup of an old release may have it as an ordinary
		 * attribute */
		if (change->how == PLAN_TYPED && text_eq(name, "custom.nodesecret"))
			return err_set(err, -EINVAL,
				"%s needs a name after it, such as custom.nodesecret.bmc", name);
	}
	if (!ret->attribute || !(first ? ret->attribute->on_node : ret->attribute->on_group))
		return refuse_unknown_name(name, clear, first, err);
	/* nobody types a literal value: confluent locks a node in the change that completes its deployment */
	if (text_eq(name, "deployment.lock") && first && change->how != PLAN_VALUE &&
		!change->of_confluent)
		return err_set(err, -EINVAL,
			"Deployment lock must be manipulated by {node}/deployment/lock api");
	if (ret->attribute->kind == ATTRIBUTE_INTEGER)
		return err_set(err, -EINVAL,
			"%s is assigned when a node is created, and can't be changed", name);
	if (ret->attribute->kind == ATTRIBUTE_LIST)
		return first ? plan_change_list_of_groups(ret, err) : 0;
	return plan_request_value(ret, name, &value, err);
}

void plan_request_init_value(struct plan_request *ret, const char *name, const char *value)
{
	*ret = (struct plan_request){.how = PLAN_VALUE,
		.name = xstrdup(name),
		.value = xstrdup(value),
		.attribute = attribute_find(name)};
}

bool plan_request_has_value(const struct plan_request *request)
{
	return request->attribute && request->attribute->kind != ATTRIBUTE_LIST &&
	       request->attribute->kind != ATTRIBUTE_NODERANGE;
}

int plan_put_values(struct plan *plan, const char *folder, const char *object, struct unit *unit,
	struct err *err)
{
	for (size_t i = 0; i < plan->n_requests; i++) {
		struct plan_request *request = &plan->requests[i];
		const struct plan_value *value;
		int rc;

		if (!plan_request_has_value(request))
			continue;
		rc = plan_request_value(request, request->name, &value, err);
		if (rc < 0)
			return rc;
		if (!value->clear)
			unit_put_value(unit, unit_key(unit, folder, object, value->name), value);
	}
	return WORK_UNIT;
}
