#include "config.h"
#include "core/reach_verdict.h"

#include <assert.h>

#include "base/macros.h"

/* Rounds that `collective check` has hurried count as one. */
#define ROUND_MIN (REACH_ROUND * 3 / 4)
/* A member must not hold up its site if nothing has spoken against it for so long. */
#define PROBING_MAX (60 * USEC_PER_SEC)
#define LOST_ROUNDS 4
/* For so many rounds without a witness, all candidates are asked for one. */
#define SEARCH_ROUNDS 3
/* For the other BMCs of a sample, which only have to show that the first one is an exception. */
#define FEW_TRIES 2

static_assert(
	(LOST_ROUNDS - 1) * ROUND_MIN > REACH_FRESH, "one old answer must not make a verdict");

#define OF(value) (1U << (value))
#define ANY	  (~0U)

enum condition { ALWAYS, AFTER_DELAY, AFTER_PROBING_MAX };

/* After each round, every row that fits is applied, in this order. */
static const struct rule {
	unsigned states, evidence;
	unsigned rounds;
	enum condition condition;
	enum reach_state to;
	const char *why;
} rules[] = {
	{ANY, OF(REACH_ANSWERED), 1, ALWAYS, REACH_OK, "they answer"},
	{OF(REACH_PROBING), OF(REACH_DARK), 1, ALWAYS, REACH_OK, "they answer no candidate"},
	{OF(REACH_PROBING), ANY, 1, AFTER_PROBING_MAX, REACH_OK, "the probes have had no result"},
	{OF(REACH_OK), OF(REACH_CONTESTED), 2, ALWAYS, REACH_DOUBTED,
		"they answer only another member"},
	{OF(REACH_DOUBTED), ~OF(REACH_CONTESTED), 1, ALWAYS, REACH_OK,
		"the comparison was interrupted"},
	{OF(REACH_PROBING) | OF(REACH_DOUBTED), OF(REACH_CONTESTED), LOST_ROUNDS, ALWAYS,
		REACH_LOST, "they keep answering only another member"},
	{OF(REACH_LOST), OF(REACH_CONTESTED), 1, AFTER_DELAY, REACH_DUE,
		"they have answered only another member for hardware.delay"},
	{OF(REACH_LOST) | OF(REACH_DUE), OF(REACH_DARK), 3, ALWAYS, REACH_OK,
		"they answer no candidate any more"},
};

struct reach_verdict reach_verdict_begin(enum reach_state state, usec_t since, usec_t now)
{
	assert(state != REACH_UNKNOWN && state != REACH_HELD);
	return (struct reach_verdict){
		.state = state,
		.evidence = REACH_UNCOMPARED,
		.since = since,
		.suspected_at = now,
		.own = REACH_NO_BMC,
		.witness = REACH_NO_BMC,
	};
}

static size_t sample_add(struct reach_try *sample, size_t n, uint32_t bmc)
{
	for (size_t i = 0; i < n; i++) {
		if (sample[i].bmc == bmc)
			return n;
	}
	if (bmc == REACH_NO_BMC)
		return n;
	sample[n] = (struct reach_try){bmc, n == 0 ? REACH_TRIES : FEW_TRIES};
	return n + 1;
}

size_t reach_verdict_sample(struct reach_verdict *v, uint32_t n, struct reach_try ret[REACH_SAMPLE])
{
	size_t chosen = 0;

	assert(n > 0);
	chosen = sample_add(ret, chosen, v->witness);
	chosen = sample_add(ret, chosen, v->own);
	if (v->evidence == REACH_ANSWERED && chosen)
		return chosen;
	while (chosen < MIN(n, (uint32_t)REACH_SAMPLE)) {
		v->next %= n;
		chosen = sample_add(ret, chosen, v->next++);
	}
	/* Racks stay dark for months. */
	for (size_t i = 0; i < chosen && v->evidence == REACH_DARK && v->rounds > 1; i++)
		ret[i].tries = 1;
	return chosen;
}

