#include "config.h"
#include "probe/round.h"

#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "channel/fanout.h"
#include "channel/subject.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "io/clock.h"
#include "io/worker.h"
#include "member/member.h"
#include "model/db.h"
#include "model/keys.h"
#include "probe/networks.h"
#include "probe/probe.h"

/* How many other candidates are asked about one network, unless all are. */
#define PEERS	    3
#define ASK_TIMEOUT (2 * USEC_PER_SEC)
#define ANSWER_MAX  ((size_t)1 << 20)

static const char *const report_names[] = {
	[REACH_REPORT_UNSURE] = "unsure",
	[REACH_REPORT_ANSWERED] = "answered",
	[REACH_REPORT_CACHED] = "cached",
	[REACH_REPORT_UNRESOLVED] = "unresolved",
};

/* Belongs to the worker's job, which may outlive the round. */
struct batch {
	struct probe *probes;
	size_t n;
};

/* What the round finds out about one network. */
struct trial {
	struct reach_try sample[REACH_SAMPLE];
	size_t n;
	struct reach_round facts;
	const char *witness_member; /* belongs to the fanout; NULL: there is no witness */
};

struct round {
	struct round_config config;
	struct trial *trials; /* by network */
	struct batch *batch;
	struct worker_job *job;
	struct fanout *fanout;
	struct bitset probing, asked, replied; /* other members */
	bool found_stray;
};

/* ---- deciding ---- */

static bool network_has_own_nodes(const struct network *network, struct member *member)
{
	const struct db *db = replica_db(member_replica(member));
	uint32_t node;

	for (uint32_t i = 0; db && i < network->n; i++) {
		if (db_node_find(db, network->bmcs[i]->node, &node) &&
			db_managed_is(db, node, member_name(member)))
			return true;
	}
	return false;
}

static void network_decide(
	struct network *network, const struct trial *trial, const struct round_config *config)
{
	const struct reach_verdict before = network->verdict;
	const usec_t now = loop_now(config->rt->loop);
	struct reach_round facts = trial->facts;
	enum log_level level = LOG_LEVEL_DEBUG;
	const char *why;

	facts.has_nodes = before.state != REACH_DUE && trial->witness_member &&
			  network_has_own_nodes(network, config->member);
	facts.delay = config->rt->conf->hardware.delay;
	facts.hold_down = config->rt->conf->failover.hold_down;
	why = reach_verdict_decide(&network->verdict, &facts, now);
	if (trial->witness_member) {
		network->example = network->bmcs[facts.witness];
		snprintf(network->example_member, sizeof(network->example_member), "%s",
			trial->witness_member);
	}
	if (facts.answered != REACH_NO_BMC && before.evidence != REACH_ANSWERED && before.rounds)
		network->returned_at = now;
	if (MAX(before.state, network->verdict.state) >= REACH_LOST)
		level = LOG_LEVEL_INFO;
	if (why)
		log_line(level, "probes", "BMCs in %s, such as that of %s: %s", network->subnet,
			network->bmcs[0]->node, why);
}

/* ---- asking the other candidates ---- */

/* The former witness and its member are preferred, because the record is written again for others. */
static void trial_take_witness(struct trial *trial, const struct bmc *bmc, const char *member)
{
	bool is_better;

	if (bmc->number == trial->facts.witness)
		is_better = text_eq(member, bmc->network->example_member);
	else
		is_better = !trial->witness_member || bmc->number == bmc->network->verdict.witness;
	if (!is_better || trial->facts.answered != REACH_NO_BMC)
		return;
	trial->facts.witness = bmc->number;
	trial->witness_member = member;
}

static enum reach_report report_parse(const char *text)
{
	for (size_t i = 0; i < ARRAY_SIZE(report_names); i++) {
		if (text_eq(text, report_names[i]))
			return (enum reach_report)i;
	}
	return REACH_REPORT_UNSURE;
}

