/*
 * An `enable` after a `disable`. Confluent may have gone on alone, so both databases are compared with a record of what was
 * handed over:
 *
 *     changed since                       the command
 *     neither, or only the collective     goes on, and needs no quorum for that
 *     only confluent                      restores its changes into the collective
 *     both, but the collective has all    goes on
 *     of confluent's changes
 *     both, or there is no record         prints the differences, unless it names a side
 *
 * The record counts only if both databases still descend from the ones in it.
 *
 * The agent does the comparing, with previews of a restore, because only it can decrypt secrets. The collective moves nodes by
 * itself, so a manager is no reason to refuse.
 */
#ifndef CLI_HARDWARE_RETURN_H
#define CLI_HARDWARE_RETURN_H

#include "base/err.h"
#include "base/macros.h"
#include "cli/enable/hardware_state.h"

#define HARDWARE_DIVERGED 2 /* beside CLI_OK and CLI_FAILED */

/* The two halves of the record. The collective's comes before the export, so that a change between them is not missed. The other is
 * of HARDWARE_NEXT. After an error there is no record, which is safe. */
[[nodiscard]] int hardware_record_collective(const struct hardware_state *state, struct err *err);
[[nodiscard]] int hardware_record_confluent(const struct hardware_state *state, struct err *err);
[[nodiscard]] int hardware_record_forget(struct err *err);

/* Prints what confluent has changed, from the dump in HARDWARE_DUMP. It needs no agent. */
int hardware_return_try(const struct hardware_state *state);
/* Needs the agent as a member, and a confluent that does not use its database. With HARDWARE_DIVERGED nothing was written. */
int hardware_return(const struct hardware_state *state);

#endif
