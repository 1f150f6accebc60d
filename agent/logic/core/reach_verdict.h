/*
 * struct reach_verdict: decides whether one network of BMCs is out of this member's reach, and which of its BMCs to probe.
 *
 * Silence proves nothing, because racks are switched off and BMCs die. So a member that gets no answer asks the other
 * candidates which BMC has just answered them: the witness. In its next round it probes that very BMC, and asks again. Only a
 * round in which the witness answers another member, and no BMC answers this one, counts against this member.
 *
 * What another member reports can be REACH_FRESH old. That covers fewer rounds than a verdict needs, so a rack that goes down is
 * never taken for a loss. A rack that comes up answers this member as soon as there is a witness.
 *
 * Darkness ends a loss, and the wait after a boot. So it needs proof, too: every other candidate must report silence.
 *
 * For each round, call reach_verdict_sample(), probe, call reach_round_hear() for the other candidates, and then
 * reach_verdict_decide(). BMCs are numbered from 0, in an order that all members share.
 *
 * Pure: no I/O, no clock.
 */
#ifndef CORE_REACH_VERDICT_H
#define CORE_REACH_VERDICT_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"
#include "core/reach_state.h"

#define REACH_ROUND (8 * USEC_PER_SEC)
#define REACH_FRESH                                                                                \
	(16 * USEC_PER_SEC) /* for so long an answer makes a BMC a witness, unless a later round has ended */
#define REACH_SAMPLE 4 /* BMCs of a network in one round */
#define REACH_TRIES  6 /* packets to one BMC in one round */
#define REACH_NO_BMC UINT32_MAX

/* What a round has shown. */
enum reach_evidence {
	REACH_ANSWERED,
	REACH_CONTESTED,  /* the witness has answered another member again, and not this one */
	REACH_WITNESSED,  /* another member has a witness that this one has not probed yet */
	REACH_DARK,	  /* the network answers nobody */
	REACH_UNCOMPARED, /* the probes could not be sent, or another member can't tell */
};

/* What a member tells others about its last round in a network. */
enum reach_report {
	REACH_REPORT_UNSURE, /* also stands for a member that has not replied */
	REACH_REPORT_ANSWERED,
	REACH_REPORT_CACHED, /* a BMC has answered at its last known address, but the lookup was late */
	REACH_REPORT_UNRESOLVED, /* the lookup was late, and no address is known */
	REACH_REPORT_SILENT,
};

struct reach_verdict {
	enum reach_state state;
	enum reach_evidence evidence; /* of the last round */
	unsigned rounds;	      /* in a row with that evidence */
	usec_t counted_at;	      /* the last of these */
	usec_t since;		      /* the first silent round that counts towards a loss */
	usec_t suspected_at;	      /* the beginning, or the last round with a witness */
	uint32_t own;		      /* the BMC that has answered last */
	uint32_t witness;  /* the one that has answered another member in the last round */
	uint32_t next;	   /* where the search for a BMC that answers goes on */
	bool gave_up;	   /* this member had nodes in the network when they became due */
	usec_t held_since; /* when that loss ended; 0: its hold-down is over */
};

struct reach_try {
	uint32_t bmc;
	unsigned tries;
};

struct reach_round {
	uint32_t answered; /* the first BMC of the sample that has */
	bool late; /* the lookup of that one; without an answer, of one that has no address */
	/* The rest matters only if none has. */
	bool unsent;	  /* this server lacked the means for a probe */
	bool unresolved;  /* a BMC of the sample had no address */
	bool incomplete;  /* the network may answer a candidate that has named no witness */
	uint32_t witness; /* the former one if it is still among them */
	bool has_nodes;	  /* this member manages some in the network */
	usec_t delay, hold_down;
};

/* state: REACH_PROBING after a boot, REACH_OK for a new network, or what an earlier run of the agent has found since that time. */
struct reach_verdict reach_verdict_begin(enum reach_state state, usec_t since, usec_t now);
/* Chooses among n BMCs, and returns how many. A BMC gets no further try once it has answered. */
size_t reach_verdict_sample(
	struct reach_verdict *verdict, uint32_t n, struct reach_try ret[REACH_SAMPLE]);
/* Call it when the probes have ended, before reach_verdict_decide(). */
enum reach_report reach_verdict_report(
	const struct reach_verdict *verdict, const struct reach_round *round);
/* For a silent round. False: it is enough to ask a few candidates, and the one that had the witness. */
bool reach_verdict_asks_all(const struct reach_verdict *verdict);
/* Takes the report of another candidate. True: the BMC that it names may be the witness. */
bool reach_round_hear(struct reach_round *round, enum reach_report report);
/* Returns why the state has changed, or NULL. */
const char *reach_verdict_decide(
	struct reach_verdict *verdict, const struct reach_round *round, usec_t now);
/* Returns the state for other members, which may be REACH_HELD. */
enum reach_state reach_verdict_state(const struct reach_verdict *verdict);

#endif
