#include "config.h"
#include "follow/view.h"

#include <string.h>

#include "accounts/accounts.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "bridge/message.h"
#include "bridge/status.h"
#include "bridge/mirror.h"
#include "follow/verdict.h"
#include "expression/former_name.h"
#include "hardware/supply.h"
#include "io/clock.h"
#include "model/db_catalog.h"
#include "trust/hashed.h"

#define NODES_AT_ONCE 16
/* It has to fit into a frame after it was quoted once more. */
#define ENTRY_MAX (FRAME_BODY_MAX / 4)

/* What was sent last, by the node's number. */
struct view_node {
	char *name; /* NULL: nothing */
	uint64_t sum;
	int64_t revision;
	int64_t ticket; /* that covers it; 0: none does */
	enum verdict verdict;
};

struct view_group {
	char *name; /* NULL: nothing */
	uint64_t sum;
};

struct view {
	void (*send)(json *message, void *arg);
	void *arg;
	struct hash_key key;
	struct view_node *nodes;
	size_t n_nodes;
	struct view_group *groups; /* likewise by number */
	size_t n_groups;
	struct bitset pending;	    /* nodes that are not sent */
	struct bitset urgent, pass; /* parts of them */
	struct bitset failed;
	struct bitset doubted; /* pending nodes of which at most the verdict has changed */
	struct verdicts *verdicts;
	uint32_t next_urgent; /* where the search in `urgent` goes on */
	json *needs;	      /* of the next ticket; NULL: none is due */
	int64_t ticket;
	struct err trouble;
	uint64_t sums[MIRROR_AREAS]; /* of the areas that are sent whole */
	uint64_t accounts;	     /* their version */
	struct db_cursor cursor;
	bool listing, alone, dropped;
	bool hurries;			    /* the node that is being sent is urgent */
	struct deployment deployment;	    /* of that node */
	bool unconfirmed;		    /* something was sent since the last `complete` */
	int64_t updated, complete, changed; /* revisions */
	int64_t passing;		    /* the revision of the present pass; 0: there is none */
};

static void view_put(
	struct view *v, const char *op, enum mirror_area area, const char *name, const char *entry)
{
	json *message = message_new(op);

	json_set_str(message, "area", mirror_areas[area]);
	if (name) {
		json_set_str(message, "name", name);
		json_set_str(message, "entry", entry);
	}
	if (v->hurries)
		json_set_bool(message, "urgent", true);
	message_set_deployment(message, v->deployment);
	v->send(message, v->arg);
	v->changed = v->updated;
	v->unconfirmed = true;
}

/* ---- nodes ---- */

struct reading {
	struct view *view;
	const struct view_source *source;
	uint32_t node;
	json *entry;
	struct buf text;
};

/* Confluent gets its own name for a value that is still stored under a former one. */
static json *reading_add(struct reading *r, const char *name)
{
	return json_set(
		r->entry, former_name_resolve(db_catalog(r->source->db), name), json_new_object());
}

static void reading_add_secret(struct reading *r, const char *name, const struct db_value *value)
{
	const struct supply_config *supply = r->source->supply;
	CLEANUP(freep) char *key = db_value_key(r->source->db, r->node, name, value);
	CLEANUP(secret_freep) char *clear = NULL;
	int rc = supply->open(key, value->text, value->len, &clear, &r->view->trouble, supply->arg);

	if (rc < 0) {
		err_wrap(&r->view->trouble, rc, "%s", key);
		bitset_add(&r->view->failed, r->node);
	} else if (*clear && attribute_check_text(clear, strlen(clear), NULL) == 0) {
		json_set_str(reading_add(r, name), "value", clear);
	}
}

static void reading_add_hash(struct reading *r, const char *name, const char *hash)
{
	json *attribute = reading_add(r, name);

	json_set_str(attribute, "hashvalue", hash);
	if (hashed_for_grub(name))
		json_set_str(attribute, "grubhashvalue", hash);
}

