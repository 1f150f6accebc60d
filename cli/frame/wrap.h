/*
 * Breaks messages into lines, but never inside a command, so that a remedy can be read and copied in one piece. Commands are
 * recognized by their words, because agents send plain text.
 */
#ifndef CLI_WRAP_H
#define CLI_WRAP_H

#include <stdio.h>

/* Returns the width of the terminal; 0 if out is not a terminal, or its size is unknown. */
size_t wrap_columns(FILE *out);

/* Prints the text and a newline, and returns the number of rows that it takes on the screen. The cursor is at column
 * `indent`, where further lines begin, too. A command that does not fit there is moved to the left; one that is wider than
 * the screen gets a line of its own. columns 0: prints one line. out NULL: only counts. */
size_t wrap_print(FILE *out, const char *text, size_t indent, size_t columns);

/* Returns wrap_columns() if the text is one line that contains a command, and otherwise 0: tables and data are left alone. */
size_t wrap_columns_for(FILE *out, const char *text);

#endif
