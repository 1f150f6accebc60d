/*
 * struct videos: the video consoles of nodes, for nodeconsole and other VNC viewers on any member.
 *
 * Confluent answers a request for console/ikvm with the path of a socket of vinz, its VNC proxy. No client can reach that
 * socket, which is in confluent's private /run/confluent on the node's manager. So the client gets a socket of its own agent
 * instead, in the folder `video` beside that of the API:
 *
 *     viewer -- agent == channel == the manager's agent -- vinz -- BMC
 *
 * As with vinz, a node has one socket, which outlasts the request and takes any number of viewers. Anybody may connect, and
 * the role is checked then. Vinz sees only root.
 */
#ifndef HARDWARE_VIDEO_H
#define HARDWARE_VIDEO_H

#include "base/err.h"
#include "wire/json.h"

struct api_request;
struct channel;
struct link_stream;
struct loop;
struct videos;

/* All must outlive the videos, and so must the server of each request. */
struct videos_config {
	struct loop *loop;
	const char *name; /* of this member */
	struct channel *channel;
	const char *api_socket;
	const char *program_socket;
};

struct videos *videos_new(const struct videos_config *config);
/* Disconnects the viewers, and removes the sockets. NULL is fine. */
void videos_free(struct videos *videos);

/* Returns the name of the socket if this answer of a program is one of vinz, otherwise NULL. */
const char *video_session(const json *answer);
/* Returns the frame that the client gets in place of that answer of this member's program: its own socket, or an error. */
json *videos_offer(struct videos *videos, const struct api_request *req, const char *node,
	const char *member, const char *session);
/* Takes a stream that another member has opened for a viewer; as channel_ops.open. */
[[nodiscard]] int videos_accept(struct videos *videos, struct link_stream *stream,
	const char *member, const json *subject, struct err *err);

#endif
