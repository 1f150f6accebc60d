/*
 * Questions to the user. The answer is a line of standard input.
 *
 * If standard input is a terminal, the question is written to that terminal, wherever the output goes. A program such as
 * Ansible may leave a terminal there that nobody watches. So while any output is redirected, a question gets a minute, and an
 * error then names the way to run the command without it: that is `instead`, such as "--yes".
 *
 * Otherwise the question is written to `out`, and the answer is awaited without a limit. It is read as a text file is
 * (base/textfile.h).
 */
#ifndef CLI_ASK_H
#define CLI_ASK_H

#include "cli/frame/verb.h"

/* True: standard input is a terminal. */
bool ask_possible(struct call *call);
/* Returns that terminal, for what the user has to read before a question. It belongs to the call. NULL: there is none. */
FILE *ask_terminal(struct call *call);

/* Returns the answer without its line end; free it with secret_free(). NULL: the input has ended, or the minute is over. */
char *ask_line(struct call *call, FILE *out, const char *question, const char *instead);
/* True: the answer is y or yes. */
bool ask_yes(struct call *call, FILE *out, const char *question, const char *instead);
/* Asks whether to continue, unless --yes was given. False: the user has not agreed, which was printed. */
bool ask_continue(struct call *call, FILE *out);

/* As ask_line() with standard error, for a secret: a terminal does not show it while it is typed. It also returns NULL if the user
 * interrupts it. */
char *ask_hidden(struct call *call, const char *question, const char *instead);
/* Asks twice, until both answers are the same; after others it prints differ. */
char *ask_hidden_twice(struct call *call, const char *question, const char *again,
	const char *differ, const char *instead);

#endif
