/*
 * The table of conf/options.def as an array, and the functions for each kind of option. The offset of a row leads
 * to the value in struct conf, and the kind says its type. Values are checked before they are set, so a conf never
 * has a wrong value.
 */
#include "config.h"
#include "conf/option.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/name.h"
#include "base/num.h"
#include "base/text.h"
#include "conf/value.h"

/* More than 16 URLs, or a path with all characters escaped. */
#define OPTION_FORMAT_MAX 8192

#define OPTION(id, sect, nam, knd, ...)                                                            \
	[CONF_##id] = {.section = #sect,                                                           \
		.name = #nam,                                                                      \
		.kind = knd,                                                                       \
		.offset = offsetof(struct conf, sect.nam),                                         \
		__VA_ARGS__},
const struct conf_option conf_options[CONF_OPTIONS] = {
#include "conf/options.def"
};
#undef OPTION

static void *option_value_of(struct conf *conf, const struct conf_option *o)
{
	return (char *)conf + o->offset;
}

static const void *const_value_of(const struct conf *conf, const struct conf_option *o)
{
	return (const char *)conf + o->offset;
}

static bool is_text(const struct conf_option *o)
{
	return o->kind == OPTION_TEXT || o->kind == OPTION_CHOICE;
}

enum conf_id option_id(const struct conf_option *o)
{
	return (enum conf_id)(o - conf_options);
}

const struct conf_option *option_find(const char *section, const char *name)
{
	for (size_t i = 0; i < CONF_OPTIONS; i++) {
		const struct conf_option *o = &conf_options[i];

		if ((!section || text_eq(o->section, section)) && text_eq(o->name, name))
			return o;
	}
	return NULL;
}

bool option_section_exists(const char *name)
{
	for (size_t i = 0; i < CONF_OPTIONS; i++)
		if (text_eq(conf_options[i].section, name))
			return true;
	return false;
}

/* As name_nearer(); an abbreviation is as near as a name with one wrong letter. */
static bool option_nearer(const char *typed, const char *name, size_t *best)
{
	if (strlen(typed) < 3 || !(text_starts(name, typed) || text_starts(typed, name)))
		return name_nearer(typed, name, best);
	if (*best <= 1)
		return false;
	*best = 1;
	return true;
}

const struct conf_option *option_nearest(const char *section, const char *name)
{
	const struct conf_option *nearest = NULL;
	size_t best = NAME_FAR;

	for (const struct conf_option *o = conf_options; o < conf_options + CONF_OPTIONS; o++)
		if (text_eq(o->section, section) && option_nearer(name, o->name, &best))
			nearest = o;
	return nearest;
}

const char *option_nearest_section(const char *name)
{
	const char *nearest = NULL;
	size_t best = NAME_FAR;

	for (size_t i = 0; i < CONF_OPTIONS; i++)
		if (option_nearer(name, conf_options[i].section, &best))
			nearest = conf_options[i].section;
	return nearest;
}

const char *option_text(const struct conf *conf, const struct conf_option *o)
{
	return is_text(o) ? *(char *const *)const_value_of(conf, o) : NULL;
}

/* True: value is one of the words. */
static bool is_choice(const char *words, const char *value)
{
	size_t len = strlen(value);

	for (const char *p = words; len && *p;) {
		size_t n = strcspn(p, " ");

		if (n == len && memcmp(p, value, n) == 0)
			return true;
		p += n + (p[n] ? 1 : 0);
	}
	return false;
}

static int option_wrong(const struct conf_option *o, struct err *why, const char *what)
{
	char expected[OPTION_EXPECTED_MAX];

	return err_set(why, -EINVAL, "%s (expected %s)", what,
		o->expected ? o->expected : option_expected(o, expected));
}

static int option_check_text(const struct conf_option *o, const char *value, struct err *why)
{
	struct err what = {""};

	if (!*value)
		return option_wrong(o, why, "is empty");
	if (o->kind == OPTION_CHOICE)
		return is_choice(o->choices, value) ? 0
						    : option_wrong(o, why, "is not a valid choice");
	if (o->kind == OPTION_TEXT && strlen(value) > (size_t)o->max)
		return err_set(why, -EINVAL, "is longer than %" PRId64 " characters", o->max);
	if (o->check && o->check(value, &what) < 0)
		return option_wrong(o, why, what.text);
	return 0;
}

int option_set_text(
	struct conf *conf, const struct conf_option *o, const char *value, struct err *why)
{
	char **at = option_value_of(conf, o);
	bool unset = !*value && !o->dflt;
	int rc = unset ? 0 : option_check_text(o, value, why);

	if (rc < 0)
		return rc;
	free(*at);
	*at = unset ? NULL : xstrdup(value);
	return 0;
}

int option_set_number(
	struct conf *conf, const struct conf_option *o, int64_t value, struct err *why)
{
	if (value < o->min || value > o->max)
		return option_wrong(o, why, "is out of range");
	if (o->kind == OPTION_SECONDS)
		*(usec_t *)option_value_of(conf, o) = value * USEC_PER_SEC;
	else
		*(int *)option_value_of(conf, o) = (int)value;
	return 0;
}

void option_set_bool(struct conf *conf, const struct conf_option *o, bool value)
{
	*(bool *)option_value_of(conf, o) = value;
}

int option_add_url(
	struct conf *conf, const struct conf_option *o, const char *value, struct err *why)
{
	struct conf_urls *urls = option_value_of(conf, o);
	int rc = option_check_text(o, value, why);

