/*
 * struct outcomes: how the work for this member's nodes has ended lately, and whether most of them fail. Pure: no I/O, no clock.
 *
 * A node fails if its last request did, or if its console has stayed down. The member is failing in two cases:
 *
 *     most of the nodes with a request or a console fail        it has lost the network of the BMCs
 *     most requests fail for nodes whose console is not down    its resolver is dead, which open consoles don't notice
 *
 * So a dead chassis does not count, however often it is tried, while the consoles of the other nodes are connected. In both
 * cases OUTCOMES_MANY nodes have to fail, or else at least two and most of all that the member has.
 *
 * That is judged with and without the nodes that have moved away. So a drain does not end the estimate, and what went well with
 * former nodes does not hide that the present ones fail.
 *
 * That estimate must not outlive its cause, so the BMCs of a failing member are rechecked: a few at a time, and all the others as
 * soon as one answers. A recheck only ends failures; it neither adds nor prolongs one. A login that was refused is not repeated
 * with the same credentials, because a BMC may lock the account for that.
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
/* An outcome counts this long, also if its node has moved away. */
#define OUTCOMES_WINDOW (300 * USEC_PER_SEC)
/* A sound console needs less to connect. */
#define OUTCOMES_CONNECT (30 * USEC_PER_SEC)
/* The nodes in one recheck: while no BMC answers, and after one has. */
#define OUTCOMES_RECHECK_FEW 8
#define OUTCOMES_RECHECK_MAX 250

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

/* error: that of confluent; NULL: the node's BMC has answered. */
void outcomes_note_request(struct outcomes *o, const char *node, const char *error, usec_t now);
/* The same for the result of a recheck. */
void outcomes_note_recheck(struct outcomes *o, const char *node, const char *error, usec_t now);
/* Call it after either, if the BMC may have refused the login. login: a checksum of its address and credentials. 0: they have
 * changed since. */
void outcomes_set_refused(struct outcomes *o, const char *node, uint64_t login);
/* Returns that checksum; 0: no login was refused. */
uint64_t outcomes_refused(const struct outcomes *o, const char *node);
/* Call it for each node of the member, more often than OUTCOMES_WINDOW. */
void outcomes_note_console(
	struct outcomes *o, const char *node, enum outcome_console console, usec_t now);
/* False: the node has no outcome. ret may be NULL. */
bool outcomes_find(const struct outcomes *o, const char *node, enum outcome_console *ret);
/* It is valid until outcomes_judge(). */
struct outcome_login *outcomes_login(struct outcomes *o, const char *node);

void outcomes_judge(struct outcomes *o, usec_t now, struct outcome_verdict *ret);

typedef bool outcomes_node_fn(const char *node, void *arg);
/* Notes which nodes have moved away. Forgets those that no longer exist, and those of an earlier run that have moved. */
void outcomes_prune(
	struct outcomes *o, outcomes_node_fn *exists, outcomes_node_fn *is_own, void *arg);
/* Chooses failing nodes of the member, each in its turn, and returns their number. The names are valid until the next
 * outcomes_prune() or outcomes_judge(). */
size_t outcomes_choose_rechecks(struct outcomes *o, outcomes_node_fn *is_own, void *arg,
	const char *ret[OUTCOMES_RECHECK_MAX]);

/* ---- across a restart of the agent ---- */

/* It changes whenever the text of outcomes_print() does, and is much cheaper. 0: there are no outcomes. */
uint64_t outcomes_digest(const struct outcomes *o);
/* The latest seen_at of all logins; 0: there is none. */
int64_t outcomes_logins_seen_at(const struct outcomes *o);
/* Appends a line for each node. */
int outcomes_print(const struct outcomes *o, struct buf *b) MUST_CHECK;
/* Takes such lines, which it overwrites, and skips invalid ones. Their outcomes count from now on, so no clock matters. */
void outcomes_parse(struct outcomes *o, char *text, int64_t logins_seen_at, usec_t now);

#endif
