/*
 * Formats the values of attributes exactly as upstream's tools print them.
 *
 * A value is the JSON of an attribute in a frame: {"value":"x"}, {"value":null}, {"isset":true},
 * {"expression":"{n1+}","broken":"…"} or a list, with "inheritedfrom" and "expression" if they apply.
 *
 * Names and values may come from other users. So a line end in them is printed as \n, and characters that would
 * move the cursor or change the writing direction as '?'. All functions append to out; -EMSGSIZE: it is full.
 */
#ifndef CLI_VALUE_H
#define CLI_VALUE_H

#include "base/buf.h"
#include "wire/json.h"

/* "n1: location.u: 3" and a line end. blame: adds the group or expression that the value comes from. */
[[nodiscard]] int value_add_node_line(
	struct buf *out, const char *node, const char *attribute, const json *value, bool blame);
/* The same for an attribute of a group. Its expressions have values only on nodes. */
[[nodiscard]] int value_add_group_line(
	struct buf *out, const char *group, const char *attribute, const json *value);
/* A new value as it is printed after a change: "3" or "['rack1', 'everything']". */
[[nodiscard]] int value_add_changed(struct buf *out, const json *value);
/* A list of texts in Python's notation. */
[[nodiscard]] int value_add_words(struct buf *out, char *const *words, int count);
/* A text on one line, without line ends at its end. */
[[nodiscard]] int value_add_text(struct buf *out, const char *text);

#endif
