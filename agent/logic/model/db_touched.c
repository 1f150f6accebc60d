/*
 * Which nodes and groups have changed, for any number of readers that follow the database.
 *
 * A change only marks the numbers, which is quick also for all members of a group. The next reader gives those a new stamp,
 * and each reader gets the numbers whose stamp is later than that of its cursor.
 */
#include "config.h"
#include "model/db_private.h"

#include <assert.h>

#include "base/mem.h"
#include "base/text.h"

#define BLOCK 256

/* The stamps of consecutive numbers; 0: never. After a small change, a reader passes over most blocks. */
struct db_stamp_block {
	uint64_t latest;
	uint64_t at[BLOCK];
};

void db_touch_node(struct db *db, const struct db_node *node, const struct db_name *name)
{
	if (!node->object.exists)
		return;
	bitset_add(&db->touches->nodes.fresh, node->object.number);
	if (name && (name == db->manager_name || text_starts(name->text, "deployment.") ||
			    text_eq(name->text, "crypted.selfapikey")))
		bitset_add(&db->touches->urgent, node->object.number);
}

void db_touch_group(struct db *db, const struct db_group *group, const struct db_name *name)
{
	bitset_unite(&db->touches->nodes.fresh, &group->members);
	if (!group->object.exists)
		return;
	bitset_add(&db->touches->groups.fresh, group->object.number);
	if (name == db->noderange_name)
		bitset_add(&db->touches->definitions, group->object.number);
}

static void stamps_renew(struct db_stamps *stamps, const struct db_numbers *numbers, uint64_t stamp)
{
	uint32_t number, n = (numbers->room + BLOCK - 1) / BLOCK;

	if (stamps->n_blocks < n) {
		stamps->blocks = xrealloc(stamps->blocks, n, sizeof(*stamps->blocks));
		while (stamps->n_blocks < n)
			stamps->blocks[stamps->n_blocks++] = (struct db_stamp_block){};
	}
	bitset_foreach (number, &stamps->fresh) {
		struct db_stamp_block *block = &stamps->blocks[number / BLOCK];

		block->latest = block->at[number % BLOCK] = stamp;
	}
	bitset_reset(&stamps->fresh);
}

static void stamps_add_later(const struct db_stamps *stamps, uint64_t since, struct bitset *set)
{
	for (uint32_t b = 0; b < stamps->n_blocks; b++) {
		const struct db_stamp_block *block = &stamps->blocks[b];

		for (uint32_t i = 0; block->latest > since && i < BLOCK; i++) {
			if (block->at[i] > since)
				bitset_add(set, b * BLOCK + i);
		}
	}
}

bool db_touched(
	const struct db *db, struct db_cursor *cursor, struct bitset *nodes, struct bitset *groups)
{
	struct db_touches *touches = db->touches;
	bool first = cursor->stamp == 0 || cursor->seed != db->key.k0;
	uint64_t since = first ? 0 : cursor->stamp;

	if (!bitset_empty(&touches->nodes.fresh) || !bitset_empty(&touches->groups.fresh)) {
		touches->stamp++;
		stamps_renew(&touches->nodes, &db->nodes, touches->stamp);
		stamps_renew(&touches->groups, &db->groups, touches->stamp);
	}
	/* Even an empty database has created the group `everything`. */
	assert(touches->stamp > 0);
	if (since < touches->stamp) {
		stamps_add_later(&touches->nodes, since, nodes);
		if (groups)
			stamps_add_later(&touches->groups, since, groups);
	}
	*cursor = (struct db_cursor){.seed = db->key.k0, .stamp = touches->stamp};
	return first;
}

void db_touched_urgently(const struct db *db, struct bitset *set)
{
	bitset_unite(set, &db->touches->urgent);
	bitset_reset(&db->touches->urgent);
}

void db_touched_groups(const struct db *db, struct bitset *set)
{
	bitset_unite(set, &db->touches->definitions);
	bitset_reset(&db->touches->definitions);
}

static void stamps_done(struct db_stamps *stamps)
{
	bitset_done(&stamps->fresh);
	free(stamps->blocks);
}

void db_touches_free(struct db_touches *touches)
{
	stamps_done(&touches->nodes);
	stamps_done(&touches->groups);
	bitset_done(&touches->urgent);
	bitset_done(&touches->definitions);
	free(touches);
}
