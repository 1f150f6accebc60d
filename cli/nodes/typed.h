/*
 * Detects noderanges that the shell has replaced by the name of a file.
 *
 * If there is a file dn2, the shell replaces dn[22-23] without quotes by dn2, and the command would change another
 * node. The shell's profile (etc/profile) puts the typed line into an environment variable. If a word of that line
 * is a pattern that matches the argument, the shell has replaced it. Without the variable, or if the line does not
 * name the program, nothing is detected.
 */
#ifndef CLI_TYPED_H
#define CLI_TYPED_H

#include <stdbool.h>

#include "base/err.h"

/* The variable with the typed line. Upstream's profile sets it, too, and upstream's programs read it. */
#define TYPED_LINE "CURRENT_CMDLINE"

/* argument: the name of an existing file. True: the shell has replaced a word after the program's name by it; err
 * says which word, and how to quote it. */
bool typed_replaced(const char *line, const char *program, const char *argument, struct err *err);

#endif
