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
#include "hardware/program_private.h"
#include "io/loop.h"

static void program_on_probe_frame(const struct frame *frame, void *arg)
{
	struct program *program = arg;

	(void)frame;
	program_conn_free(TAKE(program->probe));
}

static void program_on_probe_closed(int rc, const char *why, void *arg)
{
	struct program *program = arg;

	/* the other connections notice that themselves */
	(void)rc;
	(void)why;
	program_conn_free(TAKE(program->probe));
}

static void program_probe(struct program *program)
{
	static const char request[] = "{\"operation\":\"retrieve\",\"path\":\"/version\"}";
	static const struct program_ops ops = {
		.frame = program_on_probe_frame, .closed = program_on_probe_closed};

	program->probe = program_conn_make(program, &ops, program);
	if (program_conn_send(program->probe, FRAME_JSON, request, strlen(request), NULL) < 0)
		program_conn_free(TAKE(program->probe));
}

static void program_on_timer(void *arg)
{
	struct program *program = arg;
	const usec_t limit = program->loading ? PROGRAM_LOAD : PROGRAM_SILENCE;
	struct program_conn *c;

	if (list_empty(&program->conns))
		return;
	if (++program->silent > limit / PROBE_PERIOD) {
		program->silent = 0;
		program_conn_free(TAKE(program->probe));
		log_warning("hardware", "%s has not answered for %llu s", program->socket,
			(unsigned long long)(limit / USEC_PER_SEC));
		list_foreach (c, &program->conns, link)
			program_conn_fail(
				c, -ETIMEDOUT, "the program for hardware does not answer any more");
	}
	if (!program->probe)
		program_probe(program);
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
	free(program->socket);
	free(program);
}
