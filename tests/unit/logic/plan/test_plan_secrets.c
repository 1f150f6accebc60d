/*
 * Secrets with misspelled names, and secrets that are in etcd in clear.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/text.h"
#include "tests/unit/logic/plan/plan_rig.h"

static void add_sealed(const char *key, void *arg)
{
	struct plan *plan = ((void **)arg)[0];
	const struct world *w = ((void **)arg)[1];

	for (size_t i = 0; i < w->n_entries; i++) {
		const struct entry *e = &w->entries[i];

		if (text_eq(e->key, key))
			plan_add_seal(plan, key, e->value, strlen(e->value), e->mod_revision);
	}
}

/* The model of etcd shows how a value was to be protected: sealed or hashed. */
START_TEST(secrets_in_clear_are_sealed_under_the_right_name)
{
	WORLD(w, m);
	struct plan *plan = plan_new_seal();
	struct plan_outcome outcome;

	furnish_nodes(&w, &m);
	world_put(&w, "nodes/n1/custom.NodeSecret.bmc", "hunter2");
	world_put(&w, "nodes/n1/secret.ipmikg", "two\n");
	world_put(&w, "nodes/n1/crypted.rootpassword", "three");
	world_put(&w, "groups/rack1/bmcpass", "four");
	world_put(&w, "nodes/n2/custom.nodesecret.x", "sealed:1:nodes/n2/custom.nodesecret.x:y");
	world_put(&w, "nodes/n2/CUSTOM.nodesecret.x", "other");
	world_put(&w, "nodes/nosuch/secret.ipmikg", "five");
	world_put(&w, "nodes/n3/secret.ipmikg", "sealed:2:a");
	member_see(&m, &w, w.revision);
	ck_assert_uint_eq(db_clear_secrets(m.db), 6);
	db_each_clear_secret(m.db, add_sealed, (void *[]){plan, &w});
	world_run(&w, &m, plan);
	plan_outcome(plan, &outcome);
	ck_assert_uint_eq(outcome.wanted, 6);
	ck_assert_uint_eq(outcome.applied, 4);
	plan_free(plan);
	assert_key(&w, "nodes/n1/custom.NodeSecret.bmc", NULL);
	assert_key(&w, "nodes/n1/custom.nodesecret.bmc",
		"sealed:1:nodes/n1/custom.nodesecret.bmc:hunter2");
	assert_key(&w, "nodes/n1/secret.ipmikg", "sealed:1:nodes/n1/secret.ipmikg:two");
	assert_key(&w, "nodes/n1/crypted.rootpassword", "$6$three");
	assert_key(&w, "groups/rack1/bmcpass", NULL);
	assert_key(&w, "groups/rack1/secret.hardwaremanagementpassword",
		"sealed:1:groups/rack1/secret.hardwaremanagementpassword:four");
	/* only a person can know which of the two is valid */
	assert_key(&w, "nodes/n2/CUSTOM.nodesecret.x", "other");
	assert_key(&w, "nodes/nosuch/secret.ipmikg", "five");
	/* a value that a later release has sealed is not in clear */
	assert_key(&w, "nodes/n3/secret.ipmikg", "sealed:2:a");
	ck_assert_uint_eq(db_clear_secrets(m.db), 2);
	set_node(&w, &m, "n2", "CUSTOM.nodesecret.x", PLAN_CLEAR, "");
	assert_key(&w, "nodes/n2/CUSTOM.nodesecret.x", NULL);
	assert_key(&w, "nodes/n2/custom.nodesecret.x", "sealed:1:nodes/n2/custom.nodesecret.x:y");
}
END_TEST

/* In release 0.1.0 these were ordinary attributes, so their values are typed texts. */
START_TEST(misspelt_secrets_of_release_0_1_0_are_sealed_as_shown)
{
	WORLD(w, m);
	struct plan *plan = plan_new_seal();
	struct plan_outcome outcome;

	furnish_nodes(&w, &m);
	world_put(&w, "nodes/n1/custom.NodeSecret.a", "x{{y}}");
	world_put(&w, "nodes/n1/custom.NodeSecret.b", "{node}!");
	world_put(&w, "nodes/n1/custom.NodeSecret.c", "x{y");
	world_put(&w, "nodes/n1/custom.nodesecret", "x{{y}}");
	world_put(&w, "nodes/n1/secret.ipmikg", "x{{y}}");
	world_put(&w, "groups/rack1/custom.NodeSecret.b", "{node}!");
	member_see(&m, &w, w.revision);
	db_each_clear_secret(m.db, add_sealed, (void *[]){plan, &w});
	world_run(&w, &m, plan);
	plan_outcome(plan, &outcome);
	ck_assert_uint_eq(outcome.applied, 5);
	ck_assert_ptr_nonnull(strstr(outcome.why, "the value is an expression"));
	plan_free(plan);
	assert_key(
		&w, "nodes/n1/custom.nodesecret.a", "sealed:1:nodes/n1/custom.nodesecret.a:x{y}");
	assert_key(&w, "nodes/n1/custom.nodesecret.b", "sealed:1:nodes/n1/custom.nodesecret.b:n1!");
	assert_key(&w, "nodes/n1/custom.nodesecret.c", "sealed:1:nodes/n1/custom.nodesecret.c:x{y");
	assert_key(&w, "nodes/n1/custom.nodesecret", "sealed:1:nodes/n1/custom.nodesecret:x{y}");
	assert_key(&w, "nodes/n1/secret.ipmikg", "sealed:1:nodes/n1/secret.ipmikg:x{{y}}");
	assert_key(&w, "groups/rack1/custom.NodeSecret.b", "{node}!");
}
END_TEST

/* A value under a misspelled name of a secret must not be stored in clear. */
START_TEST(a_misspelt_secret_is_refused)
{
	static const char *const names[] = {"custom.NodeSecret.bmc", "CUSTOM.nodesecret.bmc",
		"custom.nodesecret", "custom.NODESECRET", "Secret.ipmikg", "secret.IPMIKG",
		"BMCPASS", " secret.ipmikg", "secret.ipmikg ", "custom.nodesecret.bmc ",
		"custom.nodesecret.b?c"};
	WORLD(w, m);

	furnish_nodes(&w, &m);
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		const struct plan_change change = {names[i], PLAN_TYPED, "hunter2"};
		struct err err = {""};
		struct plan *plan;

		ck_assert_msg(
			plan_new_node_set(&plan, m.db, NULL, "n1", &change, 1, &err) == -EINVAL,
			"%s", names[i]);
		ck_assert_ptr_null(strstr(err.text, "hunter2"));
		ck_assert_int_eq(
			plan_new_node_create(&plan, m.db, NULL, "n9", true, &change, 1, &err),
			-EINVAL);
		ck_assert_int_eq(
			plan_new_group_set(&plan, m.db, NULL, "rack1", &change, 1, &err), -EINVAL);
		if (i == 0)
			ck_assert_str_eq(err.text,
				"Bad Request - custom.NodeSecret.bmc would not be stored as a "
				"secret: write custom.nodesecret.bmc");
	}
}
END_TEST

void add_secret_cases(Suite *suite)
{
	TCase *tc = tcase_create("secrets");

	tcase_add_test(tc, secrets_in_clear_are_sealed_under_the_right_name);
	tcase_add_test(tc, misspelt_secrets_of_release_0_1_0_are_sealed_as_shown);
	tcase_add_test(tc, a_misspelt_secret_is_refused);
	suite_add_tcase(suite, tc);
}
