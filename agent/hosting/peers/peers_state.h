/*
 * What a member tells of its etcd (peers/peers.h), as JSON:
 *
 *     {"name":"mgt2","version":"3.4.23","data":true,"learner":false,"moved":false,"cluster":"123",
 *      "revision":"30","epoch":1,"quorumAge":"0",
 *      "disk":{"cache":"28","file":"snapshots/mgt1@20261223-034512-r12","fileRevision":"12","fileIsPresent":true,
 *              "room":"1073741824"}}
 *
 * quorumAge is in microseconds. A member whose disk is too slow leaves "disk" out.
 */
#ifndef PEERS_PEERS_STATE_H
#define PEERS_PEERS_STATE_H

#include <stddef.h>

#include "peers/peers.h"

#define PEERS_STATE_MAX 4096 /* bytes */

/* The caller frees the text. */
char *peers_state_encode(const struct peers_state *state);
[[nodiscard]] int peers_state_decode(
	struct peers_state *ret, const char *text, size_t len, struct err *err);

#endif
