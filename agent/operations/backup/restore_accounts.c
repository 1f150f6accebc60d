#include "config.h"
#include "backup/restore_accounts.h"

#include <errno.h>
#include <string.h>

#include "accounts/accounts_change.h"
#include "backup/restore_keys.h"
#include "backup/restore_summary.h"
#include "base/mem.h"
#include "base/text.h"
#include "command/command.h"
#include "expression/attribute.h"
#include "model/account_rules.h"
#include "plan/backup_edit.h"
#include "record/user_secrets.h"

struct restore_accounts {
	const struct accounts *accounts;
	struct restore_reader *reader;
	enum backup_mode mode;
	struct accounts_change *change; /* NULL: the plan has it */
	bool has_uuid, has_accounts;
	bool left_out;			 /* an account could not be decrypted */
	char *other_uuid;		 /* of the collective, if it stays and differs */
	size_t restored[2], existing[2]; /* by kind */
	size_t deleted;
	json *differences;
};

struct restore_accounts *restore_accounts_new(
	const struct accounts *accounts, struct restore_reader *reader, enum backup_mode mode)
{
	struct restore_accounts *r = xcalloc(1, sizeof(*r));

	if (mode == BACKUP_PRESENT)
		mode = BACKUP_REPLACE;
	*r = (struct restore_accounts){.accounts = accounts,
		.reader = reader,
		.mode = mode == BACKUP_FILL ? BACKUP_ADD : mode,
		.change = accounts_change_new(accounts),
		.differences = json_new_array()};
	if (mode == BACKUP_REPLACE)
		accounts_change_replaces_all(r->change);
	return r;
}

void restore_accounts_free(struct restore_accounts *r)
{
	if (!r)
		return;
	accounts_change_free(r->change);
	json_free(r->differences);
	free(r->other_uuid);
	free(r);
}

static void note_existing(struct restore_accounts *r, enum account_kind kind, const char *name,
	const json *attributes)
{
	CLEANUP(json_wipep) json *here = NULL;
	CLEANUP(json_wipep) json *merged = NULL;
	CLEANUP(freep) char *text = NULL;
	int64_t revision;

	r->existing[kind]++;
	if (accounts_get(r->accounts, kind, name, &here, &revision, NULL) == 0 &&
		account_merge(&merged, attributes, NULL, NULL, NULL) == 0 &&
		account_is_part_of(merged, here))
		return;
	text = xasprintf(
		"%s %s: its role, password or other attributes differ", account_noun(kind), name);
	if (json_count(r->differences) < BACKUP_PROBLEMS_MAX)
		json_add_str(r->differences, text);
}

static void report_created(
	struct restore_accounts *r, enum account_kind kind, const char *name, const json *record)
{
	const char *role = json_text(json_get(record, "role"));
	CLEANUP(freep) char *text = xasprintf(BACKUP_CREATED ", role=%s", role ? role : "");

	backup_report(r->reader->backup, account_noun(kind), name, BACKUP_CREATED);
	if (r->reader->summary)
		restore_summary_add(r->reader->summary, account_noun(kind), name, text);
}

static const char *shown_role(const json *role)
{
	return json_text(role) ? json_text(role) : "(none)";
}

json *restore_accounts_changes(const json *from, const json *to, bool keeps_password)
{
	CLEANUP(json_wipep) json *all = json_clone(to);
	json *changes = json_new_array();
	const json *it;

	json_foreach (it, from) {
		if (!json_get(all, json_name(it)))
			json_set_bool(all, json_name(it), false);
	}
	json_foreach (it, all) {
		const json *old = json_get(from, json_name(it));
		bool password = text_eq(json_name(it), ACCOUNT_HASH);

		if (json_equal(old, it) || text_eq(json_name(it), "id") ||
			(password && keeps_password))
			continue;
		if (text_eq(json_name(it), "role"))
			command_note(changes, "role: %s -> %s", shown_role(old), shown_role(it));
		else
			command_note(changes, "%s: changed", password ? "password" : json_name(it));
	}
	return changes;
}

