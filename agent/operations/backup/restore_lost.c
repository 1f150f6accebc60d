#include "config.h"
#include "backup/restore_lost.h"

#include <string.h>

#include "backup/dump_entry.h"
#include "backup/restore_entry.h"
#include "backup/restore_keys.h"
#include "backup/restore_summary.h"
#include "backup/snapshot_contents.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/text.h"
#include "command/env.h"
#include "copy/other_keys.h"
#include "copy/replica.h"
#include "member/member.h"
#include "model/db.h"
#include "model/keys.h"
#include "noderange/noderange_list.h"
#include "plan/backup.h"
#include "plan/comeback.h"
#include "plan/lost_change.h"
#include "record/change_filter.h"
#include "record/history.h"
#include "trust/seal.h"

#define INDEX	      "id.index"
#define SINCE	      " since etcd was replaced"
#define PERHAPS	      "perhaps "
#define LOST_DELETION "its deletion (use --replace with this file)"

struct object {
	char *name;
	bool node;
};

struct restore_lost {
	const struct command_env *env;
	const struct snapshot_contents *cache;
	struct restore_reader *reader;
	struct lost_fork fork;
	struct history_entry **later; /* commands since the fork that are not read yet; held */
	size_t n_later;
	struct noderange_list touched; /* their objects, as keys */
	/* What they may have removed from objects that were cut from their lists: keys without the name, as "nodes/groups". */
	struct noderange_list doubted;
	struct noderange_list numbers; /* the id.index of the database's nodes */
	uint32_t *numbered;	       /* the node of each of these */
	struct object *objects;	       /* NULL: not listed yet */
	size_t n, at;
};

static void set_add(struct noderange_list *set, const char *name)
{
	uint32_t number;

	(void)noderange_list_add(set, name, strlen(name), &number);
}

static bool set_has(struct noderange_list *set, const char *name)
{
	uint32_t number;

	return noderange_list_find(set, name, strlen(name), &number);
}

static const struct replica *lost_replica(const struct restore_lost *l)
{
	return member_replica(l->env->parts->member);
}

/* The attribute with which a node or group exists. */
static const char *existence(bool node)
{
	return node ? "groups" : "noderange";
}

static char *object_key(bool node, const char *name, const char *attribute)
{
	return xasprintf("%s%s/%s", node ? KEY_NODES : KEY_GROUPS, name, attribute);
}

/* ---- later commands ---- */

static void lost_doubt(struct restore_lost *l, const char *folder, const char *attribute)
{
	CLEANUP(freep) char *key = xasprintf("%s%s", folder, attribute);

	set_add(&l->doubted, key);
}

static bool lost_doubts(struct restore_lost *l, const char *folder, const char *attribute)
{
	CLEANUP(freep) char *key = xasprintf("%s%s", folder, attribute);

	return set_has(&l->doubted, key);
}

/* True: the key is missing, and only a list that was cut suggests that a command has removed it. */
static bool lost_is_doubtful(struct restore_lost *l, const struct object *o, const char *attribute)
{
	CLEANUP(freep) char *key = object_key(o->node, o->name, attribute);
	const char *folder = o->node ? KEY_NODES : KEY_GROUPS;
	int64_t revision;

	if (set_has(&l->touched, key) || db_raw(l->reader->db, key, &revision))
		return false;
	return lost_doubts(l, folder, attribute) ||
	       (!text_eq(attribute, existence(o->node)) &&
		       lost_doubts(l, folder, CHANGE_LIST_REST));
}

/* The transactions that remove nodes write an entry for that, too. */
static bool lost_takes_nodes(const struct restore_lost *l, const struct history_entry *command)
{
	const struct history_entry *entry;

	list_foreach (entry, history_list(l->env->parts->history), link) {
		if (entry->kind == HISTORY_REMOVED && command->created <= entry->revision &&
			entry->revision <= command->revision)
			return true;
	}
	return command->lists[HISTORY_NEW_NODES] != NULL;
}

struct reading {
	struct restore_lost *lost;
	const struct history_entry *entry;
	const char *folder;
	const char *object;
};

/* Only keys that the cache has and the database lacks are ever looked up. */
static void reading_on_key(
	const char *key, size_t len UNUSED, int64_t mod, bool usable UNUSED, void *arg)
{
	const struct reading *r = arg;

	if (db_raw(r->lost->cache->db, key, &mod) && !db_raw(r->lost->reader->db, key, &mod))
		set_add(&r->lost->touched, key);
}

