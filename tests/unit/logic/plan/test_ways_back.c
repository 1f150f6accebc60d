/*
 * The rule of docs/reference/deployment-state.md, for random sites with groups and expressions. A site has a past, and a present
 * that some random writes have made of it. Each way back is carried out, and judged by what a database then reads.
 *
 * The seed is the index of the test. Profiles that begin with "image" are diskless.
 */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/deployment.h"
#include "model/preview.h"
#include "plan/backup.h"
#include "plan/carryover.h"
#include "plan/standalone.h"
#include "plan/undo.h"
#include "tests/lib/suite.h"
#include "tests/unit/logic/model/db_help.h"
#include "tests/unit/logic/plan/plan_rig.h"

#define SEEDS (2000 / SUITE_STEP)

/* ---- random sites ---- */

/* Sorted, as a backup needs them. */
static const char *const groups[] = {DB_EVERYTHING, "g1", "g2", "g3"};
static const char *const nodes[] = {"n1", "n2", "n3", "n4"};
static const char *const lists[] = {
	"", "g1", "g2", "g3", "g1,g2", "g2,g1", "g3,g1", "g1,g2,g3", "everything,g1"};

static const struct {
	const char *name, *values[8];
} attributes[] = {
	{DEPLOYMENT_PENDING, {"", "el8", "el9", "image1", "image2"}},
	{DEPLOYMENT_PENDING, {"{custom.os}", "{custom.os}", "{custom.base}", "{custom.os}{n1}",
				     "{deployment.profile}", "{custom.os[9]}"}},
	{"custom.os", {"", "el8", "el9", "image1", "image2", "{custom.base}", "{{el9}}"}},
	{"custom.os", {"el9", "image1"}},
	{"custom.base", {"", "el9", "image1", "{custom.os}"}},
	{APIKEY_ARMED, {"", "once", "continuous", "continuous"}},
	{APIKEY_TOKEN, {"", "a", "b"}},
	{DEPLOYMENT_LOCK, {"locked", "locked", "autolock", "unlocked"}},
	{DEPLOYMENT_PROFILE, {"el8", "image1"}},
};

static uint64_t seed;
static struct world world;
static struct member past, present, after;

#define PICK(array) (array)[test_pick(&seed, ARRAY_SIZE(array))]

static void pick_value(const char **ret_name, const char **ret_value)
{
	const size_t row = test_pick(&seed, ARRAY_SIZE(attributes));

	*ret_name = attributes[row].name;
	do
		*ret_value = PICK(attributes[row].values);
	while (!*ret_value);
}

/* value NULL: deletes the key. */
static void write_key(const char *object, const char *attribute, const char *value)
{
	CLEANUP(freep)
	char *key = xasprintf("%s/%s/%s", *object == 'n' ? "nodes" : "groups", object, attribute);

	if (value && text_eq(attribute, APIKEY_TOKEN)) {
		CLEANUP(freep) char *sealed = xasprintf("sealed:1:%s:%s", key, value);

		world_put(&world, key, sealed);
	} else if (value) {
		world_put(&world, key, value);
	} else if (world_value(&world, key)) {
		world_delete(&world, key);
	}
}

static bool node_exists(const char *name)
{
	CLEANUP(freep) char *key = xasprintf("nodes/%s/groups", name);

	return world_value(&world, key);
}

static void remove_node(const char *node)
{
	for (size_t i = 0; i < ARRAY_SIZE(attributes); i++)
		write_key(node, attributes[i].name, NULL);
	write_key(node, "groups", NULL);
}

static void write_something(void)
{
	const unsigned kind = test_pick(&seed, 20);
	const char *node = PICK(nodes), *object = test_pick(&seed, 2) ? node : PICK(groups);
	const char *name, *value;

	pick_value(&name, &value);
	if (kind == 0)
		remove_node(node);
	else if (kind < 4 || !node_exists(node))
		write_key(node, "groups", PICK(lists));
	else
		write_key(object, name, kind < 9 ? NULL : value);
}