/* For the preview and the history. */
static void report_account(struct restore_accounts *r, enum account_kind kind, const char *name,
	const json *attributes, bool keeps_password)
{
	CLEANUP(json_wipep) json *here = NULL;
	CLEANUP(json_wipep) json *merged = NULL;
	CLEANUP(json_freep) json *changes = NULL;
	const json *it;
	int64_t revision;

	if (account_merge(&merged, attributes, NULL, NULL, NULL) < 0 ||
		accounts_get(r->accounts, kind, name, &here, &revision, NULL) < 0) {
		report_created(r, kind, name, merged);
		return;
	}
	changes = restore_accounts_changes(here, merged, keeps_password);
	json_foreach (it, changes)
		backup_report(r->reader->backup, account_noun(kind), name, json_text(it));
}

/* Checks the attributes, a new name and a changed role as a command does, and completes an abbreviated role. Removes the mark. */
static int check_edited(struct restore_accounts *r, enum account_kind kind, const char *name,
	json *attributes, struct err *err)
{
	const json *role = json_get(attributes, "role");
	CLEANUP(json_wipep) json *here = NULL;
	CLEANUP(json_wipep) json *typed = NULL;
	CLEANUP(freep) char *mark = backup_edit_mark_account(name, json_text(role));
	bool unedited = text_eq(json_text(json_get(attributes, BACKUP_EDIT_MARK)), mark);
	int64_t revision;
	int rc = accounts_get(r->accounts, kind, name, &here, &revision, NULL);

	json_remove(attributes, BACKUP_EDIT_MARK);
	if (account_check_attributes(kind, attributes, err) < 0)
		return -EINVAL;
	if (unedited)
		return 0;
	if (rc == -ENOENT && account_check_new_name(kind, name, err) < 0)
		return -EINVAL;
	if (json_is_null(role) || json_equal(role, json_get(here, "role")))
		return 0;
	rc = account_merge_at_site(
		&typed, NULL, attributes, accounts_site_roles(r->accounts), NULL, err);
	if (rc == 0)
		json_replace_str(attributes, "role", json_text(json_get(typed, "role")));
	return rc;
}

static void add_present_attribute(struct restore_accounts *r, enum account_kind kind,
	const char *name, const char *attribute, json *attributes)
{
	CLEANUP(json_wipep) json *here = NULL;
	int64_t revision;

	if (accounts_get(r->accounts, kind, name, &here, &revision, NULL) == 0 &&
		json_get(here, attribute))
		json_set(attributes, attribute, json_clone(json_get(here, attribute)));
}

static void add_present_attributes(
	struct restore_accounts *r, enum account_kind kind, const char *name, json *attributes)
{
	CLEANUP(json_wipep) json *here = NULL;
	const json *it;
	int64_t revision;

	(void)accounts_get(r->accounts, kind, name, &here, &revision, NULL);
	json_foreach (it, here) {
		if (!text_eq(json_name(it), "role") && !text_eq(json_name(it), ACCOUNT_HASH) &&
			!json_get(attributes, json_name(it)))
			json_set(attributes, json_name(it), json_clone(it));
	}
}

/* Copies the attribute into `kept` if a record can have it beside those that are there. */
static void keep_attribute(
	struct restore_accounts *r, const char *about, json *kept, const json *it)
{
	CLEANUP(json_wipep) json *record = NULL;
	struct err err = {""};
	char shown[TEXT_PRINTABLE_MAX];

	if (!it || json_get(kept, json_name(it)))
		return;
	json_set(kept, json_name(it), json_clone(it));
	if (account_merge(&record, kept, NULL, NULL, &err) == 0)
		return;
	json_remove(kept, json_name(it));
	backup_note(r->reader->backup, "%s: %s is left out (%s)", about,
		text_printable(json_name(it), strlen(json_name(it)), shown), err.text);
}

