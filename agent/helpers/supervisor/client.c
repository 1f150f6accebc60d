/*
 * The client keeps what was ordered last, and gives the order again after each connect. So a supervisor that was started
 * anew, or a lost answer, needs no attention.
 */
#include "config.h"
#include "supervisor/client.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/stream.h"
#include "log/report.h"
#include "supervisor/launch.h"
#include "supervisor/message.h"

#define RETRY	   (50 * USEC_PER_MSEC)
#define RETRY_LATE USEC_PER_SEC
#define PATIENCE   (5 * USEC_PER_SEC) /* until a supervisor that does not answer is a problem */

enum { ORDER_WANT, ORDER_RESTART, ORDER_RESTORE, ORDER_KINDS };

struct supervisor_client {
	struct supervisor_client_config config;
	char *config_path; /* absolute; NULL: the default */
	char *wanted_file;
	struct report *report;
	struct loop_timer *connect, *patience;
	struct loop_defer *changed;
	struct stream *stream; /* NULL: not connected */
	pid_t launched;	       /* a supervisor that this client has started; 0: none */
	bool needed;	       /* there was an order, or supervisor_look() */
	uint64_t last_id;
	/* Orders that were not answered yet; id 0: not sent, or answered. */
	struct {
		struct supervisor_order order;
		bool given, open;
	} at[ORDER_KINDS];
	char *file; /* of the restore order */
	supervisor_done_fn *done;
	void *done_arg;
	struct loop_defer *restored; /* calls done */
	int rc;
	char *why;
	json *message; /* has the texts of `told` */
	struct supervisor_status told, status;
	char *trouble; /* with the connection; NULL: none */
};

/* ---- status ---- */

static bool supervisor_client_is_waiting(const struct supervisor_client *client)
{
	return !client->stream || !client->message || client->at[ORDER_WANT].open ||
	       client->at[ORDER_RESTART].open;
}

static void supervisor_client_update(struct supervisor_client *client)
{
	struct supervisor_status *status = &client->status;

	*status = client->told;
	if (supervisor_client_is_waiting(client)) {
		status->state = SUPERVISOR_UNKNOWN;
		status->why = client->trouble ? client->trouble : "";
		status->port_in_use = false;
	}
	loop_defer_schedule(client->changed);
}

static void supervisor_client_on_changed(void *arg)
{
	struct supervisor_client *client = arg;

	client->config.changed(client->config.arg);
}

/* Takes over the text; NULL: none any more. */
static void supervisor_client_set_trouble(struct supervisor_client *client, char *trouble)
{
	if (!text_eq(trouble, client->trouble))
		report_change(client->report, trouble != NULL,
			trouble ? trouble : "the supervisor of etcd answers");
	free(client->trouble);
	client->trouble = trouble;
}

/* ---- orders ---- */

static void supervisor_client_send(struct supervisor_client *client, int which)
{
	struct supervisor_order *order = &client->at[which].order;

	client->at[which].open = true;
	if (loop_timer_due(client->patience) == USEC_NEVER)
		loop_timer_after(client->patience, PATIENCE);
	if (!client->stream) {
		if (loop_timer_due(client->connect) == USEC_NEVER)
			loop_timer_after(client->connect, 0);
		return;
	}
	order->id = ++client->last_id;
	/* if it can't be sent, the stream ends, and it is sent after the next connect */
	(void)!supervisor_message_send(client->stream, supervisor_order_new(order));
}

static void supervisor_client_order(
	struct supervisor_client *client, int which, const struct supervisor_order *order)
{
	client->needed = true;
	client->at[which].order = *order;
	client->at[which].given = true;
	supervisor_client_send(client, which);
	supervisor_client_update(client);
}

static void supervisor_client_end_restore(struct supervisor_client *client, int rc, const char *why)
{
	client->at[ORDER_RESTORE].given = client->at[ORDER_RESTORE].open = false;
	client->rc = rc;
	free(client->why);
	client->why = xstrdup(why);
	loop_defer_schedule(client->restored);
}

static void supervisor_client_on_restored(void *arg)
{
	struct supervisor_client *client = arg;
	supervisor_done_fn *done = TAKE(client->done);
	CLEANUP(freep) char *why = TAKE(client->why);

	if (done)
		done(client->rc, why, client->done_arg);
}

void supervisor_forget_restore(struct supervisor_client *client)
{
	client->done = NULL;
}

static void supervisor_client_on_answer(
	struct supervisor_client *client, const struct supervisor_answer *answer)
{
	int which = 0;

