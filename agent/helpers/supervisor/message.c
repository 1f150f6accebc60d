#include "config.h"
#include "supervisor/message.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/text.h"
#include "io/stream.h"
#include "wire/fields.h"
#include "wire/frame.h"

static const char *const orders[SUPERVISOR_ORDERS] = {
	[SUPERVISOR_START] = "start",
	[SUPERVISOR_STOP] = "stop",
	[SUPERVISOR_RESTART] = "restart",
	[SUPERVISOR_RESTORE] = "restore",
};

static const char *const states[SUPERVISOR_STATES] = {
	[SUPERVISOR_UNKNOWN] = "unknown",
	[SUPERVISOR_STOPPED] = "stopped",
	[SUPERVISOR_STARTING] = "starting",
	[SUPERVISOR_RUNNING] = "running",
	[SUPERVISOR_FAILED] = "failed",
	[SUPERVISOR_REMOVED] = "removed",
};

/* ---- orders ---- */

json *supervisor_order_new(const struct supervisor_order *order)
{
	json *message = json_new_object();

	json_set_str(message, "order", orders[order->kind]);
	json_set_u64(message, "id", order->id);
	if (order->kind == SUPERVISOR_START)
		json_set_bool(message, "first", order->first);
	if (order->kind == SUPERVISOR_RESTORE) {
		json_set_str(message, "file", order->file);
		json_set_bool(message, "checked", order->checked);
	}
	return message;
}

int supervisor_order_read(const json *message, struct supervisor_order *ret, struct err *err)
{
	struct supervisor_order order = {0};
	char shown[TEXT_PRINTABLE_MAX];
	const char *name;
	int rc = json_u64(message, "id", &order.id, err);

	if (rc == 0)
		rc = json_str(message, "order", &name, err);
	if (rc == 0)
		rc = json_bool_or(message, "first", false, &order.first, err);
	if (rc == 0)
		rc = json_str_or(message, "file", "", &order.file, err);
	if (rc == 0)
		rc = json_bool_or(message, "checked", true, &order.checked, err);
	if (rc < 0)
		return err_wrap(err, -EINVAL, "malformed order");
	while (order.kind < SUPERVISOR_ORDERS && !text_eq(name, orders[order.kind]))
		order.kind++;
	*ret = order;
	if (order.kind < SUPERVISOR_ORDERS)
		return 0;
	return err_set(err, -ENOSYS,
		"version %s of the supervisor does not support '%s': stop "
		"collectived-etcd.service, and the agent will start the installed version",
		PACKAGE_VERSION, text_printable(name, strlen(name), shown));
}

/* ---- replies ---- */

/* A status as its JSON has it. */
struct sent_status {
	struct supervisor_status s;
	const char *state;
};

static const struct field status_fields[] = {
	FIELD(struct sent_status, s.unfit, "unfit", FIELD_POINTER, FIELD_SPARSE),
	FIELD(struct sent_status, s.old_log, "old_log", FIELD_BOOL, FIELD_OPTIONAL),
	FIELD(struct sent_status, s.stale_members, "stale_members", FIELD_BOOL, FIELD_SPARSE),
	FIELD(struct sent_status, state, "state", FIELD_POINTER, FIELD_REQUIRED),
	FIELD(struct sent_status, s.why, "why", FIELD_POINTER, FIELD_OPTIONAL),
	FIELD(struct sent_status, s.pid, "pid", FIELD_INT, FIELD_OPTIONAL),
	FIELD(struct sent_status, s.since, "since", FIELD_I64, FIELD_OPTIONAL),
	FIELD(struct sent_status, s.running, "running", FIELD_POINTER, FIELD_OPTIONAL),
	FIELD(struct sent_status, s.installed, "installed", FIELD_POINTER, FIELD_OPTIONAL),
	FIELD(struct sent_status, s.output, "output", FIELD_POINTER, FIELD_OPTIONAL),
	FIELD(struct sent_status, s.setup, "setup", FIELD_POINTER, FIELD_OPTIONAL),
	FIELD(struct sent_status, s.damaged, "damaged", FIELD_BOOL, FIELD_OPTIONAL),
	FIELD(struct sent_status, s.data, "data", FIELD_BOOL, FIELD_OPTIONAL),
	{NULL},
};