static bool reading_on_value(const char *name, const struct db_value *value, void *arg)
{
	struct reading *r = arg;
	const struct attribute *row = attribute_find(name);
	char other[ATTRIBUTE_NAME_MAX + 1];
	int64_t number;

	/* No version of confluent has this attribute, and a bridge of a former release would pass it on. */
	if (text_eq(name, "collective.preferredmanager"))
		return true;
	/* Confluent gets the verdict instead. */
	if (text_eq(name, DB_CANDIDATES))
		return true;
	if (!row || (value->kind == DB_HIDDEN && value->len == 0) ||
		(r->source->alone && text_eq(name, DB_MANAGER)))
		return true;
	if (!text_eq(name, db_effective_name(r->source->db, r->node, name, other)))
		return true;
	if (value->kind == DB_HIDDEN && row->kind == ATTRIBUTE_HASH)
		reading_add_hash(r, name, value->text);
	else if (value->kind == DB_HIDDEN)
		reading_add_secret(r, name, value);
	else if (db_node_text(r->source->db, r->node, value, &r->text, NULL) < 0)
		return true;
	else if (db_is_boolean(r->source->db, name, buf_cstr(&r->text)))
		json_set_bool(reading_add(r, name), "value", attribute_truth(buf_cstr(&r->text)));
	else if (row->kind == ATTRIBUTE_INTEGER &&
		 num_i64_range(buf_cstr(&r->text), 0, INT32_MAX, &number) == 0)
		json_set_number(reading_add(r, name), "value", number);
	else
		json_set_str(reading_add(r, name), "value", buf_cstr(&r->text));
	return true;
}

/* Confluent takes a list of groups with one of these names for an attribute of that kind. */
static bool group_fits_a_list(const struct db *db, uint32_t group)
{
	const char *name = db_group_name(db, group);

	return !*db_group_noderange(db, group) && !text_eq(name, "expression") &&
	       !text_eq(name, "cryptvalue");
}

static void reading_add_verdict(struct reading *r, enum verdict verdict)
{
	CLEANUP(freep) char *placeholder = NULL;

	if (verdict == VERDICT_SERVED)
		return;
	placeholder = xasprintf("%s%s", db_node_name(r->source->db, r->node),
		verdict == VERDICT_NO_CANDIDATE ? MIRROR_UNSERVED_HERE : MIRROR_UNSERVED_NOW);
	json_set_str(reading_add(r, DB_CANDIDATES), "value", placeholder);
}

static int view_print_node(
	struct view *v, const struct view_source *source, uint32_t node, struct buf *b)
{
	struct reading r = {v, source, node, json_new_object(), BUF_INIT(ATTRIBUTE_VALUE_MAX)};
	json *list = json_set(r.entry, "groups", json_new_array());
	const uint32_t *groups;
	size_t n = db_node_groups(source->db, node, &groups);
	int rc;

	for (size_t i = 0; i < n; i++) {
		if (group_fits_a_list(source->db, groups[i]))
			json_add_str(list, db_group_name(source->db, groups[i]));
	}
	db_node_each(source->db, node, reading_on_value, &r);
	if (source->alone)
		json_set_str(reading_add(&r, DB_MANAGER), "value", source->alone);
	reading_add_verdict(&r, v->nodes[node].verdict);
	rc = json_print(r.entry, b);
	json_wipe(r.entry);
	buf_done(&r.text);
	return rc;
}

