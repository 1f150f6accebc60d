#include "config.h"
#include "core/reach_verdict.h"

#include <assert.h>

#include "base/macros.h"

/* Rounds that `collective check` has hurried count as one. */
#define ROUND_MIN (REACH_ROUND * 3 / 4)
/* A member that can't come to a result must not hold up its site. */
#define PROBING_MAX (60 * USEC_PER_SEC)
#define LOST_ROUNDS 4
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
	assert(state != REACH_UNKNOWN);
	return (struct reach_verdict){
		.state = state,
		.evidence = REACH_UNCOMPARED,
		.since = since,
		.begun = now,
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

static enum reach_evidence round_evidence(
	const struct reach_verdict *v, const struct reach_round *round)
{
	if (round->answered != REACH_NO_BMC)
		return REACH_ANSWERED;
	if (!round->compared)
		return REACH_UNCOMPARED;
	if (round->witness == REACH_NO_BMC)
		return REACH_DARK;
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
	if (evidence == REACH_CONTESTED || evidence == REACH_WITNESSED)
		v->witness = round->witness;
	else
		v->witness = REACH_NO_BMC;
}

static bool rule_fits(const struct rule *rule, const struct reach_verdict *v,
	const struct reach_round *round, usec_t now)
{
	if (!(rule->states & OF(v->state)) || !(rule->evidence & OF(v->evidence)) ||
		v->rounds < rule->rounds)
		return false;
	if (rule->condition == AFTER_DELAY)
		return now >= v->since + round->delay && now >= v->held_until;
	if (rule->condition == AFTER_PROBING_MAX)
		return now >= v->begun + PROBING_MAX;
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
		if (v->gave_up)
			v->held_until = now + round->hold_down;
		v->gave_up = rule->to == REACH_DUE && round->has_nodes;
		v->state = rule->to;
		why = rule->why;
	}
	assert(v->evidence != REACH_ANSWERED || v->state == REACH_OK);
	return why;
}
