/*
 * struct permit: what this member allows its confluent, and when that has to be killed. Pure: facts in, an `allow` for the
 * bridge and a deadline for the guard out. docs/reference/states.md prints the tables.
 *
 * Each right is fenced by the harm that it can do. An answer from old data can reinstall a node or cost it its key, so serving
 * nodes that boot ends with the lease. Two readers of a console only lose some lines, so consoles stay for hardware.grace.
 * So does answering nodes that have their key, because an installer can't repeat a request.
 * A kill breaks firmware updates, imports and logins, so it is left to a confluent that does not react.
 *
 * A member that is cut off from the others:
 *
 *                        lease ends
 *                            |------------- hardware.grace -------------|- permit_close_time() -|
 *                            |- permit_mute_time() -|                   :                       :
 *     boot offers      ======|                      :                   :                       :
 *     consoles         =================================================|                       :
 *     other members          | hold keys back       | hand them out                             :
 *     the guard kills                               ^ if offers go on, and a                    ^ if consoles
 *                                                     node is pending or armed                    stay open
 *
 * The bridge and the guard get these times in advance, so they hold while the agent hangs. The agent itself orders a kill only
 * for a reason in permit_kills.
 *
 * Other members hand out the key of one of this member's nodes only when this member has confirmed that its confluent has the key
 * (barrier/barrier.h). A confluent that serves no nodes needs no keys. So one that stays too slow is made to rest: it stops serving,
 * and nobody waits for it.
 */
#ifndef FOLLOW_PERMIT_H
#define FOLLOW_PERMIT_H

#include <stddef.h>
#include <stdint.h>

#include "barrier/asker.h"
#include "base/usec.h"
#include "bridge/allow.h"
#include "bridge/node_report.h"
#include "bridge/status.h"
#include "core/sm.h"

#define PERMIT_START (3 * USEC_PER_SEC)
/* An installer waits one second for its key, and etcd needs a part of that. */
#define PERMIT_PROMPT (700 * USEC_PER_MSEC)
/* Longer than a confluent needs to work off a crowd of nodes, which gets no more keys meanwhile. */
#define PERMIT_SLOW (30 * USEC_PER_SEC)
#define PERMIT_REST (120 * USEC_PER_SEC)
/* Silence that proves a hang while a member waits. No watchdog is shorter, because a bulk change can take as long. */
#define PERMIT_HANG (30 * USEC_PER_SEC)
/* A confluent without a leader has to be gone when a node gets the answer to its report, and reboots. */
#define PERMIT_REPORT (REPORT_ANSWER - 2 * USEC_PER_SEC)
/* A hang this soon after a kill shows that restarts don't help. The time includes the longest load. */
#define PERMIT_RELAPSE (300 * USEC_PER_SEC)

enum permit_state {
	PERMIT_STARTING,
	PERMIT_CATCHING_UP,
	PERMIT_SERVING,
	PERMIT_BEHIND,
	PERMIT_RESTING,
	PERMIT_GRACE,
	PERMIT_HOLDING,
	PERMIT_CLOSED,
	PERMIT_ORPHANED,
	PERMIT_RETIRED,
};
extern const struct sm_machine permit_machine;

enum permit_duty {
	PERMIT_ON_DUTY,
	PERMIT_SUSPENDED, /* confluent is out of service, and must have no consoles (core/outage.h) */
	PERMIT_SHUTS_DOWN, /* for good, like the next */
	PERMIT_REMOVED,
};

enum permit_guard { PERMIT_GUARD_UNARMED, PERMIT_GUARD_ARMED, PERMIT_GUARD_LOST };

