/*
 * The program is probed through a connection like any other, so that a program that accepts connections but answers
 * nothing is noticed, too.
 */
#include "config.h"
#include "hardware/program.h"

#include <errno.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "hardware/program_private.h"
#include "io/loop.h"
#include "io/worker.h"
#include "wire/json.h"

/* ---- whether the program works ---- */

void program_set_error(struct program *program, const char *error)
{
	if (text_eq(program->error.text, error))
		return;
	err_set(&program->error, 0, "%s", error);
	if (program->observer.changed)
		program->observer.changed(program->observer.arg);
}

const char *program_error(const struct program *program)
{
	return *program->error.text ? program->error.text : NULL;
}

void program_add_remedy(const struct program *program, struct err *error)
{
	const char *unit = program->observer.unit;
	const struct err what = *error;

	if (unit && *unit != '/')
		err_set(error, 0, "%s; see 'systemctl status %s' on that server", what.text, unit);
}

void program_observe(struct program *program, const struct program_observer *observer)
{
	program->observer = *observer;
	if (observer->probes)
		loop_timer_after(program->timer, 0);
}

/* ---- probes ---- */

static void program_on_probe_frame(const struct frame *frame, void *arg)
{
	struct program *program = arg;
	CLEANUP(json_freep) json *answer = NULL;
	const char *version;

	if (frame->type == FRAME_JSON && frame->len <= ERR_TEXT_MAX &&
		json_parse(frame->body, frame->len, &answer, NULL) == 0 &&
		json_str(answer, "version/value", &version, NULL) == 0)
		text_printable(version, strlen(version), program->version);
	program_conn_free(TAKE(program->probe));
}

const char *program_version(const struct program *program)
{
	return *program->version && !program_error(program) ? program->version : NULL;
}

static void program_on_probe_closed(int rc, const char *why, void *arg)
{
	struct program *program = arg;

	/* the other connections notice that themselves; a program that is not there is not silent */
	(void)why;
	if (rc == -ENOPKG || rc == -ENOENT || rc == -ECONNREFUSED)
		program->silent = 0;
	program_conn_free(TAKE(program->probe));
}

static void program_probe(struct program *program)
{
	static const char plain[] = "{\"operation\":\"retrieve\",\"path\":\"/version\"}";
	/* Confluent gives the same answer, but keeps paths with /health/ out of its audit log. Another program may answer
	 * with an error, which shows as well that it works. */
	static const char quiet[] = "{\"operation\":\"retrieve\",\"path\":\"/version/health/\"}";
	const char *request = program_version(program) ? quiet : plain;
	static const struct program_ops ops = {
		.frame = program_on_probe_frame, .closed = program_on_probe_closed};

	program->probe = program_conn_make(program, &ops, program);
	/* It needs no nodes, and program_release() would not find it. */
	program->probe->client.feeds = true;
	if (program_conn_send(program->probe, FRAME_JSON, request, strlen(request), NULL) < 0)
		program_conn_free(TAKE(program->probe));
}

void program_probe_now(struct program *program)
{
	if (!program->probe)
		program_probe(program);
}

static void program_on_timer(void *arg)
{
	struct program *program = arg;
	const usec_t limit = program->loading ? PROGRAM_LOAD : PROGRAM_SILENCE;
	struct err error = {"the program for hardware does not answer any more"};
	struct program_conn *c;

	if (list_empty(&program->conns) && !program->observer.probes)
		return;
	if (++program->silent > limit / PROBE_PERIOD) {
		program->silent = 0;
		program_conn_free(TAKE(program->probe));
		log_warning("hardware", "%s has not answered for %llu s", program->socket,
			(unsigned long long)(limit / USEC_PER_SEC));
		program_add_remedy(program, &error);
		program_set_error(program, error.text);
		list_foreach (c, &program->conns, link)
			program_conn_fail(c, -ETIMEDOUT, error.text);
	}
	program_probe_now(program);
	loop_timer_after(program->timer, PROBE_PERIOD);
}

void program_set_loading(struct program *program, bool loading)
{
	if (program->loading != loading)
		program->silent = 0;
	program->loading = loading;
}

struct program *program_new(struct loop *loop, const char *socket)
{
	struct program *program = xcalloc(1, sizeof(*program));

	program->loop = loop;
	program->socket = xstrdup(socket);
	program->missed = USEC_NEVER;
	err_set(&program->error, 0, "the program for hardware has not answered yet");
	list_init(&program->conns);
	program->timer = loop_timer_new(loop, "hardware program", program_on_timer, program);
	return program;
}

void program_free(struct program *program)
{
	if (!program)
		return;
	program_conn_free(program->probe);
	loop_timer_free(program->timer);
	if (program->worker)
		worker_abandon(program->worker);
	free(program->socket);
	free(program);
}
