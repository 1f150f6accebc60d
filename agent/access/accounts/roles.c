/*
 * The rules stay in libyaml's documents and are searched there, so aliases are never expanded.
 */
#include "config.h"
#include "accounts/roles.h"

#include <errno.h>
#include <string.h>

#include <yaml.h>

#include "base/mem.h"
#include "base/text.h"

#define ALLOWED "allowedbyrole"
#define DENIED	"deniedbyrole"
/* The accounts of BMCs. The built-in rules deny Operator their paths, and no others. */
#define BMC_USERS "/configuration/management_controller/users/"
#define OPERATOR  "Operator"
/* A pattern that begins otherwise matches no path. */
#define PATTERN_STARTS "/*?["
/* Merge keys within merge keys. The limit also ends a cycle. */
#define MERGES_MAX 4
/* So many keys and patterns are checked for mistakes. Aliases can multiply them without bound. */
#define CHECKED_MAX 5000
/* So many pairs of patterns are compared. */
#define COMPARED_MAX 20000

static const char builtin[] =
	"allowedbyrole:\n"
	" Operator:\n"
	"  retrieve: ['*']\n"
	"  create: [/nodes/, /noderange/, /node*/attributes/expression, /node*/configuration/*,\n"
	"    /node*/inventory/firmware/updates/*, /node*/media/uploads/,\n"
	"    /node*/support/servicedata*, /nodes/*/console/session*, /nodes/*/shell/sessions*]\n"
	"  update: [/discovery/*, /networking/macs/rescan, /node*/attributes/*,\n"
	"    /node*/boot/nextdevice, /node*/configuration/*, /node*/identify, /node*/media/*tach,\n"
	"    /node*/power/reseat, /node*/power/state]\n"
	"  start: [/nodes/*/console/session*, /nodes/*/shell/sessions*, /sessions/current/async]\n"
	"  delete: [/discovery/*, /node*]\n"
	" Monitor:\n"
	"  retrieve: [/, /nodes/, /noderange/*/nodes/, /node*/attributes/all,\n"
	"    /node*/attributes/current, /node*/description, /node*/health/hardware,\n"
	"    /node*/power/state, /node*/sensors/*]\n"
	"  start: [/sessions/current/async]\n"
	"deniedbyrole:\n"
	" Operator:\n"
	"  update: [/node*" BMC_USERS "*]\n";

struct roles {
	yaml_document_t site, builtin;
};

/* ---- patterns ---- */

/* Returns the code of the character at *s, and moves *s past it. Paths and patterns are valid UTF-8. */
static uint32_t next_char(const char **s)
{
	uint32_t code;

	*s += text_next_char(*s, strnlen(*s, 3) + 1, &code);
	return code;
}

/* Matches one character against the element at *pattern, which is no '*', and moves *pattern past that. */
static bool match_one(const char **pattern, uint32_t c)
{
	const char *p = *pattern + 1, *end = NULL;
	bool negated = *p == '!', found = false;

	if (**pattern == '[' && p[negated])
		end = strchr(p + negated + 1, ']');
	if (!end) {
		uint32_t literal = next_char(pattern);

		return literal == '?' || literal == c;
	}
	for (p += negated; p < end;) {
		uint32_t first = next_char(&p), last = first;

		if (*p == '-' && p + 1 < end) {
			p++;
			last = next_char(&p);
		}
		found |= first <= c && c <= last;
	}
	*pattern = end + 1;
	return found != negated;
}

bool roles_match(const char *pattern, const char *path)
{
	const char *after_star = NULL, *retry = NULL;

	while (*path) {
		if (*pattern == '*') {
			after_star = ++pattern;
			retry = path;
		} else if (!*pattern || !match_one(&pattern, next_char(&path))) {
			if (!after_star)
				return false;
			next_char(&retry);
			pattern = after_star;
			path = retry;
		}
	}
	return !pattern[strspn(pattern, "*")];
}

/* ---- documents ---- */

static const char *node_text(const yaml_node_t *node)
{
	return node->type == YAML_SCALAR_NODE ? (const char *)node->data.scalar.value : NULL;
}

