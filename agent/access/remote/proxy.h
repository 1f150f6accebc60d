/*
 * Proxies let the tools on this server speak with the agent of another member as if they ran there:
 *
 *     tool -- socket (remote/sockets.h) -- proxy == channel == proxy -- the member's socket server (api/server.h)
 *
 * Bytes pass unchanged in both directions. The client may do on the other member what it may do here: everything as root,
 * reading as a member of the read group, and what the role of its user or user group allows. These two names are
 * resolved here, when the client connects.
 *
 * If the member can't be reached, this agent answers each request with the reason. If the member is lost later, the
 * client gets the reason as the last answer, except in a console or in the middle of a frame, where it would be taken
 * for something else.
 */
#ifndef REMOTE_PROXY_H
#define REMOTE_PROXY_H

#include "base/err.h"
#include "wire/json.h"

struct api_server;
struct channel;
struct link_stream;
struct loop;
struct proxies;

struct proxies_config {
	struct loop *loop;
	const char *name; /* of this member */
	struct channel *channel;
	struct api_server *api;
};

/* Copies config; what it refers to must outlive the proxies. */
struct proxies *proxies_new(const struct proxies_config *config);
/* Ends all proxies. NULL is fine. */
void proxies_free(struct proxies *proxies);
/* Takes the connection of a client on this server that wants to speak with the agent of this member. */
void proxies_connect(struct proxies *proxies, int fd, const char *member);
/* Takes a stream that the member has opened for one of its clients. A negative errno refuses it. */
[[nodiscard]] int proxies_accept(struct proxies *proxies, struct link_stream *stream,
	const char *member, const json *subject, struct err *err);

#endif
