/*
 * Inside conf/: checks that concern several options, or the host.
 */
#ifndef CONF_RULES_H
#define CONF_RULES_H

#include <stdint.h>

#include "conf/conf.h"

static_assert(CONF_OPTIONS <= 64, "a bit for each option");

/* Checks options that need or exclude each other. refused: options with a wrong value, one bit for each enum conf_id.
 * They are left out here, so that one mistake is reported once. */
void rules_check(const struct conf *conf, uint64_t refused, const char *file,
	struct conf_problems *problems);
/* Checks the files and folders that the file names, not those of the defaults, and their owners. all: also the owners
 * that are tested at use, and that groups exist, which may have to wait for a name service. */
void rules_check_host(
	struct conf *conf, const char *file, bool all, struct conf_problems *problems);

#endif
