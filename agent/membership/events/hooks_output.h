/*
 * The end of a program's output, because that is where programs say why they failed.
 */
#ifndef EVENTS_HOOKS_OUTPUT_H
#define EVENTS_HOOKS_OUTPUT_H

#include <stddef.h>

#define HOOKS_LINES    5
#define HOOKS_LINE_MAX 400 /* bytes; a longer line is "..." and its end */

/* The last HOOKS_LINES lines that are not blank, with '\n' between them. Characters that can't be
 * shown (text_char_printable()) are '?'. New. */
char *hooks_last_lines(const char *output, size_t len);

#endif
