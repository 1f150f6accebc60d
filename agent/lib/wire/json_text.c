/*
 * Parses and prints JSON.
 *
 * A text is scanned once before cJSON parses it, because cJSON is tolerant: it accepts control
 * characters, broken UTF-8, numbers such as 01, and \u0000, which ends its C strings. The scan
 * checks characters, numbers and depth; cJSON checks the grammar. The scan also refuses a text that
 * ends inside an object or array: cJSON before 1.7.18 reads the byte behind a text that ends with a
 * comma. cJSON's printer is not used, because it builds a second copy that has no limit and is not
 * wiped.
 */
#include "config.h"
#include "wire/json.h"

#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cjson/cJSON.h>

#include "base/macros.h"
#include "base/text.h"
#include "wire/json_lines.h"

struct scan {
	const unsigned char *at, *begin, *end;
	int depth;
	bool lines; /* errors name the line */
	struct err *err;
};

static size_t scan_line(const struct scan *s)
{
	size_t line = 1;

	for (const unsigned char *p = s->begin; p < s->at && p + 1 < s->end; p++)
		line += *p == '\n';
	return line;
}

static int json_text_fail(const struct scan *s, const char *why)
{
	if (s->lines)
		return err_set(
			s->err, -EINVAL, "not valid JSON in line %zu: %s", scan_line(s), why);
	return err_set(
		s->err, -EINVAL, "not valid JSON at byte %zu: %s", (size_t)(s->at - s->begin), why);
}

/* Moves from behind the opening quote to behind the closing one. */
static int scan_string(struct scan *s)
{
	while (s->at < s->end) {
		unsigned char c = *s->at;
		size_t len;

		if (c == '"') {
			s->at++;
			return 0;
		}
		if (c == '\n' && s->lines)
			break;
		if (c < 0x20)
			return json_text_fail(s, "control character in a string");
		if (c == '\\') {
			if (s->end - s->at < 2)
				break;
			if (s->end - s->at >= 6 && memcmp(s->at, "\\u0000", 6) == 0)
				return json_text_fail(s, "NUL in a string");
			s->at += 2;
		} else if (c < 0x80) {
			s->at++;
		} else {
			len = text_char_len((const char *)s->at, (size_t)(s->end - s->at));
			if (!len)
				return json_text_fail(s, "not UTF-8");
			s->at += len;
		}
	}
	return json_text_fail(s, "unterminated string");
}

static size_t json_text_digits(struct scan *s)
{
	const unsigned char *from = s->at;

	while (s->at < s->end && *s->at >= '0' && *s->at <= '9')
		s->at++;
	return (size_t)(s->at - from);
}

static int json_text_scan_number(struct scan *s)
{
	bool zero;
	size_t n;

	if (*s->at == '-')
		s->at++;
	zero = s->at < s->end && *s->at == '0';
	n = json_text_digits(s);
	if (!n || (zero && n > 1))
		return json_text_fail(s, "malformed number");
	if (s->at < s->end && *s->at == '.') {
		s->at++;
		if (!json_text_digits(s))
			return json_text_fail(s, "malformed number");
	}
	if (s->at < s->end && (*s->at == 'e' || *s->at == 'E')) {
		s->at++;
		if (s->at < s->end && (*s->at == '+' || *s->at == '-'))
			s->at++;
		if (!json_text_digits(s))
			return json_text_fail(s, "malformed number");
	}
	return 0;
}

static int scan_next(struct scan *s)
{
	unsigned char c = *s->at;

	switch (c) {
	case '"':
		s->at++;
		return scan_string(s);
	case '[':
	case '{':
		if (++s->depth > JSON_DEPTH_MAX)
			return json_text_fail(s, "nested too deeply");
		break;
	case ']':
	case '}':
		s->depth--;
		break;
	case ' ':
	case '\t':
	case '\n':
	case '\r':
		break;
	default:
		if (c == '-' || (c >= '0' && c <= '9'))
			return json_text_scan_number(s);
		if (c <= 0x20 || c >= 0x7f)
			return json_text_fail(s, "unexpected character");
		break;
	}
	s->at++;
	return 0;
}

static int json_text_parse(const char *text, size_t len, bool lines, json **ret, struct err *err)
{
	struct scan s = {.lines = lines, .err = err};
	const char *stop = NULL;
	json *value;
	int rc;

	if (!len)
		return err_set(err, -EINVAL, "not valid JSON: empty input");
	s.begin = s.at = (const unsigned char *)text;
	s.end = s.begin + len;
	while (s.at < s.end) {
		rc = scan_next(&s);
		if (rc < 0)
			return rc;
	}
	if (s.depth > 0)
		return json_text_fail(&s, "unexpected end of input inside an object or array");
	errno = 0;
	value = cJSON_ParseWithLengthOpts(text, len, &stop, 0);
	if (!value && errno == ENOMEM)
		return err_set(
			err, -ENOMEM, "there is not enough memory to parse %zu bytes of JSON", len);
	s.at = stop ? (const unsigned char *)stop : s.begin;
	if (!value)
		return json_text_fail(&s,
			lines ? "unexpected text (check the comma before it)" : "unexpected text");
	while (s.at < s.end && strchr(" \t\n\r", *s.at))
		s.at++;
	if (s.at < s.end) {
		json_wipe(value);
		return json_text_fail(&s, "unexpected text after the value");
	}
	*ret = value;
	return 0;
}

