/*
 * Inside conf/: explains syntax errors. libconfig's own messages are two words long, and differ between versions.
 */
#ifndef CONF_SYNTAX_H
#define CONF_SYNTAX_H

#include <libconfig.h>
#include <stdbool.h>

#include "conf/conf.h"

/* True: the error is a name that is there twice. */
bool syntax_is_twice(const config_t *tree);
/* Adds a problem for the error of parsing text into tree. Values are not shown, because one may be a password. */
void syntax_explain(
	const config_t *tree, const char *text, const char *file, struct conf_problems *problems);

#endif
