/*
 * Changes of the registry of members: admitting a member and deleting one. Each is one transaction.
 * Its conditions are that this member's own record is unchanged, that the other member's record is
 * the one that was checked, that no server is active under the name, and that no other member has the new key.
 * It also writes the entry of history, with `actor` as the user who has invited or deleted the member.
 *
 * If the collective runs its own etcd, the transaction also revokes the certificates of a key that is deleted or
 * replaced, unless another member has it, too.
 */
#ifndef MEMBER_REGISTRY_H
#define MEMBER_REGISTRY_H

#include <stdint.h>

#include "base/err.h"
#include "record/records.h"

struct identity;
struct loop;
struct member;
struct registry_job;
struct roster;

/* Called once, from the loop. 0: applied at that revision. -EBUSY: a server is active under the
 * name; -ENOTUNIQ: the key is or was that of another member; -ENOENT: no such member; -EHOSTDOWN: no quorum; -EINPROGRESS: unknown whether the change
 * was applied; other errors: refused. */
typedef void registry_done_fn(int rc, const char *why, int64_t revision, void *arg);

enum registry_flags {
	/* Write nothing, and fail with -ENOENT unless a record with this key exists. */
	REGISTRY_ONLY_IF_THERE = 1,
	/* The server is an active member that joins under another name: it may keep its key. */
	REGISTRY_RENAMED = 2,
};

/* Writes the record, with this member as the inviter. An existing record with the same key, role,
 * address and port is left as it is. */
struct registry_job *registry_admit(struct loop *loop, struct member *member,
	const struct identity *identity, const struct member_record *record, unsigned flags,
	const char *actor, registry_done_fn *done, void *arg);
/* name must satisfy name_valid(). keeper: a member that must not have been deleted, or it fails with -EBUSY; "": none. */
struct registry_job *registry_delete(struct loop *loop, struct member *member,
	const struct identity *identity, const char *name, const char *keeper, const char *actor,
	registry_done_fn *done, void *arg);
/* Frees the job; done is not called any more, but the change may still be applied. NULL is fine. */
void registry_cancel(struct registry_job *job);

/* These set err and return the negative errno. */
int registry_unknown(struct err *err, const char *name);
/* 0 when this member may write to etcd now; else the error says why not. */
[[nodiscard]] int registry_may_write(const struct member *member, struct err *err);
int registry_no_quorum(struct err *err);
/* -ENOSPC when no member has this name yet and the collective has its maximum number of members. */
[[nodiscard]] int registry_room(const struct roster *roster, const char *name, struct err *err);

#endif
