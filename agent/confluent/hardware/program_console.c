/*
 * Connections that start a session. A start is logged when the program has the node: the relay repeats it ten times a second
 * until then.
 *
 * A console is refused, or ended, when another member manages its node. Without quorum a new one is refused. One that is
 * open, or that nodeconsole opens again, stays, so that it goes on by itself later, and its user is told why it is silent.
 *
 * Confluent is made to close a console by an empty console.method, as during a handover, and then reports the attribute as
 * not configured. That report is passed on only if it is true of the database.
 */
#include "config.h"
#include "hardware/program.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "hardware/program_private.h"
#include "io/loop.h"
#include "wire/envelope.h"

/* Confluent clears the screen when it loses a console. */
#define NOTICE_DELAY USEC_PER_SEC
/* A handover takes less. */
#define CLOSED_DELAY (3 * USEC_PER_SEC)

#define NO_QUORUM "no quorum: consoles are closed until it is back (collective show)"
#define CLOSED	  "the node's manager has closed its consoles for now (collective status)"
#define NO_METHOD "[The console.method attribute for this node is not configured"
#define ELSEWHERE "another member manages the node"

struct program_session {
	char *path;
	char *node; /* NULL: it is no console */
	bool started;
	bool silent;	/* for lack of quorum */
	bool connected; /* confluent is, to the node */
	struct loop_timer *notice;
};

static enum program_console session_judge(const struct program *program, const char *node)
{
	return node && program->console ? program->console(node, program->console_arg)
					: PROGRAM_CONSOLE_HERE;
}

/* NODE of /nodes/NODE/console/…; NULL for any other path. */
static char *session_console_node(const char *path)
{
	const char *node = text_after(path, "/nodes/");
	size_t len;

	if (!node)
		node = text_after(path, "/noderange/");
	len = node ? strcspn(node, "/") : 0;
	return len && text_starts(node + len, "/console/") ? xstrndup(node, len) : NULL;
}

static void session_on_notice(void *arg)
{
	struct program_conn *c = arg;
	const char *text = c->session->silent ? "\r\n[" NO_QUORUM "]\r\n" : "\r\n[" CLOSED "]\r\n";
	const struct frame frame = {.type = FRAME_TEXT, .body = text, .len = strlen(text)};

	if (!c->failed)
		program_conn_pass(c, &frame);
}

static void session_update(struct program_conn *c)
{
	struct program_session *session = c->session;
	enum program_console console = session_judge(c->program, session->node);
	bool silent = console == PROGRAM_CONSOLE_NO_QUORUM;

	if (console == PROGRAM_CONSOLE_ELSEWHERE)
		program_conn_fail(c, -EREMOTE, ELSEWHERE);
	if (!session->started || silent == session->silent)
		return;
	session->silent = silent;
	loop_timer_at(
		session->notice, silent ? loop_now(c->program->loop) + NOTICE_DELAY : USEC_NEVER);
}

void program_session_free(struct program_session *session)
{
	if (!session)
		return;
	loop_timer_free(session->notice);
	free(session->path);
	free(session->node);
	free(session);
}

int program_session_start(struct program_conn *c, const struct envelope *e, struct err *err)
{
	CLEANUP(freep) char *node = session_console_node(e->path);
	enum program_console console = session_judge(c->program, node);

	if (console == PROGRAM_CONSOLE_ELSEWHERE)
		return err_set(err, -EREMOTE, ELSEWHERE);
	if (console == PROGRAM_CONSOLE_NO_QUORUM && !json_get(e->body, "skipreplay"))
		return err_set(err, -EAGAIN, NO_QUORUM);
	program_session_free(c->session);
	c->session = xcalloc(1, sizeof(*c->session));
	c->session->path = xstrdup(e->path);
	c->session->node = TAKE(node);
	c->session->notice = loop_timer_new(c->program->loop, "console", session_on_notice, c);
	return 0;
}

void program_session_answered(struct program_conn *c, const struct frame *frame)
{
	CLEANUP(json_freep) json *answer = NULL;
	int64_t code = 0;

	if (!c->session || c->session->started)
		return;
	if (frame->type == FRAME_JSON && json_parse(frame->body, frame->len, &answer, NULL) == 0)
		(void)!json_i64(answer, "errorcode", &code, NULL);
	c->session->started = true;
	if (code)
		program_session_free(TAKE(c->session));
	else
		session_update(c);
}

static bool session_reports_no_method(const struct frame *frame)
{
	/* while confluent has no leader, the report is empty */
	static const char empty[] = "\033[1;1H[]";

	return memmem(frame->body, frame->len, NO_METHOD, strlen(NO_METHOD)) ||
	       memmem(frame->body, frame->len, empty, strlen(empty));
}

bool program_session_hides(struct program_conn *c, const struct frame *frame)
{
	struct program_session *session = c->session;
	CLEANUP(json_freep) json *message = NULL;
	const char *state;

	if (!session || !session->node)
		return false;
	if (frame->type == FRAME_JSON) {
		if (json_parse(frame->body, frame->len, &message, NULL) < 0 ||
			json_str(message, "connectstate", &state, NULL) < 0)
			return false;
		session->connected = text_eq(state, "connected");
		if (!session->silent && !text_eq(state, "unconnected"))
			loop_timer_at(session->notice, USEC_NEVER);
		return text_eq(json_text(json_get(message, "error")), "misconfigured") &&
		       session_judge(c->program, session->node) != PROGRAM_CONSOLE_NO_METHOD;
	}
	/* a node may print these words, too */
	if (session->connected || !session_reports_no_method(frame) ||
		session_judge(c->program, session->node) == PROGRAM_CONSOLE_NO_METHOD)
		return false;
	if (!session->silent)
		loop_timer_after(session->notice, CLOSED_DELAY);
	return true;
}

void program_judge_consoles(struct program *program, program_console_fn *console, void *arg)
{
	program->console = console;
	program->console_arg = arg;
}

void program_consoles_changed(struct program *program)
{
	struct program_conn *c;

	list_foreach (c, &program->conns, link) {
		if (c->session)
			session_update(c);
	}
}
