#include "config.h"
#include "plan/standalone.h"

#include <stdlib.h>

#include "base/bitset.h"
#include "base/buf.h"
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

/* Returns the value in effect; the caller frees it. A secret or a broken expression is returned as it is stored. */
static char *value_of(const struct standalone *s, uint32_t node, const char *attribute)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	struct db_value value;

	if (db_node_value(s->db, node, attribute, &value) &&
		db_node_text(s->db, node, &value, &text, NULL) == 0)
		return xstrdup(buf_cstr(&text));
	return xstrdup(value.text);
}

static bool a_group_has(const struct standalone *s, uint32_t node, const char *attribute)
{
	const uint32_t *groups;
	size_t n = db_node_groups(s->db, node, &groups);
	struct db_value value;

	for (size_t i = 0; i < n; i++) {
		if (db_group_own(s->db, groups[i], attribute, &value))
			return true;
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
static char *harmful_value(const struct standalone *s, uint32_t node, const char *attribute)
{
	CLEANUP(freep) char *value = value_of(s, node, attribute);
	CLEANUP(freep) char *profile = NULL;
	struct comeback comeback = {.way = COMEBACK_ALONE};

	if (!*value)
		return NULL;
	profile = value_of(s, node, DEPLOYMENT_PENDING);
	comeback.diskless = *profile && s->config.is_diskless(profile, s->config.arg);
	return comeback_objection(&comeback, attribute, "", value) ? TAKE(value) : NULL;
}

size_t standalone_node(
	struct standalone *s, uint32_t node, struct standalone_change ret[STANDALONE_CHANGES_MAX])
{
	const char *successor = successor_of(s, node);
	size_t n = 0;

	if (successor)
		ret[n++] = (struct standalone_change){DB_MANAGER, successor};
	for (size_t i = 0; i < COMEBACK_DECISIVE && may_be_outdated(s); i++) {
		const char *attribute = comeback_decisive[i];
		CLEANUP(freep) char *held = harmful_value(s, node, attribute);

		if (held)
			ret[n++] = (struct standalone_change){
				attribute, a_group_has(s, node, attribute) ? "" : NULL};
	}
	return n;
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
		CLEANUP(freep) char *profile = harmful_value(s, i, DEPLOYMENT_PENDING);
		CLEANUP(freep) char *armed = harmful_value(s, i, APIKEY_ARMED);
		CLEANUP(freep) char *token = harmful_value(s, i, APIKEY_TOKEN);
		CLEANUP(freep) char *lock = NULL;

		if (!profile && !armed && !token)
			continue;
		bitset_add(&waiting, i);
		/* nodeattrib refuses the whole line if one of its nodes is locked. */
		lock = value_of(s, i, DEPLOYMENT_LOCK);
		if (!text_eq(lock, "locked"))
			comeback_hold(&held, db_node_name(s->db, i), profile ? profile : "",
				armed ? armed : "");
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
