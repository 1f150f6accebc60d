/*
 * The phases of a server between a confluent on its own and one that works for the collective. `collective hardware enable` and
 * `disable` store the phase (wire/phase_file.h). It says which database is the present one, which no other file can tell.
 */
#ifndef CORE_SWITCHOVER_H
#define CORE_SWITCHOVER_H

#include "core/sm.h"

enum switchover_phase {
	PHASE_OWN,
	PHASE_IMPORTING,
	PHASE_WITHOUT_USERS,
	PHASE_CONNECTING,
	PHASE_ENABLED,
	PHASE_LEAVING,
	PHASE_DISABLED,
	PHASE_RETURNING,
	PHASES
};

extern const struct sm_machine switchover_machine;

/* Returns PHASES if no phase has this name. */
enum switchover_phase switchover_find(const char *name);
/* False: a command is under way, or has to be repeated. */
bool switchover_is_settled(enum switchover_phase phase);

#endif