static bool node_is_null(const yaml_node_t *node)
{
	const char *text = node_text(node);

	return text && node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
	       (!*text || text_eq(text, "~") || !strcasecmp(text, "null"));
}

/* As Python reads a mapping: the last of equal keys counts, and then what the key << merges into it. */
static yaml_node_t *node_get(
	yaml_document_t *doc, const yaml_node_t *map, const char *key, unsigned depth)
{
	yaml_node_t *found = NULL, *merged = NULL;

	if (!map || map->type != YAML_MAPPING_NODE || depth > MERGES_MAX)
		return NULL;
	for (const yaml_node_pair_t *pair = map->data.mapping.pairs.start;
		pair < map->data.mapping.pairs.top; pair++) {
		const char *name = node_text(yaml_document_get_node(doc, pair->key));

		if (text_eq(name, key))
			found = yaml_document_get_node(doc, pair->value);
		else if (text_eq(name, "<<"))
			merged = yaml_document_get_node(doc, pair->value);
	}
	if (found || !merged)
		return found;
	if (merged->type != YAML_SEQUENCE_NODE)
		return node_get(doc, merged, key, depth + 1);
	for (const yaml_node_item_t *item = merged->data.sequence.items.start;
		!found && item < merged->data.sequence.items.top; item++)
		found = node_get(doc, yaml_document_get_node(doc, *item), key, depth + 1);
	return found;
}

static yaml_node_t *document_section(yaml_document_t *doc, const char *name)
{
	return node_get(doc, yaml_document_get_root_node(doc), name, 0);
}

/* *doc can be deleted also after an error. */
static int document_load(yaml_document_t *doc, const char *text, size_t len, struct err *err)
{
	yaml_document_t second = {0};
	yaml_parser_t parser;
	int rc = 0;

	if (!yaml_parser_initialize(&parser))
		abort();
	yaml_parser_set_input_string(&parser, (const unsigned char *)text, len);
	if (!yaml_parser_load(&parser, doc) || !yaml_parser_load(&parser, &second))
		rc = err_set(err, -EINVAL, "line %zu: %s", parser.problem_mark.line + 1,
			parser.problem ? parser.problem : "invalid YAML");
	else if (yaml_document_get_root_node(&second))
		rc = err_set(err, -EINVAL, "line %zu: unexpected second document",
			second.start_mark.line + 1);
	yaml_document_delete(&second);
	yaml_parser_delete(&parser);
	return rc;
}

static int check_mapping(const yaml_node_t *node, const char *of, struct err *err)
{
	if (!node || node->type == YAML_MAPPING_NODE || node_is_null(node))
		return 0;
	return err_set(
		err, -EINVAL, "line %zu: expected a mapping of %s", node->start_mark.line + 1, of);
}

int roles_parse(struct roles **ret, const char *text, size_t len, struct err *err)
{
	struct roles *roles = xcalloc(1, sizeof(*roles));
	yaml_document_t *site = &roles->site;
	int rc = document_load(&roles->builtin, builtin, strlen(builtin), err);

	if (rc == 0)
		rc = document_load(site, text, len, err);
	if (rc == 0)
		rc = check_mapping(yaml_document_get_root_node(site), ALLOWED " and " DENIED, err);
	if (rc == 0)
		rc = check_mapping(document_section(site, ALLOWED), "roles", err);
	if (rc == 0)
		rc = check_mapping(document_section(site, DENIED), "roles", err);
	if (rc == 0)
		*ret = roles;
	else
		roles_free(roles);
	return rc;
}

void roles_free(struct roles *roles)
{
	if (!roles)
		return;
	yaml_document_delete(&roles->site);
	yaml_document_delete(&roles->builtin);
	free(roles);
}

/* ---- searching ---- */

struct search {
	yaml_document_t *doc;
	const char *path;
	const char *naming; /* only patterns that contain this text count */
	bool denies;
};

static bool search_pattern(const struct search *s, const char *pattern)
{
	/* A denial counts even if it lacks its first slash. */
	if (s->denies && *s->path == '/' && !strspn(pattern, PATTERN_STARTS))
		return *pattern && roles_match(pattern, s->path + 1);
	return strstr(pattern, s->naming) && roles_match(pattern, s->path);
}

