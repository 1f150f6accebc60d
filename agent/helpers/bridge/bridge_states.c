#include "config.h"
#include "bridge/bridge_private.h"

#include "io/loop.h"

static const struct sm_state states[] = {
	[BRIDGE_WAITING] = {"joining",
		"Confluent may be running, but has no leader. It is ordered to join.",
		{{"confluent has connected", BRIDGE_LOADING},
			{"nothing listens at its socket", BRIDGE_ABSENT},
			{"it speaks another protocol version", BRIDGE_FOREIGN}}},
	[BRIDGE_ABSENT] = {"absent", "Confluent is not running.",
		{{"confluent has connected", BRIDGE_LOADING},
			{"its socket is there again", BRIDGE_WAITING},
			{"it speaks another protocol version", BRIDGE_FOREIGN}}},
	[BRIDGE_FOREIGN] = {"unknown protocol",
		"This confluent can't follow. `collective hardware enable` makes the agent send it "
		"the nodes instead.",
		{{"confluent has connected", BRIDGE_LOADING},
			{"it speaks a supported protocol version", BRIDGE_WAITING},
			{"nothing listens at its socket", BRIDGE_ABSENT}}},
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

void bridge_move(struct bridge *b, enum bridge_state to, const char *reason)
{
	loop_defer_schedule(b->work);
	if (b->sm.state == (int)to)
		return;
	log_info("bridge", "confluent: %s -> %s (%s)", sm_name(&b->sm),
		bridge_machine.states[to].name, reason);
	sm_move(&b->sm, (int)to, loop_now(b->loop), "%s", reason);
}

void bridge_log_refusal(struct bridge *b, const char *why)
{
	unsigned left_out;

	if (log_limit_pass(&b->refusals, loop_now(b->loop), &left_out))
		log_warning("bridge", "a connection was refused: %s (%u more since the last line)",
			why, left_out);
}
