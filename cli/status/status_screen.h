/*
 * Prints the answer to "status" on one screen: the verdict, a table of the members, and the findings. If they do not fit, the
 * members that need no attention and the last findings are only counted.
 */
#ifndef CLI_STATUS_SCREEN_H
#define CLI_STATUS_SCREEN_H

#include <stdio.h>

#include "wire/json.h"

struct status_screen {
	size_t rows, columns; /* at least 24 rows; one stays free for the prompt */
	bool all;	      /* leave nothing out, whatever the size */
	bool wrap;	      /* for a terminal; a script gets each finding on one line */
	bool colour;
	double now; /* seconds since 1970 */
};

void status_screen_print(FILE *out, const json *answer, const struct status_screen *screen);
/* Returns "TEXT. REMEDY [ID]". The caller frees it. */
char *status_screen_finding(const json *finding);

#endif