/* True: the list of an operation has a pattern for the path. A malformed list allows nothing, and denies everything. */
static bool search_list(const struct search *s, const yaml_node_t *list)
{
	if (list->type == YAML_MAPPING_NODE || node_is_null(list))
		return s->denies;
	if (list->type == YAML_SCALAR_NODE) {
		/* Confluent takes each character of a string for a pattern. The stricter reading counts. */
		const char *text = node_text(list);
		bool by_character = strpbrk(text, text_eq(s->path, "/") ? "*?/" : "*") != NULL;
		bool as_list = search_pattern(s, text);

		return s->denies ? by_character || as_list : by_character && as_list;
	}
	for (const yaml_node_item_t *item = list->data.sequence.items.start;
		item < list->data.sequence.items.top; item++) {
		const yaml_node_t *pattern = yaml_document_get_node(s->doc, *item);

		if (!node_text(pattern) || node_is_null(pattern))
			return s->denies;
		if (search_pattern(s, node_text(pattern)))
			return true;
	}
	return false;
}

static bool document_allows(yaml_document_t *doc, const char *role, const char *operation,
	const char *path, const char *naming)
{
	const struct search s = {.doc = doc, .path = path, .naming = naming};
	const yaml_node_t *entry = node_get(doc, document_section(doc, ALLOWED), role, 0);
	const yaml_node_t *list = node_get(doc, entry, operation, 0);

	return list && search_list(&s, list);
}

static bool document_has_role(yaml_document_t *doc, const char *role)
{
	return node_get(doc, document_section(doc, ALLOWED), role, 0) != NULL;
}

/* True: the name is the first of the keys, or may be a slip for it. The keys are what is left of section, role and operation. */
static bool search_means(const struct search *s, const char *name, const char *const *keys)
{
	if (!name || text_eq(name, "<<"))
		return false;
	if (text_eq(name, keys[0]))
		return true;
	if (!keys[1])
		return !roles_know_operation(name);
	if (!keys[2])
		return strcasecmp(name, keys[0]) == 0 && !document_has_role(s->doc, name);
	return strncasecmp(name, "den", strlen("den")) == 0 && strcasestr(name, "role");
}

/* Follows the keys, which end with NULL, from the node to lists of denials. A key that appears twice counts both times. */
static bool search_denials(const struct search *s, const yaml_node_t *node, const char *const *keys)
{
	const yaml_node_t *last;

	if (!keys[0])
		return search_list(s, node);
	/* A section may be empty, but not the entry of a role. */
	if (node->type != YAML_MAPPING_NODE)
		return !keys[1];
	last = node_get(s->doc, node, keys[0], 0);
	for (const yaml_node_pair_t *pair = node->data.mapping.pairs.start;
		pair < node->data.mapping.pairs.top; pair++) {
		const yaml_node_t *value = yaml_document_get_node(s->doc, pair->value);

		if (value != last &&
			search_means(
				s, node_text(yaml_document_get_node(s->doc, pair->key)), keys) &&
			search_denials(s, value, keys + 1))
			return true;
	}
	return last && search_denials(s, last, keys + 1);
}

static bool document_denies(
	yaml_document_t *doc, const char *role, const char *operation, const char *path)
{
	const struct search s = {.doc = doc, .path = path, .naming = "", .denies = true};
	const char *const keys[] = {DENIED, role, operation, NULL};
	const yaml_node_t *root = yaml_document_get_root_node(doc);

	return root && search_denials(&s, root, keys);
}

/* ---- mistakes ---- */

struct check {
	struct roles *roles;
	const char *section;
	unsigned checked, compared;
	struct err *err;
};

typedef int check_fn(struct check *c, const yaml_node_t *key, const yaml_node_t *value);

static yaml_node_t *check_node(const struct check *c, int index)
{
	return yaml_document_get_node(&c->roles->site, index);
}

static int check_fail(const struct check *c, const yaml_node_t *node, const char *mistake)
{
	const char *text = node_text(node) ? node_text(node) : "...";
	char shown[TEXT_PRINTABLE_MAX];

	return err_set(c->err, -EINVAL, "line %zu: '%s' %s", node->start_mark.line + 1,
		text_printable(text, strlen(text), shown), mistake);
}

