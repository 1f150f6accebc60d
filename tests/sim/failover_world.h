/*
 * What the files of sim_failover share.
 *
 * Each agent of a world (world.h) also has a failover core and the planner. They work on nodes that
 * administrators change at the same time. Nodes have a manager and candidates of their own, or
 * those of their group. An agent knows them from its copy, which is behind its watch, which is
 * behind etcd.
 *
 * The rest of the agent is modelled: what it knows in failover_agent.c, plans and transactions in
 * failover_work.c, slots and the way to etcd and back in failover_slot.c. failover_admin.c has the
 * administrators, failover_check.c the guarantees, failover_facts.c the state of etcd as facts.
 */
#ifndef TESTS_SIM_FAILOVER_WORLD_H
#define TESTS_SIM_FAILOVER_WORLD_H

#include <limits.h>

#include "core/failover.h"
#include "tests/sim/world.h"

#define FNODES_MAX  60
#define FGROUPS_MAX 4
#define FPLACES	    (AGENTS_MAX + 1) /* the members, and one name that is no member's */
#define FNOBODY	    (-1)

enum fmutation {
	FMUTATION_NONE,
	FMUTATION_FENCE,      /* transactions do not compare the leader key */
	FMUTATION_NODE,	      /* transactions do not compare the node's manager */
	FMUTATION_CANDIDATES, /* transactions do not compare the node's candidates */
	FMUTATION_UNCHECKED,  /* changes since the plan are ignored when moves are sent */
	FMUTATION_STALE,      /* a plan is kept although members or orders have changed */
	FMUTATION_OLD_COPY,   /* plans ignore this member's own writes, and moves compare nothing */
	FMUTATION_HOLD_DOWN,  /* members are not held down */
	FMUTATION_DRAINED,    /* drained members are chosen */
	FMUTATION_NO_RESORT,  /* drained members are not chosen as the last resort */
	FMUTATION_ACTING,     /* a leader acts even if its lease is not valid */
	FMUTATION_PAUSED,     /* a pause is ignored */
	FMUTATION_ORDERS,     /* transactions do not compare the orders */
	FMUTATION_HEALTHY,    /* active members are sometimes taken for gone */
	FMUTATION_UNKNOWN,    /* transactions of unknown outcome are taken for applied */
	FMUTATION_TICKET,     /* transactions do not compare their slot */
	FMUTATION_DEAF,	      /* changes of nodes do not cause a plan */
	FMUTATION_WAKEUP,     /* moves that are due later are forgotten */
	FMUTATION_STALL,      /* members get no time to register after a shared outage */
	FMUTATION_COUNT
};

/* ---- facts: the state of etcd, or what an agent knows of it ---- */

struct fact {
	int64_t rev; /* of the last change, deletions included */
	int64_t mod; /* 0: the key does not exist */
	int64_t create;
	int64_t lease;
	int value;
};

struct facts {
	/* by node: existence (value: its group), own manager (place), own candidates (mask) */
	struct fact exists[FNODES_MAX], manager[FNODES_MAX], candidates[FNODES_MAX];
	struct fact group_manager[FGROUPS_MAX], group_candidates[FGROUPS_MAX];
	struct fact member[AGENTS_MAX], active[AGENTS_MAX], drain[AGENTS_MAX];
	struct fact leader; /* value: the agent */
	struct fact pause;
	struct fact rebalance; /* value: moves left */
};

/* A change, parsed. */
enum fnote_kind { FNOTE_FACT, FNOTE_HISTORY, FNOTE_OTHER };
struct fnote {
	enum fnote_kind kind;
	struct fact fact;
	size_t where;	/* offset of the fact in struct facts */
	bool of_node;	/* of a node or group: agents learn it from their copy */
	bool by_leader; /* a leader has moved a node */
	/* history */
	int by;
	int64_t fence, copy, seen, plan;
	usec_t at;     /* wall clock of the writer */
	unsigned gone; /* members as bits: nodes were moved because these were gone */
};

/* ---- an agent ---- */

struct batch;
enum slot_step { SLOT_NONE, SLOT_LEARN, SLOT_SEND, SLOT_CLOSE, SLOT_LOOK };
struct slot {
	enum slot_step step;
	int64_t mod; /* -1: unknown */
	struct batch *batch;
	struct message *call;
	unsigned turn; /* timers of earlier turns have no effect */
	bool doubt, answered, hurry;
	usec_t pause;
	char entry[EKEY_MAX]; /* of history, for entry_plan */
	uint64_t entry_plan;
	unsigned entry_gone, sent_gone; /* applied; under way */
};

struct fagent {
	struct failover *core; /* NULL while the agent is not running */
	struct facts feed;     /* the state as its watch has delivered it */
	struct facts copy;     /* nodes and groups, as in its copy */
	unsigned feed_next, copy_next;
	int64_t copy_revision;
	bool copy_due;
	unsigned listings;
	usec_t moved_at[FPLACES];
	int64_t moved_rev[FPLACES];
	/* the plan that is being made, and its number */
	struct planner *planner;
	uint64_t plan;
	int64_t plan_revision;
	uint64_t plan_serial;
	unsigned plan_nodes; /* added so far */
	uint64_t candidates[FNODES_MAX];
	struct bitset sets[FNODES_MAX];
	bool balancing;
	/* The order to rebalance, as this member has last written it. */
	int64_t order_revision;
	int order_left;
	int64_t own_revision; /* the highest revision of its own writes */
	/* recent plans that failed because of etcd, and the last of them */
	unsigned failures;
	usec_t failures_since;
	uint64_t failed_plan;
	struct slot slots[FAILOVER_SLOTS];
	usec_t wake;
	usec_t skew; /* of its wall clock */
};

