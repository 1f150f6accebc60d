/*
 * Converts the keys `leader`, `active/<name>` and `members/<name>` to the structs of the
 * coordination core (core/request.h). Records that are invalid or not authentic are marked as such.
 * The texts in `info` belong to the struct around it.
 */
#ifndef RECORD_VIEW_H
#define RECORD_VIEW_H

#include "core/request.h"
#include "etcd/codec.h"
#include "record/records.h"

struct view_leader {
	struct key_info info;
	char name[NAME_MAX_LEN + 1];
};

struct view_active {
	struct key_info info;
	struct active_record record;
};

struct view_member {
	struct record_info info;
	struct member_record record; /* zero unless info.valid */
	struct err why;		     /* why the record is not valid */
	bool unreadable;	     /* signed with a collective key that is not in the bundle */
};

/* kv NULL: the key does not exist. */
void view_leader(struct view_leader *ret, const struct etcd_kv *kv);
void view_active(struct view_active *ret, const struct etcd_kv *kv);
/* own_key: hash of this member's public key; info.mine is set if the record has it. */
void view_member(struct view_member *ret, const char *name, const struct etcd_kv *kv,
	const struct bundle *bundle, const char *own_key);

#endif
