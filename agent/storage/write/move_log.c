#include "config.h"
#include "write/move_log.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/db.h"
#include "model/keys.h"
#include "model/preview.h"
#include "noderange/noderange_list.h"
#include "plan/plan.h"
#include "plan/plan_objects.h"
#include "record/history.h"
#include "write/writer.h"

/* Bytes of noderanges: an entry with that many is not continued, because each transaction writes all of it again. */
#define ENTRY_FULL ((size_t)2 << 10)
/* The same for what one transaction adds. Only the change of a large group with irregular names needs more, and is cut. */
#define ADDED_MAX ((size_t)16 << 10)
/* What plan_fold() needs for the longest names. */
#define FOLDED_MIN ((size_t)520)

/* The nodes that go from one manager to another; "": none. */
struct pair {
	char from[NAME_MAX_LEN + 1], to[NAME_MAX_LEN + 1];
	struct noderange_list nodes;
};

struct tally {
	struct pair *pairs;
	size_t n;
};

struct move_log {
	struct history_entry *model; /* of all entries: it lacks their keys and moves */
	const struct plan_unit *unit;
	struct noderange_list nodes; /* that the unit may concern */
	size_t examined;
	struct tally of_unit, of_transaction;
	/* The managers that earlier units give to groups, and that the cache may still lack. NULL: it is cleared. */
	struct noderange_list group_keys;
	char **group_managers;
	struct history_entry *sent[WRITER_SLOTS], *applied[WRITER_SLOTS]; /* NULL: none */
};

/* ---- tallies ---- */

static void tally_done(struct tally *tally)
{
	while (tally->n > 0)
		noderange_list_done(&tally->pairs[--tally->n].nodes);
	free(TAKE(tally->pairs));
}

/* A pair that no entry has room for is left out. */
static void tally_add(struct tally *tally, const char *from, const char *to, const char *node)
{
	struct pair wanted = {};
	size_t i = 0;

	snprintf(wanted.from, sizeof(wanted.from), "%s", from);
	snprintf(wanted.to, sizeof(wanted.to), "%s", to);
	while (i < tally->n && !(text_eq(tally->pairs[i].from, wanted.from) &&
				       text_eq(tally->pairs[i].to, wanted.to)))
		i++;
	if (i == HISTORY_FROM_TO_MAX)
		return;
	if (i == tally->n) {
		tally->pairs = xgrow(tally->pairs, tally->n, sizeof(*tally->pairs));
		tally->pairs[tally->n++] = wanted;
	}
	(void)noderange_list_append(&tally->pairs[i].nodes, node, strlen(node));
}

/* ---- what a unit changes ---- */

static char *key_of(bool node, const char *object, const char *attribute)
{
	return xasprintf("%s%s/%s", node ? KEY_NODES : KEY_GROUPS, object, attribute);
}

/* Returns the last operation of the unit on this key; NULL: there is none. */
static const struct plan_op *unit_find(const struct plan_unit *unit, const char *key)
{
	for (size_t i = unit->n_ops; i-- > 0;) {
		const struct plan_op *op = &unit->ops[i];

		if (op->kind == PLAN_DELETE_PREFIX ? text_starts(key, op->key)
						   : text_eq(key, op->key))
			return op;
	}
	return NULL;
}

/* A unit that is tried again finds its own key among the earlier ones, although that was not applied. */
static bool log_before_unit(
	bool node, const char *object, const char *attribute, const char **ret, void *arg)
{
	struct move_log *log = arg;
	CLEANUP(freep) char *key = key_of(node, object, attribute);
	uint32_t number;

	if (!noderange_list_find(&log->group_keys, key, strlen(key), &number) ||
		unit_find(log->unit, key))
		return false;
	*ret = log->group_managers[number];
	return true;
}

static bool log_after_unit(
	bool node, const char *object, const char *attribute, const char **ret, void *arg)
{
	const struct move_log *log = arg;
	CLEANUP(freep) char *key = key_of(node, object, attribute);
	const struct plan_op *op = unit_find(log->unit, key);

	if (!op)
		return log_before_unit(node, object, attribute, ret, arg);
	*ret = op->kind == PLAN_PUT ? op->value : NULL;
	return true;
}

static void log_note_group_manager(struct move_log *log, const struct plan_op *op)
{
	const size_t n = log->group_keys.n;
	uint32_t number;

	if (!text_starts(op->key, KEY_GROUPS) || !text_eq(strrchr(op->key, '/') + 1, DB_MANAGER) ||
		noderange_list_add(&log->group_keys, op->key, strlen(op->key), &number) < 0)
		return;
	if (number == n)
		log->group_managers = xgrow(log->group_managers, n, sizeof(*log->group_managers));
	else
		free(log->group_managers[number]);
	log->group_managers[number] = op->kind == PLAN_PUT ? xstrndup(op->value, op->len) : NULL;
}

