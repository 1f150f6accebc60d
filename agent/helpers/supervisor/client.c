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
#include "io/worker.h"
#include "log/report.h"
#include "supervisor/installed.h"
#include "supervisor/launch.h"
#include "supervisor/message.h"

#define RETRY	   (50 * USEC_PER_MSEC)
#define RETRY_LATE USEC_PER_SEC
#define PATIENCE   (5 * USEC_PER_SEC) /* until a supervisor that does not answer is a problem */
/* A supervisor that runs has noticed a changed program and determined its version within this time. */
#define SETTLE (6 * INSTALLED_PERIOD)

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
		bool open;
	} at[ORDER_KINDS];
	bool has_want; /* a start or a stop was ordered */
	char *file;    /* of the restore order */
	supervisor_done_fn *done;
	void *done_arg;
	struct loop_defer *restored; /* calls done */
	int rc;
	char *why;
	json *message; /* has the texts of `told` */
	struct supervisor_status told, status;
	char *trouble; /* with the connection; NULL: none */
	bool released; /* disconnected on purpose; `told` stays true */
	bool outdated; /* connected again since, but the supervisor does not know the versions yet */
	struct loop_timer *poll; /* for changes of etcd's programs */
	struct worker *worker;	 /* etcd.program may be on a file server that hangs */
	uint64_t stamp;		 /* of the last poll; 0: there was none */
	usec_t release_at;
};

/* ---- status ---- */

static bool supervisor_client_is_waiting(const struct supervisor_client *client)
{
	return (!client->stream && !client->released) || !client->message || client->outdated ||
	       client->at[ORDER_WANT].open || client->at[ORDER_RESTART].open;
}

/* A supervisor that has just started has not run `etcd --version` yet. */
static bool supervisor_knows_versions(const struct supervisor_status *status)
{
	return *status->installed || *status->running || *status->why;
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

/* Takes over the text; NULL: none any more. */
static void supervisor_client_set_trouble(struct supervisor_client *client, char *trouble)
{
	if (!text_eq(trouble, client->trouble))
		report_change(client->report, trouble != NULL,
			trouble ? trouble : "the etcd supervisor is responding");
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
	if (client->outdated)
		return;
	order->id = ++client->last_id;
	/* if it can't be sent, the stream ends, and it is sent after the next connect */
	(void)supervisor_message_send(client->stream, supervisor_order_new(order));
}

static void supervisor_client_send_open(struct supervisor_client *client)
{
	for (int i = 0; i < ORDER_KINDS; i++) {
		if (client->at[i].open)
			supervisor_client_send(client, i);
	}
}

static void supervisor_client_need(struct supervisor_client *client)
{
	client->needed = true;
	client->outdated |= client->released;
	client->released = false;
}

static void supervisor_client_order(
	struct supervisor_client *client, int which, const struct supervisor_order *order)
{
	supervisor_client_need(client);
	client->at[which].order = *order;
	if (which == ORDER_WANT)
		client->has_want = true;
	supervisor_client_send(client, which);
	supervisor_client_update(client);
}

static void supervisor_client_end_restore(struct supervisor_client *client, int rc, const char *why)
{
	client->at[ORDER_RESTORE].open = false;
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
	if (which == ORDER_RESTORE)
		supervisor_client_end_restore(client, answer->rc, answer->why);
	else if (answer->rc < 0)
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
			"the etcd supervisor exited while restoring a snapshot");
}