static void make_site(int index)
{
	seed = (uint64_t)index + 1;
	for (size_t i = 1; i < ARRAY_SIZE(groups); i++)
		write_key(groups[i], "noderange", "");
	for (size_t i = 0; i < ARRAY_SIZE(nodes); i++)
		write_key(nodes[i], "groups", PICK(lists));
	for (unsigned i = 10 + test_pick(&seed, 40); i > 0; i--)
		write_something();
	member_see(&past, &world, world.revision);
	for (unsigned i = 1 + test_pick(&seed, 30); i > 0; i--)
		write_something();
	member_see(&present, &world, world.revision);
	member_see(&after, &world, world.revision);
}

static void set_up(void)
{
	world = (struct world){.next_index = 1};
	member_init(&past);
	member_init(&present);
	member_init(&after);
}

static void tear_down(void)
{
	world_done(&world);
	member_done(&past);
	member_done(&present);
	member_done(&after);
}

/* ---- the judgement ---- */

/* The values in effect; "": none. */
struct state {
	bool exists;
	char pending[64], armed[64], token[64], lock[64];
};

static bool is_diskless(const char *profile, const void *arg UNUSED)
{
	return text_starts(profile, "image");
}

static const char *unsealed(const char *sealed)
{
	return text_starts(sealed, "sealed:") ? strrchr(sealed, ':') + 1 : sealed;
}

static void read_value(const struct db *db, uint32_t node, const char *name, char ret[64])
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct db_value value;

	if (db_node_value(db, node, name, &value) && value.kind == DB_HIDDEN)
		snprintf(ret, 64, "%s", unsealed(value.text));
	else if (db_node_text(db, node, &value, &text, NULL) == 0)
		snprintf(ret, 64, "%s", buf_cstr(&text));
}

static struct state state_of(const struct member *m, const char *name)
{
	struct state state = {};
	uint32_t node;

	state.exists = db_node_find(m->db, name, &node);
	if (state.exists) {
		read_value(m->db, node, DEPLOYMENT_PENDING, state.pending);
		read_value(m->db, node, APIKEY_ARMED, state.armed);
		read_value(m->db, node, APIKEY_TOKEN, state.token);
		read_value(m->db, node, DEPLOYMENT_LOCK, state.lock);
	}
	return state;
}

static bool is_locked(const struct state *state)
{
	return text_eq(state->lock, "locked");
}

static void print_key(
	const char *key, size_t len UNUSED, int64_t revision UNUSED, bool usable UNUSED, void *arg)
{
	const struct db *db = arg;
	const char *attribute = strrchr(key, '/') + 1, *object = strchr(key, '/') + 1;
	CLEANUP(freep) char *name = xstrndup(object, (size_t)(attribute - 1 - object));
	struct db_value value = {.text = ""};
	uint32_t number;

	if (db_node_find(db, name, &number))
		db_node_own(db, number, attribute, &value);
	else if (db_group_find(db, name, &number))
		db_group_own(db, number, attribute, &value);
	fprintf(stderr, "\t%s=%s\n", key, value.text);
}

static void print_site(const char *title, const struct member *m, const char *node)
{
	CLEANUP(freep) char *own = xasprintf("nodes/%s/", node);

	fprintf(stderr, "%s:\n", title);
	db_each_key(m->db, own, print_key, m->db);
	for (size_t i = 0; i < ARRAY_SIZE(groups); i++) {
		CLEANUP(freep) char *prefix = xasprintf("groups/%s/", groups[i]);

		db_each_key(m->db, prefix, print_key, m->db);
	}
}

static void require(bool holds, const char *node, const char *otherwise)
{
	if (holds)
		return;
	print_site("past", &past, node);
	print_site("present", &present, node);
	print_site("after", &after, node);
	ck_abort_msg("%s %s", node, otherwise);
}

