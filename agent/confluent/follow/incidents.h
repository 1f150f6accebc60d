/*
 * struct incidents: writes an entry of history when the guard has killed confluent, or the bridge has lost reports of nodes. That
 * often happens while this member can't write, so the entry follows when it can. Of several kills meanwhile it has the last.
 */
#ifndef FOLLOW_INCIDENTS_H
#define FOLLOW_INCIDENTS_H

#include "base/list.h"
#include "wire/json.h"

struct etcd_call;
struct guard_client;
struct member;

struct incidents {
	struct member *member;
	struct list entries; /* to be written, oldest first */
	unsigned n_entries;
	struct etcd_call *call;
};

void incidents_init(struct incidents *incidents, struct member *member);
void incidents_done(struct incidents *incidents);
/* Call it after each change of the member, which includes each renewal of its lease. */
void incidents_poll(struct incidents *incidents, struct guard_client *guard);
/* nodes: an array of names. */
void incidents_add_lost(struct incidents *incidents, const json *nodes, const char *reason);

#endif
