/*
 * Answers in rows (command/row_stream.h in the agent): frames {KEY:[row,…]}, and a last frame {"end":{…}}. rows_ask()
 * reads them; struct rows prints them, with --json, as one object {"KEY":[row,…],…} while they arrive.
 */
#ifndef CLI_ROWS_H
#define CLI_ROWS_H

#include "base/usec.h"
#include "cli/frame/client.h"
#include "cli/frame/verb.h"
#include "wire/json.h"

/* Sends a request; takes it. Calls on_frame, which must return 0 and may be NULL, for each frame but the last. *ret_end: the object
 * inside "end", new. Prints a note if the answer is old. CLI_FAILED: the error was printed. timeout is for each
 * frame. */
int rows_ask(struct call *call, json *request, usec_t timeout, client_frame_fn *on_frame, void *arg,
	json **ret_end);

/* The same, but prints nothing, and fails as command_collect() does. */
[[nodiscard]] int rows_answer(struct call *call, json *request, usec_t timeout,
	client_frame_fn *on_frame, void *arg, json **ret_end, struct err *err);

struct rows {
	struct call *call;
	bool on;     /* --json; without it, these functions print nothing */
	bool listed; /* there is a list of rows */
	unsigned long n;
};
/* key NULL: there is no list of rows, only the members that rows_end() adds. */
void rows_begin(struct rows *rows, struct call *call, const char *key);
void rows_add(struct rows *rows, const json *row);
/* end: further members of the object, or NULL. */
void rows_end(struct rows *rows, const json *end);

#endif