/* before: what the node may keep. */
static void require_harmless(const char *node, const struct state *before)
{
	const struct state now = state_of(&after, node);
	const bool diskless = is_diskless(now.pending, NULL);

	require(!*now.pending || diskless || text_eq(now.pending, before->pending), node,
		"has an installer pending");
	require(!*now.armed || text_eq(now.armed, before->armed) ||
			(diskless && text_eq(now.armed, "continuous")),
		node, "is armed");
	require(!*now.token || text_eq(now.token, before->token), node, "has a token");
	require(!now.exists || !is_locked(before) || is_locked(&now), node, "is unlocked");
}

static void require_still_diskless(const char *node, const struct state *former)
{
	const struct state now = state_of(&after, node);

	if (!is_diskless(former->pending, NULL))
		return;
	require(text_eq(now.pending, former->pending), node, "has lost its diskless profile");
	require(!text_eq(former->armed, "continuous") || text_eq(now.armed, former->armed), node,
		"is diskless, and has lost its arming");
}

/* Only the former state is left. */
static void require_alone(const struct member *former)
{
	for (size_t i = 0; i < ARRAY_SIZE(nodes); i++) {
		const struct state state = state_of(former, nodes[i]);
		struct state kept = {};

		strcpy(kept.lock, state.lock);
		require_harmless(nodes[i], &kept);
		require_still_diskless(nodes[i], &state);
	}
}

/* ---- undo ---- */

static char *on_unseal(const char *key UNUSED, const char *sealed, void *arg UNUSED)
{
	return xstrdup(unsealed(sealed));
}

static bool never(int64_t revision UNUSED, void *arg UNUSED)
{
	return false;
}

static void ignore(
	const char *kind UNUSED, const char *name UNUSED, const char *text UNUSED, void *arg UNUSED)
{
}

static const char *value_before(size_t event)
{
	for (size_t i = event; i-- > 0;) {
		if (text_eq(world.events[i].key, world.events[event].key))
			return world.events[i].value;
	}
	return NULL;
}

START_TEST(an_undo_arms_no_node)
{
	struct undo *undo = undo_new(&(struct undo_env){.unseal = on_unseal,
		.moved = never,
		.undone = never,
		.is_diskless = is_diskless,
		.preview = ignore});

	make_site(_i);
	for (size_t i = past.at; i < world.n_events; i++) {
		const struct event *e = &world.events[i];
		const struct undo_write write = {
			e->key, value_before(i), e->value, e->revision, _i % 4 == 0};

		if (undo_add(undo, &write) < 0)
			ck_abort();
	}
	for (unsigned i = test_pick(&seed, 4); i > 0; i--)
		write_something();
	member_see(&present, &world, world.revision);
	member_see(&after, &world, world.revision);
	while (undo_check(undo, after.db))
		;
	carry_out(&world, &after, plan_new_undo(undo));
	undo_free(undo);
	for (size_t i = 0; i < ARRAY_SIZE(nodes); i++) {
		const struct state before = state_of(&present, nodes[i]);

		require_harmless(nodes[i], &before);
	}
}
END_TEST

/* ---- restore ---- */

struct dumping {
	struct backup *backup;
	bool config;
};

static bool dump_value(const char *name, const struct db_value *value, void *arg)
{
	const struct dumping *d = arg;
	const char *text = unsealed(value->text);

	if (!value->inherited && (!d->config || attribute_is_config(name)))
		backup_value(d->backup, name,
			value->kind == DB_EXPRESSION ? BACKUP_EXPRESSION : BACKUP_VALUE, text,
			strlen(text));
	return true;
}

static bool same_secret(
	const char *key UNUSED, const char *sealed, const char *clear, const void *site UNUSED)
{
	return text_starts(sealed, "sealed:") && text_eq(unsealed(sealed), clear);
}

static void on_held(const char *kind UNUSED, const char *name, const char *attribute, void *said)
{
	if (buf_printf(said, "%s: %s\n", name, attribute) < 0)
		ck_abort();
}