int json_parse(const char *text, size_t len, json **ret, struct err *err)
{
	return json_text_parse(text, len, false, ret, err);
}

int json_parse_file(const char *text, size_t len, json **ret, struct err *err)
{
	return json_text_parse(text, len, true, ret, err);
}

/* Counts the members of objects in the order of the text, up to the wanted one. True: it was found. */
static bool json_text_count_to(const json *value, const json *wanted, size_t *count)
{
	for (const json *child = value->child; child; child = child->next) {
		if (child->string)
			(*count)++;
		if (child == wanted || json_text_count_to(child, wanted, count))
			return true;
	}
	return false;
}

/* Each member has exactly one colon outside of strings. */
size_t json_line(const char *text, const json *root, const json *member)
{
	const unsigned char *begin = (const unsigned char *)text;
	struct scan s = {.at = begin, .begin = begin, .end = begin + strlen(text)};
	size_t colons = 0;

	json_text_count_to(root, member, &colons);
	while (colons > 0 && s.at < s.end) {
		if (*s.at == ':')
			colons--;
		if (scan_next(&s) < 0)
			break;
	}
	return scan_line(&s);
}

static int json_text_print_text(const char *text, struct buf *b)
{
	const char *run = text;
	int rc = buf_add(b, "\"", 1);

	for (const char *p = text; rc == 0; p++) {
		unsigned char c = (unsigned char)*p;

		if (c >= 0x20 && c != '"' && c != '\\')
			continue;
		rc = buf_add(b, run, (size_t)(p - run));
		run = p + 1;
		if (!c)
			break;
		if (rc == 0 && (c == '"' || c == '\\'))
			rc = buf_str(b, c == '"' ? "\\\"" : "\\\\");
		else if (rc == 0 && c == '\n')
			rc = buf_str(b, "\\n");
		else if (rc == 0)
			rc = buf_printf(b, "\\u%04x", c);
	}
	return rc == 0 ? buf_add(b, "\"", 1) : rc;
}

json *json_new_texts(const char *const *texts, size_t n)
{
	struct buf b = BUF_INIT(SIZE_MAX / 4);
	json *value;
	int rc = buf_add(&b, "[", 1);

	for (size_t i = 0; i < n && rc == 0; i++) {
		if (i + AHEAD < n)
			PREFETCH(texts[i + AHEAD]);
		if (i > 0)
			rc = buf_add(&b, ",", 1);
		if (rc == 0)
			rc = json_text_print_text(texts[i], &b);
	}
	if (rc == 0)
		rc = buf_add(&b, "]", 1);
	value = rc == 0 ? cJSON_CreateRaw(b.data) : NULL;
	buf_done(&b);
	if (!value)
		abort();
	return value;
}

static int print_number(double d, struct buf *b)
{
	char text[40];
	double same;

	if (!isfinite(d))
		return buf_str(b, "null");
	if (d >= -JSON_EXACT_MAX && d <= JSON_EXACT_MAX && (double)(int64_t)d >= d &&
		(double)(int64_t)d <= d)
		snprintf(text, sizeof(text), "%" PRId64, (int64_t)d);
	else
		snprintf(text, sizeof(text), "%.15g", d);
	/* use the shorter form if it stands for the same number */
	same = strtod(text, NULL);
	if (same < d || same > d)
		snprintf(text, sizeof(text), "%.17g", d);
	return buf_str(b, text);
}

static int json_text_print(const json *value, struct buf *b);

static int json_text_print_children(const json *value, bool names, struct buf *b)
{
	int rc = buf_add(b, names ? "{" : "[", 1);

	for (const json *child = value->child; rc == 0 && child; child = child->next) {
		if (child != value->child)
			rc = buf_add(b, ",", 1);
		if (rc == 0 && names)
			rc = json_text_print_text(child->string ? child->string : "", b);
		if (rc == 0 && names)
			rc = buf_add(b, ":", 1);
		if (rc == 0)
			rc = json_text_print(child, b);
	}
	return rc == 0 ? buf_add(b, names ? "}" : "]", 1) : rc;
}

static int json_text_print(const json *value, struct buf *b)
{
	if (cJSON_IsObject(value) || cJSON_IsArray(value))
		return json_text_print_children(value, cJSON_IsObject(value), b);
	if (cJSON_IsString(value))
		return json_text_print_text(value->valuestring, b);
	if (cJSON_IsRaw(value)) /* json_new_texts() */
		return buf_str(b, value->valuestring);
	if (cJSON_IsNumber(value))
		return print_number(value->valuedouble, b);
	if (cJSON_IsBool(value))
		return buf_str(b, cJSON_IsTrue(value) ? "true" : "false");
	return buf_str(b, "null");
}

int json_print(const json *value, struct buf *b)
{
	size_t before = b->len;
	int rc = json_text_print(value, b);

	if (rc < 0)
		buf_cut(b, before);
	return rc;
}
