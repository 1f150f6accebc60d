#include "config.h"
#include "accounts/accounts_change.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/b64.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/clock.h"
#include "model/keys.h"
#include "plan/plan_record.h"
#include "record/user_secrets.h"

/* The range from which confluent takes ids, beyond those of the system's users. */
#define ID_FIRST INT64_C(65537)
#define ID_LAST	 INT64_C(4294901759)

struct item {
	enum account_kind kind;
	enum account_action action;
	char *name; /* NULL: the item is the UUID */
	json *attributes;
	char id[24]; /* if the user is new */
	char *value; /* the new one; secret */
	bool marks;  /* it writes revoked/NAME for the update that follows it */
};

struct accounts_change {
	const struct accounts *accounts;
	struct item *items;
	size_t n;
	bool replaces_all;
	/* What exists and what is to be created; counted at the first creation. */
	bool counted;
	size_t n_accounts;
	int64_t *ids;
	size_t n_ids;
};

struct accounts_change *accounts_change_new(const struct accounts *accounts)
{
	struct accounts_change *change = xcalloc(1, sizeof(*change));

	change->accounts = accounts;
	return change;
}

void accounts_change_replaces_all(struct accounts_change *change)
{
	change->replaces_all = true;
}

static void item_done(struct item *item)
{
	free(item->name);
	json_wipe(item->attributes);
	secret_free(item->value);
}

void accounts_change_free(struct accounts_change *change)
{
	if (!change)
		return;
	for (size_t i = 0; i < change->n; i++)
		item_done(&change->items[i]);
	free(change->items);
	free(change->ids);
	free(change);
}

/* ---- deciding: these return as plan_record_ops.decide ---- */

/* old NULL: there is no record that could be read. */
static int item_make_value(
	const struct accounts *accounts, struct item *item, const json *old, struct err *err)
{
	CLEANUP(json_wipep) json *restored = NULL;
	CLEANUP(json_wipep) json *record = NULL;
	struct buf text = BUF_INIT(ACCOUNT_TEXT_MAX);
	const char *id = old ? json_text(json_get(old, "id")) : *item->id ? item->id : NULL;
	int rc;

	if (item->action == ACCOUNT_CREATE || item->action == ACCOUNT_UPDATE) {
		rc = account_merge_at_site(&record, item->action == ACCOUNT_UPDATE ? old : NULL,
			item->attributes, accounts_site_roles(accounts), id, err);
	} else {
		restored = json_clone(item->attributes);
		if (item->action == ACCOUNT_REPLACE_BUT_PASSWORD)
			json_set_str(
				restored, ACCOUNT_HASH, json_text(json_get(old, ACCOUNT_HASH)));
		if (item->kind == ACCOUNT_USER && item->action != ACCOUNT_REPLACE_WITH_SECRETS)
			accounts_keep_secrets(accounts, item->name, restored);
		rc = account_merge(&record, restored, NULL, id, err);
	}
	if (rc < 0 || (old && account_same(old, record)))
		return rc;
	rc = json_print(record, &text);
	if (rc < 0)
		return err_errno(err, rc, "%s %s", account_noun(item->kind), item->name);
	secret_free(item->value);
	item->value = buf_take(&text);
	return 1;
}

/* Returns true if the change removes or replaces a secret of the present record. */
static bool item_revokes(const struct accounts *accounts, const struct item *item)
{
	CLEANUP(json_wipep) json *old = NULL;
	CLEANUP(json_freep) json *names = NULL;
	const bool replaces = item->action == ACCOUNT_REPLACE_WITH_SECRETS;
	const json *it;
	int64_t revision;

	if (item->kind != ACCOUNT_USER || (item->action != ACCOUNT_UPDATE && !replaces) ||
		accounts_get(accounts, item->kind, item->name, &old, &revision, NULL) < 0)
		return false;
	names = user_secrets_revoked(old, item->attributes);
	json_foreach (it, names) {
		if (replaces || json_get(item->attributes, json_text(it)))
			return true;
	}
	return false;
}

static int item_decide(const struct accounts *accounts, struct item *item, struct plan_record *ret,
	struct err *err)
{
	CLEANUP(json_wipep) json *old = NULL;
	int rc;

	if (item->marks) {
		ret->revision = accounts_revoked_at(accounts, item->name);
		ret->value = "";
		return 1;
	}
	if (!item->name) {
		const char *uuid = accounts_uuid(accounts, &ret->revision);

		ret->value = item->value;
		return !uuid || (item->action == ACCOUNT_REPLACE && !text_eq(uuid, item->value));
	}
	rc = accounts_get(accounts, item->kind, item->name, &old, &ret->revision, err);
	if (item->action == ACCOUNT_DELETE)
		return ret->revision != 0;
	if (item->action == ACCOUNT_UPDATE && rc < 0)
		return rc;
	if (item->action == ACCOUNT_CREATE && ret->revision)
		return err_set(
			err, -EINVAL, "%s %s already exists", account_noun(item->kind), item->name);
	if (item->action == ACCOUNT_ADD && old)
		return 0;
	rc = item_make_value(accounts, item, old, err);
	ret->value = item->value;
	ret->protection = PLAN_SEAL;
	return rc;
}

/* ---- new accounts ---- */

static bool change_take_id(struct accounts_change *change, int64_t id)
{
	for (size_t i = 0; i < change->n_ids; i++) {
		if (change->ids[i] == id)
			return false;
	}
	change->ids = xgrow(change->ids, change->n_ids, sizeof(*change->ids));
	change->ids[change->n_ids++] = id;
	return true;
}

