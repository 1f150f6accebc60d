#include "config.h"
#include "cli/frame/value.h"

#include <string.h>

#include <cjson/cJSON.h>

#include "base/text.h"

/* The deepest nesting that is printed; attributes are never nested so deeply. */
#define DEPTH_MAX 8

#define HIDDEN "********"

/* The length without line ends at the end of the text. */
static size_t length_without_end(const char *text)
{
	size_t len = strlen(text);

	while (len && text[len - 1] == '\n')
		len--;
	return len;
}

int value_add_text(struct buf *out, const char *text)
{
	size_t left = length_without_end(text);
	const char *run = text;
	int rc = 0;

	while (rc == 0 && left) {
		size_t len = text_char_len(text, left);
		bool shown = len && (*text == '\t' || text_char_printable(text, len));

		len = len ? len : 1;
		if (!shown) {
			rc = buf_add(out, run, (size_t)(text - run));
			if (rc == 0)
				rc = buf_str(out, *text == '\n' ? "\\n" : "?");
			run = text + len;
		}
		text += len;
		left -= len;
	}
	return rc == 0 ? buf_add(out, run, (size_t)(text - run)) : rc;
}

static int add_between(struct buf *out, const char *before, const char *text, const char *after)
{
	int rc = buf_str(out, before);

	if (rc == 0)
		rc = value_add_text(out, text);
	return rc == 0 ? buf_str(out, after) : rc;
}

static int add_escaped(struct buf *out, const char *s, size_t len)
{
	uint32_t code = (unsigned char)*s;

	if (len > 1)
		text_next_char(s, len, &code);
	if (code == '\n' || code == '\t' || code == '\r')
		return buf_printf(out, "\\%c", code == '\n' ? 'n' : code == '\t' ? 't' : 'r');
	return buf_printf(out, code > 0xff ? "\\u%04x" : "\\x%02x", code);
}

/* A text in quotes, as Python's repr() formats it. */
static int add_quoted(struct buf *out, const char *text)
{
	const char quote = strchr(text, '\'') && !strchr(text, '"') ? '"' : '\'';
	int rc = buf_add(out, &quote, 1);
	size_t left = strlen(text);

	while (rc == 0 && left) {
		size_t len = text_char_len(text, left);

		if (!len || !text_char_printable(text, len))
			rc = add_escaped(out, text, len);
		else if (*text == '\\' || *text == quote)
			rc = buf_printf(out, "\\%c", *text);
		else
			rc = buf_add(out, text, len);
		len = len ? len : 1;
		text += len;
		left -= len;
	}
	return rc == 0 ? buf_add(out, &quote, 1) : rc;
}

/* A value that is no list and no object, as Python's str() formats it. */
static int value_add_plain(struct buf *out, const json *value)
{
	if (cJSON_IsString(value))
		return value_add_text(out, value->valuestring);
	if (cJSON_IsNumber(value))
		return json_print(value, out);
	if (cJSON_IsBool(value))
		return buf_str(out, cJSON_IsTrue(value) ? "True" : "False");
	return buf_str(out, "None");
}

static int add_repr(struct buf *out, const json *value, int depth)
{
	bool object = json_is_object(value);
	const json *child;
	int rc;

	if (cJSON_IsString(value))
		return add_quoted(out, value->valuestring);
	if (!object && !json_is_array(value))
		return value_add_plain(out, value);
	if (depth == DEPTH_MAX)
		return buf_str(out, "...");
	rc = buf_str(out, object ? "{" : "[");
	json_foreach (child, value) {
		if (rc == 0 && child != json_first(value))
			rc = buf_str(out, ", ");
		if (rc == 0 && object)
			rc = add_quoted(out, json_name(child));
		if (rc == 0 && object)
			rc = buf_str(out, ": ");
		if (rc == 0)
			rc = add_repr(out, child, depth + 1);
	}
	return rc == 0 ? buf_str(out, object ? "}" : "]") : rc;
}