/* If the list was cut, the command may have cleared any attribute. */
static bool reading_on_attribute(const char *attribute, void *arg)
{
	const struct reading *r = arg;
	const bool any = text_eq(attribute, CHANGE_LIST_REST);
	CLEANUP(freep) char *key = xasprintf("%s%s/%s", r->folder, r->object, any ? "" : attribute);

	if (any)
		db_each_key(r->lost->cache->db, key, reading_on_key, arg);
	else
		reading_on_key(key, strlen(key), 0, true, arg);
	return false;
}

/* A node's groups are never cleared: the key goes only with the node. */
static bool reading_on_doubt(const char *attribute, void *arg)
{
	const struct reading *r = arg;

	if (!text_eq(attribute, existence(true)))
		lost_doubt(r->lost, r->folder, attribute);
	return false;
}

static bool reading_on_object(const char *name, void *arg)
{
	struct reading *r = arg;
	const char *attributes = r->entry->lists[HISTORY_ATTRIBUTES];
	const bool node = text_eq(r->folder, KEY_NODES);

	if (text_eq(name, CHANGE_LIST_REST)) {
		if (!node || lost_takes_nodes(r->lost, r->entry))
			lost_doubt(r->lost, r->folder, existence(node));
		return change_list_any(attributes, reading_on_doubt, r);
	}
	r->object = name;
	reading_on_attribute(existence(node), r);
	return change_list_any(attributes, reading_on_attribute, r);
}

static bool reading_on_account(const char *name, void *arg)
{
	const struct reading *r = arg;
	CLEANUP(freep) char *key = xasprintf("%s%s", r->folder, name);

	set_add(text_eq(name, CHANGE_LIST_REST) ? &r->lost->doubted : &r->lost->touched, key);
	return false;
}

static void lost_read_entry(struct restore_lost *l, const struct history_entry *entry)
{
	static const struct {
		enum history_list list;
		const char *folder;
		change_name_fn *fn;
	} lists[] = {
		{HISTORY_NODES, KEY_NODES, reading_on_object},
		{HISTORY_GROUPS, KEY_GROUPS, reading_on_object},
		{HISTORY_USERS, KEY_USERS, reading_on_account},
		{HISTORY_USERGROUPS, KEY_USERGROUPS, reading_on_account},
	};
	struct reading r = {.lost = l, .entry = entry};

	for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
		r.folder = lists[i].folder;
		change_list_any(entry->lists[lists[i].list], lists[i].fn, &r);
	}
}

/* ---- keys ---- */

/* A secret that a former restore has brought back was encrypted anew. */
static bool lost_is_same(
	const struct restore_lost *l, const char *key, const char *cached, const char *present)
{
	CLEANUP(secret_freep) char *a = NULL;
	CLEANUP(secret_freep) char *b = NULL;
	size_t a_len, b_len;

	return cached && present &&
	       restore_keys_open(l->reader->keys, key, cached, &a, &a_len, NULL) == 0 &&
	       restore_keys_open(l->reader->keys, key, present, &b, &b_len, NULL) == 0 &&
	       a_len == b_len && mem_equal_const(a, b, a_len);
}

/* cached, present: the attribute in the two entries; NULL: it is not there. */
static enum lost_verdict lost_decide(struct restore_lost *l, const struct object *o,
	const char *attribute, const json *cached, const json *present)
{
	CLEANUP(freep) char *key = object_key(o->node, o->name, attribute);
	struct lost_key facts = {
		.touched = set_has(&l->touched, key) || lost_is_doubtful(l, o, attribute)};

	db_raw(l->cache->db, key, &facts.cached);
	if (!db_raw(l->cache->created, key, &facts.created))
		facts.created = facts.cached;
	db_raw(l->reader->db, key, &facts.present);
	facts.same = cached && present &&
		     (json_equal(cached, present) ||
			     (facts.cached > l->fork.shared &&
				     lost_is_same(l, key, json_text(json_get(cached, "cryptvalue")),
					     json_text(json_get(present, "cryptvalue")))));
	return lost_change_decide(&l->fork, &facts);
}

/* ---- nodes and groups ---- */

static json *entry_of(const struct db *db, const struct object *o)
{
	uint32_t number;
	size_t bytes;

	if (o->node)
		return db_node_find(db, o->name, &number)
			       ? dump_entry_node(db, number, false, &bytes)
			       : NULL;
	return db_group_find(db, o->name, &number) ? dump_entry_group(db, number, false, &bytes)
						   : NULL;
}

static void lost_report(const struct restore_lost *l, const struct object *o, const char *what)
{
	restore_summary_add(l->reader->kept, o->node ? "node" : "group", o->name, what);
}

