/*
 * The arguments of the operation `dump`.
 */
#ifndef COMMAND_DUMP_OPTIONS_H
#define COMMAND_DUMP_OPTIONS_H

#include <stdbool.h>

#include "base/err.h"
#include "wire/json.h"

/* The texts point into the message. */
struct dump_options {
	bool redact, without_quorum, parts;
	const char *keys, *password;
};

int dump_options_parse(const json *message, struct dump_options *ret, struct err *err) MUST_CHECK;

#endif