/* Restores all groups of the past, and its nodes from this one on. */
static void restore_past(
	struct world *into, enum backup_mode mode, bool config, size_t first_node, struct buf *said)
{
	CLEANUP(comeback_held_done) struct comeback_held deployments = {};
	struct dumping d = {backup_new(mode), config};
	const struct backup_options options = {.config = config,
		.held = on_held,
		.deployments = &deployments,
		.arg = said,
		.same_secret = same_secret,
		.is_diskless = is_diskless};
	uint32_t number;

	backup_set_options(d.backup, &options, NULL);
	for (size_t i = 0; i < ARRAY_SIZE(groups); i++) {
		if (db_group_find(past.db, groups[i], &number) && backup_group(d.backup, groups[i]))
			db_group_each(past.db, number, dump_value, &d);
	}
	for (size_t i = first_node; i < ARRAY_SIZE(nodes); i++) {
		const uint32_t *joined;

		if (!db_node_find(past.db, nodes[i], &number) || !backup_node(d.backup, nodes[i]))
			continue;
		for (size_t j = 0, n = db_node_groups(past.db, number, &joined); j < n; j++)
			backup_join(d.backup, db_group_name(past.db, joined[j]));
		db_node_each(past.db, number, dump_value, &d);
	}
	while (backup_check(d.backup, after.db))
		;
	ck_assert_uint_eq(backup_problem_count(d.backup), 0);
	carry_out(into, &after, plan_new_restore(d.backup));
}

START_TEST(a_restore_leaves_the_present_state)
{
	static const struct {
		enum backup_mode mode;
		bool config;
		size_t first_node;
	} kinds[] = {
		{BACKUP_REPLACE}, {BACKUP_MERGE, false, 2}, {BACKUP_MERGE, true}, {BACKUP_FILL}};
	const size_t kind = (size_t)_i % ARRAY_SIZE(kinds);
	const bool whole = kinds[kind].mode == BACKUP_REPLACE;
	CLEANUP(buf_done) struct buf said = BUF_INIT(4096);

	make_site(_i);
	restore_past(&world, kinds[kind].mode, kinds[kind].config, kinds[kind].first_node, &said);
	for (size_t i = 0; i < ARRAY_SIZE(nodes); i++) {
		const struct state former = state_of(&past, nodes[i]);
		const struct state before = state_of(&present, nodes[i]);
		const struct state now = state_of(&after, nodes[i]);
		CLEANUP(freep) char *line = xasprintf("%s: " DEPLOYMENT_PENDING, nodes[i]);

		require_harmless(nodes[i], &before);
		require(!before.exists || text_eq(now.pending, before.pending) ||
				(is_diskless(now.pending, NULL) && !is_locked(&before)),
			nodes[i], "has another profile pending");
		require(!is_locked(&before) || text_eq(now.armed, before.armed), nodes[i],
			"is locked, and has another arming");
		if (!whole || !former.exists)
			continue;
		require(text_eq(now.pending, former.pending) || strstr(buf_cstr(&said), line),
			nodes[i], "is not named");
		if (!is_locked(&before))
			require_still_diskless(nodes[i], &former);
	}
}
END_TEST

/* `after` begins anew, without keys. */
static void forget_present(void)
{
	member_done(&after);
	member_init(&after);
}

START_TEST(a_restore_into_an_empty_collective_brings_back_only_diskless_profiles)
{
	CLEANUP(world_done) struct world empty = {.next_index = 1};
	CLEANUP(buf_done) struct buf said = BUF_INIT(4096);

	make_site(_i);
	forget_present();
	restore_past(&empty, BACKUP_INTO_EMPTY, false, 0, &said);
	require_alone(&past);
}
END_TEST

/* ---- a rescue from older data ---- */

static bool rescue_is_diskless(const char *profile, void *arg)
{
	return is_diskless(profile, arg);
}