static void view_send_node(struct view *v, const struct view_source *source, uint32_t number)
{
	const struct db *db = source->db;
	const char *name = bitset_has(db_nodes(db), number) ? db_node_name(db, number) : NULL;
	struct buf b = BUF_INIT(ENTRY_MAX);
	const enum verdict verdict = name ? verdicts_of(v->verdicts, db, number) : VERDICT_SERVED;
	const bool doubted = bitset_has(&v->doubted, number);
	const bool urgent = bitset_has(&v->urgent, number);
	struct view_node *node;
	uint32_t other;
	uint64_t sum;

	for (; v->n_nodes <= number; v->n_nodes++) {
		v->nodes = xgrow(v->nodes, v->n_nodes, sizeof(*v->nodes));
		v->nodes[v->n_nodes] = (struct view_node){0};
	}
	node = &v->nodes[number];
	bitset_remove(&v->pending, number);
	bitset_remove(&v->urgent, number);
	bitset_remove(&v->pass, number);
	bitset_remove(&v->doubted, number);
	if (doubted && verdict == node->verdict)
		return;
	bitset_remove(&v->failed, number);
	v->hurries = urgent;
	if (!text_eq(node->name, name)) {
		if (node->name && !db_node_find(db, node->name, &other))
			view_put(v, "put", MIRROR_NODES, node->name, NULL);
		free(node->name);
		*node = (struct view_node){.name = xstrdup_null(name)};
	}
	node->verdict = verdict;
	if (name && view_print_node(v, source, number, &b) < 0) {
		err_set(&v->trouble, 0, "the attributes of %s are too large for confluent", name);
		bitset_add(&v->failed, number);
	}
	if (name)
		v->deployment = deployment_of(db, number);
	sum = hash_bytes(&v->key, buf_cstr(&b), b.len) + (uint64_t)v->deployment.ordered;
	if (name && sum != node->sum) {
		view_put(v, "put", MIRROR_NODES, name, b.len ? b.data : NULL);
		node->sum = sum;
		node->revision = v->updated;
		node->ticket = 0;
	}
	v->hurries = false;
	v->deployment = (struct deployment){0};
	buf_wipe(&b);
}

static void view_send_needed(struct view *v, const struct view_source *source, const char *name)
{
	uint32_t number;

	if (db_node_find(source->db, name, &number)) {
		if (bitset_has(&v->pending, number))
			view_send_node(v, source, number);
		v->nodes[number].ticket = v->ticket;
		return;
	}
	bitset_foreach (number, &v->pending) {
		if (number < v->n_nodes && text_eq(v->nodes[number].name, name))
			view_send_node(v, source, number);
	}
}

static void view_send_await(struct view *v, const struct view_source *source)
{
	json *await = message_new("await");
	const json *need;

	json_set_i64(await, "ticket", ++v->ticket);
	json_foreach (need, v->dropped ? NULL : v->needs)
		view_send_needed(v, source, json_text(need));
	json_set(await, "needs", TAKE(v->needs));
	v->send(await, v->arg);
}

/* ---- the other areas ---- */

static void view_send_area(struct view *v, enum mirror_area area, const json *entries)
{
	struct buf b = BUF_INIT((size_t)1 << 30);
	uint64_t sum = json_print(entries, &b) == 0 ? hash_bytes(&v->key, b.data, b.len) : 0;

	if (sum != v->sums[area]) {
		const json *at;

		v->sums[area] = sum;
		view_put(v, "begin", area, NULL, NULL);
		json_foreach (at, entries) {
			buf_reset(&b);
			if (json_print(at, &b) == 0)
				view_put(v, "put", area, json_name(at), b.data);
		}
		view_put(v, "end", area, NULL, NULL);
	}
	buf_wipe(&b);
}

/* True: the number stands for another group or noderange than before, and that was sent. */
static bool view_send_group(struct view *v, const struct db *db, uint32_t number)
{
	const char *name = db_group_exists(db, number) ? db_group_name(db, number) : NULL;
	const char *noderange = name ? db_group_noderange(db, number) : "";
	uint64_t sum = hash_bytes(&v->key, noderange, strlen(noderange));
	CLEANUP(buf_done) struct buf text = BUF_INIT(ENTRY_MAX);
	CLEANUP(json_freep) json *entry = json_new_object();
	struct view_group *group;
	uint32_t other;

	for (; v->n_groups <= number; v->n_groups++) {
		v->groups = xgrow(v->groups, v->n_groups, sizeof(*v->groups));
		v->groups[v->n_groups] = (struct view_group){0};
	}
	group = &v->groups[number];
	if (name ? text_eq(group->name, name) && group->sum == sum : !group->name)
		return false;
	if (group->name && !db_group_find(db, group->name, &other))
		view_put(v, "put", MIRROR_GROUPS, group->name, NULL);
	free(group->name);
	*group = (struct view_group){.name = xstrdup_null(name), .sum = sum};
	if (*noderange)
		json_set_str(json_set(entry, "noderange", json_new_object()), "value", noderange);
	if (name && json_print(entry, &text) == 0)
		view_put(v, "put", MIRROR_GROUPS, name, text.data);
	return true;
}