json *supervisor_answer_new(const struct supervisor_answer *answer)
{
	json *message = json_new_object();
	json *inner = json_set(message, "answer", json_new_object());

	json_set_u64(inner, "id", answer->id);
	if (answer->rc < 0) {
		json_set_number(inner, "errno", -answer->rc);
		json_set_str(inner, "error", answer->why);
	}
	return message;
}

json *supervisor_status_new(const struct supervisor_status *status)
{
	json *message = json_new_object();
	json *inner = json_set(message, "status", json_new_object());
	json *programs = json_set(inner, "programs", json_new_array());
	const struct sent_status sent = {*status, states[status->state]};

	for (size_t i = 0; i < status->programs.n; i++)
		json_add_str(programs, status->programs.at[i]);
	fields_write(inner, status_fields, &sent);
	json_set_str(inner, "supervisor", PACKAGE_VERSION);
	return message;
}

static int supervisor_answer_read(
	const json *inner, struct supervisor_answer *answer, struct err *err)
{
	int64_t number = 0;
	int rc = json_u64(inner, "id", &answer->id, err);

	if (rc == 0)
		rc = json_str_or(inner, "error", NULL, &answer->why, err);
	if (rc == 0)
		rc = json_i64_or(inner, "errno", EIO, &number, err);
	if (rc < 0)
		return rc;
	answer->rc = answer->why ? -EIO : 0;
	if (answer->why && number > 0 && number < 4096)
		answer->rc = (int)-number;
	if (!answer->why)
		answer->why = "";
	return 1;
}

static void supervisor_programs_read(const json *list, struct etcd_programs *ret)
{
	const json *one;

	ret->n = 0;
	json_foreach (one, list) {
		if (json_text(one) && ret->n < ETCD_PROGRAMS_MAX)
			snprintf(ret->at[ret->n++], sizeof(ret->at[0]), "%s", json_text(one));
	}
}

static int supervisor_status_read(
	const json *inner, struct supervisor_status *status, struct err *err)
{
	struct sent_status sent = {
		.s = {.why = "", .running = "", .installed = "", .output = "", .setup = ""}};
	int rc = fields_read(inner, status_fields, &sent, err);

	if (rc < 0)
		return rc;
	*status = sent.s;
	supervisor_programs_read(json_get(inner, "programs"), &status->programs);
	status->pid = MAX(status->pid, 0);
	/* etcd reports this only in its output, which supervisors of all versions pass on */
	status->port_in_use = strstr(status->why, "address already in use") != NULL;
	status->state = SUPERVISOR_STATES;
	while (--status->state > SUPERVISOR_UNKNOWN && !text_eq(sent.state, states[status->state]))
		;
	return 0;
}

int supervisor_reply_read(const json *message, struct supervisor_answer *answer,
	struct supervisor_status *status, struct err *err)
{
	const json *inner = json_get(message, "answer");
	int rc;

	if (inner)
		rc = supervisor_answer_read(inner, answer, err);
	else
		rc = supervisor_status_read(json_get(message, "status"), status, err);
	return rc < 0 ? err_wrap(err, -EINVAL, "malformed answer from the supervisor") : rc;
}

/* ---- frames ---- */

int supervisor_message_send(struct stream *stream, json *message)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(SUPERVISOR_MESSAGE_MAX);
	int rc = frame_put_json(&b, message);

	json_free(message);
	return rc < 0 ? rc : stream_send(stream, b.data, b.len);
}

int supervisor_message_take(struct buf *received, json **ret, struct err *err)
{
	struct frame frame;
	int rc = frame_get(received, SUPERVISOR_MESSAGE_MAX - FRAME_HEADER, &frame, err);

	if (rc <= 0)
		return rc;
	if (frame.type != FRAME_JSON)
		return err_set(err, -EPROTO, "expected JSON, found a frame of type %d", frame.type);
	rc = json_parse(frame.body, frame.len, ret, err);
	if (rc < 0)
		return rc;
	frame_drop(received, &frame);
	return 1;
}
