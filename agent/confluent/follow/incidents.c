#include "config.h"
#include "follow/incidents.h"

#include <string.h>

#include "base/mem.h"
#include "etcd/txn.h"
#include "guard/client.h"
#include "member/member.h"
#include "member/txn_fence.h"
#include "noderange/noderange.h"
#include "record/history.h"

static void incidents_write(struct incidents *incidents);

static bool incidents_may_write(const struct incidents *incidents)
{
	struct coord_fence fence;

	member_fence(incidents->member, &fence);
	return fence.may_write && !incidents->call;
}

static void incidents_drop_first(struct incidents *incidents)
{
	struct history_entry *entry = list_first(&incidents->entries, struct history_entry, link);

	list_del(&entry->link);
	incidents->n_entries--;
	history_release(entry);
}

/* After a failure the same key is written again, so there is one entry whatever the outcome was. */
static void incidents_on_written(const struct etcd_result *result, void *arg)
{
	struct incidents *incidents = arg;

	incidents->call = NULL;
	if (result->outcome != ETCD_OK)
		return;
	incidents_drop_first(incidents);
	incidents_write(incidents);
}

static void incidents_write(struct incidents *incidents)
{
	static const struct etcd_call_options options = {.pool = "mover"};
	const struct history_entry *entry =
		list_first(&incidents->entries, struct history_entry, link);
	struct member *member = incidents->member;
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = NULL;

	if (!entry || !incidents_may_write(incidents))
		return;
	txn = etcd_txn_new();
	(void)txn_fence(txn, member, FENCE_MEMBER);
	history_put(txn, member_prefix(member), entry);
	incidents->call =
		etcd_commit(member_etcd(member), txn, &options, incidents_on_written, incidents);
}

static struct history_entry *incidents_add(
	struct incidents *incidents, enum history_kind kind, const char *reason)
{
	const char *member = member_name(incidents->member);
	const struct history_spec spec = {
		.kind = kind, .by = member, .member = member, .reason = reason};
	struct history_entry *entry = history_entry_new(&spec);

	list_add_tail(&incidents->entries, &entry->link);
	incidents->n_entries++;
	return entry;
}

void incidents_poll(struct incidents *incidents, struct guard_client *guard)
{
	if (!incidents->n_entries && incidents_may_write(incidents)) {
		usec_t at;
		const char *reason = guard_take_kill(guard, &at);

		if (reason)
			incidents_add(incidents, HISTORY_KILLED, reason)->at = at;
	}
	incidents_write(incidents);
}

/* Names that do not fit into one entry get several. The history keeps no more than HISTORY_MAX anyway. */
static void incidents_add_nodes(
	struct incidents *incidents, const char *const *names, size_t n, const char *reason)
{
	CLEANUP(freep) char *noderange = NULL;

	if (!n || incidents->n_entries >= HISTORY_MAX)
		return;
	noderange = noderange_fold(names, n);
	if (strlen(noderange) <= HISTORY_LIST_MAX) {
		incidents_add(incidents, HISTORY_REPORT_LOST, reason)->lists[HISTORY_NODES] =
			TAKE(noderange);
	} else if (n > 1) {
		incidents_add_nodes(incidents, names, n / 2, reason);
		incidents_add_nodes(incidents, names + n / 2, n - n / 2, reason);
	}
}

void incidents_add_lost(struct incidents *incidents, const json *nodes, const char *reason)
{
	CLEANUP(freep) const char **names = xcalloc(json_count(nodes) + 1, sizeof(*names));
	const json *node;
	size_t n = 0;

	json_foreach (node, nodes) {
		if (json_text(node))
			names[n++] = json_text(node);
	}
	incidents_add_nodes(incidents, names, n, reason);
	incidents_write(incidents);
}

void incidents_init(struct incidents *incidents, struct member *member)
{
	*incidents = (struct incidents){.member = member};
	list_init(&incidents->entries);
}

void incidents_done(struct incidents *incidents)
{
	etcd_cancel(TAKE(incidents->call));
	while (incidents->n_entries)
		incidents_drop_first(incidents);
}