	while (which < ORDER_KINDS &&
		!(client->at[which].open && client->at[which].order.id == answer->id))
		which++;
	if (which == ORDER_KINDS)
		return;
	client->at[which].open = false;
	if (which == ORDER_RESTORE) {
		supervisor_client_end_restore(client, answer->rc, answer->why);
		return;
	}
	if (which == ORDER_RESTART)
		client->at[which].given = false;
	if (answer->rc < 0)
		report_change(client->report, true, answer->why);
}

/* ---- the connection ---- */

static void supervisor_client_disconnect(struct supervisor_client *client, usec_t retry)
{
	bool restoring = client->at[ORDER_RESTORE].open && client->stream;

	stream_free(TAKE(client->stream));
	if (client->needed)
		loop_timer_after(client->connect, retry);
	if (client->needed && loop_timer_due(client->patience) == USEC_NEVER)
		loop_timer_after(client->patience, PATIENCE);
	supervisor_client_update(client);
	if (restoring)
		supervisor_client_end_restore(client, -ECONNRESET,
			"the supervisor of etcd ended while it restored a snapshot");
}

static void supervisor_client_on_message(struct supervisor_client *client, json *message)
{
	struct supervisor_answer answer;
	struct supervisor_status status = {0};
	int rc = supervisor_reply_read(message, &answer, &status, NULL);

	/* one of another version may say what this one does not understand */
	if (rc == 1)
		supervisor_client_on_answer(client, &answer);
	if (rc == 0) {
		json_free(client->message);
		client->message = TAKE(message);
		client->told = status;
		if (status.data && !client->at[ORDER_WANT].open)
			client->at[ORDER_WANT].order.first = false;
		supervisor_client_update(client);
	}
	json_free(message);
}

static void supervisor_client_on_readable(struct buf *received, void *arg)
{
	struct supervisor_client *client = arg;
	struct err err = {""};
	json *message;
	int rc;

	while ((rc = supervisor_message_take(received, &message, &err)) > 0)
		supervisor_client_on_message(client, message);
	if (rc < 0) {
		supervisor_client_set_trouble(
			client, xasprintf("%s is not served by the supervisor of etcd: %s",
					client->config.conf->etcd.supervisor, err.text));
		supervisor_client_disconnect(client, RETRY_LATE);
		return;
	}
	if (!supervisor_client_is_waiting(client)) {
		loop_timer_at(client->patience, USEC_NEVER);
		supervisor_client_set_trouble(client, NULL);
	}
	supervisor_client_update(client);
}

static void supervisor_client_on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	struct supervisor_client *client = arg;

	supervisor_client_disconnect(client, client->trouble ? RETRY_LATE : RETRY);
}

/* Starts a supervisor, unless the one that was started last still runs. */
static int supervisor_client_launch(struct supervisor_client *client, struct err *err)
{
	int status = 0;

	if (launch_is_unit())
		return err_set(err, -ECONNREFUSED,
			"nobody listens at %s; run: systemctl start collectived-etcd.socket",
			client->config.conf->etcd.supervisor);
	if (client->launched > 0 && waitpid(client->launched, &status, WNOHANG) == 0)
		return 0;
	client->launched = 0;
	if (status)
		return err_set(err, -ECHILD, "it ended at once: see %s/" LAUNCH_LOG,
			client->config.conf->paths.etcd_dir);
	client->launched = launch_supervisor(client->config.program, client->config_path,
		client->config.conf->paths.etcd_dir, err);
	return client->launched < 0 ? client->launched : 0;
}

static void supervisor_client_on_connect(void *arg)
{
	static const struct stream_ops ops = {
		.readable = supervisor_client_on_readable, .closed = supervisor_client_on_closed};
	const struct stream_limits limits = {
		.receive = SUPERVISOR_MESSAGE_MAX, .send = SUPERVISOR_MESSAGE_MAX};
	struct supervisor_client *client = arg;
	struct err err = {""};
	int fd = net_connect_unix(client->config.conf->etcd.supervisor, &err), rc = fd;

	if (fd == -ENOENT || fd == -ECONNREFUSED)
		rc = supervisor_client_launch(client, &err);
	if (fd >= 0)
		rc = stream_new(&client->stream, client->config.loop, fd, NULL, &limits, &ops,
			client, &err);
	if (rc < 0)
		supervisor_client_set_trouble(
			client, xasprintf("the supervisor of etcd can't be reached: %s", err.text));
	if (!client->stream) {
		supervisor_client_disconnect(client, client->trouble ? RETRY_LATE : RETRY);
		return;
	}
	client->at[ORDER_WANT].open = client->at[ORDER_WANT].given;
	for (int i = 0; i < ORDER_KINDS; i++) {
		if (client->at[i].open)
			supervisor_client_send(client, i);
	}
}

