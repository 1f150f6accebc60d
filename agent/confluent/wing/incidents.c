#include "config.h"
#include "wing/incidents.h"

#include "base/mem.h"
#include "etcd/txn.h"
#include "guard/client.h"
#include "member/member.h"
#include "member/txn_fence.h"
#include "record/history.h"

/* After a failure the same key is written again, so there is one entry whatever the outcome was. */
static void incidents_on_written(const struct etcd_result *result, void *arg)
{
	struct incidents *incidents = arg;

	incidents->call = NULL;
	if (result->outcome == ETCD_OK)
		history_release(TAKE(incidents->entry));
}

static struct history_entry *incidents_take(const char *member, struct guard_client *guard)
{
	struct history_spec spec = {.kind = HISTORY_KILLED, .by = member, .member = member};
	struct history_entry *entry;
	usec_t at;

	spec.reason = guard_take_kill(guard, &at);
	if (!spec.reason)
		return NULL;
	entry = history_entry_new(&spec);
	entry->at = at;
	return entry;
}

void incidents_poll(struct incidents *incidents, struct member *member, struct guard_client *guard)
{
	static const struct etcd_call_options options = {.pool = "mover"};
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = NULL;
	struct coord_fence fence;

	member_fence(member, &fence);
	if (incidents->call || !fence.may_write)
		return;
	if (!incidents->entry)
		incidents->entry = incidents_take(member_name(member), guard);
	if (!incidents->entry)
		return;
	txn = etcd_txn_new();
	(void)txn_fence(txn, member, FENCE_MEMBER);
	history_put(txn, member_prefix(member), incidents->entry);
	incidents->call =
		etcd_commit(member_etcd(member), txn, &options, incidents_on_written, incidents);
}

void incidents_done(struct incidents *incidents)
{
	etcd_cancel(TAKE(incidents->call));
	if (incidents->entry)
		history_release(TAKE(incidents->entry));
}
