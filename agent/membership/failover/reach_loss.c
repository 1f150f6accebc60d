#include "config.h"
#include "failover/reach_loss.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "record/reach_record.h"

/* So many networks are named, with at most 50 bytes each. */
constexpr size_t NAMED = 3;

static bool is_among(const char *const *names, size_t n, const char *name)
{
	for (size_t i = 0; i < n; i++) {
		if (text_eq(names[i], name))
			return true;
	}
	return false;
}

struct reach_loss reach_loss_of(const struct reach_record *record)
{
	struct reach_loss loss = {};
	const char *named[NAMED + 1];
	size_t n = 0;

	for (size_t i = 0; i < record->n; i++) {
		const struct reach_network *network = &record->networks[i];
		const size_t len = strlen(loss.networks);

		if (network->state < REACH_LOST)
			continue;
		loss.nodes += (size_t)network->count;
		if (!loss.node)
			loss.node = network->node;
		if (n > NAMED || is_among(named, n, network->network))
			continue;
		if (n == NAMED)
			snprintf(
				loss.networks + len, sizeof(loss.networks) - len, " and elsewhere");
		else
			snprintf(loss.networks + len, sizeof(loss.networks) - len, "%s%.50s",
				n ? ", " : "", network->network);
		text_drop_partial_char(loss.networks);
		named[n++] = network->network;
	}
	return loss;
}

char *reach_loss_describe(const char *member, const struct reach_record *record)
{
	struct reach_loss loss;

	if (!record)
		return NULL;
	loss = reach_loss_of(record);
	if (loss.nodes)
		return xasprintf("%s can't reach the BMCs in %s", member, loss.networks);
	return record->probing ? xasprintf("%s has not probed the BMCs yet", member) : NULL;
}
