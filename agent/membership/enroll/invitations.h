/*
 * struct invitations: the invitations that this server has made. They are kept in one small file
 * (mode 0600), so that they survive a restart; each change replaces the whole file.
 *
 * The file never holds a token, only the pre-shared key derived from it. The states of an
 * invitation are:
 *
 *     pending -> redeeming -> used         the normal course
 *     pending, redeeming -> revoked        by the administrator, or by a newer one of the same name
 *     pending, redeeming -> expired        its time to live is over
 *     redeeming -> pending                 the registration certainly did not take place
 *
 * The state `redeeming` binds the invitation to the public key of the joiner. It is on disk before
 * the registration is sent to etcd, so that no other key can redeem the invitation, whichever
 * program dies and whenever. The same key may redeem it again until it expires, even after `used`.
 *
 * Expiry becomes final after an hour: if the clock was ahead and is corrected within that time, the
 * invitation is valid again. An invitation that was made while the clock was ahead gets its full
 * time to live, counted from the correction. An ended invitation loses its key, but its entry is
 * kept for a week, so that a late joiner is told why the token is invalid. Times are CLOCK_REALTIME
 * and come from the caller.
 *
 * A change is made in memory at once, and written to disk by the worker thread (io/worker.h).
 * Before a caller acts on a change, for example answers a joiner, it must wait with
 * invitations_settle() until the change is on disk (fsynced). Changes are written in order; those
 * made during a write are written together by the next one. If a write fails, its changes and all
 * later ones, which may depend on them, are undone, and every waiting caller gets the error.
 */
#ifndef ENROLL_INVITATIONS_H
#define ENROLL_INVITATIONS_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/list.h"
#include "base/macros.h"
#include "base/usec.h"

#define INVITATION_IDENTITY_LEN 32
#define INVITATION_KEY_LEN	32
/* The number of entries, including ended invitations. */
#define INVITATIONS_MAX	   1000
#define INVITATION_TTL_MAX (30 * 86400 * USEC_PER_SEC)
/* How long an ended invitation is remembered. */
#define INVITATIONS_KEPT (7 * 86400 * USEC_PER_SEC)

struct invitations;
struct worker;

enum invitation_state {
	INVITATION_PENDING,
	INVITATION_REDEEMING,
	INVITATION_USED,
	INVITATION_REVOKED,
	INVITATION_EXPIRED,
};

/* An invitation without its key. The texts are valid until the next change of struct
 * invitations. */
struct invitation {
	const char *name;
	bool voting;
	enum invitation_state state;
	usec_t created;
	usec_t expires;
	usec_t ended;	      /* when it was used, revoked or seen expired; 0 before */
	const char *redeemer; /* "sha256:…" of the key that redeems or redeemed it; NULL: none */
	const char *address;  /* of the redeemer; NULL: none */
	usec_t asked;	      /* when the redeemer's first request came; 0: never */
};

/* "pending", "redeeming", "used", "revoked", "expired". */
const char *invitation_state_name(enum invitation_state state);

/* A missing file means that there are no invitations. -EACCES: other users can read the file.
 * -EBADMSG: it is damaged, and nothing of it is used; the error names the file and the remedy.
 * Invitations that have expired since are marked in the file at the next change. */
[[nodiscard]] int invitations_load(struct invitations **ret, struct worker *worker,
	const char *path, usec_t now, struct err *err);
/* Wipes the keys. A write under way is completed, but no waiting caller is called. */
void invitations_free(struct invitations *invitations);

/* A caller that waits for the disk; embed it in the waiting object. */
struct invitations_wait {
	struct list link;
	uint64_t until; /* set by invitations_settle() */
	/* Called once, from the loop. 0: all changes made before invitations_settle() are on disk.
	 * Negative errno: they could not be written and are undone. */
	void (*done)(struct invitations_wait *wait, int rc, const char *why);
};

/* True: wait->done will be called. False: all changes are on disk already, and done is not
 * called. */
