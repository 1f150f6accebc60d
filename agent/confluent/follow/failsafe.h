/*
 * struct failsafe: finds out whether an outage is shared. While no member eligible to lead has quorum, nobody can move nodes, so a
 * member without a lease keeps its consoles (follow/permit.h).
 *
 * A question is a stream of the channel without any bytes, with the revision of the asker's cache:
 *
 *     {"service":"failsafe","revision":"812"}
 *
 * The other member finishes it if it has no quorum, and knows of no later failover of the asker's nodes. Anything else, also
 * silence and a release without the service, means that the nodes may have another manager.
 */
#ifndef FOLLOW_FAILSAFE_H
#define FOLLOW_FAILSAFE_H

#include <stdint.h>

#include "base/err.h"
#include "base/usec.h"
#include "wire/json.h"

struct channel;
struct failsafe;
struct history;
struct link_stream;
struct member;
struct runtime;

/* The runtime, the member and the channel must outlive the failsafe. */
struct failsafe *failsafe_new(
	const struct runtime *rt, struct member *member, struct channel *channel);
void failsafe_free(struct failsafe *failsafe); /* NULL is fine */
/* Asks all other members eligible to lead, unless answers to the last round are still to come. */
void failsafe_poll(struct failsafe *failsafe, int64_t revision, usec_t now);
/* When the last round began in which all of them had no quorum; 0: there was none. */
usec_t failsafe_shared_at(const struct failsafe *failsafe);
/* Takes the question of the member `asker`; as channel_ops.open. */
[[nodiscard]] int failsafe_accept(const struct member *member, const struct history *history,
	struct link_stream *stream, const char *asker, const json *subject, struct err *err);

#endif
