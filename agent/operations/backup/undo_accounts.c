#include "config.h"
#include "backup/undo_accounts.h"

#include <errno.h>
#include <string.h>

#include "backup/restore_accounts.h"
#include "base/mem.h"
#include "base/text.h"
#include "model/keys.h"
#include "noderange/noderange_list.h"
#include "plan/backup.h"
#include "plan/plan_record.h"
#include "record/user_secrets.h"

struct item {
	char *key;
	char *before, *after; /* in clear; NULL: it did not exist */
	bool unreadable;      /* one of them can't be decrypted */
	int64_t revision;     /* of the last write */
	/* The last decision. */
	char *value; /* `before` with the present secrets; NULL: all its secrets may come back */
	enum undo_action action;
	const char *kept; /* why; NULL: it is not */
};

struct undo_accounts {
	const struct accounts *accounts;
	struct undo_env env;
	unsigned users;
	struct noderange_list keys; /* gives the items their numbers */
	struct item *items;
	size_t checked;
};

/* ---- one item ---- */

static bool is_uuid(const struct item *item)
{
	return text_eq(item->key, KEY_UUID);
}

static enum account_kind account_kind_of(const struct item *item)
{
	return text_starts(item->key, KEY_USERS) ? ACCOUNT_USER : ACCOUNT_GROUP;
}

static const char *item_kind(const struct item *item)
{
	return is_uuid(item) ? "UUID" : account_noun(account_kind_of(item));
}

static const char *item_name(const struct item *item)
{
	return is_uuid(item) ? "of the site" : strchr(item->key, '/') + 1;
}

/* Returns NULL for none, and for a text that is no JSON. */
static json *record_of(const char *text)
{
	json *record = NULL;

	return text && json_parse(text, strlen(text), &record, NULL) == 0 ? record : NULL;
}

static bool is_record(const json *record, const char *text)
{
	CLEANUP(json_wipep) json *other = record_of(text);

	return record && other ? account_same(record, other) : !record && !text;
}

/* Compares the present value with both. Returns its revision. */
static int64_t item_compare(const struct undo_accounts *u, const struct item *item,
	bool *ret_as_before, bool *ret_as_after)
{
	CLEANUP(json_wipep) json *record = NULL;
	int64_t revision;
	bool readable;
	int rc;

	if (is_uuid(item)) {
		const char *uuid = accounts_uuid(u->accounts, &revision);

		/* Nodes and boot images may know the first UUID of a site by now. */
		*ret_as_before = !item->before || text_eq(uuid, item->before);
		*ret_as_after = text_eq(uuid, item->after);
		return revision;
	}
	rc = accounts_get(
		u->accounts, account_kind_of(item), item_name(item), &record, &revision, NULL);
	readable = rc == 0 || rc == -ENOENT;
	*ret_as_before = readable && is_record(record, item->before);
	*ret_as_after = readable && is_record(record, item->after);
	return revision;
}

/* Sets item->value. A user that the restore has deleted had valid secrets, unless one was revoked afterwards. */
static void item_hold_secrets(const struct undo_accounts *u, struct item *item)
{
	CLEANUP(json_wipep) json *record = record_of(item->before);
	CLEANUP(json_wipep) json *present = record_of(item->after);
	CLEANUP(json_freep) json *revoked = user_secrets_revoked(record, present);
	CLEANUP(buf_wipe) struct buf text = BUF_INIT(2 * ACCOUNT_TEXT_MAX);

	if (!json_first(revoked) ||
		(!present && accounts_revoked_at(u->accounts, item_name(item)) < item->revision))
		return;
	user_secrets_keep(record, present);
	item->kept = "keeps its present secrets, because the former ones may have been revoked";
	if (account_same(record, present) || json_print(record, &text) < 0)
		item->action = UNDO_NOTHING;
	else
		item->value = buf_take(&text);
}

static const char *item_value(const struct item *item)
{
	return item->value ? item->value : item->before;
}

/* Returns the revision that the decision is based on. */
static int64_t item_decide(const struct undo_accounts *u, struct item *item)
{
	bool as_before, as_after;
	const int64_t revision = item_compare(u, item, &as_before, &as_after);

	item->action = UNDO_NOTHING;
	item->kept = NULL;
	secret_free(TAKE(item->value));
	if (item->unreadable)
		item->kept = "can't be decrypted with this member's keys";
	else if (!as_before && !as_after)
		item->kept = "was changed since";
	else if (!as_before && !item->before)
		item->action = UNDO_DELETE;
	else if (!as_before)
		item->action = item->after ? UNDO_CHANGE : UNDO_CREATE;
	if (item->action != UNDO_NOTHING && text_starts(item->key, KEY_USERS))
		item_hold_secrets(u, item);
	return revision;
}

/* ---- filling ---- */

