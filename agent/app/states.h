/*
 * Prints the state machines of core/ from the tables that they run by, for docs/reference/states.md and collectived(8).
 */
#ifndef APP_STATES_H
#define APP_STATES_H

#include <stdio.h>

/* format: "markdown", "mdoc" or "graphviz"; -EINVAL for another. */
int states_print(const char *format, FILE *out);

#endif