int value_add_words(struct buf *out, char *const *words, int count)
{
	int rc = buf_str(out, "[");

	for (int i = 0; rc == 0 && i < count; i++) {
		if (i)
			rc = buf_str(out, ", ");
		if (rc == 0)
			rc = add_quoted(out, words[i]);
	}
	return rc == 0 ? buf_str(out, "]") : rc;
}

/* A list as "a,b", an object as "key=value,…", any other value as Python's str() formats it. */
static int add_joined(struct buf *out, const json *value)
{
	bool object = json_is_object(value);
	const json *child;
	int rc = 0;

	if (!object && !json_is_array(value))
		return value_add_plain(out, value);
	json_foreach (child, value) {
		if (rc == 0 && child != json_first(value))
			rc = buf_str(out, ",");
		if (rc == 0 && object)
			rc = add_between(out, "", json_name(child), "=");
		if (rc == 0)
			rc = child->child ? add_repr(out, child, 0) : value_add_plain(out, child);
	}
	return rc;
}

static int add_heading(struct buf *out, const char *object, const char *attribute)
{
	int rc = value_add_text(out, object);

	return rc == 0 ? add_between(out, ": ", attribute, ":") : rc;
}

static int add_after(struct buf *out, const char *before, const json *value)
{
	int rc = buf_str(out, before);

	return rc == 0 ? add_joined(out, value) : rc;
}

/* Checks for "value", "isset" and "broken" in the same order as upstream. */
static int add_value(struct buf *out, const json *value, const json *broken)
{
	const json *plain = json_get(value, "value");
	const json *isset = json_get(value, "isset");

	if (plain)
		return cJSON_IsNull(plain) ? 0 : add_after(out, " ", plain);
	if (isset)
		return cJSON_IsTrue(isset) ? buf_str(out, " " HIDDEN) : 0;
	if (broken)
		return add_after(out, " *ERROR* BROKEN EXPRESSION: ", broken);
	return add_after(out, " ", value);
}

/* Removes blanks at the end, but nothing before the position `from`. */
static void strip_blanks(struct buf *out, size_t from)
{
	while (out->len > from && strchr(" \t\n", out->data[out->len - 1]))
		out->data[--out->len] = '\0';
}

static int add_blame(struct buf *out, const json *value)
{
	const char *group = json_text(json_get(value, "inheritedfrom"));
	const char *expression = json_text(json_get(value, "expression"));
	int rc;

	if (!group && !expression)
		return 0;
	rc = buf_str(out, " (");
	if (rc == 0 && group)
		rc = add_between(out, "inherited from group ", group, expression ? ", " : "");
	if (rc == 0 && expression)
		rc = add_between(out, "derived from expression \"", expression, "\"");
	return rc == 0 ? buf_str(out, ")") : rc;
}

int value_add_node_line(
	struct buf *out, const char *node, const char *attribute, const json *value, bool blame)
{
	const json *broken = json_get(value, "broken");
	size_t start = out->len;
	int rc = add_heading(out, node, attribute);

	if (rc == 0)
		rc = add_value(out, value, broken);
	if (rc == 0)
		strip_blanks(out, start);
	if (rc == 0 && (blame || broken))
		rc = add_blame(out, value);
	return rc == 0 ? buf_add(out, "\n", 1) : rc;
}

int value_add_group_line(
	struct buf *out, const char *group, const char *attribute, const json *value)
{
	const json *broken = json_get(value, "broken");
	const char *expression = json_text(json_get(value, "expression"));
	int rc = add_heading(out, group, attribute);

	if (rc == 0 && expression && !broken && !json_get(value, "value") &&
		!json_get(value, "isset"))
		rc = add_between(out, "  (will derive from expression ", expression, ")");
	else if (rc == 0)
		rc = add_value(out, value, broken);
	return rc == 0 ? buf_add(out, "\n", 1) : rc;
}

int value_add_changed(struct buf *out, const json *value)
{
	const json *plain = json_get(value, "value");
	const json *isset = json_get(value, "isset");

	if (plain)
		return cJSON_IsString(plain) ? value_add_text(out, plain->valuestring)
					     : add_repr(out, plain, 0);
	if (isset)
		return buf_str(out, cJSON_IsTrue(isset) ? HIDDEN : "");
	return add_repr(out, value, 0);
}