static void supervisor_client_on_message(struct supervisor_client *client, json *message)
{
	struct supervisor_answer answer;
	struct supervisor_status status = {0};
	int rc = supervisor_reply_read(message, &answer, &status, NULL);

	/* one of another version may say what this one does not understand */
	if (rc == 1)
		supervisor_client_on_answer(client, &answer);
	if (rc == 0 && client->outdated && supervisor_knows_versions(&status)) {
		client->outdated = false;
		supervisor_client_send_open(client);
	}
	if (rc == 0 && !client->outdated) {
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
			client, xasprintf("%s is not served by the etcd supervisor: %s",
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
			"nothing is listening on %s; run: systemctl start collectived-etcd.socket",
			client->config.conf->etcd.supervisor);
	if (client->launched > 0 && waitpid(client->launched, &status, WNOHANG) == 0)
		return 0;
	client->launched = 0;
	if (status)
		return err_set(err, -ECHILD, "it exited immediately: see %s/" LAUNCH_LOG,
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
			client, xasprintf("cannot reach the etcd supervisor: %s", err.text));
	if (!client->stream) {
		supervisor_client_disconnect(client, client->trouble ? RETRY_LATE : RETRY);
		return;
	}
	client->at[ORDER_WANT].open = client->has_want;
	supervisor_client_send_open(client);
}

static void supervisor_client_on_patience(void *arg)
{
	struct supervisor_client *client = arg;

	if (!supervisor_client_is_waiting(client))
		return; /* to restore a snapshot takes its time */
	if (!client->trouble)
		supervisor_client_set_trouble(client,
			xasprintf("the etcd supervisor does not answer at %s%s",
				client->config.conf->etcd.supervisor,
				launch_is_unit() ? ": see journalctl -u collectived-etcd" : ""));
	supervisor_client_update(client);
	if (client->at[ORDER_RESTORE].open && !client->stream)
		supervisor_client_end_restore(client, -ETIMEDOUT, client->trouble);
}

/* ---- while etcd is not wanted ---- */

struct program_poll {
	struct supervisor_client *client;
	char *program;
	struct installed_files files;
};

static int program_poll_run(void *data, struct err *err UNUSED)
{
	struct program_poll *poll = data;

	poll->files = installed_stat(poll->program);
	return 0;
}

static void program_poll_free(void *data)
{
	struct program_poll *poll = data;

	free(poll->program);
	free(poll);
}

static bool supervisor_client_is_idle(const struct supervisor_client *client)
{
	/* After a new connection, `status` is that of the former supervisor until the new one has answered. */
	return client->stream && !supervisor_client_is_waiting(client) &&
	       client->status.state == SUPERVISOR_STOPPED && !client->at[ORDER_RESTORE].open &&
	       supervisor_knows_versions(&client->told);
}

/* The agent's sandbox may hide etcd.program, and a program that is there but unusable may need another fix than a new file.
 * Only the supervisor notices a change then. */
static bool program_poll_is_reliable(const struct program_poll *poll)
{
	return *poll->client->told.installed ? poll->files.some
					     : poll->files.none && !poll->program;
}

static void supervisor_client_on_polled(int rc, const char *why UNUSED, void *arg)
{
	const struct program_poll *poll = arg;
	struct supervisor_client *client = poll->client;
	usec_t now = loop_now(client->config.loop);

	loop_timer_after(client->poll, INSTALLED_PERIOD);
	if (rc < 0)
		return;
	if (poll->files.stamp != client->stamp) {
		client->release_at = now + (client->stamp ? SETTLE : INSTALLED_PERIOD);
		client->stamp = poll->files.stamp;
		if (client->released)
			supervisor_look(client);
	} else if (now >= client->release_at && supervisor_client_is_idle(client) &&
		   program_poll_is_reliable(poll)) {
		stream_free(TAKE(client->stream));
		client->needed = false;
		client->released = true;
	}
}

static void supervisor_client_on_poll(void *arg)
{
	struct supervisor_client *client = arg;
	struct program_poll *poll;

	if (client->released && client->launched > 0 &&
		waitpid(client->launched, NULL, WNOHANG) != 0)
		client->launched = 0;
	if ((!client->released && !supervisor_client_is_idle(client)) ||
		(!client->worker && worker_new(&client->worker, client->config.loop, NULL) < 0)) {
		loop_timer_after(client->poll, INSTALLED_PERIOD);
		return;
	}
	poll = xcalloc(1, sizeof(*poll));
	poll->client = client;
	poll->program = xstrdup_null(client->config.conf->etcd.program);
	(void)worker_submit(client->worker, program_poll_run, poll, program_poll_free,
		supervisor_client_on_polled, poll);
}

/* ---- the agent's side ---- */

void supervisor_look(struct supervisor_client *client)
{
	if (client->needed)
		return;
	supervisor_client_need(client);
	loop_timer_after(client->connect, 0);
	loop_timer_after(client->patience, PATIENCE);
}

void supervisor_start(struct supervisor_client *client, bool first)
{
	const struct supervisor_order order = {.kind = SUPERVISOR_START, .first = first};
	const struct supervisor_order *last = &client->at[ORDER_WANT].order;

	if (client->has_want && last->kind == SUPERVISOR_START && (last->first || !first))
		return;
	supervisor_client_order(client, ORDER_WANT, &order);
}

void supervisor_stop(struct supervisor_client *client)
{
	const struct supervisor_order order = {.kind = SUPERVISOR_STOP};

	client->at[ORDER_RESTART].open = false;
	if (client->has_want && client->at[ORDER_WANT].order.kind == SUPERVISOR_STOP)
		return;
	/* no supervisor is started only to hear that there is nothing to do */
	if (!client->needed && file_is_missing(client->wanted_file)) {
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
	client->poll =
		loop_timer_new(config->loop, "programs of etcd", supervisor_client_on_poll, client);
	loop_timer_after(client->poll, USEC_PER_SEC);
	client->changed = loop_defer_new(config->loop, config->changed, config->arg);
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
	worker_abandon(client->worker);
	loop_timer_free(client->poll);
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
