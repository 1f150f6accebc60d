/*
 * struct followers: which other members have a confluent that follows them, and so has all nodes. The others feed their program.
 *
 * Only such a member has `site` in its status record. It is missing until the member has first inspected its files.
 * That is safe: what works for a fed member works for any.
 *
 * A request asks once for each of its nodes, so each revision of a record is parsed only once.
 */
#ifndef HARDWARE_FOLLOWERS_H
#define HARDWARE_FOLLOWERS_H

#include <stddef.h>

struct followers_row;
struct store_kv;

/* Begins zeroed. */
struct followers {
	struct followers_row *rows;
	size_t n;
};

/* status: the member's record below KEY_STATUS; NULL: it has none. */
bool followers_include(struct followers *followers, const struct store_kv *status);
/* The same, and it can read the keys that nodes trust. */
bool followers_can_deploy(struct followers *followers, const struct store_kv *status);
void followers_done(struct followers *followers);

#endif
