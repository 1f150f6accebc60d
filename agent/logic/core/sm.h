/*
 * State machines as tables.
 *
 * A machine is a constant table: each state has a name, a sentence of help, and the states that may
 * follow it, each with the reason for that transition. docs/reference/states.md, the manual and the diagrams
 * are printed from these tables. sm_move() is the only function that changes a state, and aborts on
 * a transition that the table does not have, so documents and code cannot contradict each other.
 *
 * struct sm is the state of one object and is embedded in it. Only the functions below write its
 * fields. Nothing here reads a clock: the caller passes `now`.
 */
#ifndef CORE_SM_H
#define CORE_SM_H

#include "base/buf.h"
#include "base/macros.h"
#include "base/usec.h"

#define SM_REASON_MAX 200
#define SM_NEXT_MAX   6

/* A transition. */
struct sm_edge {
	const char *why; /* NULL ends the list */
	int to;
};

struct sm_state {
	const char *name;
	const char *help;
	struct sm_edge next[SM_NEXT_MAX + 1];
};

struct sm_machine {
	const char *name;
	const char *help;
	const struct sm_state *states;
	int count;
};

struct sm;

/* Called after each transition. It must not move the same object again. */
typedef void sm_observe_fn(void *arg, const struct sm *sm, int from);

struct sm {
	const struct sm_machine *machine;
	int state;
	usec_t since;	/* time of the last transition, or of sm_init() */
	unsigned moves; /* transitions so far */
	char reason[SM_REASON_MAX];
	char trouble[SM_REASON_MAX]; /* what prevents the next transition; "": nothing */
	sm_observe_fn *observe;
	void *arg;
};

/* One machine as `show -v` prints it. The texts are valid until the object changes. next_wakeup is
 * USEC_NEVER if nothing is scheduled. */
struct sm_info {
	const char *machine;
	const char *state;
	const char *help;
	const char *reason;
	const char *trouble;
	usec_t since;
	usec_t next_wakeup;
	unsigned moves;
};

/* observe may be NULL. */
void sm_init(struct sm *sm, const struct sm_machine *machine, int state, usec_t now,
	sm_observe_fn *observe, void *arg);
/* Changes the state, clears the trouble and calls the observer. Aborts unless the table has the
 * transition. The reason is cut at SM_REASON_MAX - 1 bytes. */
void sm_move(struct sm *sm, int to, usec_t now, const char *fmt, ...) PRINTF_LIKE(4, 5);
/* Notes what prevents the next transition. It stays until that transition or an empty text. */
void sm_trouble(struct sm *sm, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* The reason in the table for the transition to this state; "": the table does not have it. */
const char *sm_edge_reason(const struct sm *sm, int to);
const char *sm_name(const struct sm *sm);
void sm_get_info(const struct sm *sm, usec_t next_wakeup, struct sm_info *ret);

/* Append the table to a buffer: as a section of markdown, as a list of mdoc, as a digraph of
 * Graphviz. Errors are those of struct buf. */
[[nodiscard]] int sm_print_markdown(const struct sm_machine *machine, struct buf *b);
[[nodiscard]] int sm_print_mdoc(const struct sm_machine *machine, struct buf *b);
[[nodiscard]] int sm_print_graphviz(const struct sm_machine *machine, struct buf *b);

#endif
