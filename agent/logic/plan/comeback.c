#include "config.h"
#include "plan/comeback.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "expression/attribute.h"
#include "model/db.h"
#include "model/deployment.h"
#include "noderange/noderange.h"

#define CONTINUOUS "continuous"

/* ---- the rule ---- */

const char *const comeback_decisive[COMEBACK_DECISIVE] = {DEPLOYMENT_PENDING, APIKEY_ARMED,
	APIKEY_TOKEN, DEPLOYMENT_LOCK, APIKEY_HASH, APIKEY_SEALED};

static bool sets_a_value(const char *present UNUSED, const char *former)
{
	return *former;
}

static bool lifts_lock(const char *present, const char *former)
{
	return !text_eq(former, "locked") &&
	       (text_eq(present, "locked") || text_eq(present, "autolock"));
}

static const struct harm {
	const char *attribute;
	bool (*applies)(const char *present, const char *former); /* the two differ */
	const char *why;
	bool needs_present; /* it harms nothing where there is no present state */
} harms[] = {
	{DEPLOYMENT_PENDING, sets_a_value, "would deploy a node", false},
	{APIKEY_ARMED, sets_a_value, "would arm a node", false},
	{APIKEY_TOKEN, sets_a_value, "would arm a node", false},
	{DEPLOYMENT_LOCK, lifts_lock, "would unlock a node", true},
	{APIKEY_HASH, sets_a_value, "would revive a former key", true},
	{APIKEY_SEALED, sets_a_value, "would revive a former key", true},
};

bool comeback_is_state(const char *attribute)
{
	return attribute_is_state(attribute) && !text_eq(attribute, DB_MANAGER);
}

static bool is_diskless_configuration(
	const struct comeback *c, const char *attribute, const char *former)
{
	if (!c->diskless || (c->locked && c->way == COMEBACK_BACKUP))
		return false;
	if (text_eq(attribute, DEPLOYMENT_PENDING))
		return *former;
	return text_eq(attribute, APIKEY_ARMED) && text_eq(former, CONTINUOUS);
}

const char *comeback_objection(
	const struct comeback *c, const char *attribute, const char *present, const char *former)
{
	if (text_eq(present, former) || !comeback_is_state(attribute) ||
		is_diskless_configuration(c, attribute, former))
		return NULL;
	for (const struct harm *harm = harms; harm < harms + ARRAY_SIZE(harms); harm++) {
		if (!text_eq(harm->attribute, attribute) || !harm->applies(present, former))
			continue;
		return harm->needs_present && c->way == COMEBACK_ALONE ? NULL : harm->why;
	}
	return c->way == COMEBACK_BACKUP ? "would replace the present deployment state" : NULL;
}

bool comeback_group_is_diskless(const struct db *db, const char *group, const char *profile,
	comeback_diskless_fn *is_diskless, const void *arg)
{
	uint32_t number, node;

	if (*profile && !is_diskless(profile, arg))
		return false;
	if (!db_group_find(db, group, &number))
		return true;
	bitset_foreach (node, db_group_members(db, number)) {
		struct db_value value;

		if (db_node_own(db, node, APIKEY_ARMED, &value))
			continue;
		if (db_node_value(db, node, DEPLOYMENT_PENDING, &value)
				? !is_diskless(value.text, arg)
				: !*profile)
			return false;
	}
	return true;
}

/* ---- what was held back ---- */

struct comeback_node {
	char *name;
	char *assignments; /* each with a blank in front */
};

void comeback_hold(
	struct comeback_held *held, const char *node, const char *profile, const char *armed)
{
	static const char plain[] =
		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._+-";
	const char *arming = "";

	if (!*profile && !*armed)
		return;
	/* Root pastes the line, and an operator may have chosen the values. */
	if (profile[strspn(profile, plain)])
		profile = "PROFILE";
	if (text_eq(armed, CONTINUOUS))
		arming = " " APIKEY_ARMED "=" CONTINUOUS;
	else if (*armed)
		arming = " " APIKEY_ARMED "=once";
	held->at = xgrow(held->at, held->n, sizeof(*held->at));
	held->at[held->n++] = (struct comeback_node){
		.name = xstrdup(node),
		.assignments = xasprintf(
			"%s%s%s", *profile ? " " DEPLOYMENT_PENDING "=" : "", profile, arming),
	};
}

static int node_compare(const void *a, const void *b)
{
	const struct comeback_node *x = a, *y = b;

	return strcmp(x->assignments, y->assignments);
}

/*
 * The nodes may be running, and their profile may be a diskless one whose files this member lacks. nodedeploy would reset or at
 * least arm them, and needs these files, so the line only sets the former attributes.
 */
void comeback_each_command(
	struct comeback_held *held, void (*fn)(const char *command, void *arg), void *arg)
{
	CLEANUP(freep) const char **names = xcalloc(held->n + 1, sizeof(*names));

	if (held->n)
		qsort(held->at, held->n, sizeof(*held->at), node_compare);
	for (size_t first = 0, end; first < held->n; first = end) {
		const struct comeback_node *node = &held->at[first];
		CLEANUP(freep) char *range = NULL;
		CLEANUP(freep) char *command = NULL;

		for (end = first; end < held->n && node_compare(&held->at[end], node) == 0; end++)
			names[end] = held->at[end].name;
		range = noderange_fold(names + first, end - first);
		command = xasprintf("nodeattrib '%s'%s", range, node->assignments);
		fn(command, arg);
	}
}

void comeback_held_done(struct comeback_held *held)
{
	for (size_t i = 0; i < held->n; i++) {
		free(held->at[i].name);
		free(held->at[i].assignments);
	}
	free(held->at);
	*held = (struct comeback_held){0};
}
