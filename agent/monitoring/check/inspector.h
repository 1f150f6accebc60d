/*
 * struct inspector: runs `collectived --inspect` (check/inspect.h), one process at a time.
 *
 * A process that waits for a dead file server may not even end when it is killed. No other one is started then, and
 * each request fails at its own deadline. So an inspector has to outlive the member, and nobody ever waits for the
 * process. Requests with equal orders that wait together get the same report.
 */
#ifndef CHECK_INSPECTOR_H
#define CHECK_INSPECTOR_H

#include "base/usec.h"
#include "wire/json.h"

struct inspector;
struct inspector_request;
struct loop;

/* The report is valid during the call. If the process fails, it has only the problem "unreadable". */
typedef void inspector_done_fn(const json *report, void *arg);

/* argv is not copied. */
struct inspector *inspector_new(struct loop *loop, const char *const *argv);
/* Cancel the requests first. NULL is fine. */
void inspector_free(struct inspector *inspector);
/* Takes the order. done is called once, from the loop, within the timeout; the request is gone then. */
struct inspector_request *inspector_ask(struct inspector *inspector, json *order, usec_t timeout,
	inspector_done_fn *done, void *arg);
/* done is not called any more. NULL is fine. */
void inspector_cancel(struct inspector_request *request);

#endif