static void round_on_answer(int rc, const char *why, const struct buf *answer, void *arg)
{
	struct fanout_question *q = arg;
	struct round *r = q->arg;
	struct networks *all = r->config.networks;
	CLEANUP(json_freep) json *reports = NULL;
	const json *it;

	if (rc == 0)
		rc = json_parse(buf_cstr(answer), answer->len, &reports, NULL);
	if (rc == 0)
		bitset_add(&r->replied, networks_find_member(all, q->member));
	json_foreach (it, reports) {
		const struct bmc *bmc = json_name(it) ? networks_find(all, json_name(it)) : NULL;
		struct trial *trial = bmc ? &r->trials[bmc->network - all->at] : NULL;

		if (trial && reach_round_hear(&trial->facts, report_parse(json_text(it))))
			trial_take_witness(trial, bmc, q->member);
	}
	fanout_end(q, rc, why ? why : "the answer is invalid");
}

/* Notes the candidates that have not replied. A few may speak for all only where darkness changes no verdict. */
static void round_on_asked(void *arg)
{
	struct round *r = arg;
	const struct networks *all = r->config.networks;
	uint32_t member;

	for (size_t i = 0; i < all->n; i++) {
		struct network *network = &all->at[i];
		const struct bitset *needed =
			network->verdict.state == REACH_OK ? &r->asked : &r->probing;

		bitset_foreach (member, needed) {
			if (bitset_has(network->members, member) &&
				!bitset_has(&r->replied, member))
				reach_round_hear(&r->trials[i].facts, REACH_REPORT_UNSURE);
		}
		network_decide(network, &r->trials[i], &r->config);
	}
	r->config.done(r->config.arg);
}

/* A record ends with its member's lease. */
static void round_find_probing(const struct round *r, struct bitset *ret)
{
	const struct networks *all = r->config.networks;

	for (uint32_t i = 0; i < all->n_members; i++) {
		CLEANUP(freep) char *key = xasprintf(KEY_REACH "%s", all->members[i]);

		if (i != all->self && replica_get(member_replica(r->config.member), key))
			bitset_add(ret, i);
	}
}

/* Adds the members to ask about a silent network: the one that had the witness, and all or some from `first` on.
 * False: no other candidate probes. */
static bool network_choose_peers(const struct network *network, const struct networks *all,
	const struct bitset *probing, uint32_t first, struct bitset *chosen)
{
	const bool asks_all = reach_verdict_asks_all(&network->verdict);
	unsigned n = 0;

	for (uint32_t i = 0; i < all->n_members; i++) {
		const uint32_t member = (first + i) % all->n_members;

		if (!bitset_has(network->members, member) || !bitset_has(probing, member))
			continue;
		if (n++ < PEERS || asks_all ||
			text_eq(all->members[member], network->example_member))
			bitset_add(chosen, member);
	}
	return n > 0;
}

static void round_ask(struct round *r)
{
	const struct networks *all = r->config.networks;
	const uint32_t first = random_u64() % all->n_members;
	CLEANUP(json_freep) json *subject = json_new_object();
	uint32_t member;

	round_find_probing(r, &r->probing);
	for (size_t i = 0; i < all->n; i++) {
		struct reach_round *facts = &r->trials[i].facts;

		/* With nobody to ask, a loss stays a fact, and any other silence is darkness. */
		if (facts->answered == REACH_NO_BMC &&
			!network_choose_peers(&all->at[i], all, &r->probing, first, &r->asked))
			facts->incomplete = all->at[i].verdict.state >= REACH_LOST;
	}
	r->fanout = fanout_new(&(struct fanout_config){
		.loop = r->config.rt->loop,
		.channel = r->config.channel,
		.timeout = ASK_TIMEOUT,
		.done = round_on_asked,
		.arg = r,
	});
	json_set_str(subject, "service", SERVICE_PROBES);
	bitset_foreach (member, &r->asked)
		fanout_ask(fanout_add(r->fanout, all->members[member], r), subject, ANSWER_MAX,
			round_on_answer);
}

void round_answer(const struct networks *all, struct link_stream *stream)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ANSWER_MAX);
	CLEANUP(json_freep) json *reports = json_new_object();
	bool sent;

	for (const struct network *network = all->at; network < all->at + all->n; network++) {
		if (network->report != REACH_REPORT_SILENT)
			json_set_str(reports, network->bmcs[network->reported]->node,
				report_names[network->report]);
	}
	sent = json_print(reports, &text) == 0 &&
	       link_stream_send(stream, text.data, text.len) == 0;
	link_stream_finish(stream, sent ? NULL : "the answer is too long");
}