/* Returns the attributes that a record can have, and notes the others. NULL: the account is left out. */
static json *repair_account(struct restore_accounts *r, enum account_kind kind, const char *name,
	const json *attributes)
{
	char shown[TEXT_PRINTABLE_MAX];
	CLEANUP(freep)
	char *about =
		xasprintf("%s %s", account_noun(kind), text_printable(name, strlen(name), shown));
	const json *role = json_get(attributes, "role"), *it;
	struct err err = {""};
	json *kept;

	if (account_check_name(kind, name, &err) < 0) {
		backup_note(r->reader->backup, "%s: it is left out (%s)", about, err.text);
		return NULL;
	}
	kept = json_new_object();
	/* these two first, so that other attributes can't take their room */
	keep_attribute(r, about, kept, role);
	/* without the member it would be an Administrator */
	if (role && !json_get(kept, "role"))
		json_set_null(kept, "role");
	if (role && !json_text(json_get(kept, "role")))
		backup_note(r->reader->backup,
			"%s: it has no role, and so no permissions: assign a role", about);
	keep_attribute(r, about, kept, json_get(attributes, ACCOUNT_HASH));
	json_foreach (it, attributes)
		keep_attribute(r, about, kept, it);
	return kept;
}

/* Adds a secret of the backup to the attributes, in clear. The rules for one that can't be decrypted are those for nodes. */
static int read_secret(struct restore_accounts *r, enum account_kind kind, const char *name,
	const json *item, json *attributes, struct err *err)
{
	struct restore_reader *reader = r->reader;
	const bool of_confluent = reader->keys && restore_keys_of_confluent(reader->keys);
	CLEANUP(freep) char *label = account_secret_label(kind, name, json_name(item));
	CLEANUP(secret_freep) char *clear = NULL;
	char attribute[TEXT_PRINTABLE_MAX];
	size_t len;
	int rc = restore_entry_open(
		reader, label, json_text(json_get(item, "cryptvalue")), &clear, &len, err);

	if (of_confluent && rc < 0)
		reader->unopened++;
	else if (of_confluent)
		reader->opened++;
	if (rc == 0 && attribute_check_text(clear, len, NULL) < 0)
		rc = err_set(err, -EINVAL, "it has control characters, or is not text");
	if (rc == 0) {
		json_set_str(attributes, json_name(item), clear);
		return 0;
	}
	text_printable(json_name(item), strlen(json_name(item)), attribute);
	if (!of_confluent && !reader->without_secrets)
		return err_wrap(err, rc, "%s (--without-secrets leaves it out)", attribute);
	if (of_confluent) {
		char shown[TEXT_PRINTABLE_MAX];

		backup_note(reader->backup, "%s %s: %s is left out (%s)", account_noun(kind),
			text_printable(name, strlen(name), shown), attribute, err->text);
	}
	reader->left_out++;
	return 0;
}

/* Replaces the secrets of the backup as the change is going to, and names those that do not come back. */
static void keep_secrets(struct restore_accounts *r, const char *user, json *attributes)
{
	CLEANUP(json_wipep) json *former = json_clone(attributes);
	CLEANUP(json_freep) json *held = NULL;
	const json *it;

	accounts_keep_secrets(r->accounts, user, attributes);
	held = user_secrets_revoked(former, attributes);
	json_foreach (it, held) {
		char shown[TEXT_PRINTABLE_MAX];

		text_printable(json_text(it), strlen(json_text(it)), shown);
		if (r->mode != BACKUP_ADD)
			restore_summary_add(r->reader->kept, "user", user, shown);
		else
			backup_note(r->reader->backup,
				"user %s: %s is left out, because it may have been revoked", user,
				shown);
	}
}