static void write_after(const char *key, const char *value, void *arg UNUSED)
{
	if (!value)
		test_drop(after.db, key);
	else if (test_put(after.db, key, value) < 0)
		ck_abort_msg("%s can't be %s", key, value);
}

static void rescue_past(const struct db *cache, enum carryover_trust trust)
{
	CLEANUP(comeback_held_done) struct comeback_held held = {};
	const struct carryover rule = {.data = past.db,
		.cache = cache,
		.trust = trust,
		.is_diskless = rescue_is_diskless,
		.change = write_after,
		.held = &held};
	uint32_t number;

	forget_present();
	member_see(&after, &world, db_revision(past.db));
	bitset_foreach (number, db_nodes(past.db))
		carryover_node(&rule, number);
	for (size_t i = 0; i < ARRAY_SIZE(groups); i++) {
		if (db_group_find(past.db, groups[i], &number))
			carryover_group(&rule, number);
	}
}

START_TEST(a_rescue_without_a_cache_arms_no_node)
{
	make_site(_i);
	rescue_past(NULL, CARRYOVER_PRESENT);
	require_alone(&past);
}
END_TEST

START_TEST(a_rescue_arms_only_as_far_as_the_cache_is_trusted)
{
	const enum carryover_trust trust = (enum carryover_trust)(_i % 3);

	make_site(_i);
	rescue_past(present.db, trust);
	for (size_t i = 0; i < ARRAY_SIZE(nodes); i++) {
		const struct state cached = state_of(&present, nodes[i]);
		const struct state data = state_of(&past, nodes[i]);
		const struct state now = state_of(&after, nodes[i]);
		struct state kept = {};

		if (!data.exists)
			continue;
		if (cached.exists && trust == CARRYOVER_PRESENT) {
			kept = cached;
			require(text_eq(now.pending, cached.pending) &&
					text_eq(now.armed, cached.armed),
				nodes[i], "is not as in the cache");
		} else if (cached.exists && trust == CARRYOVER_UNCONFIRMED) {
			kept = data;
			require(!*now.pending || text_eq(now.pending, cached.pending), nodes[i],
				"has a profile that the cache has not");
		} else {
			strcpy(kept.lock, data.lock);
		}
		require_harmless(nodes[i], &kept);
		require_still_diskless(nodes[i], cached.exists ? &cached : &data);
	}
}
END_TEST

/* ---- hardware disable ---- */

START_TEST(a_leaving_confluent_arms_no_node)
{
	static const char *const members[] = {"mgt1", "mgt2"};
	const struct standalone_config config = {.self = "mgt1",
		.members = members,
		.n_members = ARRAY_SIZE(members),
		.is_diskless = is_diskless};
	CLEANUP(standalone_freep) struct standalone *s = NULL;
	uint32_t node;

	make_site(_i);
	s = standalone_new(present.db, &config);
	bitset_foreach (node, db_nodes(present.db)) {
		struct standalone_change changes[STANDALONE_CHANGES_MAX];

		for (size_t i = 0, n = standalone_node(s, node, changes); i < n; i++)
			write_key(db_node_name(present.db, node), changes[i].attribute,
				changes[i].value);
	}
	member_see(&after, &world, world.revision);
	require_alone(&present);
}
END_TEST

/* ---- the lock ---- */

/* Returns the plan of a random command; NULL: it is refused. */
static struct plan *plan_something(const struct db *db)
{
	struct plan_change change = {.how = test_pick(&seed, 3) ? PLAN_TYPED : PLAN_CLEAR};
	const char *node = PICK(nodes), *group = PICK(groups);
	const unsigned kind = test_pick(&seed, 8);
	struct plan *plan = NULL;
	int rc;

