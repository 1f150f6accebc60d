/*
 * A history entry as JSON, for etcd and for replies.
 *
 * Names and reasons may contain any text that a user has typed. They are made valid before they are
 * written to etcd, so that members never write invalid entries.
 */
#include "config.h"
#include "record/history.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "etcd/codec.h"
#include "model/db.h"
#include "model/keys.h"
#include "noderange/noderange_list.h"
#include "plan/plan_objects.h"
#include "wire/fields.h"
#include "wire/history_sentence.h"

/* Bytes of a value; enough if every character of every text is escaped. */
#define VALUE_MAX ((size_t)128 << 10)

static const struct {
	const char *name, *folder;
} kinds[HISTORY_KINDS] = {
	[HISTORY_LEADER] = {"leader", KEY_HISTORY},
	[HISTORY_RESIGN] = {"resign", KEY_HISTORY},
	[HISTORY_FAILOVER] = {"failover", KEY_HISTORY},
	[HISTORY_DRAIN] = {"drain", KEY_HISTORY},
	[HISTORY_REBALANCE] = {"rebalance", KEY_HISTORY},
	[HISTORY_DRAIN_ORDERED] = {"drain-ordered", KEY_HISTORY},
	[HISTORY_DRAIN_ENDED] = {"drain-ended", KEY_HISTORY},
	[HISTORY_PAUSED] = {"paused", KEY_HISTORY},
	[HISTORY_RESUMED] = {"resumed", KEY_HISTORY},
	[HISTORY_REBALANCE_ORDERED] = {"rebalance-ordered", KEY_HISTORY},
	[HISTORY_INVITED] = {"invited", KEY_CHANGES},
	[HISTORY_JOINED] = {"joined", KEY_CHANGES},
	[HISTORY_DELETED] = {"deleted", KEY_CHANGES},
	[HISTORY_REKEY_ORDERED] = {"rekey-ordered", KEY_CHANGES},
	[HISTORY_REKEYED] = {"rekeyed", KEY_CHANGES},
	[HISTORY_LEARNER_ADDED] = {"learner-added", KEY_CHANGES},
	[HISTORY_LEARNER_REMOVED] = {"learner-removed", KEY_CHANGES},
	[HISTORY_VOTER_ADDED] = {"voter-added", KEY_CHANGES},
	[HISTORY_VOTER_REMOVED] = {"voter-removed", KEY_CHANGES},
	[HISTORY_RESCUED] = {"rescued", KEY_CHANGES},
	[HISTORY_MIGRATED] = {"migrated", KEY_CHANGES},
	[HISTORY_RESTORED] = {"restored", KEY_CHANGES},
	[HISTORY_ASSIGNED] = {"assigned", KEY_CHANGES},
	[HISTORY_SHUTDOWN] = {"shutdown", KEY_CHANGES},
	[HISTORY_OFFLINE] = {"offline", KEY_PRESENCE},
	[HISTORY_RETURNED] = {"returned", KEY_PRESENCE},
	[HISTORY_KILLED] = {"killed", KEY_INCIDENTS},
	[HISTORY_REPORT_LOST] = {"report-lost", KEY_REPORTS},
	[HISTORY_REMOVED] = {"removed", KEY_REMOVALS},
	[HISTORY_CHANGED] = {"changed", KEY_EDITS},
	[HISTORY_MOVED] = {"moved", KEY_MOVES},
};

static const char *const list_names[HISTORY_LISTS] = {
	[HISTORY_NODES] = "noderange",
	[HISTORY_NEW_NODES] = "new_noderange",
	[HISTORY_GROUPS] = "groups",
	[HISTORY_NEW_GROUPS] = "new_groups",
	[HISTORY_USERS] = "users",
	[HISTORY_USERGROUPS] = "usergroups",
	[HISTORY_ATTRIBUTES] = "attributes",
	[HISTORY_WHAT] = "what",
};

const char *history_kind_name(enum history_kind kind)
{
	return kinds[kind].name;
}

const char *history_kind_folder(enum history_kind kind)
{
	return kinds[kind].folder;
}

