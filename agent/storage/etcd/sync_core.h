/*
 * struct etcd_sync_core: the state machine behind etcd/sync.h: inputs and `now` in, actions out. No
 * clock, no random numbers but its own generator, no memory to release.
 *
 * States:
 *
 *     listing  requests the pages of the prefix, all at one revision
 *     opening  has requested a watch that is not created yet
 *     live     the watch runs (`told_live` says whether the snapshot is current)
 *     waiting  pauses for 100 ms to 2 s after a failure
 *
 * Resuming. When the watch is created, a read at the last applied revision (`probe`) checks whether
 * that revision still exists. If it was compacted meanwhile, a deletion may have been missed, and
 * etcd 3.4 does not report that itself. No event may be applied before the answer. The read is for
 * the key that was changed last, as far as the owner knows: if it finds another change or none,
 * etcd's history is not the one that the owner knew, whatever the revisions say (`TELL_OTHER`). The
 * answer also has the store's current revision (`wanted`), which shows whether the store was
 * restored.
 *
 * Backlog. A watch that starts too far behind is replaced by a listing: etcd reads all remaining
 * revisions again for every thousand that it sends, and each revision may have changed as many keys
 * as fit in a transaction. So the watch is kept for up to a thousand revisions, or more if a
 * listing would still cost more. Two watches in a row that were behind and delivered nothing also
 * lead to a listing, whatever the reason, because a listing keeps every page that has arrived.
 *
 * Current. The snapshot is reported live only when it is proven to have everything up to `wanted`.
 * A watch does not tell where the backlog ends, so there are two ways:
 * - A batch at that revision or a later one was applied, or nothing has happened since the last
 *   one. That is the usual case when nobody else uses the etcd cluster.
 * - The newest changes are outside the prefix, so the watch will never show that revision. When the
 *   watch has been quiet for a while, the prefix at the last applied revision is compared with the
 *   prefix now: no key was written since, and the number of keys is the same. A key that exists now
 *   and was not written since existed then, so equal numbers exclude a deletion. The snapshot is
 *   then that of the answer's revision (`DO_SKIP`); what the watch still sends up to that revision,
 *   keys that came and went, would make it older again. If the two differ, the watch must deliver
 *   something soon, or it is dead.
 *
 * `wanted` does not grow meanwhile, so that other clients that write all the time cannot delay the
 * end.
 *
 * After `lost` the same rule applies before the next `live`. After each silence of a live watch the
 * pulse key is read at the newest revision, which shows whether an event must arrive.
 */
#ifndef ETCD_SYNC_CORE_H
#define ETCD_SYNC_CORE_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"

/* Keys per page; so many are decoded and applied in about 13 ms. A failure may have been a timeout,
 * caused by large values, so it divides the length by 4. A page that arrives quickly doubles it. */
#define ETCD_SYNC_PAGE	     2500
#define ETCD_SYNC_PAGE_QUICK USEC_PER_SEC
#define ETCD_SYNC_SILENCE    (30 * USEC_PER_SEC)
/* Time in which the watch must deliver a change that is known to exist. */
#define ETCD_SYNC_ECHO (5 * USEC_PER_SEC)
/* Additional time for the first events of a backlog of ETCD_SYNC_BEHIND: etcd may have to put
 * 100,000 events into one message. */
#define ETCD_SYNC_BACKLOG (20 * USEC_PER_SEC)
/* Revisions that etcd sends at once, and the usual maximum of keys that one of them changes. */
#define ETCD_SYNC_BEHIND  1000
#define ETCD_SYNC_CHANGES 64
/* A watch with a backlog that delivers nothing for so long may have delivered everything. The time
 * doubles each time that a compare finds otherwise, because a compare costs etcd as much as a
 * listing without the answer. */
#define ETCD_SYNC_QUIET	    (250 * USEC_PER_MSEC)
#define ETCD_SYNC_QUIET_MAX (2 * USEC_PER_SEC)
/* After two failed compares, which may have been too expensive for etcd, the next pulse proves the
 * same at no cost. */
#define ETCD_SYNC_PULSE	      (16 * USEC_PER_SEC)
#define ETCD_SYNC_ACTIONS_MAX 16
#define ETCD_SYNC_REASON_MAX  512

enum etcd_sync_state { ETCD_SYNC_LISTING, ETCD_SYNC_OPENING, ETCD_SYNC_LIVE, ETCD_SYNC_WAITING };

