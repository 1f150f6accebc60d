/*
 * struct api_server: the Unix socket that commands connect to.
 *
 * A connection carries any number of requests, which are answered one at a time in the order of their arrival. Each
 * request is handed to one of two handlers as a struct api_request. The handler may send any number of replies, and
 * must end the request exactly once with api_request_done() or api_request_error(), within its call or from any later
 * callback.
 *
 * If the client goes away first, the hook `cancelled` is called once, from the loop. The handler must still end the
 * request, also if it has set no hook; replies to it are dropped. A handler must not free the server.
 *
 * The credentials of the connecting process decide what it may do. Uid 0 and the agent's own uid may do everything.
 * Members of the read group (primary or supplementary) may `retrieve` resources and use the operations that
 * api_handlers.readable allows. The kernel reports the groups of a process, so that needs no name service.
 * A login account that has a role in confluent may also request the resources that its role allows, which is
 * determined anew for each request (api/logins.h). All others are refused. Clients on other members have what they may
 * do there (remote/proxy.h).
 */
#ifndef API_SERVER_H
#define API_SERVER_H

#include <stdint.h>
#include <sys/types.h>

#include "base/err.h"
#include "base/macros.h"
#include "base/name.h"
#include "base/usec.h"
#include "wire/frame.h"
#include "wire/json.h"

struct logins;
struct loop;
struct net_peer;
struct api_server;
struct api_request;

/* What the credentials allow. API_ROLE: nothing, but the peer has a role, or that is still being looked up. */
enum api_access { API_NONE, API_ROLE, API_READ, API_FULL };

#define API_CONNECTIONS_MAX 4096
#define API_PEER_NAME_MAX   160
#define API_USER_MAX	    255

/* What the latest lookup has found. */
struct api_login {
	bool named; /* api_peer.user is the name of an account */
	bool owner; /* of the folder of a confluent that follows */
	bool has_role;
	bool granted; /* in the peer of a request: its role allows the request */
	char group[API_USER_MAX +
		   1]; /* its first group that is a user group of confluent; "": none */
};

struct api_peer {
	uid_t uid;
	uid_t login_uid; /* of the person who has become root on this server; 0: none */
	int64_t session; /* as of peer_login_session(), on the client's server; 0: unknown */
	enum api_access access;
	char name[API_PEER_NAME_MAX];  /* "uid 0 pid 12", "uid 0 pid 12 on mgt3" */
	char user[API_USER_MAX + 1];   /* the login name; "uid 1000" if the account has none */
	char person[API_USER_MAX + 1]; /* the same for that person, on any server; "": none */
	char origin[NAME_MAX_LEN + 1]; /* the member where the client runs; "": this server */
	struct api_login login;
	bool bridge; /* it is the bridge of this server */
	bool here;   /* it has come through the socket of `collective on --here` */
	bool spare;  /* it is beyond the limit of connections */
};

/* Returns whom history and audit name: the person behind sudo or su, otherwise the user. It must decide no access. */
const char *api_peer_person(const struct api_peer *peer);

struct api_handlers {
	/* {"collective":message} from a peer that may use this operation. An unknown operation must be answered
	 * with api_request_error(). operation and message are valid until the request ends. */
	void (*collective)(
		struct api_request *req, const char *operation, const json *message, void *arg);
	/* A request for a path that the server does not serve itself. parameters is NULL if none were sent. The
	 * operation of a peer with API_READ is "retrieve", unless its role has granted it. NULL: every such path is answered with 404. */
	void (*resource)(struct api_request *req, const char *operation, const char *path,
		const json *parameters, void *arg);
	/* May a peer with API_READ use this operation of {"collective":…}? NULL: "show" only. */
	bool (*readable)(const char *operation);
	/* Adds what every answer is to contain, to the first frame of an answer to {"collective":…}, errors
	 * included, and to the last frame of any other answer. NULL: nothing is added. */
	void (*annotate)(json *value, void *arg);
	/* Does this use of an operation of {"collective":…} get a line in the audit log? NULL: none does. */
	bool (*audited)(const char *operation, const json *message, bool failed);
};

