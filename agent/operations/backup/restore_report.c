#include "config.h"
#include "backup/restore_report.h"

#include <errno.h>
#include <string.h>

#include "backup/restore_accounts.h"
#include "base/mem.h"
#include "base/text.h"
#include "command/command.h"

#define PLACE_NAME_MAX 4096

static const char *const modes[] = {[BACKUP_INTO_EMPTY] = "empty",
	[BACKUP_MERGE] = "merge",
	[BACKUP_REPLACE] = "replace",
	[BACKUP_ADD] = "add",
	[BACKUP_FILL] = "fill",
	[BACKUP_PRESENT] = "present"};

int restore_read_mode(const json *message, enum backup_mode *ret, struct err *err)
{
	const char *text;
	int rc = json_str_or(message,
		json_is_object(json_at(message, "mode")) ? "mode/name" : "mode", "empty", &text,
		err);

	for (size_t i = 0; rc == 0 && i < ARRAY_SIZE(modes); i++) {
		if (text_eq(text, modes[i])) {
			*ret = (enum backup_mode)i;
			return 0;
		}
	}
	return rc < 0 ? rc
		      : err_set(err, -EINVAL,
				"'mode' must be \"empty\", \"merge\", \"fill\", \"replace\", "
				"\"present\" or "
				"\"add\"");
}

char *restore_report_reason(const char *snapshot, enum backup_mode mode, const char *outcome)
{
	bool option = mode != BACKUP_INTO_EMPTY;

	return xasprintf("from %s%s%s%s; %s", snapshot ? "the snapshot " : "a backup",
		snapshot ? snapshot : "", option ? ", mode " : "", option ? modes[mode] : "",
		outcome);
}

void restore_report_add(const char *text, void *arg)
{
	json_add_str(arg, text);
}

static void report_more(json *answer, size_t all)
{
	json_set_number(answer, "more", (int64_t)(all - MIN(all, (size_t)BACKUP_PROBLEMS_MAX)));
}

char *restore_report_status(enum backup_mode mode, bool dry_run, const struct restore_counts *n)
{
	CLEANUP(freep)
	char *first = xasprintf("%s%s %zu node%s and %zu group%s", dry_run ? "would have " : "",
		mode == BACKUP_ADD ? "added" : "restored", n->nodes, PLURAL(n->nodes), n->groups,
		PLURAL(n->groups));

	if (mode != BACKUP_REPLACE && mode != BACKUP_PRESENT)
		return TAKE(first);
	return xasprintf("%s, deleted %zu node%s and %zu group%s", first, n->deleted_nodes,
		PLURAL(n->deleted_nodes), n->deleted_groups, PLURAL(n->deleted_groups));
}

json *restore_report_change(const char *kind, const char *name, const char *change)
{
	json *row = json_new_object();

	json_set_str(row, "kind", kind);
	json_set_str(row, "name", name);
	json_set_str(row, "change", change);
	return row;
}

struct problem_lists {
	json *texts, *places;
};

/* An invalid name may have any length, and the answer has to fit into a frame. */
static const char *if_short(const char *name)
{
	return name && strlen(name) <= PLACE_NAME_MAX ? name : NULL;
}

static void report_problem(const char *text, struct backup_place place, void *arg)
{
	const struct problem_lists *lists = arg;
	json *row = json_add(lists->places, json_new_object());

	restore_report_add(text, lists->texts);
	json_set_str(row, "kind", place.kind);
	json_set_str(row, "name", if_short(place.name));
	json_set_str(row, "attribute", if_short(place.attribute));
}

json *restore_report_problems(const struct backup *backup)
{
	size_t n = backup_problem_count(backup);
	CLEANUP(freep)
	char *text = xasprintf("the backup has %zu problem%s; nothing was written", n, PLURAL(n));
	json *answer = json_new_object();
	struct problem_lists lists;

	json_set_str(answer, "error", text);
	lists.texts = json_set(answer, "problems", json_new_array());
	lists.places = json_set(answer, "places", json_new_array());
	backup_each_problem(backup, report_problem, &lists);
	report_more(answer, n);
	return answer;
}

json *restore_report_findings(
	const struct backup *backup, enum backup_mode mode, const struct restore_accounts *accounts)
{
	json *answer = json_new_object(), *differences = NULL, *existing = NULL;
	json *notes = json_set(answer, "notes", json_new_array());
	const char *const *texts;
	size_t n = backup_notes(backup, &texts);

	for (size_t i = 0; i < n; i++)
		json_add_str(notes, texts[i]);
	if (mode == BACKUP_ADD) {
		existing = json_set(answer, "existing", json_new_object());
		json_set_number(existing, "nodes", (int64_t)backup_existing_count(backup, true));
		json_set_number(existing, "groups", (int64_t)backup_existing_count(backup, false));
		differences = json_set(answer, "differences", json_new_array());
		report_more(
			answer, backup_each_difference(backup, restore_report_add, differences));
	}
	restore_accounts_answer(accounts, answer, existing, differences);
	return answer;
}
