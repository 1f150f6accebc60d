#include "config.h"
#include "cli/backup/restore_preview.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/commands.h"
#include "noderange/noderange.h"
#include "plan/backup.h"

enum action { CREATE, CHANGE, DELETE, ACTIONS };

struct change {
	const char *kind, *name, *text;
	enum action action;
};

/* The changed objects come first, then the created ones, then the deleted ones. */
static int change_compare(const void *a, const void *b)
{
	static const int places[] = {[CHANGE] = 0, [CREATE] = 1, [DELETE] = 2};
	const struct change *x = a, *y = b;
	int order = places[x->action] - places[y->action];

	if (!order)
		order = strcmp(x->kind, y->kind);
	return order ? order : strcmp(x->text, y->text);
}

/* Appends "create 1 node and change 4". The changes of an object are adjacent. */
static void preview_count(struct buf *text, const struct change *all, size_t n, const char *kind)
{
	static const char *const verbs_of[] = {"create", "change", "delete"};
	size_t counts[ACTIONS] = {0};
	const char *last = NULL;
	bool first = true;

	for (size_t i = 0; i < n; i++) {
		if (text_eq(all[i].kind, kind) && !text_eq(all[i].name, last)) {
			counts[all[i].action]++;
			last = all[i].name;
		}
	}
	for (enum action a = CREATE; a < ACTIONS; a++) {
		if (!counts[a])
			continue;
		if (first)
			(void)buf_printf(text, "%s%s %zu %s%s", text->len ? "; " : "Would ",
				verbs_of[a], counts[a], kind, counts[a] == 1 ? "" : "s");
		else
			(void)buf_printf(text, "%s%s %zu",
				a == CHANGE && counts[DELETE] ? ", " : " and ", verbs_of[a],
				counts[a]);
		first = false;
	}
}

/* Adds the line for the first change and the equal ones after it. Returns their number. */
static size_t preview_add_line(json *lines, const struct change *at, size_t n, const char **names)
{
	json *line = json_add(lines, json_new_object());
	bool ranges = text_eq(at->kind, "node") || text_eq(at->kind, "group");
	CLEANUP(freep) char *range = NULL;
	size_t equal = 1;

	names[0] = at->name;
	for (; ranges && equal < n && change_compare(at, &at[equal]) == 0; equal++)
		names[equal] = at[equal].name;
	range = equal > 1 ? noderange_fold(names, equal) : xstrdup(at->name);
	json_set_str(line, "kind", at->kind);
	json_set_str(line, "names", range);
	json_set_str(line, "change", at->text);
	return equal;
}

json *restore_preview(const json *rows)
{
	static const char *const kinds[] = {"node", "group", "user", "usergroup", "UUID"};
	CLEANUP(freep) struct change *all = xcalloc(json_count(rows) + 1, sizeof(*all));
	CLEANUP(freep) const char **names = xcalloc(json_count(rows) + 1, sizeof(*names));
	CLEANUP(buf_done) struct buf status = BUF_INIT(1024);
	json *preview = json_new_object(), *lines = json_set(preview, "changes", json_new_array());
	int64_t deletes = 0;
	const json *it;
	size_t n = 0;

	json_foreach (it, rows) {
		struct change *c = &all[n++];

		*c = (struct change){answer_text(it, "kind"), answer_text(it, "name"),
			answer_text(it, "change"), CHANGE};
		if (text_eq(c->text, BACKUP_CREATED))
			c->action = CREATE;
		else if (text_eq(c->text, BACKUP_DELETED))
			c->action = DELETE;
		deletes += c->action == DELETE;
	}
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
		preview_count(&status, all, n, kinds[i]);
	qsort(all, n, sizeof(*all), change_compare);
	for (size_t i = 0; i < n;)
		i += preview_add_line(lines, &all[i], n - i, names);
	json_set_number(preview, "deletes", deletes);
	json_set_str(preview, "status", n ? buf_cstr(&status) : "Would change nothing");
	return preview;
}

void restore_print_changes(FILE *out, const json *preview, bool only_deletions)
{
	const json *it;

	json_foreach (it, json_at(preview, "changes")) {
		const char *kind = answer_text(it, "kind"), *change = answer_text(it, "change");

		if (only_deletions && !text_eq(change, BACKUP_DELETED))
			continue;
		if (!text_eq(kind, "node"))
			output_printf(out, "%s ", kind);
		output_line(out, "%s: %s", answer_text(it, "names"), change);
	}
}
