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
/* Merge keys within merge keys. The limit also ends a cycle. */
#define MERGES_MAX 4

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
	"  update: [/node*/configuration/management_controller/users/*]\n";

struct roles {
	yaml_document_t site, builtin;
};

/* ---- patterns ---- */

/* Returns the code of the character at *s, and moves *s past it. Paths and patterns are valid UTF-8. */
static uint32_t next_char(const char **s)
{
	uint32_t code = (unsigned char)*(*s)++;

	/* the bytes in their order sort as the characters do */
	while ((**s & 0xc0) == 0x80)
		code = code << 8 | (unsigned char)*(*s)++;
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
			parser.problem ? parser.problem : "not YAML");
	else if (yaml_document_get_root_node(&second))
		rc = err_set(
			err, -EINVAL, "line %zu: a second document", second.start_mark.line + 1);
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

/* ---- rules ---- */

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

/* 1: a pattern matches. 0: none does. -EINVAL: the entry is malformed. */
static int roles_search(struct roles *roles, const char *section, const char *role,
	const char *operation, const char *path)
{
	yaml_document_t *doc = &roles->site;
	const yaml_node_t *entry = node_get(doc, document_section(doc, section), role, 0), *list;

	if (!entry) {
		doc = &roles->builtin;
		entry = node_get(doc, document_section(doc, section), role, 0);
	}
	if (entry && entry->type != YAML_MAPPING_NODE)
		return -EINVAL;
	list = node_get(doc, entry, operation, 0);
	if (!list)
		return 0;
	if (list->type == YAML_MAPPING_NODE || node_is_null(list))
		return -EINVAL;
	/* confluent takes each character of a string for a pattern */
	if (list->type == YAML_SCALAR_NODE)
		return strpbrk(node_text(list), text_eq(path, "/") ? "*?/" : "*") != NULL;
	for (const yaml_node_item_t *item = list->data.sequence.items.start;
		item < list->data.sequence.items.top; item++) {
		const yaml_node_t *pattern = yaml_document_get_node(doc, *item);

		if (!node_text(pattern) || node_is_null(pattern))
			return -EINVAL;
		if (roles_match(node_text(pattern), path))
			return 1;
	}
	return 0;
}

bool roles_allow(struct roles *roles, const char *role, const char *operation, const char *path)
{
	return roles_search(roles, ALLOWED, role, operation, path) > 0;
}

bool roles_deny(struct roles *roles, const char *role, const char *operation, const char *path)
{
	return roles_search(roles, DENIED, role, operation, path) != 0;
}
