/*
 * Inside api/: a connection of the socket server, and the request that it is answering.
 *
 * server.c accepts connections, decides what each peer may do, and enforces the limits. conn.c turns
 * bytes into requests, one after another. file.c keeps the files that a client passes. request.c implements what handlers call (api/server.h).
 */
#ifndef API_CONN_H
#define API_CONN_H

#include "api/audit.h"
#include "api/server.h"
#include "base/buf.h"
#include "base/list.h"
#include "base/log.h"
#include "io/stream.h"
#include "wire/envelope.h"
#include "wire/frame.h"

struct login_lookup;
struct loop_defer;

/* With more than this queued for a client, a handler that streams waits for `drained`. */
#define API_CONGESTED ((size_t)256 << 10)

#define API_TOO_MANY "collectived has too many connections, try again"

struct api_server {
	struct loop *loop;
	struct net_listener *listener;
	struct api_handlers handlers;
	void *arg;
	enum api_access (*authorize)(int fd, const struct net_peer *peer, void *arg);
	struct logins *logins; /* NULL: nobody has a role */
	const pid_t *bridge_pid;
	bool has_group;
	bool draining;
	gid_t group;
	unsigned limit;
	unsigned held[API_FULL + 1]; /* connections and abandoned requests, by access */
	unsigned spares;	     /* those beyond the limit */
	struct list conns;	     /* struct api_conn.link */
	struct list arrivals;	     /* struct arrival.link: not greeted yet */
	struct list abandoned;	     /* struct api_request.link: the client has gone */
	size_t unhandled;	     /* memory of struct api_conn.in, of all connections */
	size_t n_files;		     /* passed files, of all connections */
	struct api_counters counters;
	struct log_limit over_limit;
	struct audit_limit audit_limits[AUDIT_LIMITS];
	struct trail *confluent_trail; /* of its latest write; NULL: none */
};

struct api_conn {
	struct list link;
	struct api_server *server;
	struct stream *stream;
	struct loop_defer *pump;
	struct api_peer peer;
	/* Of the peer's role. The frame that needs it stays in `in` meanwhile, and is handled again. */
	struct login_lookup *lookup;
	bool looked_up;		     /* for the first frame in `in` */
	char *lookup_error;	     /* NULL: it has succeeded */
	char *refusal;		     /* the answer to each request; NULL: they are served */
	struct buf in;		     /* received, not yet handled */
	size_t unhandled;	     /* what `in` counts for in api_server.unhandled */
	struct api_request *current; /* at most one */
	void *kept;		     /* by a handler, see api_request_keep() */
	void (*release)(void *kept);
	struct list files;   /* struct api_file.link */
	void *files_by_name; /* the same files, for tfind() */
	size_t n_files;
	bool files_lost;     /* a passed file was not kept */
	bool files_stripped; /* a file was announced, but came without its descriptor */
	struct trail *trail; /* what the client has changed; NULL: nothing */
	usec_t greeted_at;
	unsigned messages; /* handled so far */
	unsigned tries;	   /* messages that a peer without access may still send */
	bool broken;	   /* the pump will free the connection */
	bool deploys;	   /* the client has set deployment.pendingprofile */
	bool closing;	   /* the last answer is being sent */
};

struct api_request {
	struct list link;
	struct api_server *server; /* NULL after the server was freed */
	struct api_conn *conn;	   /* NULL after the client closed the connection */
	struct api_peer peer;
	enum envelope_kind kind;
	bool answered; /* at least one frame was sent */
	bool audited;  /* audit_request() has seen it */
	bool last;     /* the connection ends with this answer */
	bool hang_up;  /* at once, in both directions */
	bool holding;  /* see api_request_hold() */
	json *message;
	json *stale; /* "stale" of the last frame; NULL: the answer is current */
	struct api_request_hooks hooks;
	void *hooks_arg;
};

/* Counts a connection or an abandoned request towards the limits. change: 1 or -1. */
void server_count(struct api_server *server, const struct api_peer *peer, int change);
/* Counts and logs a refusal with API_TOO_MANY. */
void server_note_over_limit(struct api_server *server, const char *who);

/* Takes fd, and greets the peer. refusal: as in api_server_take(). */
int conn_new(struct api_server *server, int fd, const struct api_peer *peer, const char *refusal,
	struct err *err);
/* Closes the connection and cancels its request. */
void conn_free(struct api_conn *conn);
/* Queues one frame; takes value. A connection that can't be written to is freed later, from the loop. */
void conn_send(struct api_conn *conn, json *value);
/* Handles frames that have waited. */
void conn_wake(struct api_conn *conn);
/* Queues a frame as it is. */
void conn_forward(struct api_conn *conn, const struct frame *frame);
/* The handler has ended the current request. */
void conn_request_ended(struct api_conn *conn, const struct api_request *req);

/* A frame of type FRAME_FD: keeps the descriptor that came with it. */
void conn_take_file(struct api_conn *conn, const struct frame *frame);
void conn_free_files(struct api_conn *conn);

/* Makes the connection's current request; takes message. */
void request_new(struct api_conn *conn, const struct envelope *e, json *message);
/* Ends a request of api_request_resumes_console() so that its client tries again. */
void request_resume_later(struct api_request *req, const char *why);
/* The client is gone: detaches the request from its connection and tells the handler. */
void request_cancel(struct api_request *req);

#endif
