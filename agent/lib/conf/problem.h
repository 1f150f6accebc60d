/*
 * Inside conf/: adds problems to struct conf_problems (conf/conf.h).
 */
#ifndef CONF_PROBLEM_H
#define CONF_PROBLEM_H

#include "conf/conf.h"

/* Adds "FILE:LINE: text"; without the line if line is 0, without the file if file is NULL. Keeps the problems
 * sorted by line. Problems beyond CONF_PROBLEMS_MAX are only counted. */
void problem_add(struct conf_problems *problems, const char *file, unsigned line, const char *fmt,
	...) PRINTF_LIKE(4, 5);

#endif
