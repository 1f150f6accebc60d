/*
 * struct pipes: connections that the agent hands to the bridge, or carries between two bridges. A confluent that needs
 * another member's node connects to its own agent; the bridge ends its TLS, and the clear text goes through the channel to
 * that member's bridge:
 *
 *     {"service":"confluent","client":"confluent","change":true}
 */
#ifndef FOLLOW_PIPES_H
#define FOLLOW_PIPES_H

#include "base/err.h"

struct channel;
struct link_stream;
struct loop;
struct pipes;

/* socket: of the bridge. All must outlive the pipes. */
struct pipes *pipes_new(struct loop *loop, const char *socket, struct channel *channel);
void pipes_free(struct pipes *pipes); /* NULL is fine */
/* Takes a connection to member.port: of this server's confluent, or of a remote command. */
void pipes_hand_over(struct pipes *pipes, int fd, bool remote);
/* Takes a stream of another member; as channel_ops.open. */
[[nodiscard]] int pipes_accept(struct pipes *pipes, struct link_stream *stream, struct err *err);

#endif
