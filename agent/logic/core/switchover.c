#include "config.h"
#include "core/switchover.h"

#include "base/text.h"

static const struct sm_state states[PHASES] = {
	[PHASE_OWN] = {"own", "confluent has a database that the collective has never had, or none",
		{{"enable began", PHASE_IMPORTING}}},
	[PHASE_IMPORTING] = {"importing", "confluent's database is yet to be imported",
		{{"the import is complete", PHASE_CONNECTING},
			{"only nodes and groups were imported", PHASE_WITHOUT_USERS},
			{"disable has returned confluent to its database", PHASE_OWN}}},
	[PHASE_WITHOUT_USERS] = {"without users",
		"confluent is fed, and its users are imported when it is to follow",
		{{"the users were imported", PHASE_CONNECTING},
			{"disable has made the present database", PHASE_LEAVING},
			{"disable has stopped a confluent that never ran on its own", PHASE_OWN},
			{"disable has found confluent uninstalled", PHASE_DISABLED}}},
	[PHASE_CONNECTING] = {"connecting",
		"the collective has the present database, and confluent is being set up to get it",
		{{"confluent works for the collective", PHASE_ENABLED},
			{"disable has made the present database", PHASE_LEAVING},
			{"disable has stopped a confluent that never ran on its own", PHASE_OWN},
			{"disable has found confluent uninstalled", PHASE_DISABLED}}},
	[PHASE_ENABLED] = {"enabled", "confluent follows the agent, or is fed",
		{{"enable repairs the setup, or changes the mode", PHASE_CONNECTING},
			{"disable has made the present database", PHASE_LEAVING},
			{"disable has stopped a confluent that never ran on its own", PHASE_OWN},
			{"disable has found confluent uninstalled", PHASE_DISABLED}}},
	[PHASE_LEAVING] = {"leaving",
		"a database for confluent is ready, and is being put in place",
		{{"confluent runs on its own", PHASE_DISABLED},
			{"the member has gone on since, so the database is made again",
				PHASE_ENABLED},
			{"enable began after the database was in place", PHASE_RETURNING},
			{"the same, and the server is no longer a member", PHASE_IMPORTING}}},
	[PHASE_DISABLED] = {"disabled",
		"confluent and the collective each have a database, and either may change",
		{{"enable began", PHASE_RETURNING},
			{"enable began, and the server is no longer a member", PHASE_IMPORTING}}},
	[PHASE_RETURNING] = {"returning", "both databases are compared with what was handed over",
		{{"the collective has all that confluent has changed", PHASE_CONNECTING},
			{"both have changed, or disable was run", PHASE_DISABLED},
			{"the server is no longer a member", PHASE_IMPORTING}}},
};

const struct sm_machine switchover_machine = {
	.name = "switchover",
	.help = "how far `collective hardware enable` or `disable` has come on this server",
	.states = states,
	.count = PHASES,
};

enum switchover_phase switchover_find(const char *name)
{
	enum switchover_phase phase = 0;

	while (phase < PHASES && !text_eq(states[phase].name, name))
		phase++;
	return phase;
}

bool switchover_is_settled(enum switchover_phase phase)
{
	return phase == PHASE_OWN || phase == PHASE_WITHOUT_USERS || phase == PHASE_ENABLED ||
	       phase == PHASE_DISABLED;
}
