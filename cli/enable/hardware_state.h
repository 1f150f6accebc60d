/*
 * struct hardware_state: what `collective hardware` finds on this server, as far as it needs no decision.
 */
#ifndef CLI_HARDWARE_STATE_H
#define CLI_HARDWARE_STATE_H

#include <stdint.h>

#include "base/err.h"
#include "base/macros.h"
#include "cli/enable/hardware_folder.h"
#include "cli/enable/hardware_plan.h"
#include "cli/frame/verb.h"

/* For nodes that were read at confluent's socket and wait for an import, and for the dump of confluentdbutil, which is
 * in memory because it has the secrets beside their key. */
#define HARDWARE_SAVED	  LOCALSTATEDIR "/lib/collectived/from-confluent"
#define HARDWARE_DUMP	  RUNDIR "/collective-dump"
#define HARDWARE_PROGRAMS "/opt/confluent/bin"
/* In the agent's folder: bridge/enabled.h and identity/install.h of the agent. */
#define HARDWARE_MASTER_KEY "confluent-master.key"
#define HARDWARE_STANDALONE "confluent-standalone"
#define HARDWARE_FORMER_KEY HARDWARE_MASTER_KEY ".disabled"

struct hardware_state {
	struct call *call;
	struct hardware_facts facts;
	struct hardware_folder confluent;
	char *folder;	  /* the agent's, once its files have moved */
	char *command;	  /* the line that repeats this command */
	char *tool;	  /* confluentdbutil; NULL: there is none */
	char *socket;	  /* where the agent expects the program that drives the hardware */
	char *version;	  /* of that program; NULL: it does not answer, or does not tell */
	char *member;	  /* the name of this member; NULL: the agent does not answer, or is none */
	int64_t managed;  /* nodes that this member manages, as the agent says */
	bool has_managed; /* the agent has said it */
};

/* After an error the facts of the sockets are still set. Call hardware_state_done() in any case. */
[[nodiscard]] int hardware_state_read(
	struct call *call, struct hardware_state *ret, struct err *err);
/* Stores the phase, after what it depends on. The table must have the transition, unless the phase stays. */
[[nodiscard]] int hardware_state_move(
	struct hardware_state *state, enum switchover_phase phase, struct err *err);
void hardware_state_done(struct hardware_state *state);
/* Asks only the agent, and sets `member`, `managed` and the facts that it tells. */
void hardware_state_ask_agent(struct hardware_state *state);

#endif