enum etcd_sync_input_kind {
	ETCD_SYNC_TICK,
	ETCD_SYNC_PAGE_DONE,	/* revision of the listing, keys, more, sent_at */
	ETCD_SYNC_PAGE_FAILED,	/* failure, reason */
	ETCD_SYNC_CREATED,	/* revision: the newest one of the member that watches */
	ETCD_SYNC_APPLIED,	/* revision */
	ETCD_SYNC_ENDED,	/* failure, reason */
	ETCD_SYNC_CHECKED,	/* revision: the newest one; pulse or other; sent_at */
	ETCD_SYNC_COMPARED,	/* revision: the newest one; same; sent_at */
	ETCD_SYNC_CHECK_FAILED, /* a check or a compare: failure, reason */
	ETCD_SYNC_EXPECT,	/* revision of the owner's write */
	ETCD_SYNC_AGAIN,	/* reason: list again */
};

#define ETCD_SYNC_UNKNOWN INT64_MAX

enum etcd_sync_failure {
	ETCD_SYNC_TRANSIENT, /* try again later, on another endpoint */
	ETCD_SYNC_VOID,	     /* the revision was compacted, or the store was replaced: list again */
	ETCD_SYNC_TOO_LARGE, /* smaller pages */
	ETCD_SYNC_MOVED,     /* of a watch that did not fail: resume at once, nothing is lost */
};

struct etcd_sync_input {
	enum etcd_sync_input_kind kind;
	int64_t revision;
	int64_t keys;
	int64_t pulse; /* the pulse key's mod_revision, 0 where there is none */
	bool other;    /* of a probe: the last known change is not in the history */
	bool more;
	bool same; /* the prefix has not changed since the revision compared with */
	usec_t sent_at;
	enum etcd_sync_failure failure;
	const char *reason;
};

enum etcd_sync_action_kind {
	ETCD_SYNC_DO_DROP,    /* cancel the watch and all reads */
	ETCD_SYNC_DO_LIST,    /* revision 0: first page; else the next page at it; limit */
	ETCD_SYNC_DO_WATCH,   /* revision: the first one to deliver */
	ETCD_SYNC_DO_CHECK,   /* read the pulse key; with a revision: the last known change */
	ETCD_SYNC_DO_COMPARE, /* compare the prefix at revision with the prefix now */
	ETCD_SYNC_DO_EXPECT,  /* the watch must deliver revision or a later one within that time */
	ETCD_SYNC_DO_SKIP,    /* the snapshot is now that of revision: ignore older events */
	ETCD_SYNC_TELL_END,   /* the listing is complete at revision */
	ETCD_SYNC_TELL_LIVE,
	ETCD_SYNC_TELL_LOST,  /* core->reason */
	ETCD_SYNC_TELL_OTHER, /* etcd's history differs from the one known at revision */
};

struct etcd_sync_action {
	enum etcd_sync_action_kind kind;
	int64_t revision;
	int64_t limit;
	usec_t within;
};

struct etcd_sync_core {
	enum etcd_sync_state state;
	usec_t since;
	char reason[ETCD_SYNC_REASON_MAX];
	int64_t applied;
	int64_t listing; /* revision of the current listing; 0: not known yet */
	int64_t page, page_max;
	usec_t list_sent;
	bool resumed;  /* the watch continues an earlier one */
	bool checking; /* a check or a compare is under way */
	int64_t asked; /* `applied` when the check was sent */
	bool probe;    /* not known yet whether the revision resumed from still exists */
	int64_t keys;  /* approximate number of keys below the prefix; set it after init if known */
	int64_t begun; /* `applied` when the watch was opened */
	unsigned failed; /* failed compares of this watch */
	unsigned idle;	 /* watches in a row that were behind and delivered nothing */
	bool told_live;
	bool list_next; /* what follows the pause: a listing; else a watch */
	int64_t wanted; /* the revision that makes the snapshot current; ETCD_SYNC_UNKNOWN */
	usec_t quiet;	/* pause before the next compare */
	usec_t silence;
	usec_t wake_at; /* when an ETCD_SYNC_TICK is due, or USEC_NEVER */
	usec_t current_at;
	unsigned attempts; /* failures in a row */
	unsigned listings, resumptions;
	uint64_t random;
	struct etcd_sync_action actions[ETCD_SYNC_ACTIONS_MAX];
	size_t first, n;
};

/* Starts at once: take the first actions. known: see etcd_sync_config.known_revision. */
void etcd_sync_core_init(struct etcd_sync_core *core, usec_t now, usec_t silence, int64_t page,
	int64_t known, uint64_t seed);
void etcd_sync_core_input(
	struct etcd_sync_core *core, usec_t now, const struct etcd_sync_input *input);
/* If the watch is more revisions behind than this, a listing costs less. 0: there is no limit. */
int64_t etcd_sync_core_backlog_max(const struct etcd_sync_core *core);
/* Takes the next action. Call it after each input until it returns false. */
bool etcd_sync_core_next(struct etcd_sync_core *core, struct etcd_sync_action *ret);

#endif
