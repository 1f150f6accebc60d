/*
 * struct incidents: writes an entry of history when the guard has killed confluent. That often happens while this member can't
 * write, so the entry follows when it can, with the time of the kill. Of several kills meanwhile it has the last.
 */
#ifndef WING_INCIDENTS_H
#define WING_INCIDENTS_H

struct etcd_call;
struct guard_client;
struct history_entry;
struct member;

/* Begins zeroed. */
struct incidents {
	struct history_entry *entry; /* is to be written; NULL: none is */
	struct etcd_call *call;
};

/* Call it after each change of the member, which includes each renewal of its lease. */
void incidents_poll(struct incidents *incidents, struct member *member, struct guard_client *guard);
void incidents_done(struct incidents *incidents);

#endif
