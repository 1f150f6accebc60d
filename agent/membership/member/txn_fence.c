#include "config.h"
#include "member/txn_fence.h"

#include "base/mem.h"
#include "etcd/txn.h"
#include "member/member.h"
#include "model/keys.h"

void txn_fence_at(struct etcd_txn *txn, const char *prefix, const char *name,
	const struct coord_fence *fence, enum fence_scope scope)
{
	CLEANUP(freep) char *record = xasprintf("%s" KEY_MEMBERS "%s", prefix, name);

	etcd_txn_if_mod(txn, record, ETCD_EQUAL, fence->record_rev);
	if (scope == FENCE_LEADER) {
		CLEANUP(freep) char *leader = xasprintf("%s" KEY_LEADER, prefix);
		CLEANUP(freep) char *active = xasprintf("%s" KEY_ACTIVE "%s", prefix, name);

		etcd_txn_if_create(txn, leader, ETCD_EQUAL, fence->leader_rev);
		etcd_txn_if_lease(txn, leader, ETCD_EQUAL, fence->lease);
		/* a restarted agent keeps the lease and the leader key, but rewrites this one */
		etcd_txn_if_mod(txn, active, ETCD_EQUAL, fence->active_rev);
	}
}

struct coord_fence txn_fence(
	struct etcd_txn *txn, const struct member *member, enum fence_scope scope)
{
	struct coord_fence fence;

	member_fence(member, &fence);
	txn_fence_at(txn, member_prefix(member), member_name(member), &fence, scope);
	return fence;
}