/* Returns the manager without the blanks that the database ignores, for secret_free(). */
static char *manager_of(const struct preview *preview)
{
	CLEANUP(secret_freep) char *text = preview_text(preview, DB_MANAGER, NULL);
	size_t len = strlen(text);
	const char *trimmed = text_trim(text, &len);

	return xstrndup(trimmed, len);
}

static void log_examine_node(struct move_log *log, const struct db *db, const char *name)
{
	const struct preview before = {.db = db, .name = name, .edit = log_before_unit, .arg = log};
	struct preview after = {.db = db, .name = name, .edit = log_after_unit, .arg = log};
	CLEANUP(freep) const char **names = NULL;
	CLEANUP(freep) char *list = NULL;
	CLEANUP(secret_freep) char *from = NULL;
	CLEANUP(secret_freep) char *to = NULL;
	const char *groups = NULL;
	uint32_t node;
	const bool exists = db_node_find(db, name, &node);

	/* A node exists as long as this key does. */
	after.regroups = log_after_unit(true, name, "groups", &groups, log);
	if (after.regroups ? !groups : !exists)
		return;
	list = xstrdup(groups ? groups : "");
	for (char *rest = list, *group; (group = text_take_word(&rest, ","));) {
		names = xgrow(names, after.n_groups, sizeof(*names));
		names[after.n_groups++] = group;
	}
	after.groups = names;
	from = exists ? manager_of(&before) : xstrdup("");
	to = manager_of(&after);
	if (!text_eq(from, to))
		tally_add(&log->of_unit, from, to, name);
}

static void log_add_node(struct move_log *log, const char *name)
{
	uint32_t number;

	(void)noderange_list_add(&log->nodes, name, strlen(name), &number);
}

/* object: "nodes/n1" or "groups/rack1". */
static void log_add_object(struct move_log *log, const struct db *db, const char *object)
{
	const char *name = strchr(object, '/') + 1;
	const struct bitset *members;
	uint32_t group, node;

	if (text_starts(object, KEY_NODES)) {
		log_add_node(log, name);
		return;
	}
	if (text_eq(name, DB_EVERYTHING))
		members = db_nodes(db);
	else if (db_group_find(db, name, &group))
		members = db_group_members(db, group);
	else
		return;
	bitset_foreach (node, members)
		log_add_node(log, db_node_name(db, node));
}

static void log_forget_unit(struct move_log *log)
{
	tally_done(&log->of_unit);
	noderange_list_done(&log->nodes);
	log->nodes = (struct noderange_list){};
	log->examined = 0;
}

void move_log_begin(struct move_log *log, const struct db *db, const struct plan_unit *unit)
{
	/* "" stands for all attributes, in the deletion of a prefix. */
	static const char *const decisive[] = {"", "groups", DB_MANAGER, NULL};
	const bool any_decides = db_has_expression(db, DB_MANAGER);
	CLEANUP(freep) char *last = NULL;

	log_forget_unit(log);
	log->unit = unit;
	for (const struct plan_op *op = unit->ops; op < unit->ops + unit->n_ops; op++) {
		const char *slash = db_is_ours(op->key, strlen(op->key))
					    ? strchr(strchr(op->key, '/') + 1, '/')
					    : NULL;
		CLEANUP(freep) char *object = NULL;

		if (!slash || (!any_decides && !text_is_among(slash + 1, decisive)))
			continue;
		object = xstrndup(op->key, (size_t)(slash - op->key));
		if (!text_eq(object, last))
			log_add_object(log, db, object);
		free(last);
		last = TAKE(object);
	}
}

bool move_log_examine(struct move_log *log, const struct db *db, size_t *budget)
{
	for (; *budget > 0 && log->examined < log->nodes.n; --*budget)
		log_examine_node(log, db, noderange_list_name(&log->nodes, log->examined++));
	return log->examined < log->nodes.n;
}

bool move_log_has_moves(const struct move_log *log)
{
	return log->of_unit.n || log->of_transaction.n;
}

void move_log_take(struct move_log *log)
{
	for (size_t i = 0; i < log->unit->n_ops; i++)
		log_note_group_manager(log, &log->unit->ops[i]);
	for (size_t i = 0; i < log->of_unit.n; i++) {
		const struct pair *pair = &log->of_unit.pairs[i];

		for (size_t k = 0; k < pair->nodes.n; k++)
			tally_add(&log->of_transaction, pair->from, pair->to,
				noderange_list_name(&pair->nodes, k));
	}
	log_forget_unit(log);
}

