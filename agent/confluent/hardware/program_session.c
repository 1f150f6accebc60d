#include "config.h"
#include "hardware/program_session.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "hardware/program.h"
#include "io/loop.h"
#include "model/placeholders.h"
#include "wire/envelope.h"
#include "wire/json.h"

/* Confluent clears the screen when it loses a console. */
#define NOTICE_DELAY USEC_PER_SEC
/* A handover takes less. */
#define CLOSED_DELAY (3 * USEC_PER_SEC)

#define NO_QUORUM PROGRAM_NO_QUORUM ": consoles are closed until it is restored (collective show)"
#define CLOSED	  "the node's manager has closed its consoles for now (collective status)"
#define ELSEWHERE "another member manages the node"

struct program_session {
	struct program_session_config config;
	char *node; /* NULL: it is no console */
	bool started;
	bool silent;	/* for lack of quorum */
	bool connected; /* confluent is, to the node */
	struct loop_timer *notice;
};

static enum program_console session_judge(const struct program_observer *observer, const char *node)
{
	if (!node || !observer->console)
		return PROGRAM_CONSOLE_HERE;
	return observer->console(node, observer->arg);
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
	const struct program_session *session = arg;
	const char *text = session->silent ? "\r\n[" NO_QUORUM "]\r\n" : "\r\n[" CLOSED "]\r\n";
	const struct frame frame = {.type = FRAME_TEXT, .body = text, .len = strlen(text)};

	session->config.notice(&frame, session->config.arg);
}

void program_session_update(struct program_session *session)
{
	enum program_console console = session_judge(session->config.observer, session->node);
	bool silent = console == PROGRAM_CONSOLE_NO_QUORUM;

	if (console == PROGRAM_CONSOLE_ELSEWHERE)
		session->config.lost(ELSEWHERE, session->config.arg);
	if (!session->started || silent == session->silent)
		return;
	session->silent = silent;
	loop_timer_at(session->notice,
		silent ? loop_now(session->config.loop) + NOTICE_DELAY : USEC_NEVER);
}

void program_session_free(struct program_session *session)
{
	if (!session)
		return;
	loop_timer_free(session->notice);
	free(session->node);
	free(session);
}

int program_session_start(struct program_session **slot,
	const struct program_session_config *config, const struct envelope *e, struct err *err)
{
	CLEANUP(freep) char *node = session_console_node(e->path);
	enum program_console console = session_judge(config->observer, node);
	struct program_session *session;

	if (console == PROGRAM_CONSOLE_ELSEWHERE)
		return err_set(err, -EREMOTE, ELSEWHERE);
	if (console == PROGRAM_CONSOLE_NO_QUORUM && !json_get(e->body, "skipreplay"))
		return err_set(err, -EAGAIN, NO_QUORUM);
	session = xcalloc(1, sizeof(*session));
	session->config = *config;
	session->node = TAKE(node);
	session->notice = loop_timer_new(config->loop, "console", session_on_notice, session);
	program_session_free(*slot);
	*slot = session;
	return 0;
}

void program_session_answered(struct program_session **slot, const struct frame *frame)
{
	struct program_session *session = *slot;
	CLEANUP(json_freep) json *answer = NULL;
	int64_t code = 0;

	if (!session || session->started)
		return;
	if (frame->type == FRAME_JSON && json_parse(frame->body, frame->len, &answer, NULL) == 0)
		(void)json_i64(answer, "errorcode", &code, NULL);
	session->started = true;
	if (code)
		program_session_free(TAKE(*slot));
	else
		program_session_update(session);
}

static bool session_reports_no_method(const struct frame *frame)
{
	/* while confluent has no leader, the report is empty */
	static const char empty[] = "\033[1;1H[]";

	return memmem(frame->body, frame->len, MIRROR_NO_METHOD, strlen(MIRROR_NO_METHOD)) ||
	       memmem(frame->body, frame->len, MIRROR_CLOSED, strlen(MIRROR_CLOSED)) ||
	       memmem(frame->body, frame->len, empty, strlen(empty));
}

bool program_session_hides(struct program_session *session, const struct frame *frame)
{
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
		       session_judge(session->config.observer, session->node) !=
			       PROGRAM_CONSOLE_NO_METHOD;
	}
	/* a node may print these words, too */
	if (session->connected || !session_reports_no_method(frame) ||
		session_judge(session->config.observer, session->node) == PROGRAM_CONSOLE_NO_METHOD)
		return false;
	if (!session->silent)
		loop_timer_after(session->notice, CLOSED_DELAY);
	return true;
}