static void change_count(struct accounts_change *change)
{
	size_t unreadable;
	CLEANUP(json_wipep) json *view = accounts_view(change->accounts, &unreadable);
	const json *users = json_get(view, account_area(ACCOUNT_USER)), *it;
	int64_t id;

	change->counted = true;
	change->n_accounts = unreadable + json_count(users) +
			     json_count(json_get(view, account_area(ACCOUNT_GROUP)));
	json_foreach (it, users) {
		if (json_i64(it, "id", &id, NULL) == 0)
			(void)change_take_id(change, id);
	}
}

static int64_t random_id(void)
{
	return ID_FIRST + (int64_t)(random_u64() % (uint64_t)(ID_LAST - ID_FIRST));
}

static int change_admit(struct accounts_change *change, struct item *item, struct err *err)
{
	int64_t id;

	if (!change->counted)
		change_count(change);
	if (change->replaces_all)
		change->n_accounts = change->n - accounts_change_has(change, ACCOUNT_USER, NULL);
	if (change->n_accounts >= ACCOUNTS_MAX)
		return err_set(err, -EINVAL,
			"the limit of %d users and user groups has been reached: delete some",
			ACCOUNTS_MAX);
	change->n_accounts++;
	if (item->kind != ACCOUNT_USER)
		return 0;
	if (item->action == ACCOUNT_CREATE || json_i64(item->attributes, "id", &id, NULL) < 0)
		id = random_id();
	while (!change_take_id(change, id))
		id = random_id();
	(void)snprintf(item->id, sizeof(item->id), "%" PRId64, id);
	return 0;
}

/* ---- collecting ---- */

static void change_push(struct accounts_change *change, const struct item *item)
{
	change->items = xgrow(change->items, change->n, sizeof(*change->items));
	change->items[change->n++] = *item;
}

/* Takes what the item has. */
static int change_append(struct accounts_change *change, struct item *item, struct err *err)
{
	struct plan_record record = {0};
	int rc = item_decide(change->accounts, item, &record, err);

	if (rc > 0 && item->name && record.value && !record.revision) {
		rc = change_admit(change, item, err);
		/* again, because the id takes room */
		if (rc == 0)
			rc = item_decide(change->accounts, item, &record, err);
	}
	if (rc == 0 && item->action == ACCOUNT_DELETE)
		rc = -ENOENT;
	if (rc < 0) {
		item_done(item);
		return rc;
	}
	if (item_revokes(change->accounts, item))
		change_push(change, &(struct item){.name = xstrdup(item->name), .marks = true});
	change_push(change, item);
	return rc;
}

bool accounts_change_has(
	const struct accounts_change *change, enum account_kind kind, const char *name)
{
	for (size_t i = 0; i < change->n; i++) {
		if (change->items[i].kind == kind && text_eq(change->items[i].name, name))
			return true;
	}
	return false;
}

int accounts_change_add(struct accounts_change *change, enum account_kind kind, const char *name,
	enum account_action action, const json *attributes, struct err *err)
{
	struct item item = {.kind = kind, .action = action};
	int rc = action == ACCOUNT_CREATE ? account_check_new_name(kind, name, err)
					  : account_check_name(kind, name, err);

	if (rc < 0)
		return rc;
	if (accounts_change_has(change, kind, name))
		return err_set(err, -EINVAL, "it appears twice");
	item.name = xstrdup(name);
	item.attributes = attributes ? json_clone(attributes) : NULL;
	/* in case that it is deleted before it is replaced */
	if (kind == ACCOUNT_USER)
		(void)snprintf(item.id, sizeof(item.id), "%" PRId64, random_id());
	return change_append(change, &item, err);
}

/* Version 4 of RFC 9562; new. */
static char *random_uuid(void)
{
	CLEANUP(freep) char *hex = NULL;
	unsigned char bytes[16];

	random_bytes(bytes, sizeof(bytes));
	bytes[6] = (unsigned char)((bytes[6] & 0x0f) | 0x40);
	bytes[8] = (unsigned char)((bytes[8] & 0x3f) | 0x80);
	hex = hex_encode(bytes, sizeof(bytes));
	return xasprintf("%.8s-%.4s-%.4s-%.4s-%s", hex, hex + 8, hex + 12, hex + 16, hex + 20);
}

int accounts_change_uuid(
	struct accounts_change *change, const char *uuid, bool replace, struct err *err)
{
	struct item item = {.action = replace ? ACCOUNT_REPLACE : ACCOUNT_ADD};

	if (uuid && !account_uuid_valid(uuid)) {
		char shown[TEXT_PRINTABLE_MAX];

		return err_set(err, -EINVAL,
			"\"%s\" is not a UUID such as 0c011ec7-5b1e-4a6f-9d3c-7e2f8a40b6d1",
			text_printable(uuid, strlen(uuid), shown));
	}
	if (accounts_change_has(change, item.kind, NULL))
		return err_set(err, -EINVAL, "the UUID appears twice");
	item.value = uuid ? xstrdup(uuid) : random_uuid();
	return change_append(change, &item, err);
}

/* ---- the plan ---- */

static int change_decide(size_t i, struct plan_record *ret, struct err *err, void *arg)
{
	struct accounts_change *change = arg;

	return item_decide(change->accounts, &change->items[i], ret, err);
}

static void change_release(void *arg)
{
	accounts_change_free(arg);
}

static char *item_key(const struct item *item)
{
	if (item->marks)
		return user_secrets_revoked_key(item->name);
	return item->name ? accounts_key(item->kind, item->name) : xstrdup(KEY_UUID);
}

struct plan *accounts_change_plan(struct accounts_change *change)
{
	static const struct plan_record_ops ops = {change_decide, change_release};
	struct plan *plan = plan_new_records(&ops, change);

	for (size_t i = 0; i < change->n; i++) {
		CLEANUP(freep) char *key = item_key(&change->items[i]);

		plan_add_record(plan, key);
	}
	return plan;
}