struct permit_facts {
	usec_t now, ttl, grace;
	enum permit_duty duty;
	enum permit_guard guard;
	bool paused;	    /* automatic moves are */
	bool deploying;	    /* this member is a candidate of a node that is pending or armed */
	bool files_hang;    /* the file system that the confluents share does not answer */
	usec_t lease_end;   /* 0: there is no valid lease */
	usec_t safe_at;	    /* at this time nobody could take this member's nodes; 0: unknown */
	usec_t shared_at;   /* and at this time nobody had quorum; 0: unknown */
	int64_t registered; /* the revision at which this member became active; 0: it is not active */
	int64_t cached;	    /* the revision of the cache */
	usec_t stale_since; /* the cache is not known to be current since then; 0: it is */
	int64_t sent;	    /* the revision of the whole view on this link; 0: there is none */
	int64_t needed; /* confluent has the entries that questions up to this revision have named */
	size_t nodes;
	struct bridge_status bridge;
	usec_t bridge_silence; /* without the time in which this agent stood still */
	usec_t watchdog;       /* that of confluent's installed unit; 0: it has none */
	usec_t awake_since;    /* this agent has not stood still since then */
};

/* The revisions that somebody waits for: the oldest, and all later ones as one. */
struct permit_awaited {
	int64_t first, last;
	usec_t since, last_since; /* 0: there is none */
};

enum permit_kill {
	PERMIT_KILL_NONE,
	PERMIT_KILL_ORPHAN,
	PERMIT_KILL_UNJOINED,
	PERMIT_KILL_AWAITED,
	PERMIT_KILL_WATCHDOG,
	PERMIT_KILL_UNMUTED,
	PERMIT_KILLS
};

struct permit {
	struct sm sm;
	/* The verdict of permit_decide(). */
	struct allow allow;    /* for the bridge, unless the state is PERMIT_STARTING */
	enum permit_kill kill; /* why confluent has to be killed now */
	int64_t confirmed;     /* the revision that this member may confirm to a barrier */
	usec_t wakeup;

	usec_t lease_end, leased_at; /* of the lease under which the view was last current */
	/* What all askers wait for, what other members do, and what those of two kinds do. */
	struct permit_awaited awaited, remote, reports;
	int64_t deployed; /* confluent has no pending or armed node from this revision on; INT64_MAX: it is not known yet */
	bool silenced; /* see struct bridge_status */
	usec_t slow;   /* the sum of the waits since the last prompt one */
	usec_t rest_end, killed_at, files_hung_at;
	int64_t refused; /* the bridge has an order not to serve once its view is beyond this revision; 0: there is none */
	bool muted;   /* confluent has carried out that order */
	int64_t owed; /* it serves again only with this revision: keys were handed out without it */
	int64_t promised; /* the highest revision that was confirmed in PERMIT_ORPHANED */
	bool orphaned;	  /* this decision has entered that state */
	bool restarted;	  /* confluent has started, and serves nobody until it has a leader */
};

struct permit_kill_row {
	const char *reason; /* for the log and the history */
	const char *when;   /* for the manual */
	bool (*is_due)(struct permit *p, const struct permit_facts *f);
};
/* The first row that is due counts. */
extern const struct permit_kill_row permit_kills[PERMIT_KILLS];
[[nodiscard]] int permit_print_kills(struct buf *markdown);

void permit_init(struct permit *p, usec_t now, sm_observe_fn *observe, void *arg);
/* Somebody begins to wait for a revision. */
void permit_asked(struct permit *p, int64_t revision, enum asker asker, usec_t now);
/* Call it whenever a fact may have changed, and at p->wakeup. */
void permit_decide(struct permit *p, const struct permit_facts *f);
/* The bridge has reported `silenced`. Its link may end before the next decision. */
void permit_silenced(struct permit *p);
/* True: the lease is valid, and the bridge has had a current view under it. */
bool permit_is_leased(const struct permit *p, usec_t now);

/* How long a confluent may need from the end of its member's lease until it serves no node. The other members hand
 * out no key of its nodes during that time. While any of these is pending or armed, the guard enforces it. */
usec_t permit_mute_time(size_t nodes);
/* How long it may need to close its consoles. */
usec_t permit_close_time(size_t nodes);

#endif
