/*
 * Detects noderanges that the shell has replaced by the name of a file.
 *
 * If there is a file dn2, the shell replaces dn[22-23] without quotes by dn2, and the command would change another
 * node. The shell's profile (etc/profile) puts what was typed into two environment variables. The
 * argument is refused if it comes from a pattern there, or may come from an unquoted variable. At a prompt it is also
 * refused if the line does not have it, as confluent's programs do: the pattern may be hidden in a function.
 */
#ifndef CLI_TYPED_H
#define CLI_TYPED_H

#include "base/err.h"

/* The last line of the shell's history. Upstream's programs read it, too. Upstream's profile exports it, so a script
 * may inherit a line that has nothing to do with its commands. */
#define TYPED_LINE "CURRENT_CMDLINE"
/* The command that the shell runs, before its expansion. Only a command at a prompt has it. */
#define TYPED_COMMAND "COLLECTIVE_TYPED"

/* Returns -EINVAL if the shell may have replaced a pattern by argument, which is the name of an existing file. line
 * and command are the values of the two variables, or NULL. */
[[nodiscard]] int typed_check(const char *line, const char *command, const char *program,
	const char *argument, struct err *err);

#endif
