/*
 * struct check_answer: the inspection of this server and, beside it, a new connection to each other member.
 */
#include "config.h"
#include "check/check.h"

#include <errno.h>

#include "base/mem.h"
#include "channel/channel.h"
#include "check/check_private.h"
#include "check/connections.h"
#include "check/inspector.h"
#include "conf/conf.h"
#include "hardware/hardware.h"
#include "io/loop.h"

#define ANSWERS_MAX 64
#define ENTRIES_MAX 20000

struct check_answer {
	struct list link;
	struct check *check;
	struct inspector_request *request;
	json *report;
	json *unreached; /* NULL: the question is not "full" */
	bool connecting;
	struct link_stream *stream; /* NULL: this member has asked */
	check_answer_fn *done;
	void *arg;
};

void check_answer_cancel(struct check_answer *a)
{
	if (!a)
		return;
	a->check->n_answers--;
	list_del(&a->link);
	inspector_cancel(a->request);
	json_free(a->report);
	json_free(a->unreached);
	free(a);
}

static void answer_continue(struct check_answer *a)
{
	const struct check_env *env = &a->check->env;
	CLEANUP(json_freep) json *report = NULL;
	check_answer_fn *done = a->done;
	void *arg = a->stream ? a->stream : a->arg;

	if (a->request || a->connecting)
		return;
	report = TAKE(a->report);
	json_remove(report, "opened");
	if (a->unreached) {
		json_set(report, "unreached", TAKE(a->unreached));
		json_set_str(report, "version", PACKAGE_VERSION);
		json_set_str(report, "confluent",
			env->parts->hardware ? hardware_version(env->parts->hardware) : NULL);
		json_set_bool(report, "followed",
			env->parts->hardware && hardware_is_followed(env->parts->hardware));
		json_set_str(report, "silence", env->rt->conf->status.silence);
	}
	check_answer_cancel(a);
	done(report, arg);
}

static void answer_on_report(const json *report, void *arg)
{
	struct check_answer *a = arg;

	a->request = NULL;
	a->report = json_clone(report);
	answer_continue(a);
}

static struct check_answer *answer_find_connecting(struct check *check)
{
	struct check_answer *a;

	list_foreach (a, &check->answers, link) {
		if (a->connecting)
			return a;
	}
	return NULL;
}

static void answers_on_connections(const json *unreached, void *arg)
{
	struct check *check = arg;
	struct check_answer *a;

	while ((a = answer_find_connecting(check))) {
		a->connecting = false;
		a->unreached = json_clone(unreached);
		answer_continue(a);
	}
	connections_free(TAKE(check->connections));
}

/* The last attempt may end a second after the time, which the survey allows for. */
static void answer_connect(struct check_answer *a, usec_t time)
{
	struct check *check = a->check;

	a->connecting = check->env.parts->channel != NULL;
	if (!a->connecting)
		a->unreached = json_new_object();
	else if (!check->connections)
		check->connections = connections_new(check->env.rt->loop, check->env.parts,
			time + USEC_PER_SEC - CHANNEL_TIMEOUT, answers_on_connections, check);
}

int check_answer(struct check_answer **ret, struct check *check, const json *question,
	check_answer_fn *done, void *arg, struct err *err)
{
	bool full = report_flag(question, "full");
	int64_t seconds, entries;
	const json *folders;
	struct check_answer *a;
	json *order;
	int rc = json_i64(question, "seconds", &seconds, err);

	if (rc == 0)
		rc = json_i64(question, "entries", &entries, err);
	if (rc == 0)
		rc = json_array(question, "folders", &folders, err);
	if (rc < 0)
		return rc;
	if (check->n_answers >= ANSWERS_MAX)
		return err_set(err, -EBUSY, "too many checks are running there");
	order = check_order(check);
	json_set_bool(order, "full", full);
	json_set(order, "folders", json_clone(folders));
	json_set_number(order, "entries", MAX(0, MIN(entries, ENTRIES_MAX)));
	seconds = MAX(CHECK_SECONDS_MIN, MIN(seconds, CHECK_SECONDS_MAX));
	*ret = a = xcalloc(1, sizeof(*a));
	*a = (struct check_answer){.check = check, .done = done, .arg = arg};
	list_add_tail(&check->answers, &a->link);
	check->n_answers++;
	a->request = inspector_ask(
		check->questions, order, (usec_t)seconds * USEC_PER_SEC, answer_on_report, a);
	if (full)
		answer_connect(a, (usec_t)seconds * USEC_PER_SEC);
	return 0;
}

/* ---- questions of other members ---- */

static void stream_on_report(const json *report, void *arg)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(CHECK_REPORT_MAX);
	bool sent = json_print(report, &b) == 0 && link_stream_send(arg, b.data, b.len) == 0;

	link_stream_finish(arg, sent ? NULL : "the report is too long");
}

static void stream_on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	check_answer_cancel(arg);
}

int check_accept(
	struct check *check, struct link_stream *stream, const json *subject, struct err *err)
{
	static const struct link_stream_ops ops = {.closed = stream_on_closed};
	struct check_answer *a;
	int rc = check_answer(&a, check, subject, stream_on_report, NULL, err);

	if (rc < 0)
		return rc;
	a->stream = stream;
	link_stream_take(stream, &ops, a);
	return 0;
}

void check_detach(struct check *check)
{
	struct check_answer *a, *tmp;

	if (!check)
		return;
	loop_timer_at(check->timer, USEC_NEVER);
	connections_free(TAKE(check->connections));
	list_foreach_safe (a, tmp, &check->answers, link) {
		if (a->stream) {
			link_stream_free(a->stream, "its agent is stopping or restarting");
			check_answer_cancel(a);
		}
	}
}
