/*
 * struct outcomes: how the work for this member's nodes has ended lately, and whether most of them fail. Pure: no I/O, no clock.
 *
 * The probes find a network that only this member has lost (probe/prober.h). This is the estimate for what they can't see: a wrong
 * password or address, or BMCs that answer no member. It is only shown.
 *
 * A node fails if its last request did, or if its console has stayed down. The member is failing in two cases:
 *
 *     most of the nodes with a request or a console fail
 *     most requests fail for nodes whose console is not down    open consoles don't notice a dead resolver
 *
 * OUTCOMES_MANY nodes have to fail, or else at least two and most of all. Only nodes that have worked on this member count for
 * that. So a dark rack is no news about the member to which a drain has moved it.
 */
#ifndef HARDWARE_OUTCOMES_H
#define HARDWARE_OUTCOMES_H

#include <stdint.h>

#include "base/buf.h"
#include "base/hash.h"
#include "base/name.h"
#include "base/usec.h"

#define OUTCOMES_MANY	   8
#define OUTCOMES_ERROR_MAX 200
#define OUTCOMES_RANGE_MAX 400
/* An outcome counts this long. */
#define OUTCOMES_WINDOW (300 * USEC_PER_SEC)
/* A sound console needs less to connect. */
#define OUTCOMES_CONNECT (30 * USEC_PER_SEC)

enum outcome_console {
	OUTCOME_NO_CONSOLE, /* it is not connected, and need not be */
	OUTCOME_CONSOLE_UNKNOWN,
	OUTCOME_CONSOLE_DOWN,
	OUTCOME_CONSOLE_CONNECTED,
};

struct outcome_verdict {
	uint64_t requested, failed; /* nodes, by their last request */
	uint64_t consoles, consoles_down;
	char failed_nodes[OUTCOMES_RANGE_MAX + 1],
		down_nodes[OUTCOMES_RANGE_MAX + 1]; /* noderanges */
	bool failing;
	/* An example. It stays the same while it holds, because each new one is written to etcd. */
	char node[NAME_OBJECT_MAX + 1], error[OUTCOMES_ERROR_MAX + 1];
};

/* When the address or the credentials of a node's BMC have changed. Times are seconds since 1970, as in the logs; 0: never. */
struct outcome_login {
	uint64_t stored, clear; /* checksums, of the values in etcd and of the decrypted ones */
	int64_t seen_at, changed_after, changed_before;
};

void outcome_login_note(struct outcome_login *login, uint64_t clear, int64_t now);

struct outcomes;

/* key: random. */
struct outcomes *outcomes_new(const struct hash_key *key);
void outcomes_free(struct outcomes *o);

/* error: that of confluent; NULL: the node's BMC has answered. login: a checksum of its address and credentials. */
void outcomes_note_request(
	struct outcomes *o, const char *node, const char *error, uint64_t login, usec_t now);
/* Returns that checksum if the last request has failed, and else 0. */
uint64_t outcomes_failed_login(const struct outcomes *o, const char *node);
void outcomes_forget_request(struct outcomes *o, const char *node);
/* The node's network has answered probes again since that time. Earlier failures end, and its console gets time to connect. */
void outcomes_note_return(struct outcomes *o, const char *node, usec_t at);
/* Call it for each node of the member, more often than OUTCOMES_WINDOW. */
void outcomes_note_console(
	struct outcomes *o, const char *node, enum outcome_console console, usec_t now);
/* False: the node has no outcome. ret may be NULL. */
bool outcomes_find(const struct outcomes *o, const char *node, enum outcome_console *ret);
/* It is valid until outcomes_judge(). */
struct outcome_login *outcomes_login(struct outcomes *o, const char *node);

void outcomes_judge(struct outcomes *o, usec_t now, struct outcome_verdict *ret);

typedef bool outcomes_node_fn(const char *node, void *arg);
/* Forgets the nodes that the member no longer has. */
void outcomes_prune(struct outcomes *o, outcomes_node_fn *is_own, void *arg);

/* ---- across a restart of the agent ---- */

/* It changes whenever the text of outcomes_print() does, and is much cheaper. 0: there are no outcomes. */
uint64_t outcomes_digest(const struct outcomes *o);
/* The latest seen_at of all logins; 0: there is none. */
int64_t outcomes_logins_seen_at(const struct outcomes *o);
/* Appends a line for each node. */
[[nodiscard]] int outcomes_print(const struct outcomes *o, struct buf *b);
/* Takes such lines, which it overwrites, and skips invalid ones. Their outcomes count from now on, so no clock matters. */
void outcomes_parse(struct outcomes *o, char *text, int64_t logins_seen_at, usec_t now);

#endif
