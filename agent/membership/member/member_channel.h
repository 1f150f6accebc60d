/*
 * Makes the channel to the other members (channel/channel.h) of what this member knows: its own identity and the
 * registry of members.
 */
#ifndef MEMBER_MEMBER_CHANNEL_H
#define MEMBER_MEMBER_CHANNEL_H

#include "channel/channel.h"
#include "identity/runtime.h"

struct member;

struct member_channel_config {
	const struct runtime *rt;
	struct member *member;
	/* As channel_ops.open. */
	int (*open)(struct link_stream *stream, const char *member, const json *subject,
		struct err *err, void *arg);
	void *arg;
};

/* Everything, and config itself, must outlive the channel. */
struct channel *member_channel_new(const struct member_channel_config *config);

#endif
