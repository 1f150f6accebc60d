#include "config.h"
#include "cli/backup/restore_config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/backup/dump_files.h"
#include "cli/frame/commands.h"
#include "plan/backup_edit.h"
#include "wire/json_lines.h"

static const char *const sections[] = {"nodegroups", "nodes", "usergroups", "users", NULL};
/* What problems call an object of each section. */
static const char *const kinds[] = {"group", "node", "usergroup", "user"};

static size_t config_line(const struct restore_files *f, const json *member)
{
	return json_line(f->text, f->main, member);
}

/* An object is no comment, because a user may have such a name. */
bool restore_config_is_comment(const json *member)
{
	return text_starts(json_name(member), "_comment") && !json_is_object(member);
}

json *restore_config_without_comments(const json *value)
{
	const json *it;
	json *copy;

	if (!json_is_object(value))
		return json_clone(value);
	copy = json_new_object();
	json_foreach (it, value) {
		if (!restore_config_is_comment(it))
			json_set(copy, json_name(it), restore_config_without_comments(it));
	}
	return copy;
}

/* True: the file announces marks, or has one, as a file of release 0.5.0 may. */
static bool config_has_mark(const json *object)
{
	const json *it;

	if (!json_is_object(object))
		return false;
	json_foreach (it, object) {
		if (config_has_mark(it))
			return true;
	}
	return json_get(json_get(object, BACKUP_EDIT_STRICT), "value") ||
	       json_text(json_get(object, BACKUP_EDIT_MARK));
}

static int config_fault(
	const struct restore_files *f, const json *member, const char *why, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];

	return err_set(err, -EINVAL, DUMP_CONFIG ", line %zu: \"%s\" %s; nothing was written",
		config_line(f, member),
		text_printable(json_name(member), strlen(json_name(member)), shown), why);
}

/* Returns a member, at any depth, whose name its object has twice; NULL: none. */
static const json *config_find_duplicate(const json *object)
{
	size_t n = 0;
	CLEANUP(freep)
	const json **members = json_is_object(object) ? answer_sorted(object, &n) : NULL;
	const json *found = NULL;

	for (size_t i = 0; i < n && !found; i++) {
		if (restore_config_is_comment(members[i]))
			continue;
		if (i > 0 && text_eq(json_name(members[i - 1]), json_name(members[i])))
			return members[i];
		found = config_find_duplicate(members[i]);
	}
	return found;
}

static int config_check_section(const struct restore_files *f, const json *section, struct err *err)
{
	if (restore_config_is_comment(section))
		return 0;
	if (!text_is_among(json_name(section), sections))
		return config_fault(f, section,
			"is not a section: expected nodegroups, nodes, usergroups or users", err);
	if (!json_is_object(section))
		return config_fault(
			f, section, "must be an object: write {} for an empty one", err);
	return 0;
}

int restore_config_check(struct restore_files *f, struct err *err)
{
	const json *it = config_find_duplicate(f->main);

	f->strict = config_has_mark(f->main);
	if (it)
		return config_fault(f, it, "appears twice: remove one", err);
	json_foreach (it, f->main) {
		if (config_check_section(f, it, err) < 0)
			return -EINVAL;
	}
	json_foreach (it, json_get(f->main, "nodegroups")) {
		const json *nodes = json_get(it, "nodes");

		if (nodes)
			return config_fault(f, nodes,
				"has no effect here: add the group to the \"groups\" of each node",
				err);
	}
	return 0;
}

int restore_config_check_complete(const struct restore_files *f, struct err *err)
{
	for (size_t i = 0; sections[i]; i++) {
		if (!f->strict && text_starts(sections[i], "user"))
			continue;
		if (!json_at(f->main, sections[i]))
			return err_set(err, -EINVAL,
				DUMP_CONFIG " lacks \"%s\"; to delete them all, write \"%s\": {}",
				sections[i], sections[i]);
	}
	return 0;
}

/* Returns the attribute of that place, or else its object; NULL: the file has neither. */
static const json *config_find(const struct restore_files *f, const json *place)
{
	for (size_t i = 0; sections[i]; i++) {
		const json *object, *attribute;

		if (!text_eq(kinds[i], answer_text(place, "kind")))
			continue;
		object = json_get(json_get(f->main, sections[i]), answer_text(place, "name"));
		attribute = json_get(object, answer_text(place, "attribute"));
		return attribute ? attribute : object;
	}
	return NULL;
}

void restore_config_print_problems(const struct restore_files *f, FILE *out, const json *answer)
{
	const json *place = json_first(json_at(answer, "places")), *it;

	json_foreach (it, json_at(answer, "problems")) {
		const json *subject = f->config ? config_find(f, place) : NULL;
		const char *text = json_text(it);

		place = place ? json_next(place) : NULL;
		if (!text)
			continue;
		if (subject)
			output_line(
				out, DUMP_CONFIG ", line %zu: %s", config_line(f, subject), text);
		else
			output_line(out, "%s", text);
	}
}
