/*
 * For golden pairs: NN-name.conf is a configuration, and NN-name.ok has its problems or, if there are none, the options that
 * it sets. Only 01-empty.ok lists the defaults, so a new option changes no other file. The committed files have the default
 * folders, so the folders that configure was given are replaced by these.
 */
#ifndef TESTS_UNIT_CONF_CONF_GOLDEN_H
#define TESTS_UNIT_CONF_CONF_GOLDEN_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "conf/conf.h"
#include "tests/lib/conf_string.h"
#include "tests/unit/lib/conf/conf_dump.h"

/* Returns text with each `from` replaced by `to`; frees text. */
static inline char *golden_replace(char *text, const char *from, const char *to)
{
	char *hit = strstr(text, from);
	char *head;
	char *tail;
	char *all;

	if (!hit || strcmp(from, to) == 0)
		return text;
	tail = golden_replace(xstrdup(hit + strlen(from)), from, to);
	head = xstrndup(text, (size_t)(hit - text));
	all = xasprintf("%s%s%s", head, to, tail);
	free(text);
	free(head);
	free(tail);
	return all;
}

static inline char *golden_canonical(char *text)
{
	text = golden_replace(text, SYSCONFDIR "/confluent", "/etc/confluent");
	text = golden_replace(text, LOCALSTATEDIR "/lib/collectived", "/var/lib/collectived");
	text = golden_replace(text, RUNDIR "/confluent", "/run/confluent");
	return golden_replace(text, RUNDIR "/collectived", "/run/collectived");
}

/* Returns what print() prints, new. */
static inline char *golden_printed(void (*print)(FILE *out))
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	if (!out)
		abort();
	print(out);
	fclose(out);
	return golden_canonical(text);
}

/* Returns the whole file, new. */
static inline char *golden_read(const char *path, size_t *ret_len)
{
	struct buf b = BUF_INIT(1 << 20);
	struct err err;

	if (file_read(path, &b, &err) < 0) {
		fprintf(stderr, "%s\n", err.text);
		abort();
	}
	*ret_len = b.len;
	return b.data ? buf_take(&b) : xstrdup("");
}

/* Prints each option that was given, or that differs from its default although it was not. If there is none, prints all. */
static inline void golden_print_values(const struct conf *conf, FILE *out)
{
	CLEANUP(conf_freep) struct conf *defaults = conf_new();
	bool any = false;

	for (size_t i = 0; i < CONF_OPTIONS; i++) {
		const struct conf_option *o = &conf_options[i];
		CLEANUP(freep) char *value = option_format(conf, o);
		CLEANUP(freep) char *usual = option_format(defaults, o);
		bool given = conf_given(conf, option_id(o));

		if (!given && text_eq(value, usual))
			continue;
		fprintf(out, "%s%s.%s = %s\n", given ? "" : "#", o->section, o->name, value);
		any = true;
	}
	if (!any)
		conf_dump(conf, out);
}

/* Returns the problems or the values of the configuration at path. The caller frees them. */
static inline char *golden_outcome(const char *path)
{
	const char *slash = strrchr(path, '/');
	struct conf_problems problems;
	struct conf *conf = NULL;
	char *printed = NULL;
	size_t len;
	char *text = golden_read(path, &len);
	FILE *out = open_memstream(&printed, &(size_t){0});

	if (!out)
		abort();
	if (conf_parse_string(&conf, text, len, slash ? slash + 1 : path, &problems) < 0)
		conf_problems_print(&problems, out);
	else
		golden_print_values(conf, out);
	fclose(out);
	conf_free(conf);
	free(text);
	return golden_canonical(printed);
}

#endif
