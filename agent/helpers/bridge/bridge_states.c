#include "config.h"
#include "bridge/bridge.h"

#include "base/macros.h"
#include "core/sm.h"

static const struct sm_state states[] = {
	[BRIDGE_WAITING] = {"joining",
		"Confluent may be running, but has no leader. It is ordered to join.",
		{{"confluent has connected", BRIDGE_LOADING},
			{"nobody listens at its socket", BRIDGE_ABSENT},
			{"it greets with another version of the protocol", BRIDGE_FOREIGN}}},
	[BRIDGE_ABSENT] = {"absent", "Confluent is not running.",
		{{"confluent has connected", BRIDGE_LOADING},
			{"its socket is there again", BRIDGE_WAITING},
			{"it greets with another version of the protocol", BRIDGE_FOREIGN}}},
	[BRIDGE_FOREIGN] = {"unknown protocol",
		"This confluent can't follow. `collective hardware enable` has it fed instead.",
		{{"confluent has connected", BRIDGE_LOADING},
			{"it greets with the known version", BRIDGE_WAITING},
			{"nobody listens at its socket", BRIDGE_ABSENT}}},
	[BRIDGE_LOADING] = {"loading", "Confluent loads the database, and answers nobody.",
		{{"it has acknowledged the database", BRIDGE_FOLLOWING},
			{"the connection has ended", BRIDGE_WAITING}}},
	[BRIDGE_FOLLOWING] = {"following", "Confluent gets each change, and sends its own writes.",
		{{"the connection has ended", BRIDGE_WAITING}}},
};

const struct sm_machine bridge_machine = {
	.name = "hardware",
	.help = "A confluent that follows the agent, as the bridge sees it.",
	.states = states,
	.count = ARRAY_SIZE(states),
};
