#include "config.h"
#include "backup/restore_trial.h"

#include <errno.h>

#include "backup/restore_accounts.h"
#include "backup/restore_keys.h"
#include "backup/restore_report.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/clock.h"
#include "model/db.h"
#include "trust/bundle.h"

static void restore_trial_add(
	struct restore_reader *reader, struct restore_accounts *accounts, const json *request)
{
	const char *kind = json_text(json_at(request, "kind"));
	const json *it;

	json_foreach (it, json_at(request, "objects")) {
		const char *name = json_text(json_at(it, "name"));

		if (!name)
			backup_problem(reader->backup, "an object has no name");
		else if (text_eq(kind, "user") || text_eq(kind, "usergroup"))
			restore_accounts_read(accounts,
				text_eq(kind, "user") ? ACCOUNT_USER : ACCOUNT_GROUP, name,
				json_get(it, "entry"));
		else
			restore_entry_read(reader, text_eq(kind, "node"), name,
				json_get(it, "entry"), json_at(it, "continued") != NULL);
	}
}

static void restore_trial_on_change(
	const char *kind, const char *name, const char *change, void *rows)
{
	json_add(rows, restore_report_change(kind, name, change));
}

static json *restore_trial_check(const json *requests, struct restore_reader *reader)
{
	CLEANUP(db_freep) struct db *db = db_new(random_u64());
	const char *uuid = json_text(json_at(json_first(requests), "uuid"));
	struct accounts *none = accounts_new();
	struct restore_accounts *accounts = restore_accounts_new(none, reader, BACKUP_ADD);
	const struct backup *backup = reader->backup;
	const json *it;
	const char *only = json_text(json_at(json_first(requests), "mode/only"));
	CLEANUP(json_freep) json *rows = json_new_array();
	const struct backup_options options = {.preview = restore_trial_on_change, .arg = rows};
	json *answer;

	reader->only_nodes = only != NULL;
	(void)json_bool(json_first(requests), "mode/config", &reader->config, NULL);
	(void)json_bool(json_first(requests), "mode/strict", &reader->strict, NULL);
	if (json_at(json_first(requests), "mode/preview"))
		backup_set_options(reader->backup, &options, only);
	if (uuid)
		restore_accounts_uuid(accounts, uuid);
	json_foreach (it, requests)
		restore_trial_add(reader, accounts, it);
	restore_entry_check_keys(reader);
	while (backup_check(reader->backup, db))
		;
	if (backup_problem_count(backup) > 0) {
		answer = restore_report_problems(backup);
	} else if (*backup_refusal(backup)) {
		answer = json_new_object();
		json_set_str(answer, "error", backup_refusal(backup));
	} else {
		answer = restore_report_findings(backup, BACKUP_ADD, accounts);
		json_set(answer, "changes", TAKE(rows));
		json_set_number(answer, "nodes",
			(int64_t)(backup_node_count(backup) - backup_existing_count(backup, true)));
		json_set_number(answer, "groups",
			(int64_t)(backup_group_count(backup) -
				  backup_existing_count(backup, false)));
	}
	restore_accounts_free(accounts);
	accounts_free(none);
	return answer;
}

json *restore_trial(const json *requests)
{
	const json *begin = json_first(requests), *object = json_at(begin, "keys");
	CLEANUP(backup_freep) struct backup *backup = backup_new(BACKUP_ADD);
	struct bundle *bundle = bundle_new(); /* its key seals values that nobody reads */
	struct restore_reader reader = {.backup = backup, .bundle = bundle};
	struct restore_keys *keys = NULL;
	struct err err = {""};
	json *answer;
	int rc = json_bool_or(begin, "without_secrets", false, &reader.without_secrets, &err);

	bundle->id = xstrdup("trial");
	if (json_at(begin, "confluent"))
		backup_take_verbatim(backup);
	if (rc == 0 && object)
		rc = restore_keys_new(&keys, object, json_text(json_at(begin, "password")), &err);
	if (keys)
		rc = restore_keys_unlock(keys, &err);
	reader.keys = rc == 0 ? keys : NULL;
	/* keys in an unknown form are not needed if all secrets are left out */
	if (rc == 0 || (keys && rc == -EINVAL && reader.without_secrets)) {
		answer = restore_trial_check(requests, &reader);
	} else {
		answer = json_new_object();
		json_set_str(answer, "error", err.text);
	}
	restore_keys_free(keys);
	bundle_free(bundle);
	return answer;
}