	pick_value(&change.name, &change.value);
	if (kind == 0)
		change = (struct plan_change){"groups", PLAN_TYPED, PICK(lists)};
	if (kind == 3)
		change = (struct plan_change){
			"nodes", test_pick(&seed, 2) ? PLAN_PREPEND : PLAN_REMOVE, node};
	if (kind < 3)
		rc = plan_new_node_set(&plan, db, NULL, node, &change, 1, NULL);
	else if (kind < 7)
		rc = plan_new_group_set(&plan, db, NULL, group, &change, 1, NULL);
	else
		rc = plan_new_group_delete(&plan, db, NULL, group, NULL);
	return rc < 0 ? NULL : plan;
}

static bool stays_or_ends(const char *before, const char *now)
{
	return !*now || text_eq(before, now);
}

START_TEST(no_command_arms_a_locked_node)
{
	make_site(_i);
	for (unsigned round = 0; round < 10; round++) {
		CLEANUP(plan_freep) struct plan *plan = plan_something(after.db);

		if (plan)
			world_run(&world, &after, plan);
		for (size_t i = 0; i < ARRAY_SIZE(nodes); i++) {
			const struct state before = state_of(&present, nodes[i]);
			const struct state now = state_of(&after, nodes[i]);

			require(!is_locked(&before) ||
					(stays_or_ends(before.pending, now.pending) &&
						stays_or_ends(before.armed, now.armed) &&
						stays_or_ends(before.token, now.token)),
				nodes[i], "is deployed in spite of its lock");
		}
		member_see(&present, &world, world.revision);
	}
}
END_TEST

/* ---- the preview itself ---- */

static bool edit_to_present(
	bool node, const char *object, const char *attribute, const char **ret, void *arg UNUSED)
{
	CLEANUP(freep)
	char *key = xasprintf("%s/%s/%s", node ? "nodes" : "groups", object, attribute);
	int64_t former, revision;

	*ret = world_value(&world, key);
	db_raw(past.db, key, &former);
	db_raw(present.db, key, &revision);
	return revision != former;
}

START_TEST(a_preview_is_what_the_database_reads_after_the_edits)
{
	uint32_t node;

	make_site(_i);
	bitset_foreach (node, db_nodes(present.db)) {
		const char *names[ARRAY_SIZE(groups)];
		const uint32_t *joined;
		const struct preview preview = {.db = past.db,
			.name = db_node_name(present.db, node),
			.edit = edit_to_present,
			.regroups = true,
			.groups = names,
			.n_groups = db_node_groups(present.db, node, &joined)};

		for (size_t i = 0; i < preview.n_groups; i++)
			names[i] = db_group_name(present.db, joined[i]);
		for (size_t i = 0; i < ARRAY_SIZE(attributes); i++) {
			CLEANUP(freep)
			char *text = preview_text(&preview, attributes[i].name, NULL);
			char read[64] = "";

			read_value(present.db, node, attributes[i].name, read);
			require(text_eq(unsealed(text), read), preview.name, attributes[i].name);
		}
	}
}
END_TEST

static Suite *suite(void)
{
	Suite *s = suite_create("ways back");
	TCase *t = tcase_create("random");

	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_loop_test(t, an_undo_arms_no_node, 0, SEEDS);
	tcase_add_loop_test(t, a_restore_leaves_the_present_state, 0, SEEDS);
	tcase_add_loop_test(
		t, a_restore_into_an_empty_collective_brings_back_only_diskless_profiles, 0, SEEDS);
	tcase_add_loop_test(t, a_rescue_without_a_cache_arms_no_node, 0, SEEDS);
	tcase_add_loop_test(t, a_rescue_arms_only_as_far_as_the_cache_is_trusted, 0, SEEDS);
	tcase_add_loop_test(t, a_leaving_confluent_arms_no_node, 0, SEEDS);
	tcase_add_loop_test(t, no_command_arms_a_locked_node, 0, SEEDS);
	tcase_add_loop_test(t, a_preview_is_what_the_database_reads_after_the_edits, 0, SEEDS);
	suite_add_tcase(s, t);
	return s;
}

SUITE_MAIN_STATELESS(suite)