/* ---- probing ---- */

static int batch_run(void *data, struct err *err UNUSED)
{
	struct batch *batch = data;

	probe_run(batch->probes, batch->n);
	return 0;
}

static void batch_free(void *data)
{
	struct batch *batch = data;

	for (size_t i = 0; i < batch->n; i++)
		free(batch->probes[i].endpoint.host);
	free(batch->probes);
	free(batch);
}

static void round_take_result(
	struct round *r, struct reach_round *facts, struct bmc *bmc, const struct probe *probe)
{
	if (probe->addresses.n && !probe->addresses.late) {
		char subnet[BMC_SUBNET_MAX];

		bmc->addresses = probe->addresses;
		bmc_subnet(&bmc->endpoint, &bmc->addresses, BMC_NARROW, subnet);
		r->found_stray |= !text_eq(subnet, bmc->network->subnet);
	}
	if (facts->answered != REACH_NO_BMC)
		return;
	facts->unsent |= probe->result == PROBE_UNSENT;
	if (probe->result == PROBE_ANSWERED) {
		facts->answered = bmc->number;
		facts->late = probe->addresses.late;
	} else if (!probe->addresses.n) {
		facts->unresolved = true;
		facts->late |= probe->addresses.late;
	}
}

static void round_on_probed(int rc, const char *why UNUSED, void *arg)
{
	struct round *r = arg;
	const struct probe *probe = r->batch->probes;

	r->job = NULL;
	for (size_t i = 0; i < r->config.networks->n; i++) {
		struct network *network = &r->config.networks->at[i];
		struct trial *trial = &r->trials[i];

		trial->facts.unsent = rc < 0;
		for (size_t k = 0; k < trial->n; k++)
			round_take_result(
				r, &trial->facts, network->bmcs[trial->sample[k].bmc], probe++);
		network->report = reach_verdict_report(&network->verdict, &trial->facts);
		network->reported = trial->facts.answered;
		if (network->reported == REACH_NO_BMC)
			network->reported = trial->sample[0].bmc;
	}
	r->config.probed(r->config.arg);
	round_ask(r);
}

static void batch_add_sample(struct batch *batch, struct network *network, struct trial *trial)
{
	trial->facts = (struct reach_round){.answered = REACH_NO_BMC, .witness = REACH_NO_BMC};
	trial->n = reach_verdict_sample(&network->verdict, network->n, trial->sample);
	for (size_t i = 0; i < trial->n; i++) {
		const struct bmc *bmc = network->bmcs[trial->sample[i].bmc];
		struct probe *probe = &batch->probes[batch->n++];

		*probe = (struct probe){
			.endpoint = bmc->endpoint,
			.tries = trial->sample[i].tries,
			.is_witness = bmc->number == network->verdict.witness,
			.addresses = bmc->addresses,
		};
		probe->endpoint.host = xstrdup(bmc->endpoint.host);
	}
}

struct round *round_new(const struct round_config *config)
{
	const struct networks *all = config->networks;
	struct round *r = xcalloc(1, sizeof(*r));

	r->config = *config;
	r->trials = xcalloc(all->n + 1, sizeof(*r->trials));
	r->batch = xcalloc(1, sizeof(*r->batch));
	r->batch->probes = xcalloc(all->n * REACH_SAMPLE + 1, sizeof(*r->batch->probes));
	for (size_t i = 0; i < all->n; i++)
		batch_add_sample(r->batch, &all->at[i], &r->trials[i]);
	r->job = worker_submit(config->worker, batch_run, r->batch, batch_free, round_on_probed, r);
	return r;
}

void round_free(struct round *r)
{
	if (!r)
		return;
	worker_forget(r->job);
	fanout_free(r->fanout);
	bitset_done(&r->probing);
	bitset_done(&r->asked);
	bitset_done(&r->replied);
	free(r->trials);
	free(r);
}

bool round_found_stray(const struct round *r)
{
	return r->found_stray;
}