static void view_forget_groups(struct view *v)
{
	for (size_t i = 0; i < v->n_groups; i++)
		free(v->groups[i].name);
	free(TAKE(v->groups));
	v->n_groups = 0;
}

static void view_list_groups(struct view *v, const struct db *db)
{
	CLEANUP(freep) uint32_t *groups = NULL;
	size_t n = db_groups_sorted(db, &groups);

	view_forget_groups(v);
	view_put(v, "begin", MIRROR_GROUPS, NULL, NULL);
	for (size_t i = 0; i < n; i++)
		view_send_group(v, db, groups[i]);
	view_put(v, "end", MIRROR_GROUPS, NULL, NULL);
}

/* True: some group has changed. */
static bool view_send_changed_groups(struct view *v, const struct db *db)
{
	CLEANUP(bitset_done) struct bitset touched = BITSET_INIT;
	bool changed = false;
	uint32_t number;

	db_touched_groups(db, &touched);
	bitset_foreach (number, &touched)
		changed |= view_send_group(v, db, number);
	return changed;
}

/* Confluent would create an account without a role as an Administrator. */
static void view_replace_null_roles(const json *accounts)
{
	const json *account;

	json_foreach (account, accounts) {
		if (json_at(account, "role"))
			continue;
		json_remove((json *)account, "role");
		json_set_str((json *)account, "role", "Stub");
	}
}

static void view_send_accounts(struct view *v, const struct view_source *source)
{
	CLEANUP(json_wipep) json *accounts = accounts_view(source->accounts, NULL);
	CLEANUP(json_freep) json *none = json_new_object();

	v->accounts = accounts_version(source->accounts);
	for (enum mirror_area area = MIRROR_USERGROUPS; area <= MIRROR_USERS; area++) {
		const json *entries = v->dropped ? none : json_get(accounts, mirror_areas[area]);

		view_replace_null_roles(entries);
		view_send_area(v, area, entries);
	}
}

/* ---- all of it ---- */

static void view_forget_nodes(struct view *v)
{
	while (v->n_nodes > 0)
		free(v->nodes[--v->n_nodes].name);
	free(TAKE(v->nodes));
	bitset_done(&v->pending);
	bitset_done(&v->urgent);
	bitset_done(&v->pass);
	bitset_done(&v->failed);
	bitset_done(&v->doubted);
	verdicts_free(TAKE(v->verdicts));
}

/* Queues the nodes that were sent, to have their verdicts compared. That costs far less than printing them. */
static void view_doubt_verdicts(struct view *v, const struct db *db)
{
	CLEANUP(bitset_done) struct bitset sent = BITSET_INIT;

	bitset_copy(&sent, db_nodes(db));
	bitset_subtract(&sent, &v->pending);
	bitset_unite(&v->doubted, &sent);
	bitset_unite(&v->pending, &sent);
}

void view_update(struct view *v, const struct view_source *source)
{
	CLEANUP(bitset_done) struct bitset touched = BITSET_INIT;
	bool anew = db_touched(source->db, &v->cursor, &touched, NULL) ||
		    v->alone != (source->alone != NULL) || v->dropped != source->dropped;
	bool groups;

	v->updated = db_revision(source->db);
	db_touched_urgently(source->db, &v->urgent);
	if (anew) {
		view_forget_nodes(v);
		v->verdicts = verdicts_new();
		v->listing = true;
		v->alone = source->alone;
		v->dropped = source->dropped;
		view_put(v, "begin", MIRROR_NODES, NULL, NULL);
	}
	if (!v->dropped)
		bitset_unite(&v->pending, anew ? db_nodes(source->db) : &touched);
	bitset_subtract(&v->doubted, &touched);
	if (verdicts_update(v->verdicts, source, &touched) && !v->dropped)
		view_doubt_verdicts(v, source->db);
	bitset_intersect(&v->urgent, &v->pending);
	view_send_area(v, MIRROR_MEMBERS, source->members);
	if (anew)
		view_list_groups(v, source->db);
	groups = view_send_changed_groups(v, source->db);
	if (anew || v->accounts != accounts_version(source->accounts))
		view_send_accounts(v, source);
	/* the bridge deletes a group after the next `complete`, so the nodes that have left it must come before that */
	if (anew || groups)
		v->passing = 0;
}

