#include "config.h"
#include "copy/recovery_core.h"

#include "base/macros.h"

/* The longest wait is 16 minutes. */
constexpr unsigned DOUBLINGS_MAX = 5;

const struct recovery_row recovery_rules[RECOVERY_RULES] = {
	[RULE_STRANGER] = {"stranger", RECOVERY_END,
		"etcd has another collective, or this server was deleted from it"},
	[RULE_CURRENT] = {"current", RECOVERY_END, "etcd has the cache's last change"},
	[RULE_EMPTY] = {"empty", RECOVERY_END, "the cache has no change that etcd could lack"},
	[RULE_UNRELATED] = {"unrelated", RECOVERY_END,
		"etcd is of a later generation, whose revisions can't be compared with the "
		"cache's"},
	[RULE_SUSPECT] = {"suspect", RECOVERY_SEARCH, "etcd may lack the cache's last change"},
	[RULE_NOT_NEWER] = {"not newer", RECOVERY_END, "etcd has all that the cache has"},
	[RULE_DISCOVERED] = {"discovered", RECOVERY_OPEN, "etcd has older data than the cache"},
	[RULE_NEWER] = {"newer", RECOVERY_OPEN, "the cache is newer than all that were used"},
	[RULE_EQUAL] = {"equal", RECOVERY_CORRECT,
		"the correction was begun with an equal cache, so both write the same"},
	[RULE_SETTLED] = {"settled", RECOVERY_END,
		"the collective uses the data already, and the cache adds nothing"},
	[RULE_OLDER] = {"older", RECOVERY_WAIT, "a member with a newer cache corrects the data"},
	[RULE_TAKE_OVER] = {"take over", RECOVERY_OPEN,
		"the member with the newer cache has not finished in time"},
	[RULE_RESCUE] = {"rescue", RECOVERY_OPEN, "the rescue has restored older data"},
	[RULE_RESCUED] = {"rescued", RECOVERY_END, "the restored data were corrected before"},
};

/* ---- the rules ---- */

/* Returns what the record says about the cache if this member does the work. */
static struct fork_place core_known(const struct recovery_core *core)
{
	const struct fork_place cache = core->facts.cache.place;

	if (core->uses_cache && fork_place_compare(cache, core->fork.source) > 0)
		return cache;
	return core->fork.source;
}

static bool core_is_open_for_equal(const struct recovery_core *core)
{
	const struct fork_record *there = &core->facts.etcd.fork;

	return there->open && there->generation == core->fork.generation &&
	       fork_place_compare(there->known, core_known(core)) == 0;
}

static enum recovery_rule core_judge_rescue(struct recovery_core *core)
{
	const struct recovery_facts *f = &core->facts;
	const int64_t generation = fork_generation(f->epoch);
	const struct fork_place cached = {f->cache.place.generation, f->cached};

	core->fork = (struct fork_record){.generation = generation,
		.source = {f->etcd.place.generation, f->restored},
		.open = true};
	if (f->etcd.fork.generation == generation)
		core->fork = f->etcd.fork;
	core->uses_cache = f->cached && fork_place_compare(cached, core->fork.source) >= 0;
	core->trust = f->cached >= f->newest ? CARRYOVER_PRESENT : CARRYOVER_OUTDATED;
	if (!core->fork.open)
		return RULE_RESCUED;
	return core_is_open_for_equal(core) ? RULE_EQUAL : RULE_RESCUE;
}

/* core->fork is the record that etcd has. */
static enum recovery_rule core_judge_known_fork(struct recovery_core *core, usec_t now)
{
	const struct recovery_facts *f = &core->facts;

	core->uses_cache = fork_place_compare(f->cache.place, core->fork.source) > 0;
	if (fork_place_compare(f->cache.place, core->fork.known) > 0)
		return RULE_NEWER;
	if (core_is_open_for_equal(core))
		return RULE_EQUAL;
	if (core->fork.settled)
		return RULE_SETTLED;
	/* Whoever has written the record anew was alive then. */
	if (core->awaited != f->etcd.fork_mod) {
		core->awaited = f->etcd.fork_mod;
		core->take_over_at =
			now + (RECOVERY_TAKE_OVER << MIN(core->take_overs, DOUBLINGS_MAX));
	}
	return now < core->take_over_at ? RULE_OLDER : RULE_TAKE_OVER;
}

