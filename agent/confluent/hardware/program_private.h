/* Shared by program.c, which has the connections, and the other program_*.c. */
#ifndef HARDWARE_PROGRAM_PRIVATE_H
#define HARDWARE_PROGRAM_PRIVATE_H

#include "base/list.h"
#include "base/text.h"
#include "hardware/program.h"

#define PROBE_PERIOD (5 * USEC_PER_SEC)

struct envelope;
struct program_session;

enum program_state { CONNECTING, GREETING, OPEN };

struct program {
	struct loop *loop;
	char *socket;
	struct worker *worker; /* connects as users; NULL: not needed so far */
	struct list conns;     /* without the probe */
	struct loop_timer *timer;
	struct program_conn *probe; /* NULL: none is under way */
	unsigned silent; /* periods since its last frame: the time alone would also count while
				     * this process is stopped itself */
	bool seen;	 /* it has answered since this agent runs */
	usec_t missed;	 /* since when it is missing; USEC_NEVER: it is not */
	bool loading;	 /* see program_set_loading() */
	struct program_observer observer;
	struct err error; /* see program_error() */
	char version[TEXT_PRINTABLE_MAX];
	program_wait_fn *wait;
	void *wait_arg;
	program_console_fn *console;
	void *console_arg;
};

struct program_conn {
	struct list link;
	struct program *program;
	struct program_client client;
	struct program_ops ops;
	void *arg;
	enum program_state state;
	struct stream *stream;	/* NULL: CONNECTING */
	struct worker_job *job; /* is connecting as the user; NULL: none */
	struct list early;
	size_t early_bytes;
	char *held;		  /* the path of the request that is held back; NULL: none is */
	struct loop_timer *hold;  /* until when */
	struct loop_timer *timer; /* tries to connect again, or reports the failure */
	struct program_session *session; /* NULL: none was started */
	usec_t since;
	unsigned greetings;
	bool paused;
	bool failed;
	int rc;
	struct err why;
	bool busy;  /* its callback is being called */
	bool freed; /* in that callback */
};

/* A connection that is not among program.conns. */
struct program_conn *program_conn_make(
	struct program *program, const struct program_ops *ops, void *arg);
/* `closed` is called from the loop. */
void program_conn_fail(struct program_conn *c, int rc, const char *why);
/* Gives the frame to the connection's user. False: the connection was freed, or has failed. */
bool program_conn_pass(struct program_conn *c, const struct frame *frame);

/* The end of an attempt to connect: a descriptor, or a negative errno with its text. */
void program_conn_connected(struct program_conn *c, int rc, struct err *err);

/* ---- program_user.c ---- */

void program_user_connect(struct program_conn *c);
/* Connects again as the agent if the client's identity allows that, and fails otherwise. */
void program_user_give_up(struct program_conn *c, const char *why);

/* ---- program_probe.c ---- */

/* "": the program has answered. */
void program_set_error(struct program *program, const char *error);
/* Adds what the administrator can do about it. */
void program_add_remedy(const struct program *program, struct err *error);

/* ---- program_console.c ---- */

/* Before a `start` is sent. */
int program_session_start(
	struct program_conn *c, const struct envelope *e, struct err *err) MUST_CHECK;
/* With each frame of the program. */
void program_session_answered(struct program_conn *c, const struct frame *frame);
/* True: the frame would mislead the user of the console. */
bool program_session_hides(struct program_conn *c, const struct frame *frame);
void program_session_free(struct program_session *session); /* NULL is fine */

#endif