/* ---- entries ---- */

/* entry may be NULL. */
static void entry_drop(struct history_entry *entry)
{
	if (entry)
		history_release(entry);
}

static bool entry_has_room(const struct history_entry *entry, size_t pairs)
{
	size_t bytes = 0;

	for (size_t i = 0; i < entry->n_counts; i++)
		bytes += strlen(entry->counts[i].noderange);
	return bytes < ENTRY_FULL && entry->n_counts + pairs <= HISTORY_FROM_TO_MAX;
}

static void entry_add(struct history_entry *entry, const struct history_count *added)
{
	for (size_t i = 0; i < entry->n_counts; i++) {
		struct history_count *count = &entry->counts[i];

		if (text_eq(count->from, added->from) && text_eq(count->to, added->to)) {
			CLEANUP(freep) char *former = count->noderange;

			count->noderange = xasprintf("%s,%s", former, added->noderange);
			count->nodes += added->nodes;
			return;
		}
	}
	entry->counts = xgrow(entry->counts, entry->n_counts, sizeof(*entry->counts));
	entry->counts[entry->n_counts] = *added;
	entry->counts[entry->n_counts++].noderange = xstrdup(added->noderange);
}

static void entry_add_pair(struct history_entry *entry, const struct pair *pair, size_t max)
{
	CLEANUP(freep) const char **names = xcalloc(pair->nodes.n + 1, sizeof(*names));
	struct history_count count = {.nodes = pair->nodes.n};

	for (size_t i = 0; i < pair->nodes.n; i++)
		names[i] = noderange_list_name(&pair->nodes, i);
	memcpy(count.from, pair->from, sizeof(count.from));
	memcpy(count.to, pair->to, sizeof(count.to));
	count.noderange = plan_fold(names, pair->nodes.n, max);
	entry_add(entry, &count);
	free(count.noderange);
}

/* Returns an entry without moves, and with a key of its own. */
static struct history_entry *entry_new(const struct history_entry *command, const char *member)
{
	const bool moved = command->kind == HISTORY_MOVED;
	struct history_entry *entry = history_entry_new(&(struct history_spec){
		.kind = HISTORY_MOVED, .by = member, .actor = command->actor});

	entry->at = command->at;
	memcpy(entry->origin, command->origin, sizeof(entry->origin));
	memcpy(entry->command, moved ? command->command : command->key, sizeof(entry->command));
	entry->command_kind = moved ? command->command_kind : command->kind;
	/* The lists of a restore are long, and mostly about other nodes. */
	if (entry->command_kind == HISTORY_CHANGED) {
		entry->lists[HISTORY_WHAT] = xstrdup_null(command->lists[HISTORY_WHAT]);
		entry->lists[HISTORY_GROUPS] = xstrdup_null(command->lists[HISTORY_GROUPS]);
	}
	return entry;
}

const struct history_entry *move_log_entry(struct move_log *log, size_t slot)
{
	const struct history_entry *applied = log->applied[slot];
	struct tally *tally = &log->of_transaction;
	struct history_entry *entry;

	entry_drop(TAKE(log->sent[slot]));
	if (!tally->n)
		return NULL;
	entry = entry_new(log->model, log->model->by);
	if (applied && entry_has_room(applied, tally->n)) {
		memcpy(entry->key, applied->key, sizeof(entry->key));
		for (size_t i = 0; i < applied->n_counts; i++)
			entry_add(entry, &applied->counts[i]);
	}
	for (size_t i = 0; i < tally->n; i++)
		entry_add_pair(entry, &tally->pairs[i], MAX(ADDED_MAX / tally->n, FOLDED_MIN));
	tally_done(tally);
	log->sent[slot] = entry;
	return entry;
}

void move_log_applied(struct move_log *log, size_t slot)
{
	if (!log->sent[slot])
		return;
	entry_drop(log->applied[slot]);
	log->applied[slot] = TAKE(log->sent[slot]);
}

/* ---- life ---- */

struct move_log *move_log_new(const struct history_entry *command, const char *member)
{
	struct move_log *log = xcalloc(1, sizeof(*log));

	log->model = entry_new(command, member);
	return log;
}

void move_log_free(struct move_log *log)
{
	if (!log)
		return;
	for (size_t i = 0; i < WRITER_SLOTS; i++) {
		entry_drop(log->sent[i]);
		entry_drop(log->applied[i]);
	}
	log_forget_unit(log);
	tally_done(&log->of_transaction);
	for (size_t i = 0; i < log->group_keys.n; i++)
		free(log->group_managers[i]);
	free(log->group_managers);
	noderange_list_done(&log->group_keys);
	history_release(log->model);
	free(log);
}
