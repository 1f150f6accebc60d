/*
 * JSON in files that people edit, whose errors have to name a line.
 */
#ifndef WIRE_JSON_LINES_H
#define WIRE_JSON_LINES_H

#include "wire/json.h"

/* As json_parse(), but the error has the line instead of the byte offset. */
[[nodiscard]] int json_parse_file(const char *text, size_t len, json **ret, struct err *err);
/* Returns the line, from 1, of a member of any object within root. Root must be as it was parsed from the text. */
size_t json_line(const char *text, const json *root, const json *member);

#endif