struct ftally {
	uint64_t plans, applied, conflicts, refused, unknown; /* transactions */
	uint64_t moves, moves_refused, admin;
	uint64_t returned; /* nodes that moved when a candidate came back */
	uint64_t resorts;  /* nodes that went to a drained member */
	uint64_t states[FAILOVER_WAITING + 1][FAILOVER_WAITING + 1]; /* from, to */
};

struct fworld {
	struct world *w;
	enum fmutation mutation;
	bool safety; /* faults last until the end; else they are healed */
	struct ftally *tally;
	struct fagent agents[AGENTS_MAX];
	unsigned nodes, groups;
	usec_t delay, hold_down;
	usec_t admin_pause; /* longest time between two changes by administrators */
	bool administered;
	bool flaps;	  /* members come and go, quickly */
	size_t fits;	  /* moves in a transaction */
	bool passes_over; /* outdated moves are skipped; else the batch ends before them */
	bool gives_up;	  /* an agent that leads no more does not settle unknown outcomes */
	struct fnote *notes;
	unsigned note_count, note_room;
	struct batch **batches;
	unsigned batch_count, batch_room;
	struct message **messages;
	unsigned message_count, message_room;
	/* ---- failover_check.c ---- */
	struct facts truth;
	unsigned truth_next;
	unsigned presences[AGENTS_MAX];	 /* how often it became active */
	int64_t present_rev[AGENTS_MAX]; /* when it last became active */
	usec_t gone_at[AGENTS_MAX];
	usec_t failed_over_at[FPLACES];
	int64_t failed_over_rev[FPLACES];
	unsigned failed_over_in[FPLACES];
};

enum fpart {
	FPART_ADMIN,
	FPART_COPY,
	FPART_WAKE,
	FPART_PLAN,
	FPART_SLOT,
	FPART_ARRIVE,
	FPART_ANSWER,
	FPART_TIMEOUT,
};

static inline struct fworld *fworld_of(const struct world *w)
{
	return w->part_arg;
}

/* ---- failover_facts.c ---- */
/* Parses the new changes of etcd. */
void facts_note(struct fworld *f);
void facts_apply(struct facts *facts, const struct fnote *note);
int facts_manager(const struct facts *facts, unsigned node);
unsigned facts_candidates(const struct facts *facts, unsigned node);
/* Store the facts on which the manager or the candidates depend, at most FSOURCES; return how
 * many. */
#define FSOURCES 3
unsigned facts_manager_from(
	const struct facts *facts, unsigned node, const struct fact **ret, char keys[][EKEY_MAX]);
unsigned facts_candidates_from(
	const struct facts *facts, unsigned node, const struct fact **ret, char keys[][EKEY_MAX]);
bool facts_is_active(const struct facts *facts, int member);
const char *place_name(const struct fworld *f, int place);

/* ---- failover_agent.c ---- */
extern const struct world_part failover_part;
usec_t fagent_now(const struct fworld *f, int agent);
usec_t fagent_wall(const struct fworld *f, int agent);
struct failover_view fagent_view(const struct fworld *f, int agent);
/* Another number for each combination of members and orders. */
uint64_t fagent_serial(const struct fworld *f, int agent);
bool fagent_acting(const struct fworld *f, int agent, struct coord_fence *fence);

/* ---- failover_work.c ---- */
void fagent_begin_plan(struct fworld *f, int agent);
void fagent_end_plan(struct fworld *f, int agent, uint64_t which);
void fagent_abandon(struct fagent *a);
void fagent_send(struct fworld *f, int agent, const struct failover_action *action);
void fagent_ended(struct fworld *f, int agent, unsigned slot, enum failover_end end,
	int64_t revision, const struct batch *batch);

/* ---- failover_slot.c ---- */
struct batch *batch_new(struct fworld *f, int agent, unsigned slot);
void batch_compare(
	struct batch *b, const char *key, enum ecompare_target target, int64_t value, bool once);
void batch_write(struct batch *b, const char *key, const char *value, const char *tag);
void batch_delete(struct batch *b, const char *key);
void batch_move(struct batch *b, unsigned node);
unsigned batch_moves(const struct batch *b);
uint64_t batch_nodes(const struct batch *b); /* a bit for each */
/* How many moves the order to rebalance has left after this batch. */
#define BATCH_NO_ORDER INT_MIN
int batch_order_left(const struct batch *b);
void batch_set_order_left(struct batch *b, int left);
void slot_commit(struct fworld *f, int agent, unsigned slot, struct batch *batch);
/* Sends a transaction without a slot, which may be applied twice. */
void slot_send_loose(struct fworld *f, struct batch *batch);
void slot_give_up(struct fworld *f, int agent, unsigned slot);
void slot_step(struct fworld *f, int agent, enum fpart part, void *what);
void slots_free(struct fworld *f);

/* ---- failover_admin.c ---- */
void admin_populate(struct fworld *f);
void admin_step(struct fworld *f);
void admin_heal(struct fworld *f);
void admin_rebalance(struct fworld *f);

/* ---- failover_check.c ---- */
void fcheck_step(struct fworld *f);
/* Each node has a manager that is available, if any candidate is; nothing is left to do. */
void fcheck_settled(struct fworld *f, const char *when);
void fcheck_balanced(struct fworld *f);
/* How many nodes with a manager that is gone or drained should move to this member. */
unsigned fcheck_waiting_for(const struct fworld *f, int member);

#endif
