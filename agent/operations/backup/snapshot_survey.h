/*
 * struct snapshot_survey: asks all members at once which snapshots they have, whether they are active or not.
 */
#ifndef COMMAND_SNAPSHOT_SURVEY_H
#define COMMAND_SNAPSHOT_SURVEY_H

#include "command/command.h"

struct snapshot_survey;

/* done is called once, from the loop, when each member has answered or failed to. */
struct snapshot_survey *snapshot_survey_new(struct command *cmd, command_step_fn *done);
void snapshot_survey_free(struct snapshot_survey *s); /* before the peers; NULL is fine */
/* The i-th other member that has answered; NULL: there are no more. */
const char *snapshot_survey_answered(const struct snapshot_survey *s, size_t i);
/* The member has got this file since. */
void snapshot_survey_add(
	struct snapshot_survey *s, const char *member, const char *file, int64_t size);
/* Adds "snapshots", the newest first, and "unknown", the members without an answer. */
void snapshot_survey_write(const struct snapshot_survey *s, json *answer);

#endif
