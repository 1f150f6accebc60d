/*
 * struct etcd_caretaker: carries out what care.h decides, one step at a time. For the collective's leader, and under
 * an alarm for all members while none leads.
 *
 * A step that fails is logged, and decided about anew at the next look.
 */
#ifndef ETCD_CARETAKER_H
#define ETCD_CARETAKER_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"
#include "etcd/care.h"

struct etcd;
struct etcd_caretaker;
struct etcd_seen;

/* Returns etcd_care_member.room for the member with that name, without waiting. */
typedef int64_t etcd_room_fn(const char *member, void *arg);

/* ttl: of the collective's leases. space is read at each step. log_size: the entries after which etcd truncates its log. */
struct etcd_caretaker *etcd_caretaker_new(struct etcd *etcd, usec_t ttl,
	const struct etcd_space *space, uint64_t log_size, etcd_room_fn *room, void *arg);
/* Before the client; NULL is fine. A defragmentation that has begun goes on. */
void etcd_caretaker_free(struct etcd_caretaker *caretaker);
/* Call it after each look at etcd that leads to no change of its members. */
void etcd_caretaker_look(struct etcd_caretaker *caretaker, const struct etcd_seen *seen, size_t n);
/* True: a step is under way. Do not change etcd's members or restart one meanwhile. */
bool etcd_caretaker_busy(const struct etcd_caretaker *caretaker);

#endif