static bool check_is_repeated(
	const struct check *c, const yaml_node_t *map, const yaml_node_pair_t *pair)
{
	const char *name = node_text(check_node(c, pair->key));

	for (const yaml_node_pair_t *before = map->data.mapping.pairs.start; before < pair;
		before++) {
		if (text_eq(node_text(check_node(c, before->key)), name))
			return true;
	}
	return false;
}

/* Checks each entry of a mapping, and those that the key << merges into it from a mapping or a list of them. */
static int check_entries(struct check *c, const yaml_node_t *map, check_fn *fn, unsigned depth)
{
	int rc = 0;

	if (map->type == YAML_SCALAR_NODE || depth > 2 * MERGES_MAX)
		return check_fail(c, map, "can't be merged");
	if (map->type == YAML_SEQUENCE_NODE) {
		for (const yaml_node_item_t *item = map->data.sequence.items.start;
			rc == 0 && item < map->data.sequence.items.top &&
			c->checked++ < CHECKED_MAX;
			item++)
			rc = check_entries(c, check_node(c, *item), fn, depth + 1);
		return rc;
	}
	for (const yaml_node_pair_t *pair = map->data.mapping.pairs.start;
		rc == 0 && pair < map->data.mapping.pairs.top && c->checked++ < CHECKED_MAX;
		pair++) {
		const yaml_node_t *key = check_node(c, pair->key);
		const yaml_node_t *value = check_node(c, pair->value);

		if (!node_text(key))
			rc = check_fail(c, key, "is not a name");
		else if (check_is_repeated(c, map, pair))
			rc = check_fail(c, key, "appears twice, and only the last one counts");
		else if (text_eq(node_text(key), "<<"))
			rc = check_entries(c, value, fn, depth + 1);
		else
			rc = fn(c, key, value);
	}
	return rc;
}

static int check_string(const struct check *c, const yaml_node_t *key, const char *text)
{
	const char *effect = text_eq(c->section, ALLOWED) ? "allows" : "denies";
	struct err mistake;

	err_set(&mistake, 0,
		"has a string instead of a list, which %s %s in the web interface: put it in [ ]",
		effect, strchr(text, '*') ? "everything" : "nothing below /");
	return check_fail(c, key, mistake.text);
}

/* True: the pattern is for nodes below /nodes/, and its list has none for the same nodes below /noderange/. */
static bool check_misses_noderange(struct check *c, const yaml_node_t *list, const char *pattern)
{
	const char *rest = text_after(pattern, "/nodes/");
	CLEANUP(freep) char *path = NULL;

	/* Consoles and shells are opened for a single node. */
	if (!rest || !*rest || strstr(rest, "/console") || strstr(rest, "/shell"))
		return false;
	path = xasprintf("/noderange/%s", rest);
	for (const yaml_node_item_t *item = list->data.sequence.items.start;
		item < list->data.sequence.items.top; item++) {
		const char *other = node_text(check_node(c, *item));

		if (c->compared++ >= COMPARED_MAX)
			return false;
		if (!other || text_starts(other, "/nodes/"))
			continue;
		/* A pattern with [ ] does not match its own text. */
		if (strchr(rest, '[') ? strstr(other, rest) != NULL : roles_match(other, path))
			return false;
	}
	return true;
}

static int check_operation(struct check *c, const yaml_node_t *key, const yaml_node_t *list)
{
	bool denies_commands = text_eq(c->section, DENIED) && !text_eq(node_text(key), "start");

	if (!roles_know_operation(node_text(key)))
		return check_fail(c, key,
			"is an unknown operation: use create, delete, retrieve, "
			"start or update");
	if (list->type == YAML_MAPPING_NODE || node_is_null(list))
		return check_fail(
			c, key, "needs a list of patterns, and is refused until this is fixed");
	if (list->type == YAML_SCALAR_NODE)
		return check_string(c, key, node_text(list));
	for (const yaml_node_item_t *item = list->data.sequence.items.start;
		item < list->data.sequence.items.top && c->checked++ < CHECKED_MAX; item++) {
		const yaml_node_t *pattern = check_node(c, *item);

		if (!node_text(pattern) || !strspn(node_text(pattern), PATTERN_STARTS))
			return check_fail(
				c, pattern, "matches no path: begin a pattern with / or *");
		if (denies_commands && check_misses_noderange(c, list, node_text(pattern)))
			return check_fail(c, pattern,
				"has no effect on commands, which request /noderange/: add the "
				"same pattern with /noderange/ instead of /nodes/");
	}
	return 0;
}

