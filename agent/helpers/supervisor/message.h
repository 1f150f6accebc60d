/*
 * Inside supervisor/: what the agent and the supervisor send each other, as JSON in frames (wire/frame.h).
 *
 *     A {"order":"start","id":"1","first":true}                 also stop, restart; restore with "file" and "checked"
 *     S {"answer":{"id":"1"}}                                   with "error" and "errno" if it was refused or failed
 *     S {"status":{"state":"running","why":"","pid":17,…}}      at the beginning, and after each change
 *
 * Both may be of different versions, because an upgrade does not restart the supervisor. So a member that the reader does
 * not know is ignored, a missing one has a default, and an unknown order is answered with an error.
 */
#ifndef SUPERVISOR_MESSAGE_H
#define SUPERVISOR_MESSAGE_H

#include <stdint.h>

#include "base/err.h"
#include "supervisor/status.h"
#include "wire/json.h"

#define SUPERVISOR_MESSAGE_MAX ((size_t)64 << 10)

struct buf;
struct stream;

enum supervisor_order_kind {
	SUPERVISOR_START,
	SUPERVISOR_STOP,
	SUPERVISOR_RESTART,
	SUPERVISOR_RESTORE,
	SUPERVISOR_ORDERS
};

/* The texts belong to the message. */
struct supervisor_order {
	enum supervisor_order_kind kind;
	uint64_t id;
	bool first;	  /* SUPERVISOR_START */
	const char *file; /* SUPERVISOR_RESTORE */
	bool checked;
};

struct supervisor_answer {
	uint64_t id;
	int rc;
	const char *why;
};

json *supervisor_order_new(const struct supervisor_order *order);
/* -ENOSYS: this version does not know the order; ret->id is set. -EINVAL: malformed. */
[[nodiscard]] int supervisor_order_read(
	const json *message, struct supervisor_order *ret, struct err *err);

json *supervisor_answer_new(const struct supervisor_answer *answer);
json *supervisor_status_new(const struct supervisor_status *status);
/* 1: *answer is set; 0: *status is; -EINVAL: malformed. */
[[nodiscard]] int supervisor_reply_read(const json *message, struct supervisor_answer *answer,
	struct supervisor_status *status, struct err *err);

/* Takes the message. */
[[nodiscard]] int supervisor_message_send(struct stream *stream, json *message);
/* Takes the first message out of the bytes received. 1: *ret is new; 0: more bytes are needed; else the connection has
 * to end. */
[[nodiscard]] int supervisor_message_take(struct buf *received, json **ret, struct err *err);

#endif