void history_entry_done(struct history_entry *entry)
{
	free(TAKE(entry->reason));
	free(TAKE(entry->noderange));
	free(TAKE(entry->objects));
	free(TAKE(entry->accounts));
	for (size_t i = 0; i < entry->n_counts; i++)
		free(entry->counts[i].noderange);
	free(TAKE(entry->counts));
	entry->n_counts = 0;
	for (size_t i = 0; i < HISTORY_LISTS; i++)
		free(TAKE(entry->lists[i]));
	if (entry->with)
		history_release(TAKE(entry->with));
}

/* ---- encoding ---- */

char *history_fold(const struct noderange_list *list)
{
	CLEANUP(freep) const char **names = xcalloc(list->n + 1, sizeof(*names));

	for (size_t i = 0; i < list->n; i++)
		names[i] = noderange_list_name(list, i);
	return list->n ? plan_fold(names, list->n, HISTORY_LIST_MAX) : NULL;
}

/* Replaces every byte that is not printable ASCII by '?'. */
static void history_entry_set_ascii(json *object, const char *name, const char *text)
{
	CLEANUP(freep) char *clean = xstrdup(text);

	for (char *p = clean; *p; p++) {
		if ((unsigned char)*p < 0x20 || (unsigned char)*p >= 0x7f)
			*p = '?';
	}
	if (*clean)
		json_set_str(object, name, clean);
}

static void history_entry_set_reason(json *object, const char *reason, bool ascii)
{
	size_t len = reason ? strlen(reason) : 0;
	CLEANUP(freep) char *cut = NULL;

	if (len > HISTORY_REASON_MAX) {
		len = HISTORY_REASON_MAX;
		/* not in the middle of a character */
		while (len && (reason[len] & 0xc0) == 0x80)
			len--;
	}
	if (!len)
		return;
	cut = xstrndup(reason, len);
	if (ascii)
		history_entry_set_ascii(object, "reason", cut);
	else
		json_set_str(object, "reason", cut);
}

static void history_entry_set_moves(json *object, const struct history_entry *e, bool named)
{
	json *moves;

	if (!e->n_counts)
		return;
	moves = json_set(object, "moves", json_new_array());
	for (size_t i = 0; i < e->n_counts; i++) {
		json *move = json_add(moves, json_new_object());

		history_entry_set_ascii(move, "from", e->counts[i].from);
		history_entry_set_ascii(move, "to", e->counts[i].to);
		json_set_number(move, "nodes", (int64_t)e->counts[i].nodes);
		if (named && e->counts[i].noderange)
			history_entry_set_ascii(move, "noderange", e->counts[i].noderange);
	}
}

static json *history_entry_to_json(const struct history_entry *e, bool ascii)
{
	json *object = json_new_object();

	json_set_str(object, "kind", kinds[e->kind].name);
	json_set_seconds(object, "at", e->at);
	history_entry_set_ascii(object, "by", e->by);
	history_entry_set_ascii(object, "actor", e->actor);
	history_entry_set_ascii(object, "member", e->member);
	history_entry_set_ascii(object, "from", e->from);
	history_entry_set_ascii(object, "to", e->to);
	history_entry_set_reason(object, e->reason, ascii);
	if (e->fence)
		json_set_i64(object, "fence", e->fence);
	if (e->undoes)
		json_set_i64(object, "undoes", e->undoes);
	if (e->continues)
		json_set_i64(object, "continues", e->continues);
	if (e->kind == HISTORY_REMOVED) {
		json_set_number(object, "nodes", e->nodes);
		json_set_number(object, "requested", e->requested);
		history_entry_set_ascii(object, "noderange", e->noderange ? e->noderange : "");
	}
	for (size_t i = 0; i < HISTORY_LISTS; i++) {
		if (e->lists[i] && i != HISTORY_ATTRIBUTES)
			json_set_str(object, list_names[i], e->lists[i]);
	}
	return object;
}