	if (rc < 0)
		return rc;
	for (size_t i = 0; i < urls->n; i++)
		if (text_eq(urls->url[i], value))
			return err_set(why, -EINVAL, "appears twice (expected each URL once)");
	if (urls->n == (size_t)o->max)
		return err_set(why, -EINVAL,
			"exceeds the number of URLs allowed (expected at most %" PRId64 ")",
			o->max);
	urls->url[urls->n++] = xstrdup(value);
	return 0;
}

void option_clear(struct conf *conf, const struct conf_option *o)
{
	if (is_text(o)) {
		char **at = option_value_of(conf, o);

		free(TAKE(*at));
	} else if (o->kind == OPTION_URLS) {
		struct conf_urls *urls = option_value_of(conf, o);

		while (urls->n)
			free(urls->url[--urls->n]);
	}
}

void option_set_default(struct conf *conf, const struct conf_option *o)
{
	int64_t number = 0;
	int rc = 0;

	if (!o->dflt)
		return;
	switch (o->kind) {
	case OPTION_TEXT:
	case OPTION_CHOICE:
		rc = option_set_text(conf, o, o->dflt, NULL);
		break;
	case OPTION_URLS:
		rc = option_add_url(conf, o, o->dflt, NULL);
		break;
	case OPTION_INT:
	case OPTION_SECONDS:
		rc = num_i64(o->dflt, &number);
		if (rc == 0)
			rc = option_set_number(conf, o, number, NULL);
		break;
	case OPTION_BOOL:
		option_set_bool(conf, o, text_eq(o->dflt, "true"));
		break;
	}
	if (rc < 0)
		abort(); /* the table is wrong */
}

void option_take(struct conf *conf, struct conf *from, const struct conf_option *o)
{
	static const size_t sizes[] = {
		[OPTION_TEXT] = sizeof(char *),
		[OPTION_CHOICE] = sizeof(char *),
		[OPTION_URLS] = sizeof(struct conf_urls),
		[OPTION_INT] = sizeof(int),
		[OPTION_SECONDS] = sizeof(usec_t),
		[OPTION_BOOL] = sizeof(bool),
	};
	char kept[sizeof(struct conf_urls)];

	memcpy(kept, option_value_of(conf, o), sizes[o->kind]);
	memcpy(option_value_of(conf, o), option_value_of(from, o), sizes[o->kind]);
	memcpy(option_value_of(from, o), kept, sizes[o->kind]);
	conf->line[option_id(o)] = from->line[option_id(o)];
}

/* Adds a text in quotes. Values have no control characters (conf/value.c), so only quotes and backslashes are
 * escaped. */
static int format_text(const char *text, struct buf *out)
{
	int rc = buf_str(out, "\"");

	for (const char *p = text; rc == 0 && *p; p++) {
		if (*p == '"' || *p == '\\')
			rc = buf_str(out, "\\");
		if (rc == 0)
			rc = buf_add(out, p, 1);
	}
	return rc < 0 ? rc : buf_str(out, "\"");
}

static int format_urls(const struct conf_urls *urls, struct buf *out)
{
	int rc = buf_str(out, "[");

	for (size_t i = 0; rc == 0 && i < urls->n; i++) {
		rc = i ? buf_str(out, ", ") : 0;
		if (rc == 0)
			rc = format_text(urls->url[i], out);
	}
	return rc < 0 ? rc : buf_str(out, "]");
}

static int format_value(const struct conf *conf, const struct conf_option *o, struct buf *out)
{
	const void *value = const_value_of(conf, o);
	const char *text = option_text(conf, o);

	switch (o->kind) {
	case OPTION_TEXT:
	case OPTION_CHOICE:
		return format_text(text ? text : "", out);
	case OPTION_URLS:
		return format_urls(value, out);
	case OPTION_INT:
		return buf_printf(out, "%d", *(const int *)value);
	case OPTION_SECONDS:
		return buf_printf(out, "%" PRId64, *(const usec_t *)value / USEC_PER_SEC);
	case OPTION_BOOL:
		return buf_str(out, *(const bool *)value ? "true" : "false");
	}
	return -EINVAL;
}

char *option_format(const struct conf *conf, const struct conf_option *o)
{
	struct buf out = BUF_INIT(OPTION_FORMAT_MAX);

	if (format_value(conf, o, &out) < 0)
		abort(); /* can't happen: the length of values is limited */
	return buf_take(&out);
}

char *option_describe(const struct conf *conf, const struct conf_option *o)
{
	if (o->bundle && !conf_given(conf, option_id(o)))
		return xstrdup("not in the file");
	if (is_text(o) && !option_text(conf, o))
		return xstrdup("unset");
	return option_format(conf, o);
}

const char *option_expected(const struct conf_option *o, char dst[OPTION_EXPECTED_MAX])
{
	switch (o->kind) {
	case OPTION_TEXT:
	case OPTION_CHOICE:
		snprintf(dst, OPTION_EXPECTED_MAX, "%s", o->expected);
		break;
	case OPTION_URLS:
		snprintf(dst, OPTION_EXPECTED_MAX, "%" PRId64 " to %" PRId64 " URLs, each %s",
			o->min, o->max, o->expected);
		break;
	case OPTION_INT:
		if (o->expected)
			snprintf(dst, OPTION_EXPECTED_MAX, "%s", o->expected);
		else
			snprintf(dst, OPTION_EXPECTED_MAX, "a number, %" PRId64 " to %" PRId64,
				o->min, o->max);
		break;
	case OPTION_SECONDS:
		snprintf(dst, OPTION_EXPECTED_MAX, "a number of seconds, %" PRId64 " to %" PRId64,
			o->min, o->max);
		break;
	case OPTION_BOOL:
		snprintf(dst, OPTION_EXPECTED_MAX, "true or false");
		break;
	}
	return dst;
}
