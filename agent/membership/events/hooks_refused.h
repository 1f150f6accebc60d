/*
 * The programs that were not run when their event happened last, with the reasons. Each reason is
 * logged once until it no longer applies.
 */
#ifndef EVENTS_HOOKS_REFUSED_H
#define EVENTS_HOOKS_REFUSED_H

#include "base/list.h"
#include "events/hooks_find.h"
#include "wire/json.h"

struct hooks_refused {
	struct list list;
	size_t n;
};

void hooks_refused_init(struct hooks_refused *refused);
void hooks_refused_done(struct hooks_refused *refused);
/* Updates the list with the result of a search. event must be a constant text. */
void hooks_refused_note(
	struct hooks_refused *refused, const char *event, const struct hooks_programs *programs);
/* [{"event","error","at"}], new. */
json *hooks_refused_to_json(const struct hooks_refused *refused);

#endif