static int read_account(struct restore_accounts *r, enum account_kind kind, const char *name,
	const json *entry, struct err *err)
{
	CLEANUP(json_wipep) json *attributes = json_new_object();
	enum account_action action = ACCOUNT_REPLACE;
	const json *it;
	int rc;

	if (!json_is_object(entry))
		return err_set(err, -EINVAL, "expected an object with its attributes, found %s",
			json_type_name(entry));
	/* The file is edited by hand, and the default would be Administrator. */
	if (r->reader->config && !json_get(entry, "role"))
		return err_set(
			err, -EINVAL, "it has no role: add one, such as \"role\": \"Monitor\"");
	json_foreach (it, entry) {
		bool password = text_eq(json_name(it), ACCOUNT_HASH);

		if (account_attribute_is_secret(json_name(it)) &&
			json_text(json_get(it, "cryptvalue"))) {
			rc = read_secret(r, kind, name, it, attributes, err);
			if (rc < 0)
				return rc;
			continue;
		}
		if (!text_eq(json_text(it), ACCOUNT_REDACTED) || text_eq(json_name(it), "role")) {
			json_set(attributes, json_name(it), json_clone(it));
			continue;
		}
		if (!r->reader->without_secrets)
			return err_set(err, -EINVAL,
				"%s was redacted (--without-secrets leaves such values out)",
				password ? "the password" : "a value");
		r->reader->left_out++;
		if (password)
			action = ACCOUNT_REPLACE_BUT_PASSWORD;
		else
			add_present_attribute(r, kind, name, json_name(it), attributes);
	}
	if (r->reader->config && check_edited(r, kind, name, attributes, err) < 0) {
		char shown[TEXT_PRINTABLE_MAX];

		if (r->reader->strict)
			return -EINVAL;
		backup_note(r->reader->backup, RESTORE_UNCHECKED "%s %s: %s", account_noun(kind),
			text_printable(name, strlen(name), shown), err->text);
	}
	if (r->reader->config && !json_get(attributes, ACCOUNT_HASH)) {
		add_present_attributes(r, kind, name, attributes);
		action = ACCOUNT_REPLACE_BUT_PASSWORD;
	}
	if (backup_is_verbatim(r->reader->backup)) {
		CLEANUP(json_wipep) json *all = TAKE(attributes);

		attributes = repair_account(r, kind, name, all);
		if (!attributes)
			return 0;
	}
	if (backup_is_present(r->reader->backup))
		action = ACCOUNT_REPLACE_WITH_SECRETS;
	else if (kind == ACCOUNT_USER && account_check_name(kind, name, NULL) == 0)
		keep_secrets(r, name, attributes);
	rc = accounts_change_add(r->change, kind, name,
		r->mode == BACKUP_ADD ? ACCOUNT_ADD : action, attributes, err);
	if (rc > 0)
		report_account(r, kind, name, attributes, action == ACCOUNT_REPLACE_BUT_PASSWORD);
	if (rc == 0 && r->mode == BACKUP_ADD)
		note_existing(r, kind, name, attributes);
	else if (rc >= 0)
		r->has_accounts = true;
	if (rc > 0 || (rc == 0 && r->mode == BACKUP_INTO_EMPTY))
		r->restored[kind]++;
	return rc;
}

static void account_problem(
	struct restore_accounts *r, enum account_kind kind, const char *name, const char *why)
{
	/* Besides its name, only the role of an account is edited by hand. */
	const char *attribute = account_check_new_name(kind, name, NULL) == 0 ? "role" : NULL;

	backup_problem_at(r->reader->backup,
		(struct backup_place){account_noun(kind), name, attribute}, "%s", why);
}

void restore_accounts_read(
	struct restore_accounts *r, enum account_kind kind, const char *name, const json *entry)
{
	struct err err = {""};

	if (!r->reader->only_nodes && read_account(r, kind, name, entry, &err) < 0)
		account_problem(r, kind, name, err.text);
}

void restore_accounts_read_sealed(
	struct restore_accounts *r, enum account_kind kind, const char *name, const char *text)
{
	CLEANUP(freep) char *key = accounts_key(kind, name);
	CLEANUP(secret_freep) char *clear = NULL;
	CLEANUP(json_wipep) json *entry = NULL;
	size_t len;

