/*
 * Gives a confluent that leaves the collective the present database.
 *
 * The agent exports it (plan/standalone.h has what differs), and confluentdbutil restores the export into HARDWARE_NEXT, beside
 * the database that is in use. hardware_folder_switch() puts it in place later, so a failure here has changed nothing.
 */
#ifndef CLI_HARDWARE_PRESENT_H
#define CLI_HARDWARE_PRESENT_H

#include "base/err.h"
#include "base/macros.h"
#include "cli/enable/hardware_state.h"

#define HARDWARE_NO_PRESENT "confluent can't get the present database"

/* Makes the database and removes it again. noting: prints what it would lack. */
[[nodiscard]] int hardware_present_try(
	const struct hardware_state *state, bool noting, struct err *err);
/* Makes the database, and prints what it lacks. */
[[nodiscard]] int hardware_present_make(const struct hardware_state *state, struct err *err);
/* confluentdbutil refuses the roles of the site's own, so they are set when confluent runs. Prints those that fail. */
void hardware_present_set_roles(const struct hardware_state *state);

#endif