static void view_end_pass(struct view *v, const struct view_source *source)
{
	int64_t revision = v->passing;
	json *complete;

	v->passing = 0;
	if (v->listing)
		view_put(v, "end", MIRROR_NODES, NULL, NULL);
	v->listing = false;
	if (v->complete == revision && !v->unconfirmed)
		return;
	v->complete = revision;
	v->unconfirmed = false;
	complete = message_new("complete");
	json_set_i64(complete, "revision", v->complete);
	json_set_str(complete, "uuid", accounts_uuid(source->accounts, NULL));
	v->send(complete, v->arg);
}

bool view_send(struct view *v, const struct view_source *source)
{
	uint32_t number = 0;

	if (!v->passing) {
		v->passing = v->updated;
		bitset_copy(&v->pass, &v->pending);
	}
	/* until its end, a listing does not show which nodes are gone */
	if (v->needs && !v->listing)
		view_send_await(v, source);
	for (unsigned i = 0; i < NODES_AT_ONCE; i++) {
		if (bitset_next(&v->urgent, v->next_urgent, &v->next_urgent) ||
			bitset_next(&v->urgent, 0, &v->next_urgent))
			view_send_node(v, source, v->next_urgent);
		else if (bitset_next(&v->pass, number, &number))
			view_send_node(v, source, number);
	}
	/* urgent nodes do not stop the pass */
	if (bitset_next(&v->pass, number, &number))
		view_send_node(v, source, number);
	if (bitset_empty(&v->pass))
		view_end_pass(v, source);
	return !v->passing && v->complete == v->updated && bitset_empty(&v->pending) && !v->needs;
}

int64_t view_await(struct view *v, const json *needs)
{
	const json *need;

	if (!v->needs)
		v->needs = json_new_array();
	json_foreach (need, needs) {
		if (json_text(need))
			json_add_str(v->needs, json_text(need));
	}
	return v->ticket + 1;
}

bool view_awaits(const struct view *v)
{
	return v->needs;
}

void view_retry(struct view *v)
{
	bitset_unite(&v->pending, &v->failed);
	bitset_subtract(&v->doubted, &v->failed);
}

const char *view_trouble(const struct view *v)
{
	return bitset_empty(&v->failed) ? NULL : v->trouble.text;
}

bool view_has_arrived(
	struct view *v, const struct db *db, const char *node, const struct bridge_status *status)
{
	int64_t applied = status->applied;
	CLEANUP(json_freep) json *needs = NULL;
	const struct view_node *sent;
	uint32_t number;

	if (v->listing || v->updated != db_revision(db))
		return false;
	if (!node)
		return bitset_empty(&v->pending) && v->changed <= applied;
	if (!db_node_find(db, node, &number))
		return true;
	sent = number < v->n_nodes && !bitset_has(&v->pending, number) ? &v->nodes[number] : NULL;
	if (sent && (sent->revision <= applied || sent->ticket))
		return sent->revision <= applied || sent->ticket <= status->awaited;
	needs = json_new_array();
	json_add_str(needs, node);
	view_await(v, needs);
	return false;
}

struct view *view_new(void (*send)(json *message, void *arg), void *arg)
{
	struct view *v = xcalloc(1, sizeof(*v));

	/* above the tickets that the bridge has had from former views */
	v->ticket = (int64_t)clock_boot();
	v->send = send;
	v->arg = arg;
	random_bytes(&v->key, sizeof(v->key));
	return v;
}

void view_free(struct view *v)
{
	if (!v)
		return;
	view_forget_nodes(v);
	view_forget_groups(v);
	json_free(v->needs);
	free(v);
}