static enum recovery_rule core_judge_member(struct recovery_core *core, usec_t now)
{
	const struct recovery_facts *f = &core->facts;

	if (!f->is_member)
		return RULE_STRANGER;
	core->trust = CARRYOVER_UNCONFIRMED;
	core->forked = f->etcd.place.generation != f->cache.place.generation;
	if (fork_find(&core->fork, &f->etcd, &f->cache, f->cluster_id))
		return core_judge_known_fork(core, now);
	if (f->has_last_write)
		return RULE_CURRENT;
	if (!f->cache.place.revision)
		return RULE_EMPTY;
	if (f->etcd.place.generation > f->cache.place.generation)
		return RULE_UNRELATED;
	return RULE_SUSPECT;
}

static enum recovery_step core_apply(struct recovery_core *core, enum recovery_rule rule)
{
	const enum recovery_step step = recovery_rules[rule].step;
	const struct fork_place source = core->fork.source;

	core->rule = rule;
	/* etcd works, and the wait has a limit of its own. */
	if (step == RECOVERY_WAIT)
		core->deadline = 0;
	if (step != RECOVERY_OPEN && step != RECOVERY_CORRECT)
		return step;
	core->fork.known = core_known(core);
	core->fork.open = true;
	core->fork_mod = core->facts.etcd.fork_mod;
	core->shared = 0;
	if (core->facts.cache.place.generation == source.generation)
		core->shared = source.revision;
	return step;
}

enum recovery_step recovery_core_probed(
	struct recovery_core *core, usec_t now, const struct recovery_facts *facts)
{
	core->facts = *facts;
	core->listed = 0;
	core->listed_at = now;
	if (facts->epoch)
		return core_apply(core, core_judge_rescue(core));
	return core_apply(core, core_judge_member(core, now));
}

/* Members that have not noticed the fork may have worked on, as a voter does that was put back with its whole server. */
enum recovery_step recovery_core_searched(struct recovery_core *core, int64_t foreign)
{
	const struct recovery_facts *f = &core->facts;
	const bool was_used = foreign && foreign <= f->etcd.place.revision;
	struct fork_place source = f->etcd.place;

	if (was_used)
		source.revision = foreign - 1;
	if (fork_place_compare(f->cache.place, source) <= 0)
		return core_apply(core, RULE_NOT_NEWER);
	core->forked = core->uses_cache = true;
	core->fork = (struct fork_record){.generation = f->cache.place.generation + 1,
		.source = source,
		.settled = was_used ? source.revision : 0};
	return core_apply(core, RULE_DISCOVERED);
}

/* ---- progress, and its absence ---- */

void recovery_core_opened(struct recovery_core *core, int64_t revision)
{
	core->fork_mod = revision;
	core->deadline = 0;
	if (core->rule == RULE_TAKE_OVER)
		core->take_overs++;
}

void recovery_core_wrote(struct recovery_core *core)
{
	core->deadline = 0;
}

/* The listing may have the corrections of a member with an equal cache. They must not pass for new work, which a newer cache
 * would leave alone. */
void recovery_core_close(struct recovery_core *core, int64_t listing, int64_t transaction)
{
	core->fork.open = false;
	if (!core->fork.settled)
		core->fork.settled = MAX(listing, transaction);
}

bool recovery_core_failed(struct recovery_core *core, usec_t now)
{
	if (!core->deadline)
		core->deadline = now + RECOVERY_TIMEOUT;
	return now >= core->deadline;
}

bool recovery_core_is_stalled(struct recovery_core *core, usec_t now, size_t keys)
{
	if (keys > core->listed) {
		core->listed = keys;
		core->listed_at = now;
	}
	return now >= core->listed_at + RECOVERY_LIST_TIMEOUT;
}
