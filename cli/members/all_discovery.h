/*
 * struct discovery: answers requests below /discovery and /networking for all members, through their sockets
 * (remote/sockets.h). Each member checks and audits a request as that of the user who runs this process.
 *
 * There is one for all connections of a command, and any thread may call it. A member that fails is named on standard
 * error, once. One that does not answer is not asked again.
 */
#ifndef CLI_ALL_DISCOVERY_H
#define CLI_ALL_DISCOVERY_H

#include "cli/frame/verb.h"

struct discovery;

/* members: the names of those that have sockets. stop: see struct all_link. */
struct discovery *discovery_new(const struct call *call, const json *members, int stop);
void discovery_free(struct discovery *d);
/* Returns the frames of the answer, which the caller frees. NULL: the request is for this server's agent. */
json *discovery_answer(struct discovery *d, const json *request);
/* True: there was a request that failed on every member. Call it after the last request. */
bool discovery_has_failed(const struct discovery *d);

#endif
