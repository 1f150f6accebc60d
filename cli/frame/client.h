/*
 * The client side of the agent's socket. All calls block, and every wait has a timeout. One of CLIENT_ANSWER_TIMEOUT or more
 * begins again while the agent says that it is loading the database or working on this request,
 * CLIENT_WRITE_TIMEOUT also while it is writing for anybody.
 *
 * client_ask() and client_collect() connect, send one {"collective":request} and read the answer. A struct client
 * is a connection for any number of requests about nodes and groups (api/resources.h). Errors are complete
 * sentences for the user, with a remedy.
 */
#ifndef CLI_CLIENT_H
#define CLI_CLIENT_H

#include "base/err.h"
#include "base/macros.h"
#include "base/usec.h"
#include "wire/frame.h"
#include "wire/json.h"

#define CLIENT_CONNECT_TIMEOUT (2 * USEC_PER_SEC)
#define CLIENT_ANSWER_TIMEOUT  (30 * USEC_PER_SEC)

/* The clock of all timeouts. */
usec_t client_now(void);

/* Returns a blocking descriptor that is connected to the socket, or a negative errno. -EAGAIN: the time is up. */
[[nodiscard]] int client_dial(const char *path, usec_t timeout);
/* As frame_get() for the bytes from *at on, which it moves past a whole frame. */
[[nodiscard]] int client_next_frame(
	const struct buf *in, size_t *at, struct frame *ret, struct err *err);

/* Takes request. *ret_answer: the object inside {"collective":…}, new. If the agent has refused the request, this
 * function succeeds and the answer has a member "error". Fails if there is no answer: -ENOENT (the agent does not
 * run), -EACCES, -ETIMEDOUT and others. */
[[nodiscard]] int client_ask(
	const char *socket, json *request, usec_t timeout, json **ret_answer, struct err *err);

/* Called for each frame of an answer. frame is valid during the call. Return 0 to read on; anything else ends the
 * request, and the connection can't be used any more. */
typedef int client_frame_fn(const json *frame, void *arg);

/* client_ask() for an answer of several objects. Calls on_frame for each object, an "error" included, until it
 * returns 1 (the answer is complete; this function returns 0) or a negative error. timeout is for each object;
 * USEC_NEVER: wait for events as long as it takes. fd: an open file to pass, which the request names as its "file";
 * -1: none. */
[[nodiscard]] int client_collect(const char *socket, json *request, int fd, usec_t timeout,
	client_frame_fn *on_frame, void *arg, struct err *err);

/* The longest pause in an answer. To a large change the agent answers only when all of it is in etcd. */
#define CLIENT_READ_TIMEOUT  (60 * USEC_PER_SEC)
#define CLIENT_WRITE_TIMEOUT (600 * USEC_PER_SEC)

struct client;

[[nodiscard]] int client_open(const char *socket, struct client **ret, struct err *err);
/* The same, but accepts any version of the protocol in the greeting. */
[[nodiscard]] int client_open_confluent(const char *socket, struct client **ret, struct err *err);
bool client_has_other_version(const struct client *c);
/* Sends a request and calls on_frame for each frame of the answer, errors of the agent included, but not for the
 * last frame, which is returned in *ret_done, new. operation: "retrieve", "update", "create" or "delete". Takes
 * parameters, which may be NULL, and wipes them. If on_frame returns anything but 0, that is returned. */
[[nodiscard]] int client_request(struct client *c, const char *operation, const char *path,
	json *parameters, client_frame_fn *on_frame, void *arg, json **ret_done, struct err *err);
/* Asks that answers to changes name only what was really changed. */
void client_set_exact(struct client *c, bool exact);
/* Asks that they begin with a frame {"revision":…}. */
void client_set_with_revision(struct client *c, bool with_revision);
/* True: the other end is confluent itself, not the agent. */
bool client_is_confluent(const struct client *c);
/* True: this text of /proc/PID/cgroup is that of a process in confluent.service. */
bool peer_cgroup_is_confluents(const char *text);
/* NULL is fine. */
void client_free(struct client *c);

#endif