static char *history_entry_print(const struct history_entry *e, bool ascii)
{
	json *object = history_entry_to_json(e, ascii);

	history_entry_set_ascii(object, "origin", e->origin);
	history_entry_set_ascii(object, "batch", e->batch);
	if (e->planned)
		json_set_bool(object, "planned", true);
	/* Even an empty list is stored, because an entry without one is taken for that of an earlier release. */
	if (e->kind == HISTORY_CHANGED)
		json_set_str(object, list_names[HISTORY_ATTRIBUTES],
			e->lists[HISTORY_ATTRIBUTES] ? e->lists[HISTORY_ATTRIBUTES] : "");
	if (e->kind == HISTORY_MOVED) {
		history_entry_set_ascii(object, "command", e->command);
		json_set_str(object, "command_kind", kinds[e->command_kind].name);
	}
	history_entry_set_ascii(object, "task", e->task);
	if (e->unfinished)
		json_set_bool(object, "unfinished", true);
	if (e->objects)
		json_set_str(object, "objects", e->objects);
	if (e->accounts)
		json_set_str(object, "accounts", e->accounts);
	if (e->restores)
		json_set_bool(object, "restores", true);
	if (e->session)
		json_set_i64(object, "session", e->session);
	if (e->began)
		json_set_i64(object, "began", e->began);
	history_entry_set_moves(object, e, true);
	return fields_print(object, VALUE_MAX);
}

char *history_encode(const struct history_entry *e)
{
	char *text = history_entry_print(e, false);
	CLEANUP(json_freep) json *check = NULL;

	if (json_parse(text, strlen(text), &check, NULL) == 0)
		return text;
	free(text);
	return history_entry_print(e, true);
}

json *history_to_json(const struct history_entry *e)
{
	json *object = history_entry_to_json(e, false);
	int64_t nodes = 0;

	if (e->kind == HISTORY_MOVED) {
		json_remove(object, "kind");
		json_set_str(object, "kind", kinds[e->command_kind].name);
	}
	if (*e->origin) {
		json_remove(object, "by");
		history_entry_set_ascii(object, "by", e->origin);
		history_entry_set_ascii(object, "via", e->by);
	}
	json_set_i64(object, "revision", e->revision);
	for (size_t i = 0; i < e->n_counts; i++)
		nodes += (int64_t)e->counts[i].nodes;
	if (e->n_counts && e->kind != HISTORY_REMOVED)
		json_set_number(object, "nodes", nodes);
	history_entry_set_moves(object, e, false);
	return object;
}

char *history_cause(const struct history_entry *entry)
{
	CLEANUP(json_freep) json *object = history_to_json(entry);

	json_remove(object, "reason");
	if (entry->kind == HISTORY_RESTORED)
		json_remove(object, "what");
	return history_sentence(object);
}

/* ---- decoding ---- */

/* For reading only: the encoder has to clean the strings. */
static const struct field entry_fields[] = {
	FIELD(struct history_entry, at, "at", FIELD_TIME, FIELD_OPTIONAL),
	FIELD(struct history_entry, by, "by", FIELD_STRING, FIELD_OPTIONAL),
	FIELD(struct history_entry, actor, "actor", FIELD_STRING, FIELD_OPTIONAL),
	FIELD(struct history_entry, origin, "origin", FIELD_STRING, FIELD_OPTIONAL),
	FIELD(struct history_entry, member, "member", FIELD_STRING, FIELD_OPTIONAL),
	FIELD(struct history_entry, from, "from", FIELD_STRING, FIELD_OPTIONAL),
	FIELD(struct history_entry, to, "to", FIELD_STRING, FIELD_OPTIONAL),
	FIELD(struct history_entry, batch, "batch", FIELD_STRING, FIELD_OPTIONAL),
	FIELD(struct history_entry, task, "task", FIELD_STRING, FIELD_OPTIONAL),
	FIELD(struct history_entry, command, "command", FIELD_STRING, FIELD_OPTIONAL),
	FIELD(struct history_entry, fence, "fence", FIELD_COUNT64, FIELD_OPTIONAL),
	FIELD(struct history_entry, began, "began", FIELD_COUNT64, FIELD_OPTIONAL),
	FIELD(struct history_entry, undoes, "undoes", FIELD_COUNT64, FIELD_OPTIONAL),
	FIELD(struct history_entry, continues, "continues", FIELD_COUNT64, FIELD_OPTIONAL),
	FIELD(struct history_entry, session, "session", FIELD_COUNT64, FIELD_OPTIONAL),
	FIELD(struct history_entry, planned, "planned", FIELD_BOOL, FIELD_OPTIONAL),
	FIELD(struct history_entry, restores, "restores", FIELD_BOOL, FIELD_OPTIONAL),
	FIELD(struct history_entry, unfinished, "unfinished", FIELD_BOOL, FIELD_OPTIONAL),
	{NULL},
};

