#include "config.h"
#include "probe/publish.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "noderange/noderange.h"
#include "probe/networks.h"
#include "record/reach_record.h"

static enum reach_state network_state(const struct network *network, enum publish_scope scope)
{
	const struct reach_verdict *verdict = &network->verdict;

	if (scope == PUBLISH_VERDICTS || verdict->state >= REACH_LOST)
		return reach_verdict_state(verdict);
	return verdict->evidence == REACH_CONTESTED ? REACH_LOST : REACH_OK;
}

/* Returns the usual subnet, unless some BMCs in it answer. */
static const char *network_name(const struct network *network, const struct networks *all)
{
	for (const struct network *other = all->at; other < all->at + all->n; other++) {
		if (other->verdict.evidence == REACH_ANSWERED &&
			text_eq(other->usual_subnet, network->usual_subnet))
			return network->subnet;
	}
	return network->usual_subnet;
}

/* The caller frees the result. */
static char *network_list_nodes(const struct network *network)
{
	CLEANUP(freep) const char **names = xcalloc(network->n, sizeof(*names));

	for (uint32_t i = 0; i < network->n; i++)
		names[i] = network->bmcs[i]->node;
	return noderange_fold(names, network->n);
}

char *publish_encode(const struct networks *all, enum publish_scope scope, usec_t epoch)
{
	CLEANUP(reach_record_done) struct reach_record record = {};
	char *value;

	record.networks = xcalloc(all->n + 1, sizeof(*record.networks));
	for (const struct network *network = all->at; network < all->at + all->n; network++) {
		const enum reach_state state = network_state(network, scope);
		const usec_t since =
			state == REACH_HELD ? network->verdict.held_since : network->verdict.since;

		record.probing |= state == REACH_PROBING;
		if (state < REACH_HELD)
			continue;
		record.networks[record.n++] = (struct reach_network){
			.network = network_name(network, all),
			.state = state,
			.since = usec_max(epoch + since, 0),
			.nodes = network_list_nodes(network),
			.count = network->n,
			.node = network->example->node,
			.witness = network->example_member,
			.host = network->example->endpoint.host,
			.port = network->example->endpoint.port,
			.ipmi = network->example->endpoint.ipmi,
		};
	}
	value = reach_record_encode(&record);
	for (size_t i = 0; i < record.n; i++)
		free((char *)record.networks[i].nodes);
	return value;
}

void publish_resume(
	struct networks *all, const struct reach_record *record, usec_t epoch, usec_t now)
{
	for (size_t i = 0; i < record->n; i++) {
		const struct reach_network *entry = &record->networks[i];
		const struct bmc *bmc = networks_find(all, entry->node);
		struct network *network;

		if (!bmc || entry->state < REACH_LOST)
			continue;
		network = bmc->network;
		network->verdict = reach_verdict_begin(
			entry->state, usec_min(entry->since, epoch + now) - epoch, now);
		network->verdict.witness = bmc->number;
		network->example = bmc;
		snprintf(network->example_member, sizeof(network->example_member), "%s",
			entry->witness);
	}
}