enum reach_report reach_verdict_report(
	const struct reach_verdict *v, const struct reach_round *round)
{
	if (round->answered != REACH_NO_BMC)
		return round->late ? REACH_REPORT_CACHED : REACH_REPORT_ANSWERED;
	/* The first silent round has probed only the BMC that all members rely on, and that one may be rebooting. */
	if (round->unsent || v->evidence == REACH_ANSWERED)
		return REACH_REPORT_UNSURE;
	return round->late ? REACH_REPORT_UNRESOLVED : REACH_REPORT_SILENT;
}

static bool verdict_has_witness(const struct reach_verdict *v)
{
	return v->evidence == REACH_CONTESTED || v->evidence == REACH_WITNESSED;
}

bool reach_verdict_asks_all(const struct reach_verdict *v)
{
	if (verdict_has_witness(v))
		return false;
	return v->state != REACH_OK || v->evidence == REACH_ANSWERED || v->rounds < SEARCH_ROUNDS;
}

bool reach_round_hear(struct reach_round *round, enum reach_report report)
{
	switch (report) {
	case REACH_REPORT_ANSWERED:
		return true;
	case REACH_REPORT_CACHED:
		/* If the name service hangs for all, the other member's confluent is no better off. */
		round->incomplete |= round->unresolved;
		return !round->unresolved;
	case REACH_REPORT_UNRESOLVED:
		/* A name that nobody can resolve is as good as a dark rack. */
		round->incomplete |= !round->unresolved;
		break;
	case REACH_REPORT_UNSURE:
		round->incomplete = true;
		break;
	case REACH_REPORT_SILENT:
		break;
	}
	return false;
}

static enum reach_evidence round_evidence(
	const struct reach_verdict *v, const struct reach_round *round)
{
	if (round->answered != REACH_NO_BMC)
		return REACH_ANSWERED;
	if (round->unsent)
		return REACH_UNCOMPARED;
	if (round->witness == REACH_NO_BMC)
		return round->incomplete ? REACH_UNCOMPARED : REACH_DARK;
	return round->witness == v->witness ? REACH_CONTESTED : REACH_WITNESSED;
}

static void verdict_note(struct reach_verdict *v, const struct reach_round *round, usec_t now)
{
	const enum reach_evidence evidence = round_evidence(v, round);

	if (evidence != v->evidence)
		v->rounds = 0;
	if (v->rounds == 0 || now - v->counted_at >= ROUND_MIN) {
		v->rounds++;
		v->counted_at = now;
	}
	v->evidence = evidence;
	if (evidence != REACH_CONTESTED && v->state < REACH_LOST)
		v->since = now;
	if (evidence == REACH_ANSWERED)
		v->own = round->answered;
	v->witness = REACH_NO_BMC;
	if (verdict_has_witness(v)) {
		v->witness = round->witness;
		v->suspected_at = now;
	}
	if (now - v->held_since >= round->hold_down)
		v->held_since = 0;
}

static bool rule_fits(const struct rule *rule, const struct reach_verdict *v,
	const struct reach_round *round, usec_t now)
{
	if (!(rule->states & OF(v->state)) || !(rule->evidence & OF(v->evidence)) ||
		v->rounds < rule->rounds)
		return false;
	if (rule->condition == AFTER_DELAY)
		return now >= v->since + round->delay && !v->held_since;
	if (rule->condition == AFTER_PROBING_MAX)
		return now >= v->suspected_at + PROBING_MAX;
	return true;
}

const char *reach_verdict_decide(
	struct reach_verdict *v, const struct reach_round *round, usec_t now)
{
	const char *why = NULL;

	verdict_note(v, round, now);
	for (const struct rule *rule = rules; rule < rules + ARRAY_SIZE(rules); rule++) {
		if (rule->to == v->state || !rule_fits(rule, v, round, now))
			continue;
		if (v->gave_up && round->hold_down)
			v->held_since = now;
		v->gave_up = rule->to == REACH_DUE && round->has_nodes;
		v->state = rule->to;
		why = rule->why;
	}
	assert(v->evidence != REACH_ANSWERED || v->state == REACH_OK);
	return why;
}

enum reach_state reach_verdict_state(const struct reach_verdict *v)
{
	return v->state == REACH_OK && v->held_since ? REACH_HELD : v->state;
}