/* Returns the value in clear, for secret_free(). */
static char *item_read(const struct undo_accounts *u, struct item *item, const char *value)
{
	char *clear;

	if (!value || is_uuid(item))
		return xstrdup_null(value);
	clear = u->env.unseal(item->key, value, u->env.arg);
	item->unreadable |= !clear;
	return clear;
}

int undo_accounts_add(struct undo_accounts *u, const struct undo_write *write)
{
	const size_t n = u->keys.n;
	CLEANUP(secret_freep) char *before = NULL;
	struct item *item;
	uint32_t number;

	if (noderange_list_add(&u->keys, write->key, strlen(write->key), &number) < 0)
		return -E2BIG;
	if (number == n) {
		u->items = xgrow(u->items, n, sizeof(*u->items));
		u->items[n] = (struct item){.key = xstrdup(write->key)};
	}
	item = &u->items[number];
	before = item_read(u, item, write->before);
	/* What somebody else has written between two restores is the value to go back to. */
	if (number == n || !text_eq(before, item->after)) {
		secret_free(item->before);
		item->before = TAKE(before);
	}
	secret_free(item->after);
	item->after = item_read(u, item, write->after);
	item->revision = write->revision;
	return 0;
}

/* ---- the check ---- */

static void item_preview(const struct undo_accounts *u, const struct item *item)
{
	CLEANUP(json_freep) json *changes = NULL;
	const json *change;

	if (item->action == UNDO_CREATE || item->action == UNDO_DELETE) {
		changes = json_new_array();
		json_add_str(changes, item->before ? BACKUP_CREATED : BACKUP_DELETED);
	} else if (is_uuid(item)) {
		CLEANUP(freep) char *text = xasprintf("%s -> %s", item->after, item->before);

		changes = json_new_array();
		json_add_str(changes, text);
	} else {
		CLEANUP(json_wipep) json *from = record_of(item->after);
		CLEANUP(json_wipep) json *to = record_of(item_value(item));

		changes = restore_accounts_changes(from, to, false);
	}
	json_foreach (change, changes)
		u->env.preview(item_kind(item), item_name(item), json_text(change), u->env.arg);
}

bool undo_accounts_check(struct undo_accounts *u)
{
	struct item *item;

	if (u->checked == u->keys.n)
		return false;
	item = &u->items[u->checked++];
	item_decide(u, item);
	if (item->action != UNDO_NOTHING)
		item_preview(u, item);
	return true;
}

/* ---- the plan ---- */

static int plan_decide(size_t i, struct plan_record *ret, struct err *err UNUSED, void *arg)
{
	struct undo_accounts *u = arg;
	struct item *item = &u->items[i];

	ret->revision = item_decide(u, item);
	ret->value = item_value(item);
	ret->protection = is_uuid(item) ? PLAN_CLEAR_TEXT : PLAN_SEAL;
	return item->action != UNDO_NOTHING;
}

static void plan_release(void *arg)
{
	undo_accounts_free(arg);
}

struct plan *undo_accounts_plan(struct undo_accounts *u)
{
	static const struct plan_record_ops ops = {plan_decide, plan_release};
	struct plan *plan;

	if (!u->keys.n)
		return NULL;
	u->users++;
	plan = plan_new_records(&ops, u);
	for (size_t i = 0; i < u->keys.n; i++)
		plan_add_record(plan, u->items[i].key);
	return plan;
}

/* ---- results ---- */

size_t undo_accounts_count(const struct undo_accounts *u, const char *kind, enum undo_action action)
{
	size_t n = 0;

	for (size_t i = 0; i < u->keys.n; i++) {
		if (u->items[i].action == action && text_eq(item_kind(&u->items[i]), kind))
			n++;
	}
	return n;
}

void undo_accounts_each_kept(const struct undo_accounts *u, undo_report_fn *fn, void *arg)
{
	for (size_t i = 0; i < u->keys.n; i++) {
		const struct item *item = &u->items[i];

		if (item->kept)
			fn(item_kind(item), item_name(item), item->kept, arg);
	}
}

/* ---- life ---- */

struct undo_accounts *undo_accounts_new(const struct accounts *accounts, const struct undo_env *env)
{
	struct undo_accounts *u = xmalloc(sizeof(*u));

	*u = (struct undo_accounts){.accounts = accounts, .env = *env, .users = 1};
	return u;
}

void undo_accounts_free(struct undo_accounts *u)
{
	if (!u || --u->users > 0)
		return;
	for (size_t i = 0; i < u->keys.n; i++) {
		free(u->items[i].key);
		secret_free(u->items[i].before);
		secret_free(u->items[i].after);
		secret_free(u->items[i].value);
	}
	noderange_list_done(&u->keys);
	free(u->items);
	free(u);
}