[[nodiscard]] bool invitations_settle(
	struct invitations *invitations, struct invitations_wait *wait);
/* Stops waiting: done is not called any more. Has no effect if done was called already or nothing
 * was awaited. */
void invitations_leave(struct invitations_wait *wait);
/* hold true: begins no new write until the hold ends, and waiting callers go on waiting. For the
 * time in which another job replaces the file. A write that is already under way is completed. */
void invitations_hold(struct invitations *invitations, bool hold);

/* Adds a pending invitation. It revokes an unused one of the same name, and removes the key of a
 * used one, so that its redeemer can't use it again. -ENOSPC: INVITATIONS_MAX invitations are
 * pending. -EINVAL: the name is invalid, or the ttl is not between 1 s and 30 days. -EEXIST:
 * another invitation has this identity. Wait with invitations_settle() before the token is given
 * out. */
[[nodiscard]] int invitations_add(struct invitations *invitations, const char *name, bool voting,
	const unsigned char identity[INVITATION_IDENTITY_LEN],
	const unsigned char key[INVITATION_KEY_LEN], usec_t now, usec_t ttl, struct err *err);

/* Revokes the pending or redeeming invitation of that name. -ENOENT: there is none. -EALREADY: it
 * was used before; its key is removed all the same. */
[[nodiscard]] int invitations_revoke(
	struct invitations *invitations, const char *name, usec_t now, struct err *err);

/* Returns the pre-shared key of an invitation. -ENOENT: it is unknown, has ended, or is expired at
 * `now`. */
[[nodiscard]] int invitations_key(struct invitations *invitations, const void *identity, size_t len,
	usec_t now, unsigned char ret_key[INVITATION_KEY_LEN]);
/* Returns the invitation with that identity, in any state. False: there is none. */
bool invitations_find(struct invitations *invitations, const void *identity, size_t len, usec_t now,
	struct invitation *ret);
/* Says why invitations_key() returns no key: -ENOENT (unknown), -EKEYEXPIRED, -EKEYREVOKED or
 * -EALREADY (used), with an error text for the joiner. 0: there is a key. */
int invitations_why_not(struct invitations *invitations, const void *identity, size_t len,
	usec_t now, struct err *err);

/* Binds the invitation to the public key that redeems it (pending -> redeeming), or checks that it
 * is bound to this key already. Wait with invitations_settle() before the member is registered. 0:
 * bound by this call. 1: bound to this key by an earlier attempt that was not completed. 2: used by
 * this key before. -EALREADY: another key was first; the error says from where and when. Other
 * errors: as invitations_why_not(). */
[[nodiscard]] int invitations_claim(struct invitations *invitations,
	const unsigned char identity[INVITATION_IDENTITY_LEN], const char *redeemer,
	const char *address, usec_t now, struct err *err);
/* The registration certainly did not take place: redeeming -> pending. Has no effect in other
 * states. */
void invitations_release(struct invitations *invitations,
	const unsigned char identity[INVITATION_IDENTITY_LEN], usec_t now);
/* The registration took place: redeeming -> used, even if the invitation has expired since
 * invitations_claim(). Wait with invitations_settle() before the joiner is answered. -EKEYREVOKED:
 * it was revoked or replaced in the meantime, and the joiner must get this error instead of the
 * bundle. */
[[nodiscard]] int invitations_mark_used(struct invitations *invitations,
	const unsigned char identity[INVITATION_IDENTITY_LEN], usec_t now, struct err *err);

/* Ends expired invitations and removes those that ended a week ago. Call it regularly; it writes
 * the file only if something changed. */
void invitations_sweep(struct invitations *invitations, usec_t now);

/* The invitations in order of creation, by index < invitations_count(). Call invitations_sweep()
 * first. */
size_t invitations_count(const struct invitations *invitations);
void invitations_at(const struct invitations *invitations, size_t index, struct invitation *ret);

#endif