static int history_entry_decode_kind(
	const json *object, const char *field, enum history_kind *ret, struct err *err)
{
	const char *name;
	int rc = json_str(object, field, &name, err);

	if (rc < 0)
		return rc;
	for (unsigned i = 0; i < HISTORY_KINDS; i++) {
		if (text_eq(name, kinds[i].name)) {
			*ret = (enum history_kind)i;
			return 0;
		}
	}
	return err_set(err, -EINVAL, "'%s' is not known to this version", field);
}

static int history_entry_decode_reason(const json *object, char **ret, struct err *err)
{
	const char *reason;
	int rc = json_str_or(object, "reason", NULL, &reason, err);

	if (rc < 0)
		return rc;
	if (reason && strlen(reason) > HISTORY_REASON_MAX)
		return err_set(
			err, -EINVAL, "'reason' is longer than %d bytes", HISTORY_REASON_MAX);
	*ret = xstrdup_null(reason);
	return 0;
}

static int history_entry_decode_removal(
	const json *object, struct history_entry *e, struct err *err)
{
	char noderange[HISTORY_RANGE_MAX + 1];
	int rc = field_count(object, "nodes", &e->nodes, err);

	if (rc == 0)
		rc = field_count(object, "requested", &e->requested, err);
	if (rc == 0 && MAX(e->nodes, e->requested) > INT32_MAX)
		rc = err_set(err, -EINVAL, "'nodes' or 'requested' is too large");
	if (rc == 0)
		rc = field_text(object, "noderange", noderange, sizeof(noderange), err);
	if (rc == 0)
		e->noderange = xstrdup(noderange);
	return rc;
}

static int history_entry_decode_lists(const json *object, struct history_entry *e, struct err *err)
{
	for (size_t i = 0; i < HISTORY_LISTS; i++) {
		char list[HISTORY_LIST_MAX + 1];
		int rc = field_text(object, list_names[i], list, sizeof(list), err);

		if (rc < 0)
			return rc;
		e->lists[i] = *list ? xstrdup(list) : NULL;
	}
	return 0;
}

static int history_entry_decode_move(const json *object, struct history_count *ret, struct err *err)
{
	const char *noderange = NULL;
	int64_t nodes;
	int rc = field_text(object, "from", ret->from, sizeof(ret->from), err);

	if (rc == 0)
		rc = field_text(object, "to", ret->to, sizeof(ret->to), err);
	if (rc == 0)
		rc = field_count(object, "nodes", &nodes, err);
	if (rc == 0 && nodes > INT32_MAX)
		rc = err_set(err, -EINVAL, "'nodes' is too large");
	if (rc == 0)
		rc = json_str_or(object, "noderange", NULL, &noderange, err);
	if (rc < 0)
		return rc;
	ret->nodes = (size_t)nodes;
	ret->noderange = xstrdup_null(noderange);
	return 0;
}

static int history_entry_decode_moves(const json *object, struct history_entry *e, struct err *err)
{
	const json *moves, *it;
	size_t n;
	int rc;

	if (!json_at(object, "moves"))
		return 0;
	rc = json_array(object, "moves", &moves, err);
	if (rc < 0)
		return rc;
	n = json_count(moves);
	if (n > HISTORY_FROM_TO_MAX)
		return err_set(
			err, -EINVAL, "'moves' has more than %d entries", HISTORY_FROM_TO_MAX);
	e->counts = xcalloc(n, sizeof(*e->counts));
	json_foreach (it, moves) {
		rc = history_entry_decode_move(it, &e->counts[e->n_counts], err);
		if (rc < 0)
			return rc;
		e->n_counts++;
	}
	return 0;
}

