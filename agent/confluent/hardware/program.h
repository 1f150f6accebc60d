/*
 * struct program: the program on this server that drives the hardware of the nodes which this member manages. That is
 * confluent, or another one that speaks the same protocol (docs/reference/protocol.md) at the socket of the option
 * hardware.socket.
 *
 * struct program_conn is a connection to it. It takes frames at once, and delivers the program's frames as they come.
 * The program answers requests on one connection in order. A program that is starting is waited for. One that hangs is
 * noticed: while there are connections, it is asked for its version now and then, and all connections end when it has
 * sent nothing at all for PROGRAM_SILENCE.
 *
 * A reader's connection passes on only `retrieve` without parameters.
 */
#ifndef HARDWARE_PROGRAM_H
#define HARDWARE_PROGRAM_H

#include <stddef.h>

#include "api/hardware.h"
#include "base/err.h"
#include "base/usec.h"
#include "wire/frame.h"

#define PROGRAM_SILENCE (15 * USEC_PER_SEC)
/* The same while it loads all nodes, which has taken 73 s for 10,000 on a busy server. */
#define PROGRAM_LOAD (180 * USEC_PER_SEC)
/* How long a program that has just ended may take to start. */
#define PROGRAM_START (8 * USEC_PER_SEC)

/* A reason reaches another member only as text, also from the last release. So these words are protocol, and must not change. */
#define PROGRAM_NOT_AS_USER "Forbidden" /* begins the reason if API_AS_USER is impossible */
#define PROGRAM_NO_QUORUM   "no quorum" /* begins the refusal of a console */

struct loop;
struct program;
struct program_conn;

/* Who has sent a request. */
struct program_client {
	char name[160]; /* "uid 0 pid 12 on mgt3" */
	char user[API_USER_MAX + 1];
	enum api_identity identity;
	bool may_change;
	bool borrows; /* its requests are for borrowed nodes (hardware/supply.h) */
	bool feeds; /* the agent itself, which feeds the program: its requests are neither logged nor held back */
};

/* All calls come from the loop; program_conn_free() is possible in each. */
struct program_ops {
	void (*frame)(const struct frame *frame, void *arg);
	void (*drained)(void *arg); /* everything was sent; may be NULL */
	/* Called once. why is a sentence for the user, with the remedy if there is one. */
	void (*closed)(int rc, const char *why, void *arg);
};

/* Copies the path of the socket. */
struct program *program_new(struct loop *loop, const char *socket);
/* Free the connections first. NULL is fine. */
void program_free(struct program *program);

enum program_console {
	PROGRAM_CONSOLE_HERE,
	PROGRAM_CONSOLE_NO_METHOD, /* here, but the node has no console.method */
	PROGRAM_CONSOLE_NO_QUORUM,
	PROGRAM_CONSOLE_ELSEWHERE, /* the program has the node, but another member manages it */
};

struct program_observer {
	/* Whether a program is meant to be at the socket; asked when none is found there. */
	bool (*is_set_up)(void *arg);
	/* program_error() may have changed. Must not use the program's connections. */
	void (*changed)(void *arg);
	/* Why a confluent that follows has no leader, which it reports as a lack of quorum; NULL: it has one. */
	const char *(*no_leader)(void *arg);
	/* How long a request with this path should wait for nodes that the program does not have yet; 0: it need not.
	 * Requests are held back accordingly, with all that follows on their connection. */
	usec_t (*wait)(const char *path, void *arg);
	/* The same for a client that borrows. */
	usec_t (*wait_borrowed)(void *arg);
	/* Consoles are refused, ended or explained to their users accordingly. */
	enum program_console (*console)(const char *node, void *arg);
	/* Gets each frame for a client, with the path of its last request. May be NULL. */
	void (*answered)(const char *path, const struct frame *frame, void *arg);
	void *arg;
	const char *unit; /* hardware.unit, for messages */
	/* It is a confluent that follows, and so has the users. It is probed also while it has no connections; feeding
	 * keeps one open. */
	bool follows;
};
/* Copies observer. */
void program_observe(struct program *program, const struct program_observer *observer);
/* NULL: the program has answered, and no connection to it has failed since. Else why not. */
const char *program_error(const struct program *program);
/* The error with which a confluent that follows answers any request for a node; NULL: there is none. */
const char *program_refusal(const struct program *program);
/* What it has answered to the last probe, such as "3.15.6"; NULL: nothing, or it has an error now. */
const char *program_version(const struct program *program);
/* Brings program_error() up to date as soon as the program answers, not only with the next probe. */
void program_probe_now(struct program *program);
/* A confluent answers nobody while it loads its database: requests then wait for up to PROGRAM_LOAD. */
void program_set_loading(struct program *program, bool loading);
/* Asks again for the requests that are held back. */
void program_release(struct program *program);
/* Asks again for the consoles that are open. */
void program_consoles_changed(struct program *program);

/* Never fails at once: `closed` tells why there is no connection. Copies client. */
struct program_conn *program_conn_new(struct program *program, const struct program_client *client,
	const struct program_ops *ops, void *arg);
/* A connection for the agent's own requests, which are neither checked nor held back. */
struct program_conn *program_conn_new_own(
	struct program *program, const struct program_ops *ops, void *arg);
/* Asks the program to end, on a new connection: on another one, earlier requests would have to be answered first. *conn is
 * that connection until it closes, and NULL afterwards; one that it holds already is freed. */
void program_shut_down(struct program *program, struct program_conn **conn);
void program_conn_free(struct program_conn *conn); /* NULL is fine */
/* -EACCES: the client may not ask for this; nothing was sent. -ENOBUFS: too much is queued. -EPIPE: the connection has
 * ended. -EREMOTE, -EAGAIN: the console can't be started here now. -ENOENT: this server can't give video. */
[[nodiscard]] int program_conn_send(struct program_conn *conn, enum frame_type type,
	const void *body, size_t len, struct err *err);
/* Passes an open file. announcement: {"filename":…,"mode":…}; later requests on this connection name the file so. fd
 * stays the caller's. */
[[nodiscard]] int program_conn_send_file(
	struct program_conn *conn, const void *announcement, size_t len, int fd, struct err *err);
size_t program_conn_queued(const struct program_conn *conn);
/* While paused, `frame` is not called. */
void program_conn_pause(struct program_conn *conn, bool paused);

#endif