/* The recovery has carried the deployment state over (copy/recovery.h), and a node keeps its number. */
static void lost_merge_attribute(struct restore_lost *l, const struct object *o,
	const char *attribute, const json *cached, json *entry)
{
	const json *value = json_get(cached, attribute);
	enum lost_verdict verdict;

	if (comeback_is_state(attribute) || text_eq(attribute, INDEX))
		return;
	verdict = lost_decide(l, o, attribute, value, json_get(entry, attribute));
	if (verdict == LOST_YIELDS && !text_eq(attribute, DB_MANAGER)) {
		CLEANUP(freep)
		char *what = xasprintf("%s (%schanged" SINCE ")", attribute,
			lost_is_doubtful(l, o, attribute) ? PERHAPS : "");

		lost_report(l, o, what);
	}
	if (verdict != LOST_RETURNS)
		return;
	json_remove(entry, attribute);
	if (value)
		json_set(entry, attribute, json_clone(value));
}

static json *lost_merge(
	struct restore_lost *l, const struct object *o, const json *cached, const json *present)
{
	json *entry = json_clone(present);
	const json *it;

	/* A group has either a noderange or attributes. */
	if (!o->node && !json_get(cached, "noderange") != !json_get(present, "noderange")) {
		const enum lost_verdict verdict = lost_decide(l, o, "noderange", cached, present);

		if (verdict == LOST_YIELDS)
			lost_report(l, o, "noderange (changed" SINCE ")");
		if (verdict != LOST_RETURNS)
			return entry;
		json_free(entry);
		return json_clone(cached);
	}
	json_foreach (it, cached)
		lost_merge_attribute(l, o, json_name(it), cached, entry);
	json_foreach (it, present) {
		if (!json_get(cached, json_name(it)))
			lost_merge_attribute(l, o, json_name(it), cached, entry);
	}
	return entry;
}

static void note_newest(
	const char *key UNUSED, size_t len UNUSED, int64_t mod, bool usable UNUSED, void *arg)
{
	int64_t *newest = arg;

	*newest = MAX(*newest, mod);
}

static int64_t object_revision(const struct db *db, const struct object *o)
{
	CLEANUP(freep) char *prefix = object_key(o->node, o->name, "");
	int64_t newest = 0;

	db_each_key(db, prefix, note_newest, &newest);
	return newest;
}

/* For an object that only the database has. True: --replace may repeat its deletion. A failover is no use of a node. */
static bool lost_was_deleted(struct restore_lost *l, const struct object *o, const json *present)
{
	const struct db *db = l->reader->db;
	struct db_value groups;
	uint32_t group, node;
	const json *it;

	if (lost_decide(l, o, existence(o->node), NULL, present) != LOST_RETURNS)
		return false;
	json_foreach (it, present) {
		if (!text_eq(json_name(it), DB_MANAGER) &&
			lost_decide(l, o, json_name(it), NULL, it) != LOST_RETURNS)
			return false;
	}
	if (o->node || !db_group_find(db, o->name, &group))
		return true;
	bitset_foreach (node, db_group_members(db, group)) {
		if (db_node_own(db, node, "groups", &groups) &&
			groups.mod_revision > l->fork.settled)
			return false;
	}
	return true;
}

/* For a node of the database whose number another name has in the cache. True: it was renamed in the lost changes, and stays. */
static bool lost_keeps_former_name(struct restore_lost *l, uint32_t node)
{
	const struct db *db = l->reader->db;
	CLEANUP(freep) char *name = xstrdup(db_node_name(db, node));
	const struct object o = {name, true};
	CLEANUP(json_freep) json *present = entry_of(db, &o);
	struct db_value index;
	uint32_t other;

	return db_node_own(db, node, INDEX, &index) && index.mod_revision <= l->fork.settled &&
	       !db_node_find(l->cache->db, name, &other) &&
	       !(l->reader->replaces && lost_was_deleted(l, &o, present));
}