/* Releases up to 0.9.0 have stored these facts only within HISTORY_WHAT, whose forms are thus a format of stored data:
 * "undo of revision 812", "claimed", "location.u, bmc cleared, groups+=a,b". */
static void history_entry_migrate(struct history_entry *e)
{
	const char *what = e->lists[HISTORY_WHAT] ? e->lists[HISTORY_WHAT] : "";
	CLEANUP(buf_done) struct buf names = BUF_INIT(2 * HISTORY_LIST_MAX);

	e->lacks_moves = true;
	if (e->undoes) {
		const char *blank = strrchr(what, ' ');

		snprintf(e->task, sizeof(e->task), "%s", blank ? blank + 1 : what);
		return;
	}
	if (text_eq(what, "claimed"))
		what = DB_MANAGER;
	while (*what) {
		const char *next = strstr(what, ", ");
		size_t len = strcspn(what, " ,=");

		if (len && what[len] == '=' && strchr("+-", what[len - 1]))
			len--;
		(void)buf_printf(&names, "%s%.*s", names.len ? "," : "", (int)len, what);
		what = next ? next + 2 : "";
	}
	e->lists[HISTORY_ATTRIBUTES] = names.len ? buf_take(&names) : NULL;
}

int history_decode(struct history_entry *ret, const char *value, size_t len, struct err *err)
{
	CLEANUP(json_freep) json *object = NULL;
	struct history_entry e = {.n_counts = 0};
	int rc;

	if (len > VALUE_MAX)
		return err_set(err, -EINVAL, "the value is larger than %zu bytes", VALUE_MAX);
	rc = json_parse(value, len, &object, err);
	if (rc == 0 && !json_is_object(object))
		rc = err_set(err, -EINVAL, "the value is not an object");
	if (rc == 0)
		rc = history_entry_decode_kind(object, "kind", &e.kind, err);
	if (rc == 0 && e.kind == HISTORY_MOVED)
		rc = history_entry_decode_kind(object, "command_kind", &e.command_kind, err);
	if (rc == 0)
		rc = fields_read(object, entry_fields, &e, err);
	if (rc == 0 && e.kind == HISTORY_REMOVED)
		rc = history_entry_decode_removal(object, &e, err);
	if (rc == 0 && (e.kind == HISTORY_CHANGED || e.kind == HISTORY_RESTORED ||
			       e.kind == HISTORY_ASSIGNED || e.kind == HISTORY_REPORT_LOST ||
			       e.kind == HISTORY_MOVED))
		rc = history_entry_decode_lists(object, &e, err);
	if (rc == 0)
		rc = history_entry_decode_reason(object, &e.reason, err);
	if (rc == 0)
		rc = history_entry_decode_moves(object, &e, err);
	if (rc < 0) {
		history_entry_done(&e);
		return -EINVAL;
	}
	e.objects = xstrdup_null(json_text(json_get(object, "objects")));
	e.accounts = xstrdup_null(json_text(json_get(object, "accounts")));
	if (e.kind == HISTORY_CHANGED && !e.lists[HISTORY_ATTRIBUTES] &&
		!json_get(object, list_names[HISTORY_ATTRIBUTES]))
		history_entry_migrate(&e);
	*ret = e;
	return 0;
}

int history_entry_read(
	struct history_entry **ret, const char *path, const struct etcd_kv *kv, struct err *err)
{
	struct history_entry entry;
	int rc;

	if (strlen(path) >= HISTORY_KEY_MAX)
		return err_set(
			err, -EINVAL, "the key is longer than %d bytes", HISTORY_KEY_MAX - 1);
	rc = history_decode(&entry, kv->value, kv->value_len, err);
	if (rc < 0)
		return rc;
	memcpy(entry.key, path, strlen(path) + 1);
	entry.revision = kv->mod_revision;
	entry.created = kv->create_revision;
	entry.users = 1;
	*ret = xmemdup(&entry, sizeof(entry));
	return 0;
}
