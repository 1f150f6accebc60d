/*
 * Asks for a password or another secret: reads a line from standard input. A terminal does not show it while it is
 * typed. The question is written to standard error.
 */
#ifndef CLI_ASK_H
#define CLI_ASK_H

#include "cli/frame/verb.h"

/* Returns the line without its line end, new; free it with secret_free(). NULL: the input has ended, or the user has
 * interrupted it. */
char *ask_hidden(struct call *call, const char *question);
/* Asks twice, until both answers are the same; after others it prints differ. */
char *ask_hidden_twice(
	struct call *call, const char *question, const char *again, const char *differ);
/* Asks on `out` whether to continue, unless --yes was given. False: the user has declined, which was printed. */
bool ask_continue(struct call *call, FILE *out);
/* Reads the answer to the question that was printed to out. */
bool ask_is_yes(struct call *call, FILE *out);
/* True: standard input is a terminal. */
bool ask_possible(struct call *call);

#endif
