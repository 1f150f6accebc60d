/*
 * Parses the files that confluentdbutil writes with Python's modules for JSON and YAML. These can hold what wire/json.h
 * can't. A NUL or half a surrogate pair becomes the control character SUB, which restore_repair() removes with a note.
 * NaN and Infinity become strings.
 */
#ifndef CLI_RESTORE_PARSE_H
#define CLI_RESTORE_PARSE_H

#include "base/buf.h"
#include "base/err.h"
#include "wire/json.h"

/* Both return -EINVAL with the place of the error, and never quote the text. */
int restore_parse_json(const struct buf *text, json **ret, struct err *err) MUST_CHECK;
int restore_parse_yaml(const struct buf *text, json **ret, struct err *err) MUST_CHECK;

#endif