static int check_role(struct check *c, const yaml_node_t *key, const yaml_node_t *entry)
{
	const char *role = node_text(key);
	bool denies = text_eq(c->section, DENIED);

	if (text_eq(role, ROLE_ADMINISTRATOR))
		return check_fail(c, key, "has all permissions, so its rules are ignored");
	if (entry->type != YAML_MAPPING_NODE)
		return check_fail(c, key,
			"needs a mapping of operations, and is refused until this is fixed");
	if (denies && !document_has_role(&c->roles->site, role) &&
		!document_has_role(&c->roles->builtin, role))
		return check_fail(c, key,
			"is an unknown role: use Operator, Monitor or one "
			"of " ALLOWED);
	return check_entries(c, entry, check_operation, 0);
}

static int check_section(struct check *c, const yaml_node_t *key, const yaml_node_t *section)
{
	c->section = node_text(key);
	if (!text_eq(c->section, ALLOWED) && !text_eq(c->section, DENIED))
		return check_fail(c, key, "is an unknown section: use " ALLOWED " or " DENIED);
	if (section->type != YAML_MAPPING_NODE)
		return check_fail(c, key, "has no roles, so confluent would not start");
	return check_entries(c, section, check_role, 0);
}

/* In confluent, a site's denials for Operator replace the built-in one. */
static int check_bmc_users(struct roles *roles, struct err *err)
{
	static const char path[] = "/noderange/n1" BMC_USERS "2";
	yaml_document_t *site = &roles->site;
	const yaml_node_t *entry = node_get(site, document_section(site, DENIED), OPERATOR, 0);

	if (!entry || document_denies(site, OPERATOR, "update", path) ||
		!roles_allow(roles, OPERATOR, "update", path) ||
		!roles_deny(roles, OPERATOR, "update", path))
		return 0;
	return err_set(err, -EINVAL,
		"line %zu: these denials replace the built-in one, so the web interface "
		"lets " OPERATOR " change the accounts of BMCs: add '/node*" BMC_USERS
		"*' to update",
		entry->start_mark.line + 1);
}

int roles_check(struct roles *roles, struct err *err)
{
	const yaml_node_t *root = yaml_document_get_root_node(&roles->site);
	struct check c = {.roles = roles, .err = err};
	int rc;

	if (!root || node_is_null(root))
		return 0;
	rc = check_entries(&c, root, check_section, 0);
	return rc < 0 ? rc : check_bmc_users(roles, err);
}

/* ---- rules ---- */

bool roles_know_operation(const char *operation)
{
	static const char *const operations[] = {
		"create", "delete", "retrieve", "start", "update", NULL};

	return text_is_among(operation, operations);
}

json *roles_of_site(struct roles *roles)
{
	const yaml_node_t *map = document_section(&roles->site, ALLOWED);
	json *names = json_new_array();

	if (!map || map->type != YAML_MAPPING_NODE)
		return names;
	for (const yaml_node_pair_t *pair = map->data.mapping.pairs.start;
		pair < map->data.mapping.pairs.top; pair++) {
		const char *name = node_text(yaml_document_get_node(&roles->site, pair->key));

		if (name && !text_eq(name, "<<"))
			json_add_str(names, name);
	}
	return names;
}

bool roles_allow(struct roles *roles, const char *role, const char *operation, const char *path)
{
	yaml_document_t *doc =
		document_has_role(&roles->site, role) ? &roles->site : &roles->builtin;

	return document_allows(doc, role, operation, path, "");
}

bool roles_deny(struct roles *roles, const char *role, const char *operation, const char *path)
{
	if (document_denies(&roles->site, role, operation, path))
		return true;
	return document_denies(&roles->builtin, role, operation, path) &&
	       !document_allows(&roles->site, role, operation, path, BMC_USERS);
}
