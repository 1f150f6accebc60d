#include "config.h"
#include "peers/peers.h"

#include "base/mem.h"
#include "io/loop.h"
#include "peers/peers_private.h"

struct peers *peers_new(const struct peers_config *config)
{
	struct peers *peers = xcalloc(1, sizeof(*peers));

	peers->config = *config;
	peers->snapshots = xstrdup(config->snapshots);
	list_init(&peers->calls);
	list_init(&peers->served);
	peers_search_begin(peers);
	return peers;
}

void peers_free(struct peers *peers)
{
	struct peers_call *call;

	if (!peers)
		return;
	while ((call = list_first(&peers->questions, struct peers_call, link)) ||
		(call = list_first(&peers->calls, struct peers_call, link)))
		peers_cancel(call);
	peers_end_served(peers);
	loop_timer_free(peers->timer);
	free(peers->snapshots);
	free(peers);
}
