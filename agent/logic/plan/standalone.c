#include "config.h"
#include "plan/standalone.h"

#include <stdlib.h>

#include "base/bitset.h"
#include "base/mem.h"
#include "base/text.h"
#include "model/candidates.h"
#include "model/db.h"
#include "model/deployment.h"
#include "noderange/noderange.h"

struct standalone {
	const struct db *db;
	struct standalone_config config;
	struct candidates *candidates;
};

struct standalone *standalone_new(const struct db *db, const struct standalone_config *config)
{
	struct standalone *s = xcalloc(1, sizeof(*s));

	s->db = db;
	s->config = *config;
	s->candidates = candidates_new(db, config->members, config->n_members);
	return s;
}

void standalone_free(struct standalone *s)
{
	if (!s)
		return;
	candidates_free(s->candidates);
	free(s);
}

/* ---- one node ---- */

struct changes {
	struct standalone_change *at;
	size_t n;
};

static bool changes_edit(
	bool node, const char *object UNUSED, const char *attribute, const char **ret, void *arg)
{
	const struct changes *changes = arg;

	for (size_t i = 0; node && i < changes->n; i++) {
		if (text_eq(changes->at[i].attribute, attribute)) {
			*ret = changes->at[i].value;
			return true;
		}
	}
	return false;
}

/* Returns a member to which the collective can move the node from this one; NULL: there is none. */
static const char *successor_of(struct standalone *s, uint32_t node)
{
	const struct bitset *candidates;

	if (!db_managed_is(s->db, node, s->config.self))
		return NULL;
	candidates = candidates_of(s->candidates, node, NULL, NULL);
	for (uint32_t i = 0; candidates && bitset_next(candidates, i, &i); i++) {
		if (!text_eq(s->config.members[i], s->config.self))
			return s->config.members[i];
	}
	return NULL;
}

/* True: a node may install without this confluent learning of it. */
static bool may_be_outdated(const struct standalone *s)
{
	return s->config.stale || s->config.n_members > 1;
}

/* Returns the value if it would do harm once it is outdated, else NULL. The caller frees it. */
static char *harmful_value(
	const struct standalone *s, const struct preview *node, const char *attribute)
{
	struct preview_origin origin;
	CLEANUP(freep) char *value = preview_text(node, attribute, &origin);
	CLEANUP(freep) char *profile = NULL;
	struct comeback comeback = {.way = COMEBACK_ALONE};

	/* Confluent gets the expression, and may be able to evaluate it. */
	if (origin.broken) {
		free(value);
		value = xstrdup(origin.expression);
	}
	if (!*value)
		return NULL;
	profile = preview_text(node, DEPLOYMENT_PENDING, NULL);
	comeback.diskless = *profile && s->config.is_diskless(profile, s->config.arg);
	return comeback_objection(&comeback, attribute, "", value) ? TAKE(value) : NULL;
}

size_t standalone_node(
	struct standalone *s, uint32_t node, struct standalone_change ret[STANDALONE_CHANGES_MAX])
{
	const char *successor = successor_of(s, node);
	struct changes changes = {.at = ret};
	const struct preview after = {.db = s->db,
		.name = db_node_name(s->db, node),
		.edit = changes_edit,
		.arg = &changes};

	if (successor)
		ret[changes.n++] = (struct standalone_change){DB_MANAGER, successor};
	for (size_t i = 0; i < COMEBACK_DECISIVE && may_be_outdated(s); i++) {
		const char *attribute = comeback_decisive[i];
		CLEANUP(freep) char *held = harmful_value(s, &after, attribute);
		struct preview_origin inherited;

		if (!held)
			continue;
		ret[changes.n++] = (struct standalone_change){attribute, NULL};
		free(preview_text(&after, attribute, &inherited));
		if (inherited.set)
			ret[changes.n - 1].value = "";
	}
	return changes.n;
}

/* ---- the notes ---- */

struct notes {
	void (*fn)(const char *line, void *arg);
	void *arg;
};

/* Takes the line. */
static void note(const struct notes *notes, char *line)
{
	notes->fn(line, notes->arg);
	free(line);
}

/* Returns the nodes as a noderange; the caller frees it. */
static char *range_of(const struct standalone *s, const struct bitset *nodes)
{
	CLEANUP(freep) const char **names = xcalloc(bitset_count(nodes) + 1, sizeof(*names));
	size_t n = 0;

	for (uint32_t i = 0; bitset_next(nodes, i, &i); i++)
		names[n++] = db_node_name(s->db, i);
	return noderange_fold(names, n);
}

static void note_managers(struct standalone *s, const struct notes *notes)
{
	CLEANUP(bitset_done) struct bitset left = {0};
	const char *self = s->config.self;
	const struct bitset *nodes = db_nodes(s->db);
	size_t of_others = 0;

	for (uint32_t i = 0; bitset_next(nodes, i, &i); i++) {
		if (successor_of(s, i))
			bitset_add(&left, i);
		else if (!db_managed_is(s->db, i, self) && !db_managed_is(s->db, i, ""))
			of_others++;
	}
	if (bitset_count(&left) > 0) {
		CLEANUP(freep) char *range = range_of(s, &left);

		note(notes, xasprintf("This confluent leaves %s to the other candidates. When the "
				      "collective has stopped, take them back: nodeattrib "
				      "'%s' " DB_MANAGER "=%s",
				    range, range, self));
	}
	if (of_others > 0)
		note(notes,
			xasprintf("This confluent does not drive the nodes of other members. If "
				  "it is to be the only server: nodeattrib everything " DB_MANAGER
				  "=%s",
				self));
}

static void note_command(const char *command, void *arg)
{
	note(arg, xasprintf(COMEBACK_COMMAND_INTRO "%s", command));
}

static void note_deployments(const struct standalone *s, struct notes *notes)
{
	CLEANUP(comeback_held_done) struct comeback_held held = {0};
	CLEANUP(bitset_done) struct bitset waiting = {0};
	CLEANUP(freep) char *range = NULL;
	const struct bitset *nodes = db_nodes(s->db);

	for (uint32_t i = 0; bitset_next(nodes, i, &i); i++) {
		const struct preview node = {.db = s->db, .name = db_node_name(s->db, i)};
		CLEANUP(freep) char *profile = harmful_value(s, &node, DEPLOYMENT_PENDING);
		CLEANUP(freep) char *armed = harmful_value(s, &node, APIKEY_ARMED);
		CLEANUP(freep) char *token = harmful_value(s, &node, APIKEY_TOKEN);
		CLEANUP(freep) char *lock = NULL;

		if (!profile && !armed && !token)
			continue;
		bitset_add(&waiting, i);
		/* nodeattrib refuses the whole line if one of its nodes is locked. */
		lock = preview_text(&node, DEPLOYMENT_LOCK, NULL);
		if (!text_eq(lock, "locked"))
			comeback_hold(&held, node.name, profile ? profile : "", armed ? armed : "");
	}
	if (bitset_count(&waiting) == 0)
		return;
	range = range_of(s, &waiting);
	note(notes,
		xasprintf("Not armed in this confluent, because %s: %s",
			s->config.stale
				? "they may have installed since this member's cache was current"
				: "the other members can still install them",
			range));
	comeback_each_command(&held, note_command, notes);
}

void standalone_each_note(struct standalone *s, void (*fn)(const char *line, void *arg), void *arg)
{
	struct notes notes = {fn, arg};

	note_managers(s, &notes);
	if (may_be_outdated(s))
		note_deployments(s, &notes);
}
