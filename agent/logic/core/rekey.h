/*
 * struct rekey: what each member and the leader do to change the collective key while everybody
 * works.
 *
 * A record in etcd describes the change by the id of the new key and the stage:
 *
 *     distribute  The new key is wrapped for each member. Each active member takes it, writes it to disk,
 *                 and reports that in etcd. Everything is still sealed with the old key.
 *     reseal      From the revision of this stage on everything is sealed and authenticated with the new
 *                 key: every write of sealed values compares the revision of the record. The leader seals
 *                 anew what is under the old key.
 *     done        Nothing is under the old key any more. The members drop it.
 *
 * If the collective runs its own etcd, the certificates for it follow from the collective key, too: etcd accepts those
 * of the new key before any member uses one, and "reseal" ends when no member uses one of the old key any more.
 *
 * The stage "distribute" ends when every active member has the new key on disk, and every other
 * member will find it in etcd when it comes back. So at any moment every member that can act can
 * open everything in etcd: the new key is not used before all have it, and the old key is kept as
 * long as anything needs it.
 *
 * Each step is worked out from the whole view, and nothing is remembered: if a leader dies, the
 * next one finds what is left to do. A member that was deleted is not waited for.
 *
 * Pure: no I/O, no clock. The owner passes a view whenever something has changed
 * (rekey_set_view()), carries out the steps that rekey_next() returns, and reports each result with
 * rekey_done() or rekey_failed(). The next view shows the effect.
 */
#ifndef CORE_REKEY_H
#define CORE_REKEY_H

#include <stddef.h>

#include "base/name.h"
#include "base/usec.h"
#include "core/attempt.h"
#include "core/prng.h"
#include "core/sm.h"

enum rekey_stage {
	REKEY_NONE, /* the key was never changed */
	REKEY_DISTRIBUTE,
	REKEY_RESEAL,
	REKEY_DONE,
};

/* The states of the machine: how far this member is with the change. */
enum rekey_state {
	REKEY_IDLE,
	REKEY_DISTRIBUTING,
	REKEY_RESEALING,
	REKEY_DROPPING,
	REKEY_BEHIND,
};

extern const struct sm_machine rekey_machine;

/* A member with a valid record. */
struct rekey_member {
	const char *name;
	bool active;
	bool wrapped;	/* etcd has the new key, wrapped for this member */
	bool can_wrap;	/* its public key is known */
	bool held;	/* it has reported that it has the new key on disk */
	bool is_signed; /* its record is authenticated with the new key */
	/* Only if the collective runs its own etcd. */
	bool etcd_refuses; /* the etcd on its server does not accept certificates of the new key yet */
	bool old_certificate; /* it uses a certificate of another key for etcd */
};

struct rekey_view {
	enum rekey_stage stage; /* not valid if `behind` */
	bool behind;		/* the record is under a key that this member does not have */
	bool damaged;		/* there is a record, but this member cannot read it */
	bool remembered;	/* this run has read an intact record before */
	bool live;		/* this member's copy of etcd is current */
	bool may_write;
	bool acting;	   /* this member leads */
	bool leader_lacks; /* another member leads, and has not reported that it has the new key */
	/* this member's keys */
	bool has_new;	/* the new key is in memory */
	bool saved;	/* all keys in memory are on disk */
	bool has_old;	/* it has other keys than the new one */
	bool copy_done; /* its copy of the database on disk needs no other key */
	bool reported;	/* etcd has its report that the new key is on disk */
	/* for the leader */
	const struct rekey_member *members;
	size_t n;
	bool scanned;	   /* all values have been scanned since the stage began */
	size_t old_values; /* how many are under another key, and can be opened */
	bool leftovers;	   /* etcd has wrapped keys and reports that are not needed any more */
};

enum rekey_step {
	/* Steps of every member. */
	REKEY_SAVE, /* write the keys to disk */
	REKEY_TELL, /* report in etcd that the new key is on disk */
	REKEY_DROP, /* forget all keys but the new one, unless the own copy needs another */
	/* Steps of the leader; their writes compare its leadership and the revision of the record.
	 * If the leader has joined after the change began, it does not have the new key: then other
	 * members wrap the key for it, and compare only what every write of a member compares. */
	REKEY_WRAP, /* wrap the new key for members without it; compares that their records are unchanged */
	REKEY_SWITCH, /* begin the stage reseal; compares that no member's record is newer than the view */
	REKEY_SIGN,   /* authenticate members' records with the new key */
	REKEY_SEAL,   /* scan the values, and seal anew those under another key */
	REKEY_FINISH, /* begin the stage done */
	REKEY_SWEEP,  /* remove leftovers */
	REKEY_REPAIR, /* restore the record of the change as it was last read; compares its revision */
};
#define REKEY_STEPS (REKEY_REPAIR + 1)
const char *rekey_step_name(enum rekey_step step);

struct rekey {
	struct sm sm;
	struct prng prng;
	/* The next or current step of this member, and of the leader; at most one of each is under
	 * way. */
	enum rekey_step own_step, lead_step;
	struct attempt own, lead;
	uint64_t last_id;
};

void rekey_init(struct rekey *r, uint64_t seed, usec_t now, sm_observe_fn *observe, void *arg);
/* Call it whenever something in the view has changed. */
void rekey_set_view(struct rekey *r, usec_t now, const struct rekey_view *view);
/* Returns true if a step is due. It is under way until rekey_done() or rekey_failed(). */
bool rekey_next(struct rekey *r, usec_t now, enum rekey_step *ret);
void rekey_done(struct rekey *r, enum rekey_step step);
void rekey_failed(struct rekey *r, enum rekey_step step);
usec_t rekey_wakeup(const struct rekey *r);
/* The change cannot go on without this member. */
bool rekey_waits_for(const struct rekey_view *view, const struct rekey_member *m);
/* The members that the change waits for, as "mgt2, mgt3", or "". A long list ends with "...". */
#define REKEY_WAITING_MAX 160
void rekey_waiting(const struct rekey_view *view, char ret[REKEY_WAITING_MAX]);

#endif