struct api_options {
	const char *path;	 /* of the socket */
	const gid_t *read_group; /* NULL: none */
	const pid_t *bridge_pid; /* must outlive the server; NULL or 0: there is no bridge */
	struct logins *logins;	 /* must outlive the server; NULL: nobody has a role */
	unsigned connections; /* 0: API_CONNECTIONS_MAX. Others than root get a part (server.c) */
	/* For tests: decides instead of the credentials what a peer may do. NULL: the credentials decide. */
	enum api_access (*authorize)(int fd, const struct net_peer *peer, void *arg);
};

/* -EADDRINUSE "already running": another agent listens on this socket. If another program does, this function
 * succeeds, without listening: call api_server_listen() later. */
[[nodiscard]] int api_server_new(struct api_server **ret, struct loop *loop,
	const struct api_options *options, const struct api_handlers *handlers, void *arg,
	struct err *err);
/* Call it when the socket's file was removed: creates it again. Open connections are kept. -EBUSY: another program
 * listens there. */
[[nodiscard]] int api_server_listen(struct api_server *server, const char *path, struct err *err);
bool api_server_listens(const struct api_server *server);
/* Sends queued answers without waiting, and closes all connections. Open requests are cancelled, and their
 * handlers must still end them. NULL is fine. */
void api_server_free(struct api_server *server);
/* What the process at the other end of a connection to a unix socket may do on this server. */
[[nodiscard]] int api_server_identify(
	const struct api_server *server, int fd, struct api_peer *ret, struct err *err);
/* Those of api_options. */
struct logins *api_server_logins(const struct api_server *server);
/* Takes a connection that came to the agent in another way than through the server's own socket. What the client may do
 * is up to peer->access. refusal: the answer to each request; NULL: they are served. */
void api_server_take(
	struct api_server *server, int fd, const struct api_peer *peer, const char *refusal);
/* Call it when the agent is stopping: new requests for resources are refused, open requests go on. */
void api_server_drain(struct api_server *server);
/* True: every answer was sent, no client has just connected, and the only open requests are consoles, which go on until somebody ends them. */
bool api_server_idle(const struct api_server *server);
/* NULL: no read group. Takes effect for new connections. */
void api_server_set_read_group(struct api_server *server, const gid_t *group);

struct api_counters {
	unsigned connections; /* open now */
	unsigned long accepted;
	unsigned long refused; /* over the limit or without access */
	unsigned long requests;
	unsigned long cancelled;
};
struct api_counters api_server_counters(const struct api_server *server);

const struct api_peer *api_request_peer(const struct api_request *req);
/* Sends one frame of the answer; takes value. An answer to {"collective":…} is wrapped as {"collective":value}. A
 * frame that is too large ends the connection. */
void api_request_reply(struct api_request *req, json *value);
/* Ends the request with an error. code (400, 403, 404, 500, 501) is sent for resources only. */
void api_request_error(struct api_request *req, int code, const char *text);
/* Ends the request. */
void api_request_done(struct api_request *req);
/* The last frame will say that the answer comes from a copy of this revision which may be `age` old. */
void api_request_stale(struct api_request *req, usec_t age, int64_t revision);

struct api_request_hooks {
	void (*cancelled)(void *arg); /* the client is gone */
	void (*drained)(
		void *arg); /* all replies were sent: a handler that streams may send more */
	/* Gets what the client sends before the request has ended, except passed files. NULL: that waits, as the next
	 * request. */
	void (*frame)(const struct frame *frame, void *arg);
};
/* Sets the hooks of a request that takes time; each may be NULL. None is called after the request has ended. */
void api_request_watch(struct api_request *req, const struct api_request_hooks *hooks, void *arg);

/* ---- for requests that another program answers ---- */

/* The whole message, as long as the request is open. */
const json *api_request_message(const struct api_request *req);
struct api_server *api_request_server(const struct api_request *req);
/* Sends a frame of the answer as it is. */
void api_request_forward(struct api_request *req, const struct frame *frame);
/* Ends the request and the connection. */
void api_request_hang_up(struct api_request *req);
/* True: the client starts a console that it has had open before. */
bool api_request_resumes_console(const struct api_request *req);
/* While held, the hook `frame` is not called, and the client's frames wait. */
void api_request_hold(struct api_request *req, bool hold);
/* Where the handler keeps something for the next requests of this connection; release frees it after the last one.
 * Call it within the handler. */
void **api_request_keep(struct api_request *req, void (*release)(void *kept));

/* True: the client reads slowly; send nothing more before `drained`. */
bool api_request_congested(const struct api_request *req);

DEFINE_CLEANUP(struct api_server *, api_server_free)

#endif
