/*
 * struct dialog: a client of confluent's socket, or of the agent's, with one request at a time. It connects when there is
 * a request, and keeps the connection for the next one.
 */
#ifndef BRIDGE_DIALOG_H
#define BRIDGE_DIALOG_H

#include "base/usec.h"
#include "wire/json.h"

struct dialog;
struct loop;

struct dialog_answer {
	/* 0: the request was answered. -ECONNREFUSED: nobody listens; -EPROTONOSUPPORT: the server greets with another
	 * version of the protocol. After other errors the request may have been carried out. */
	int rc;
	int code;	    /* of the first error in the answer, as in HTTP; 0: there is none */
	const char *error;  /* for rc or code; else "" */
	const json *frames; /* an array; a very long answer is cut */
};

/* Called once for each request, from the loop. The dialog may be used or freed in it. */
typedef void dialog_fn(const struct dialog_answer *answer, void *arg);

/* path must outlive the dialog. */
struct dialog *dialog_new(struct loop *loop, const char *path, void *arg);
/* NULL is fine. */
void dialog_free(struct dialog *dialog);
/* Takes the request. One that starts a console session without replay is answered when the session is attached. */
void dialog_ask(struct dialog *dialog, json *request, usec_t timeout, dialog_fn *done);

/* Takes the parameters, which may be NULL. */
json *dialog_request(const char *operation, json *parameters, const char *path_format, ...)
	PRINTF_LIKE(3, 4);

#endif
