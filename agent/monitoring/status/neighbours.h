/*
 * struct neighbours: tests new connections to other members, at a cost that does not depend on their number.
 *
 * Each member connects to the next active one by name, so all ports are tested, and a clock or an option that differs shows
 * somewhere in that ring. A second connection goes to all others in turn. A server of the built-in etcd also connects to the
 * ports of the other ones: etcd goes on with one of them closed, until the next server is lost.
 *
 * A TLS handshake is most of what an idle agent would do, so a member that has answered one gets plain TCP connections for two
 * minutes. A failure, a difference, its restart, and a change of this server's clock or options end that.
 *
 * Nonvoting members need not reach each other, so each of them tests only the voting ones.
 *
 * A connection that fails is repeated soon, and reported when it has failed twice. Without quorum only clocks are compared.
 */
#ifndef STATUS_NEIGHBOURS_H
#define STATUS_NEIGHBOURS_H

#include "base/usec.h"

struct dependencies;
struct member_parts;
struct neighbours;
struct runtime;

struct neighbours *neighbours_new(const struct runtime *rt, const struct member_parts *parts);
/* Before the channel. NULL is fine. */
void neighbours_free(struct neighbours *neighbours);
/* Sets `ports` and `neighbour`. The strings are valid until control returns to the loop. */
void neighbours_facts(struct neighbours *neighbours, struct dependencies *ret);
/* The servers whose etcd should run, but fails these tests or the polls of etcd/health.h; with commas, new. NULL: none. */
char *neighbours_unreached(const struct neighbours *neighbours);
/* As status_refresh(). */
bool neighbours_refresh(struct neighbours *neighbours, usec_t since);

#endif