static void supervisor_client_on_patience(void *arg)
{
	struct supervisor_client *client = arg;

	if (!supervisor_client_is_waiting(client))
		return; /* to restore a snapshot takes its time */
	if (!client->trouble)
		supervisor_client_set_trouble(client,
			xasprintf("the supervisor of etcd does not answer at %s%s",
				client->config.conf->etcd.supervisor,
				launch_is_unit() ? ": see journalctl -u collectived-etcd" : ""));
	supervisor_client_update(client);
	if (client->at[ORDER_RESTORE].open && !client->stream)
		supervisor_client_end_restore(client, -ETIMEDOUT, client->trouble);
}

/* ---- the agent's side ---- */

void supervisor_look(struct supervisor_client *client)
{
	if (client->needed)
		return;
	client->needed = true;
	loop_timer_after(client->connect, 0);
	loop_timer_after(client->patience, PATIENCE);
}

void supervisor_start(struct supervisor_client *client, bool first)
{
	const struct supervisor_order order = {.kind = SUPERVISOR_START, .first = first};
	const struct supervisor_order *last = &client->at[ORDER_WANT].order;

	if (client->at[ORDER_WANT].given && last->kind == SUPERVISOR_START &&
		(last->first || !first))
		return;
	supervisor_client_order(client, ORDER_WANT, &order);
}

void supervisor_stop(struct supervisor_client *client)
{
	const struct supervisor_order order = {.kind = SUPERVISOR_STOP};

	client->at[ORDER_RESTART].given = client->at[ORDER_RESTART].open = false;
	if (client->at[ORDER_WANT].given && client->at[ORDER_WANT].order.kind == SUPERVISOR_STOP)
		return;
	/* no supervisor is started only to hear that there is nothing to do */
	if (!client->needed && !file_exists(client->wanted_file)) {
		client->status.state = SUPERVISOR_STOPPED;
		return;
	}
	supervisor_client_order(client, ORDER_WANT, &order);
}

void supervisor_restart(struct supervisor_client *client)
{
	const struct supervisor_order order = {.kind = SUPERVISOR_RESTART};

	supervisor_client_order(client, ORDER_RESTART, &order);
}

const struct supervisor_status *supervisor_status(const struct supervisor_client *client)
{
	return &client->status;
}

void supervisor_restore(struct supervisor_client *client, const char *file, bool checked,
	supervisor_done_fn *done, void *arg)
{
	struct supervisor_order order = {.kind = SUPERVISOR_RESTORE, .checked = checked};

	free(client->file);
	client->file = xstrdup(file);
	client->done = done;
	client->done_arg = arg;
	order.file = client->file;
	supervisor_client_order(client, ORDER_RESTORE, &order);
}

/* ---- life ---- */

struct supervisor_client *supervisor_client_new(const struct supervisor_client_config *config)
{
	struct supervisor_client *client = xcalloc(1, sizeof(*client));

	client->config = *config;
	if (config->config_path)
		client->config_path = config->config_path[0] == '/'
					      ? xstrdup(config->config_path)
					      : realpath(config->config_path, NULL);
	client->wanted_file = file_join(config->conf->paths.etcd_dir, "wanted");
	client->report = report_new(config->loop, "supervisor", 0);
	client->connect =
		loop_timer_new(config->loop, "supervisor", supervisor_client_on_connect, client);
	client->patience = loop_timer_new(
		config->loop, "supervisor answer", supervisor_client_on_patience, client);
	client->changed = loop_defer_new(config->loop, supervisor_client_on_changed, client);
	client->restored = loop_defer_new(config->loop, supervisor_client_on_restored, client);
	client->told = (struct supervisor_status){
		.why = "", .running = "", .installed = "", .output = "", .setup = ""};
	client->status = client->told;
	return client;
}

void supervisor_client_free(struct supervisor_client *client)
{
	if (!client)
		return;
	stream_free(client->stream);
	loop_timer_free(client->connect);
	loop_timer_free(client->patience);
	loop_defer_free(client->changed);
	loop_defer_free(client->restored);
	report_free(client->report);
	json_free(client->message);
	free(client->config_path);
	free(client->wanted_file);
	free(client->file);
	free(client->why);
	free(client->trouble);
	free(client);
}