	if (r->reader->only_nodes)
		return;
	if (restore_keys_open(r->reader->keys, key, text, &clear, &len, NULL) == 0 &&
		json_parse(clear, len, &entry, NULL) == 0) {
		restore_accounts_read(r, kind, name, entry);
	} else if (r->reader->without_secrets) {
		if (!r->left_out)
			backup_note(r->reader->backup,
				"users and user groups that can't be "
				"decrypted are left out, and none is deleted");
		r->left_out = true;
	} else {
		account_problem(
			r, kind, name, "it can't be decrypted (--without-secrets leaves it out)");
	}
}

void restore_accounts_uuid(struct restore_accounts *r, const char *uuid)
{
	bool replace = r->mode == BACKUP_INTO_EMPTY || r->mode == BACKUP_REPLACE;
	const char *here = accounts_uuid(r->accounts, NULL);
	struct err err = {""};
	int rc;

	if (r->reader->only_nodes)
		return;
	rc = accounts_change_uuid(r->change, uuid, replace, &err);
	if (rc > 0) {
		CLEANUP(freep) char *text = xasprintf("%s -> %s", here ? here : "(unset)", uuid);

		backup_report(r->reader->backup, "UUID", "of the site", text);
	}
	if (rc < 0) {
		if (backup_is_verbatim(r->reader->backup))
			backup_note(r->reader->backup, "confluent_uuid is left out: %s", err.text);
		else
			backup_add_problem(
				r->reader->backup, xasprintf("confluent_uuid: %s", err.text));
		return;
	}
	r->has_uuid = true;
	if (here && !replace && !text_eq(here, uuid))
		r->other_uuid = xstrdup(here);
}

static void delete_others(struct restore_accounts *r, enum account_kind kind)
{
	CLEANUP(json_freep) json *names = accounts_names(r->accounts, kind);
	const json *it;

	json_foreach (it, names) {
		if (accounts_change_has(r->change, kind, json_text(it)) ||
			accounts_change_add(
				r->change, kind, json_text(it), ACCOUNT_DELETE, NULL, NULL) <= 0)
			continue;
		r->deleted++;
		backup_report(r->reader->backup, account_noun(kind), json_text(it), BACKUP_DELETED);
	}
}

struct plan *restore_accounts_plan(struct restore_accounts *r)
{
	bool any = r->has_accounts;

	if ((any || r->reader->config || r->reader->exact) && !r->left_out &&
		r->mode == BACKUP_REPLACE) {
		if (!r->reader->keeps_users)
			delete_others(r, ACCOUNT_USER);
		if (!r->reader->keeps_usergroups)
			delete_others(r, ACCOUNT_GROUP);
	}
	return any || r->deleted || r->has_uuid ? accounts_change_plan(TAKE(r->change)) : NULL;
}

size_t restore_accounts_deleted(const struct restore_accounts *r)
{
	return r->deleted;
}

void restore_accounts_answer(
	const struct restore_accounts *r, json *answer, json *existing, json *differences)
{
	const json *it;

	for (enum account_kind kind = ACCOUNT_USER; kind <= ACCOUNT_GROUP; kind++) {
		json_set_number(answer, account_area(kind), (int64_t)r->restored[kind]);
		if (existing)
			json_set_number(existing, account_area(kind), (int64_t)r->existing[kind]);
	}
	/* only the answer of mode "add" lists them */
	json_foreach (it, differences ? r->differences : NULL)
		json_add_str(differences, json_text(it));
	if (r->other_uuid)
		json_set_str(answer, "other_uuid", r->other_uuid);
}

char *restore_accounts_describe(const struct restore_accounts *r, bool dry_run)
{
	size_t users = r->restored[ACCOUNT_USER], groups = r->restored[ACCOUNT_GROUP];
	CLEANUP(freep)
	char *deleted = r->deleted
				? xasprintf(", deleted %zu other%s", r->deleted, PLURAL(r->deleted))
				: xstrdup("");

	if (!users && !groups && !r->deleted)
		return xstrdup("");
	return xasprintf("; %s%s %zu user%s and %zu user group%s%s", dry_run ? "would have " : "",
		r->mode == BACKUP_ADD ? "added" : "restored", users, PLURAL(users), groups,
		PLURAL(groups), deleted);
}