/* For an object that only the cache has. Returns NULL if it was removed since, or would be a second node for one machine. */
static json *lost_revive(struct restore_lost *l, const struct object *o, const json *cached)
{
	struct db_value index;
	uint32_t node, number;
	json *entry;

	if (lost_decide(l, o, existence(o->node), cached, NULL) != LOST_RETURNS) {
		CLEANUP(freep)
		char *what = xasprintf("all (%sremoved" SINCE ")",
			lost_is_doubtful(l, o, existence(o->node)) ? PERHAPS : "");

		if (object_revision(l->cache->db, o) > l->fork.shared)
			lost_report(l, o, what);
		return NULL;
	}
	if (!o->node || !db_node_find(l->cache->db, o->name, &node) ||
		!db_node_own(l->cache->db, node, INDEX, &index) ||
		!noderange_list_find(&l->numbers, index.text, strlen(index.text), &number))
		return json_clone(cached);
	if (lost_keeps_former_name(l, l->numbered[number])) {
		CLEANUP(freep)
		char *what = xasprintf("its name (it is %s now)",
			db_node_name(l->reader->db, l->numbered[number]));

		lost_report(l, o, what);
		return NULL;
	}
	entry = json_clone(cached);
	json_remove(entry, INDEX);
	return entry;
}

static void lost_feed_object(struct restore_lost *l, const struct object *o)
{
	CLEANUP(json_freep) json *cached = entry_of(l->cache->db, o);
	CLEANUP(json_freep) json *present = entry_of(l->reader->db, o);
	CLEANUP(json_freep) json *entry = NULL;

	if (cached && present)
		entry = lost_merge(l, o, cached, present);
	else if (cached)
		entry = lost_revive(l, o, cached);
	else if (present && !lost_was_deleted(l, o, present))
		entry = l->reader->replaces ? json_clone(present) : NULL;
	else if (present && !l->reader->replaces)
		lost_report(l, o, LOST_DELETION);
	if (!entry)
		return;
	restore_entry_read(l->reader, o->node, o->name, entry, false);
	backup_pin(l->reader->backup, l->reader->db, !json_equal(entry, present));
}

static void lost_add_object(struct restore_lost *l, bool node, const char *name)
{
	l->objects[l->n++] = (struct object){xstrdup(name), node};
}

static int object_compare(const void *a, const void *b)
{
	const struct object *x = a, *y = b;

	return x->node != y->node ? x->node - y->node : strcmp(x->name, y->name);
}

/* Lists the objects that only the database has, too: --replace deletes what it is not given, and --merge names lost deletions. */
static void lost_list_objects(struct restore_lost *l)
{
	const struct db *db = l->reader->db, *cache = l->cache->db;
	CLEANUP(freep) uint32_t *groups = NULL;
	const size_t n_groups = db_groups_sorted(db, &groups);
	struct db_value index;
	uint32_t node, number;

	l->objects = xcalloc(l->cache->n + n_groups + db_node_count(db) + 1, sizeof(*l->objects));
	l->numbered = xcalloc(db_node_count(db) + 1, sizeof(*l->numbered));
	for (size_t i = 0; i < l->cache->n; i++)
		lost_add_object(l, i >= l->cache->n_groups, l->cache->objects[i].name);
	for (size_t i = 0; i < n_groups; i++) {
		if (!db_group_find(cache, db_group_name(db, groups[i]), &number))
			lost_add_object(l, false, db_group_name(db, groups[i]));
	}
	bitset_foreach (node, db_nodes(db)) {
		if (db_node_own(db, node, INDEX, &index) &&
			noderange_list_add(&l->numbers, index.text, strlen(index.text), &number) >=
				0)
			l->numbered[number] = node;
		if (!db_node_find(cache, db_node_name(db, node), &number))
			lost_add_object(l, true, db_node_name(db, node));
	}
	if (l->n > l->cache->n)
		qsort(l->objects, l->n, sizeof(*l->objects), object_compare);
}

bool restore_lost_feed(struct restore_lost *l)
{
	if (l->n_later) {
		lost_read_entry(l, l->later[--l->n_later]);
		history_release(l->later[l->n_later]);
	} else if (!l->objects) {
		lost_list_objects(l);
	} else if (l->at < l->n) {
		lost_feed_object(l, &l->objects[l->at++]);
	} else {
		return false;
	}
	return true;
}

/* ---- accounts ---- */

struct choosing {
	struct restore_lost *lost;
	void (*fn)(const struct store_kv *kv, void *arg);
	void *arg;
};

/* The UUID is no account. */
static void lost_report_account(const struct restore_lost *l, const char *key, const char *what)
{
	if (!l->reader->only_nodes && strchr(key, '/'))
		restore_summary_add(l->reader->kept,
			text_starts(key, KEY_USERS) ? "user" : "usergroup", strchr(key, '/') + 1,
			what);
}

