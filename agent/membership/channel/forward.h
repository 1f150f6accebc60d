/*
 * A stream that this member forwards between two others (channel/channel.h). Bytes and the end pass on unchanged, and a
 * slow reader pauses the sender. If the connection to one side ends, the other one's stream ends with -EHOSTUNREACH.
 *
 * If this member can't connect to the target, it passes the stream to one other forwarder.
 */
#ifndef CHANNEL_FORWARD_H
#define CHANNEL_FORWARD_H

#include "base/err.h"
#include "base/list.h"
#include "wire/json.h"

struct channel;
struct link_stream;
struct loop;

/* Takes the stream of the member `from`, whose subject has SERVICE_FORWARD, and adds it to `all`. self: the name of this
 * member, which must outlive the stream. */
[[nodiscard]] int forward_accept(struct list *all, struct loop *loop, struct channel *channel,
	const char *self, struct link_stream *stream, const char *from, const json *subject,
	struct err *err);
/* Call it after the links were freed. */
void forward_free_all(struct list *all);

#endif
