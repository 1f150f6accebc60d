#include "config.h"
#include "failover/successor.h"

#include "base/text.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "failover/bmc_reach.h"
#include "member/member.h"
#include "model/candidates.h"
#include "model/db.h"
#include "record/orders.h"

/* Nodes without a BMC count only if no sound candidate lacks the BMC of another node. */
static bool can_take_a_node(
	struct member *member, const char *const *names, size_t n, const struct bitset *sound)
{
	const struct db *db = replica_db(member_replica(member));
	CLEANUP(bmc_reach_freep) struct bmc_reach *reach = NULL;
	CLEANUP(candidates_freep) struct candidates *candidates = NULL;
	bool all_reach, takes_one = false, lacks_bmc = false;
	uint32_t node, i;

	if (!db)
		return true;
	reach = bmc_reach_new(member_replica(member), names, n);
	all_reach = bmc_reach_is_plain(reach);
	candidates = candidates_new(db, names, n);
	bitset_foreach (node, db_managed_by(db, member_name(member))) {
		const struct bitset *allowed = candidates_of(candidates, node, NULL, NULL);
		struct db_value bmc;

		if (!allowed)
			continue;
		bitset_foreach (i, allowed) {
			const enum reach_state state = bmc_reach_of(reach, i, node);

			if (!bitset_has(sound, i))
				continue;
			if (all_reach)
				return true;
			if (!db_node_value(db, node, "hardwaremanagement.manager", &bmc) ||
				!bmc.len)
				takes_one = true;
			else if (state < REACH_LOST && state != REACH_PROBING)
				return true;
			else
				lacks_bmc = true;
		}
	}
	return takes_one && !lacks_bmc;
}

bool successor_exists(struct member *member, const struct orders *orders, bool or_failing)
{
	const struct roster_member *all[ROSTER_MAX];
	const unsigned n = roster_list(member_roster(member), 0, NULL, all, ROSTER_MAX);
	const char *names[ROSTER_MAX];
	CLEANUP(bitset_done) struct bitset sound = {};

	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++) {
		names[i] = all[i]->name;
		if (!all[i]->is_active || text_eq(names[i], member_name(member)))
			continue;
		if (!orders_outage_key(orders, names[i]) ||
			(or_failing && orders_is_failing(orders, names[i])))
			bitset_add(&sound, i);
	}
	return !bitset_empty(&sound) && can_take_a_node(member, names, MIN(n, ROSTER_MAX), &sound);
}
