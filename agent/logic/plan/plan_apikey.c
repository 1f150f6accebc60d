/*
 * plan->requests has the values to be written, as etcd holds them. plan->to has the origins of the attributes at the
 * time of the decision, or in a rollback the hash that the node must still have.
 */
#include "config.h"
#include "plan/plan_apikey.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/keys.h"
#include "plan/move.h"
#include "plan/plan_private.h"

static const char *const attributes[] = {APIKEY_HASH, APIKEY_ARMED, APIKEY_SEALED, APIKEY_TOKEN};

/* A new text that changes whenever the effective value of one of the attributes does. */
static char *origins(const struct db *db, uint32_t node)
{
	char *all = xstrdup("");

	for (size_t i = 0; i < ARRAY_SIZE(attributes); i++) {
		CLEANUP(freep) char *before = all;
		struct db_value value;
		bool set = db_node_value(db, node, attributes[i], &value);

		all = xasprintf("%s%" PRId64 "/%s/", before, set ? value.mod_revision : 0,
			set && value.inherited ? db_group_name(db, value.group) : "");
	}
	return all;
}

/* If the value is inherited: the group that provides it, and those that could hide it. As for a move, one condition
 * stands for many of these. */
static void compare_groups(const struct db *db, struct unit *unit, uint32_t node, const char *name)
{
	const uint32_t *groups;
	size_t n = db_node_groups(db, node, &groups);
	struct db_value value;

	if (!db_node_value(db, node, name, &value) || !value.inherited)
		return;
	plan_compare_key(db, unit, KEY_GROUPS, db_group_name(db, value.group), "noderange");
	if (n > MOVE_GROUPS_MAX) {
		plan_compare_key(db, unit, KEY_GROUPS, db_group_name(db, value.group), name);
		unit_compare(unit, PLAN_UNCHANGED, KEY_GROUPS, db_revision(db));
		return;
	}
	for (size_t i = 0; i < n; i++) {
		plan_compare_key(db, unit, KEY_GROUPS, db_group_name(db, groups[i]), name);
		if (groups[i] == value.group)
			break;
	}
}

static void add_write(struct unit *unit, const char *node, const struct plan_request *request)
{
	const char *key = unit_key(unit, KEY_NODES, node, request->name);

	if (request->how == PLAN_CLEAR)
		unit_delete(unit, key);
	else if (*request->value && text_eq(request->name, APIKEY_TOKEN))
		unit_put(unit, key, request->value, strlen(request->value), PLAN_RESEAL, key);
	else
		unit_put_text(unit, key, request->value);
}

static int plan_apikey_work(
	struct plan *plan, const struct db *db, struct job *job, struct unit *unit, struct err *err)
{
	CLEANUP(freep) char *present = NULL;
	uint32_t node;

	if (!db_node_find(db, job->object, &node))
		return err_set(err, -ENOENT, "%s no longer exists", job->object);
	present = origins(db, node);
	if (!text_eq(present, plan->to))
		return err_set(err, -ESTALE, "%s was changed concurrently", job->object);
	plan_compare_key(db, unit, KEY_NODES, job->object, "groups");
	for (size_t i = 0; i < ARRAY_SIZE(attributes); i++)
		plan_compare_key(db, unit, KEY_NODES, job->object, attributes[i]);
	compare_groups(db, unit, node, APIKEY_ARMED);
	compare_groups(db, unit, node, APIKEY_TOKEN);
	for (size_t i = 0; i < plan->n_requests; i++)
		add_write(unit, job->object, &plan->requests[i]);
	return plan->n_requests ? WORK_UNIT : WORK_NOTHING;
}

static int plan_apikey_roll_back(struct plan *plan, const struct db *db, struct job *job,
	struct unit *unit, struct err *err UNUSED)
{
	struct db_value hash;
	uint32_t node;

	if (!db_node_find(db, job->object, &node) || !db_node_own(db, node, APIKEY_HASH, &hash) ||
		!text_eq(hash.text, plan->to))
		return WORK_NOTHING;
	for (size_t i = 0; i < plan->n_requests; i++) {
		const struct plan_request *request = &plan->requests[i];
		int64_t revision =
			plan_compare_key(db, unit, KEY_NODES, job->object, request->name);

		if (revision == hash.mod_revision ||
			(!revision && text_eq(request->name, APIKEY_TOKEN)))
			add_write(unit, job->object, request);
	}
	return WORK_UNIT;
}

/* value NULL: the key is deleted. */
static void set_request(struct plan_request *request, const char *name, const char *value)
{
	plan_request_init_value(request, name, value ? value : "");
	request->how = value ? PLAN_VALUE : PLAN_CLEAR;
}

struct plan *plan_new_apikey(const struct db *db, uint32_t node, const struct plan_apikey *change)
{
	static const struct plan_kind kind = {.done = "changed", .work = plan_apikey_work};
	struct plan *plan = plan_alloc(&kind);
	struct plan_request *next = xcalloc(ARRAY_SIZE(attributes), sizeof(*next));
	struct db_value value;

	plan_set_deferrable(plan);
	plan->requests = next;
	plan->to = origins(db, node);
	(void)plan_add_job(plan, db_node_name(db, node));
	if (change->hash)
		set_request(next++, APIKEY_HASH, change->hash);
	/* an empty value also hides that of a group */
	if (change->disarm && db_node_value(db, node, APIKEY_ARMED, &value) && value.len)
		set_request(next++, APIKEY_ARMED, "");
	if (change->disarm && change->hash && db_node_value(db, node, APIKEY_SEALED, &value) &&
		value.len)
		set_request(next++, APIKEY_SEALED, "");
	if (change->use_token && db_node_value(db, node, APIKEY_TOKEN, &value))
		set_request(next++, APIKEY_TOKEN, value.inherited ? "" : NULL);
	plan->n_requests = (size_t)(next - plan->requests);
	return plan;
}

struct plan *plan_new_apikey_rollback(
	const struct db *db, uint32_t node, const struct plan_apikey *change)
{
	static const struct plan_kind kind = {.done = "changed", .work = plan_apikey_roll_back};
	struct plan *plan = plan_new_apikey(db, node, change);

	plan->kind = &kind;
	free(plan->to);
	plan->to = xstrdup(change->hash);
	for (size_t i = 0; i < plan->n_requests; i++) {
		CLEANUP(buf_wipe) struct buf raw = BUF_INIT(PLAN_UNIT_BYTES_MAX);
		struct plan_request written = plan->requests[i];
		struct db_value own;
		bool had = db_node_own(db, node, written.name, &own) &&
			   plan_raw_text(written.name, &own, &raw) == 0;

		set_request(&plan->requests[i], written.name, had ? buf_cstr(&raw) : NULL);
		plan_request_done(&written);
	}
	return plan;
}

struct plan *plan_apikey_copy(const struct plan *plan)
{
	struct plan *copy = plan_alloc(plan->kind);

	copy->to = xstrdup(plan->to);
	copy->requests = xcalloc(ARRAY_SIZE(attributes), sizeof(*copy->requests));
	copy->n_requests = plan->n_requests;
	for (size_t i = 0; i < plan->n_requests; i++) {
		const struct plan_request *request = &plan->requests[i];

		set_request(&copy->requests[i], request->name,
			request->how == PLAN_CLEAR ? NULL : request->value);
	}
	(void)plan_add_job(copy, plan->jobs[0].object);
	return copy;
}
