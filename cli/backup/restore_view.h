/*
 * A dump that confluentdbutil makes of a following confluent has only its view: evaluated values, groups without attributes,
 * and the placeholders of the bridge (bridge/mirror.h).
 */
#ifndef CLI_RESTORE_VIEW_H
#define CLI_RESTORE_VIEW_H

#include "wire/json.h"

/* dump, members: the contents of main.json and of collective.json; the latter may be NULL. */
bool restore_is_view(const json *dump, const json *members);
/* Removes the placeholders from a view. Appends notes to the array. */
void restore_view_clean(json *dump, const json *members, json *notes);

#endif
