/*
 * struct etcd_members: the members of the collective's own etcd, for `collective show -v`. Who they are is in the key
 * etcd/members; each is asked for its status now and then, also without quorum. With a configured etcd there is no such
 * key, and nothing is asked.
 */
#ifndef HEALTH_ETCD_MEMBERS_H
#define HEALTH_ETCD_MEMBERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"
#include "record/etcd_records.h"

struct etcd_members;
struct loop;
struct member;

struct etcd_member_view {
	struct etcd_record_member record;
	usec_t seen; /* when it has answered last; 0: not since this agent has begun to ask, and the rest is unknown */
	bool answers;
	char version[32];
	uint64_t size;	  /* of its database, in bytes */
	char errors[256]; /* as "NOSPACE"; "": none */
};

/* The member must outlive it. */
struct etcd_members *etcd_members_new(struct loop *loop, struct member *member);
void etcd_members_free(struct etcd_members *members); /* NULL is fine */
/* Returns their number. */
size_t etcd_members_view(
	struct etcd_members *members, struct etcd_member_view ret[ETCD_RECORD_MEMBERS_MAX]);

#endif
