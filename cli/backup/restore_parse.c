#include "config.h"
#include "cli/backup/restore_parse.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <yaml.h>

#include "base/text.h"

#define ESCAPE_LEN 6 /* \uXXXX */

/* ---- JSON ---- */

/* True: s begins with the escape of a surrogate whose second digit is one of these. */
static bool is_surrogate(const char *s, const char *digits)
{
	return text_starts(s, "\\ud") && strnlen(s, ESCAPE_LEN) == ESCAPE_LEN &&
	       strchr(digits, s[3]);
}

/* Returns the length of the token at s. Sets *replacement if strict JSON needs one. */
static size_t parse_token(const char *s, bool quoted, const char **replacement)
{
	static const char *const words[][2] = {
		{"NaN", "\"nan\""}, {"Infinity", "\"inf\""}, {"-Infinity", "\"-inf\""}};

	for (size_t i = 0; !quoted && i < ARRAY_SIZE(words); i++) {
		if (text_starts(s, words[i][0])) {
			*replacement = words[i][1];
			return strlen(words[i][0]);
		}
	}
	if (is_surrogate(s, "89ab") && is_surrogate(s + ESCAPE_LEN, "cdef"))
		return 2 * ESCAPE_LEN;
	if (is_surrogate(s, "89abcdef") || text_starts(s, "\\u0000")) {
		*replacement = "\\u001a";
		return ESCAPE_LEN;
	}
	return *s == '\\' && s[1] ? 2 : 1;
}

int restore_parse_json(const struct buf *text, json **ret, struct err *err)
{
	CLEANUP(buf_wipe) struct buf strict = BUF_INIT(2 * text->len + 1);
	bool quoted = false;
	int rc = json_parse(buf_cstr(text), text->len, ret, err);

	if (rc == 0)
		return 0;
	for (size_t i = 0, len; i < text->len; i += len) {
		const char *s = text->data + i, *replacement = NULL;

		len = parse_token(s, quoted, &replacement);
		if (*s == '"')
			quoted = !quoted;
		if ((replacement ? buf_str(&strict, replacement) : buf_add(&strict, s, len)) < 0)
			return rc;
	}
	return json_parse(buf_cstr(&strict), strict.len, ret, err);
}

/* ---- YAML ---- */

/* As in confluent, a plain scalar is a string unless it is null, a boolean or a decimal number. */
static json *parse_scalar(const yaml_event_t *event, bool key)
{
	char *text = (char *)event->data.scalar.value;
	size_t len = event->data.scalar.length;
	json *value = NULL;
	const char *e;

	for (size_t i = 0; i < len; i++) {
		if (!text[i])
			text[i] = '\x1a';
	}
	if (key || !event->data.scalar.plain_implicit)
		return json_new_str(text);
	if (text_eq(text, ".nan") || text_eq(text, ".inf"))
		return json_new_str(text + 1);
	if (len == 0 || text_eq(text, "~"))
		return json_new_null();
	/* YAML 1.1 takes 1e+5 and 1.5e3 for strings, so Python does not quote them */
	e = strpbrk(text, "0123456789") ? strpbrk(text, "eE") : NULL;
	if ((!e || (strchr(text, '.') && (e[1] == '+' || e[1] == '-'))) &&
		json_parse(text, len, &value, NULL) == 0)
		return value;
	return json_new_str(text);
}

/* Reads the next value. *ret is NULL at the end of a mapping, a sequence or the file. */
static int parse_value(yaml_parser_t *parser, unsigned depth, bool key, json **ret, struct err *err)
{
	CLEANUP(yaml_event_delete) yaml_event_t event = {0};
	CLEANUP(json_wipep) json *value = NULL;
	bool mapping;

	*ret = NULL;
	do {
		yaml_event_delete(&event);
		if (!yaml_parser_parse(parser, &event))
			return err_set(err, -EINVAL, "not valid YAML in line %zu: %s",
				parser->problem_mark.line + 1, parser->problem);
	} while (event.type == YAML_STREAM_START_EVENT || event.type == YAML_DOCUMENT_START_EVENT);
	if (event.type == YAML_ALIAS_EVENT || depth > JSON_DEPTH_MAX)
		return err_set(err, -EINVAL, "line %zu: aliases and deep nesting are not supported",
			event.start_mark.line + 1);
	if (event.type == YAML_SCALAR_EVENT)
		*ret = parse_scalar(&event, key);
	mapping = event.type == YAML_MAPPING_START_EVENT;
	if (!mapping && event.type != YAML_SEQUENCE_START_EVENT)
		return 0;
	value = mapping ? json_new_object() : json_new_array();
	for (;;) {
		CLEANUP(json_wipep) json *first = NULL;
		json *second;
		int rc = parse_value(parser, depth + 1, mapping, &first, err);

		if (rc < 0)
			return rc;
		if (!first)
			break;
		if (!mapping) {
			json_add(value, TAKE(first));
			continue;
		}
		if (!json_text(first))
			return err_set(err, -EINVAL, "line %zu: a key is not a string",
				parser->mark.line + 1);
		rc = parse_value(parser, depth + 1, false, &second, err);
		if (rc < 0)
			return rc;
		json_set(value, json_text(first), second);
	}
	*ret = TAKE(value);
	return 0;
}

int restore_parse_yaml(const struct buf *text, json **ret, struct err *err)
{
	yaml_parser_t parser;
	int rc;

	if (!yaml_parser_initialize(&parser))
		abort();
	yaml_parser_set_input_string(&parser, (const unsigned char *)buf_cstr(text), text->len);
	rc = parse_value(&parser, 0, false, ret, err);
	yaml_parser_delete(&parser);
	return rc;
}
