/*
 * The agent's part in what members tell each other about the collective's own etcd (peers/peers.h): what this server
 * knows, and taking a later bundle. If only the endpoints differ, they are used at once; otherwise the member starts anew.
 */
#ifndef LOCAL_PEERING_H
#define LOCAL_PEERING_H

#include "base/usec.h"

struct builtin_etcd;
struct local_env;
struct peering;
struct peers_state;

/* Sets *env->peers whenever it creates or frees them. */
struct peering *peering_new(const struct local_env *env, struct builtin_etcd *etcd);
/* Call peering_stop() first. NULL is fine. */
void peering_free(struct peering *p);

/* Creates the peers, if the collective runs its own etcd or has done so. Otherwise they exist while etcd has not answered
 * for long: the collective may have moved. Call it when the channel is there. */
void peering_start(struct peering *p);
/* Call it before the channel is freed. */
void peering_stop(struct peering *p);
/* What this server has of the database, for other members and for a rescue. p is a void * because this is a callback. */
void peering_state(struct peers_state *ret, void *p);
/* Call it after any change of the member's state: without quorum the others are asked for their bundle. */
void peering_update(struct peering *p);
/* Creates the peers for a while, because a member asks or is to be asked. */
void peering_need(struct peering *p);
/* Goes on with a later bundle; text is valid during the call. from: where it is from, for the log. Without effect while a
 * command changes this server's files: call it again. */
void peering_take_bundle(struct peering *p, const char *text, const char *from);
bool peering_writes_bundle(const struct peering *p);
/* When a later bundle was last taken; 0: never. */
usec_t peering_bundle_taken_at(const struct peering *p);
/* Since when etcd has not answered; 0: it answers. */
usec_t peering_silent_since(const struct peering *p);

#endif
