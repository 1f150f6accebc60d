#include "config.h"
#include "supervisor/message.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/text.h"
#include "io/stream.h"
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
		"version %s of the supervisor does not know '%s': stop collectived-etcd.service, "
		"and the "
		"agent starts the installed version",
		PACKAGE_VERSION, text_printable(name, strlen(name), shown));
}

/* ---- replies ---- */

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

	for (size_t i = 0; i < status->programs.n; i++)
		json_add_str(programs, status->programs.at[i]);
	if (status->unfit)
		json_set_str(inner, "unfit", status->unfit);
	json_set_bool(inner, "old_log", status->old_log);
	json_set_str(inner, "state", states[status->state]);
	json_set_str(inner, "why", status->why);
	json_set_number(inner, "pid", status->pid);
	json_set_i64(inner, "since", status->since);
	json_set_str(inner, "running", status->running);
	json_set_str(inner, "installed", status->installed);
	json_set_str(inner, "output", status->output);
	json_set_str(inner, "setup", status->setup);
	json_set_bool(inner, "damaged", status->damaged);
	json_set_bool(inner, "data", status->data);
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
	json_foreach(one, list)
	{
		if (json_text(one) && ret->n < ETCD_PROGRAMS_MAX)
			snprintf(ret->at[ret->n++], sizeof(ret->at[0]), "%s", json_text(one));
	}
}

static int supervisor_status_read(
	const json *inner, struct supervisor_status *status, struct err *err)
{
	const char *state;
	int64_t pid = 0;
	int rc = json_str(inner, "state", &state, err);

	if (rc == 0)
		rc = json_str_or(inner, "why", "", &status->why, err);
	if (rc == 0)
		rc = json_i64_or(inner, "pid", 0, &pid, err);
	if (rc == 0)
		rc = json_i64_or(inner, "since", 0, &status->since, err);
	if (rc == 0)
		rc = json_str_or(inner, "running", "", &status->running, err);
	if (rc == 0)
		rc = json_str_or(inner, "installed", "", &status->installed, err);
	if (rc == 0)
		rc = json_str_or(inner, "output", "", &status->output, err);
	if (rc == 0)
		rc = json_str_or(inner, "setup", "", &status->setup, err);
	if (rc == 0)
		rc = json_bool_or(inner, "damaged", false, &status->damaged, err);
	if (rc == 0)
		rc = json_bool_or(inner, "data", false, &status->data, err);
	if (rc == 0)
		rc = json_str_or(inner, "unfit", NULL, &status->unfit, err);
	if (rc == 0)
		rc = json_bool_or(inner, "old_log", false, &status->old_log, err);
	if (rc < 0)
		return rc;
	supervisor_programs_read(json_get(inner, "programs"), &status->programs);
	status->pid = pid > 0 && pid <= INT32_MAX ? (pid_t)pid : 0;
	/* etcd reports this only in its output, which supervisors of all versions pass on */
	status->port_in_use = strstr(status->why, "address already in use") != NULL;
	status->state = SUPERVISOR_STATES;
	while (--status->state > SUPERVISOR_UNKNOWN && !text_eq(state, states[status->state]))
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
	return rc < 0 ? err_wrap(err, -EINVAL, "malformed answer of the supervisor") : rc;
}

/* ---- frames ---- */

int supervisor_message_send(struct stream *stream, json *message)
{
	struct buf b = BUF_INIT(SUPERVISOR_MESSAGE_MAX);
	int rc = frame_put_json(&b, message);

	json_free(message);
	if (rc == 0)
		rc = stream_send(stream, b.data, b.len);
	buf_done(&b);
	return rc;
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
