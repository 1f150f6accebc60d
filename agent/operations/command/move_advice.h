/*
 * Warns before nodes move to a member that lacks its guard or its port, or that resolves the names of their BMCs differently.
 * Power commands may work there all the same, so this refuses nothing.
 */
#ifndef COMMAND_MOVE_ADVICE_H
#define COMMAND_MOVE_ADVICE_H

#include "io/loop.h"
#include "wire/json.h"

struct command;
struct command_env;
struct fanout;
struct node_scan;

/* Adds a text to the array for each such member to which the scan moves nodes, and one for the nodes that
 * go to a version of confluent that can't drive them. */
void move_advice_add(const struct command_env *env, const struct node_scan *scan, json *warnings);

/* Returns a sentence on the members other than `except` that lack some BMCs, and so don't get their nodes. The caller frees it.
 * NULL: there is no such member. except may be NULL. */
char *move_advice_reach(const struct node_scan *scan, const char *except);

/* Has the members resolve the names of the BMCs of a manager's nodes, as name_survey_new() does. NULL: there is nothing to wait
 * for, and done is not called. */
struct fanout *move_advice_resolve(
	struct command *cmd, const char *manager, loop_fn *done, void *arg);
/* Adds the warnings of such a survey, which may be NULL, when all nodes leave that manager. */
void move_advice_add_names(
	const struct command_env *env, struct fanout *survey, const char *manager, json *warnings);
/* The same for the first `max` moves of a scan. */
void move_advice_add_moved_names(const struct command_env *env, struct fanout *survey,
	const struct node_scan *scan, size_t max, json *warnings);

#endif
