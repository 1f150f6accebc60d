/*
 * Inside conf/: checks the text of a configuration before libconfig parses it.
 */
#ifndef CONF_SCAN_H
#define CONF_SCAN_H

#include <stddef.h>

#include "conf/conf.h"

/* Lines with a number that was too large and is 0 now. */
struct scan_numbers {
	size_t n;
	unsigned line[CONF_PROBLEMS_MAX];
};

/* Reports problems, and replaces numbers that are too large by 0. False: libconfig must not parse the text. */
bool scan_text(
	char *text, const char *file, struct conf_problems *problems, struct scan_numbers *numbers);

/* Returns the beginning of the line with that number. The first line is number 1. */
const char *scan_line(const char *text, unsigned line);

/* libconfig stops parsing at a name that is there twice. This function returns a copy of the text in which each
 * name in the line has a unique mark, so that parsing can continue; NULL: there is no name in the line. *count: the
 * number of marks so far. scan_plain_name() returns the name without its mark. */
char *scan_mark_names(const char *text, unsigned line, unsigned *count);
const char *scan_plain_name(const char *name);

#endif
