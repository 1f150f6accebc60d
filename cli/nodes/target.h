/*
 * The first argument of the commands for nodes and groups: a noderange, or a list of groups.
 *
 * For nodes that don't fit on a command line, the argument can be "-" or "@FILE": then standard input or the file
 * has a noderange in each line. No noderange and no name begins like that.
 */
#ifndef CLI_TARGET_H
#define CLI_TARGET_H

#include "base/err.h"
#include "cli/frame/verb.h"

/* Replaces "-" or "@FILE" in call->args[0] by what it stands for. -EINVAL also if the shell has replaced the
 * argument by the name of a file (cli/nodes/typed.h). */
[[nodiscard]] int target_read(struct call *call, struct err *err);

/* Parses a list of groups, with commas between them; a name may have a range in brackets (rack[01-20]). */
struct group_names {
	char **at;
	size_t n;
};
[[nodiscard]] int target_groups(const char *text, struct group_names *ret, struct err *err);
/* Checks that all names are valid for groups. Each group is created by a request of its own, so an invalid name
 * must be found before the first request. */
[[nodiscard]] int group_names_check(const struct group_names *names, struct err *err);
void group_names_done(struct group_names *names);

#endif