static void lost_choose_account(const struct choosing *c, const char *key,
	const struct store_kv *cached, const struct store_kv *present)
{
	struct restore_lost *l = c->lost;
	const bool named = set_has(&l->touched, key);
	const bool doubtful =
		!named && !text_eq(key, KEY_UUID) &&
		lost_doubts(l, text_starts(key, KEY_USERS) ? KEY_USERS : KEY_USERGROUPS,
			CHANGE_LIST_REST);
	struct lost_key facts = {.touched = named || doubtful};
	const struct store_kv *chosen;
	enum lost_verdict verdict;

	if (cached) {
		facts.cached = cached->mod_revision;
		facts.created = cached->create_revision;
	}
	if (present)
		facts.present = present->mod_revision;
	facts.same = cached && present && lost_is_same(l, key, cached->value, present->value);
	verdict = lost_change_decide(&l->fork, &facts);
	if (verdict == LOST_YIELDS && present)
		lost_report_account(l, key, "all (changed" SINCE ")");
	else if (verdict == LOST_YIELDS)
		lost_report_account(l, key,
			doubtful ? "all (" PERHAPS "removed" SINCE ")" : "all (removed" SINCE ")");
	else if (verdict == LOST_RETURNS && !cached && !l->reader->replaces)
		lost_report_account(l, key, LOST_DELETION);
	chosen = verdict == LOST_RETURNS ? cached : present;
	if (chosen)
		c->fn(chosen, c->arg);
}

static void lost_on_cached_account(const struct store_kv *kv, void *arg)
{
	const struct choosing *c = arg;

	lost_choose_account(c, kv->key, kv, replica_get(lost_replica(c->lost), kv->key));
}

static void lost_on_present_account(const struct store_kv *kv, void *arg)
{
	const struct choosing *c = arg;

	if (!other_keys_get(c->lost->cache->accounts, kv->key, kv->key_len))
		lost_choose_account(c, kv->key, NULL, kv);
}

void restore_lost_accounts(
	struct restore_lost *l, void (*fn)(const struct store_kv *kv, void *arg), void *arg)
{
	struct choosing c = {l, fn, arg};

	other_keys_each(l->cache->accounts, "", lost_on_cached_account, &c);
	replica_each_below(lost_replica(l), KEY_USERGROUPS, lost_on_present_account, &c);
	replica_each_below(lost_replica(l), KEY_USERS, lost_on_present_account, &c);
}

/* ---- life ---- */

static void lost_on_fork_key(const struct store_kv *kv, void *facts)
{
	fork_facts_add(facts, kv);
}

/* False: no record says where the cache's history and the database's have parted. */
static bool lost_find_fork(struct restore_lost *l)
{
	const struct fork_facts *cache = &l->cache->fork;
	struct fork_facts present = {.fork_mod = 0};
	struct fork_record fork;

	replica_each_below(lost_replica(l), KEY_ETCD, lost_on_fork_key, &present);
	if (!fork_find(&fork, &present, cache, l->cache->mark.cluster_id) ||
		fork.source.generation > cache->place.generation)
		return false;
	if (fork.source.generation == cache->place.generation)
		l->fork.shared = fork.source.revision;
	l->fork.settled = fork.settled;
	l->fork.is_newer = fork_place_compare(cache->place, fork.source) > 0;
	return true;
}

struct restore_lost *restore_lost_new(const struct command_env *env,
	const struct snapshot_contents *cache, struct restore_reader *reader)
{
	struct restore_lost *l = xcalloc(1, sizeof(*l));
	struct history_entry *entry;
	bool found;

	l->env = env;
	l->cache = cache;
	l->reader = reader;
	/* The accounts that it gives are all that there are to be. */
	reader->exact = true;
	found = lost_find_fork(l);
	if (!found)
		backup_note(reader->backup,
			"etcd has no record of when it went back behind this cache, so only what "
			"the database lacks is restored");
	/* After an undo of this restore, it may be repeated. */
	list_foreach (entry, history_list(env->parts->history), link) {
		if (entry->kind != HISTORY_CHANGED || entry->undoes ||
			(found ? entry->revision <= l->fork.settled : entry->at < cache->mark.wall))
			continue;
		history_hold(entry);
		l->later = xgrow(l->later, l->n_later, sizeof(*l->later));
		l->later[l->n_later++] = entry;
	}
	return l;
}

void restore_lost_free(struct restore_lost *l)
{
	if (!l)
		return;
	while (l->n_later)
		history_release(l->later[--l->n_later]);
	for (size_t i = 0; i < l->n; i++)
		free(l->objects[i].name);
	noderange_list_done(&l->touched);
	noderange_list_done(&l->doubted);
	noderange_list_done(&l->numbers);
	free(l->numbered);
	free(l->objects);
	free(l->later);
	free(l);
}
