#include "config.h"
#include "core/outage.h"

/* The guard reports the end of a program, but no event tells that a running one has closed its consoles. */
#define CLOSING_POLL USEC_PER_SEC

void outage_resume(
	struct outage *outage, enum outage_level level, bool starting, usec_t age, usec_t now)
{
	*outage = (struct outage){
		.level = level,
		.suspended = level == OUTAGE_FAILED,
		.begun = true,
		.faulty = true,
		.inherited = !starting,
		.since = now - usec_max(age, 0),
	};
	outage->delay_since = outage->since;
}

static void outage_escalate(
	struct outage *outage, const struct outage_facts *facts, usec_t grace, usec_t now)
{
	const usec_t down_at = outage->since + grace, due = outage->delay_since + facts->delay;
	const bool held = facts->paused || facts->spared;

	if (outage->level == OUTAGE_NONE && now >= down_at)
		outage->level = OUTAGE_DOWN;
	/* during a pause no node would move, and somebody may be examining the program */
	if (now >= due && !held)
		outage->suspended = true;
	if (outage->suspended && facts->consoles_ended)
		outage->level = OUTAGE_FAILED;
	/* A start has its own time limits, and a kill would only make it begin again. */
	outage->kill = outage->suspended && outage->level != OUTAGE_FAILED && !held &&
		       !outage->starting && !outage->inherited && !facts->answers;
	outage->wakeup = now < down_at ? down_at : now < due ? due : USEC_NEVER;
	if (facts->answers && outage->suspended && outage->level != OUTAGE_FAILED)
		outage->wakeup = usec_min(outage->wakeup, now + CLOSING_POLL);
}

void outage_decide(struct outage *outage, const struct outage_facts *facts, usec_t now)
{
	const usec_t grace = usec_min(facts->delay / 2, OUTAGE_GRACE_MAX);

	if (facts->works && !outage->recovering)
		outage->works_since = now;
	if (!facts->works && outage->recovering && outage->begun)
		outage->relapsed = true;
	if (!facts->works && !facts->starting)
		outage->faulty = true;
	if (!outage->begun || outage->spared)
		outage->delay_since = now;
	outage->spared = facts->spared;
	outage->recovering = facts->works;
	if (facts->works || !facts->starting)
		outage->inherited = false;
	outage->starting =
		(facts->works || facts->starting) && !outage->relapsed && !outage->inherited;
	if (!facts->set_up ||
		(facts->works && (!outage->faulty || now >= outage->works_since + grace))) {
		*outage = (struct outage){.wakeup = USEC_NEVER};
	} else if (facts->works) {
		outage->kill = false;
		outage->wakeup = outage->works_since + grace;
	} else {
		if (!outage->begun)
			outage->since = now;
		outage->begun = true;
		outage_escalate(outage, facts, grace, now);
	}
}
