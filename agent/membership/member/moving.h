/*
 * struct moving: what this member knows of a migration to another etcd (migration/migration.h), by the keys etcd/migration and
 * etcd/moved.
 *
 * While etcd/migration has "fence", no member may change anything. The server that carries the migration out writes that key
 * first and then all records below members/ again. Each write of a member compares the revision of its own record. So it
 * has to be the revision that the watch has delivered, and not one that was read: then whoever knows the new revision
 * knows the fence.
 */
#ifndef MEMBER_MOVING_H
#define MEMBER_MOVING_H

#include <stdint.h>

#include "etcd/codec.h"
#include "record/migration_record.h"

struct moving;

struct moving *moving_new(void);
void moving_free(struct moving *moving); /* NULL is fine */

/* ---- input, as for member/watch_dispatch.h ---- */

void moving_begin(struct moving *moving);
void moving_end(struct moving *moving);
/* path: relative to the prefix. False: the key has nothing to do with a migration. */
bool moving_key(struct moving *moving, const char *path, const struct etcd_kv *kv, bool deleted);
/* This member's record; revision 0: it was deleted. */
void moving_own_record(struct moving *moving, int64_t revision);

/* ---- queries ---- */

/* The mod_revision of this member's record, as the watch has delivered it; 0: none. */
int64_t moving_own_revision(const struct moving *moving);
/* Why nothing may be changed now, for people; NULL: no migration is in the way. */
const char *moving_why(const struct moving *moving);
/* The migration under way; NULL: none. *ret_create (may be NULL): create_revision of its key. */
const struct migration_record *moving_record(const struct moving *moving, int64_t *ret_create);
/* The value of etcd/moved; NULL: the collective has not left this etcd. */
const char *moving_moved(const struct moving *moving);

#endif
