#include "config.h"
#include "plan/comeback.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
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

/* ---- the nodes of a group ---- */

static bool group_changes(const struct preview *group, const char *attribute)
{
	struct db_value present;
	const char *text;
	uint32_t number;

	if (!group->edit(false, group->name, attribute, &text, group->arg) ||
		!db_group_find(group->db, group->name, &number))
		return false;
	if (!db_group_own(group->db, number, attribute, &present))
		return text != NULL;
	return !text_eq(present.text, text);
}

/* Passes the edits on, and notes the first change of the group that was asked for. */
struct trace {
	const struct preview *group;
	char *attribute; /* "": none */
};

static bool trace_edit(
	bool node, const char *object, const char *attribute, const char **ret, void *arg)
{
	const struct trace *trace = arg;
	const struct preview *group = trace->group;

	if (node)
		return false;
	if (!*trace->attribute && text_eq(object, group->name) &&
		!text_eq(attribute, "noderange") && group_changes(group, attribute))
		snprintf(trace->attribute, ATTRIBUTE_NAME_MAX + 1, "%s", attribute);
	return group->edit(false, object, attribute, ret, group->arg);
}

static const char *node_objection(const struct comeback_group *group, const char *node,
	const char *attribute, char *ret_attribute)
{
	struct trace trace = {&group->edited, ret_attribute};
	const struct preview before = {.db = group->edited.db, .name = node};
	const struct preview after = {
		.db = before.db, .name = node, .edit = trace_edit, .arg = &trace};
	struct comeback comeback = {.way = group->way};
	CLEANUP(secret_freep) char *then = NULL;
	CLEANUP(secret_freep) char *now = NULL;
	CLEANUP(freep) char *profile = NULL;
	CLEANUP(freep) char *lock = NULL;

	*ret_attribute = '\0';
	then = preview_text(&after, attribute, NULL);
	now = preview_text(&before, attribute, NULL);
	if (text_eq(now, then))
		return NULL;
	/* The group may also take the diskless profile of a node that an earlier group arms. */
	profile = preview_text(&after, DEPLOYMENT_PENDING, NULL);
	if (!*ret_attribute)
		return NULL;
	lock = preview_text(&before, DEPLOYMENT_LOCK, NULL);
	comeback.diskless = group->is_diskless && group->is_diskless(profile, group->site);
	comeback.locked = text_eq(lock, "locked");
	return comeback_objection(&comeback, attribute, now, then);
}

/* False for most groups, which are then decided without a look at their nodes. */
static bool may_change(const struct comeback_group *group, const char *attribute)
{
	return group_changes(&group->edited, attribute) ||
	       db_has_expression(group->edited.db, attribute) ||
	       (group->brings_expressions && attribute_find(attribute)->expression);
}

const char *comeback_group_objection(
	const struct comeback_group *group, char ret_attribute[ATTRIBUTE_NAME_MAX + 1])
{
	const struct db *db = group->edited.db;
	uint32_t number, node;

	if (!db_group_find(db, group->edited.name, &number))
		return NULL;
	for (size_t i = 0; i < COMEBACK_DECISIVE; i++) {
		const char *attribute = comeback_decisive[i];

		if (!may_change(group, attribute) && !(text_eq(attribute, APIKEY_ARMED) &&
							     may_change(group, DEPLOYMENT_PENDING)))
			continue;
		bitset_foreach (node, db_group_members(db, number)) {
			const char *why = node_objection(
				group, db_node_name(db, node), attribute, ret_attribute);

			if (why)
				return why;
		}
	}
	return NULL;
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
