#include "config.h"
#include "cli/backup/restore_files.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/sysinfo.h>
#include <yaml.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/textfile.h"
#include "cli/backup/dump_files.h"
#include "cli/backup/restore_config.h"
#include "cli/backup/restore_repair.h"
#include "cli/backup/restore_view.h"
#include "cli/frame/commands.h"
#include "cli/frame/output.h"
#include "wire/json_lines.h"

#define KEYS_MAX     ((size_t)512 << 10)
#define BUNDLE	     "collective-bundle "
#define SMALL_MAX    ((size_t)1 << 20)
#define BEGINNING    4096
#define PROBLEMS_MAX 100
#define EVERYTHING   "everything"

/* ---- parsing ---- */

/*
 * Parses the files that confluentdbutil writes with Python's modules for JSON and YAML. These can hold what wire/json.h
 * can't. A NUL or half a surrogate pair becomes the control character SUB, which restore_repair() removes with a note.
 * NaN and Infinity become strings.
 */

#define ESCAPE_LEN 6 /* \uXXXX */

/* ---- JSON ---- */

/* True: s begins with the escape of a surrogate whose second digit is one of these. */
static bool is_surrogate(const char *s, const char *digits)
{
	return text_starts(s, "\\ud") && strnlen(s, ESCAPE_LEN) == ESCAPE_LEN &&
	       strchr(digits, s[3]);
}

/* Returns the length of the token at s. Sets *replacement if strict JSON needs one. */
static size_t parse_token(const char *s, bool quoted, const char **replacement)
{
	static const char *const words[][2] = {
		{"NaN", "\"nan\""}, {"Infinity", "\"inf\""}, {"-Infinity", "\"-inf\""}};

	for (size_t i = 0; !quoted && i < ARRAY_SIZE(words); i++) {
		if (text_starts(s, words[i][0])) {
			*replacement = words[i][1];
			return strlen(words[i][0]);
		}
	}
	if (is_surrogate(s, "89ab") && is_surrogate(s + ESCAPE_LEN, "cdef"))
		return 2 * ESCAPE_LEN;
	if (is_surrogate(s, "89abcdef") || text_starts(s, "\\u0000")) {
		*replacement = "\\u001a";
		return ESCAPE_LEN;
	}
	return *s == '\\' && s[1] ? 2 : 1;
}

/* Both return an error with the place of the error, and never quote the text. */
[[nodiscard]] static int restore_parse_json(const struct buf *text, json **ret, struct err *err)
{
	CLEANUP(buf_wipe) struct buf strict = BUF_INIT(2 * text->len + 1);
	bool quoted = false;
	int rc = json_parse_file(buf_cstr(text), text->len, ret, err);

	if (rc == 0 || rc == -ENOMEM)
		return rc;
	for (size_t i = 0, len; i < text->len; i += len) {
		const char *s = text->data + i, *replacement = NULL;

		len = parse_token(s, quoted, &replacement);
		if (*s == '"')
			quoted = !quoted;
		if ((replacement ? buf_str(&strict, replacement) : buf_add(&strict, s, len)) < 0)
			return rc;
	}
	return json_parse_file(buf_cstr(&strict), strict.len, ret, err);
}

/* ---- YAML ---- */

#define ATTRIBUTE_DEPTH 3 /* nodes, NODE, ATTRIBUTE */

/* As in confluent, a plain scalar is a string unless it is null, a boolean or a decimal number. */
static json *parse_scalar(const yaml_event_t *event, bool key)
{
	char *text = (char *)event->data.scalar.value;
	size_t len = event->data.scalar.length;
	json *value = NULL;
	const char *e;

	for (size_t i = 0; i < len; i++) {
		if (!text[i])
			text[i] = '\x1a';
	}
	if (key || !event->data.scalar.plain_implicit)
		return json_new_str(text);
	if (text_eq(text, ".nan") || text_eq(text, ".inf"))
		return json_new_str(text + 1);
	if (len == 0 || text_eq(text, "~"))
		return json_new_null();
	/* YAML 1.1 takes 1e+5 and 1.5e3 for strings, so Python does not quote them */
	e = strpbrk(text, "0123456789") ? strpbrk(text, "eE") : NULL;
	if ((!e || (strchr(text, '.') && (e[1] == '+' || e[1] == '-'))) &&
		json_parse(text, len, &value, NULL) == 0)
		return value;
	return json_new_str(text);
}

/* YAML takes whatever is not its syntax for text, so a false blank or quotation mark would silently become part of a name or
 * value. Confluent writes all characters beyond ASCII as escapes, in quotes. */
static int check_plain(const yaml_event_t *event, unsigned depth, struct err *err)
{
	static const char *const fields[] = {"value:", "expression:", "cryptvalue:", "hashvalue:"};
	const char *text = (const char *)event->data.scalar.value;
	size_t len = event->data.scalar.length;
	uint32_t code;

	for (size_t i = 0; i < len;) {
		i += text_next_char(text + i, len - i, &code);
		if (code != '\t' && code != '\n' && textfile_check_unquoted(code, err) < 0)
			return -EINVAL;
	}
	for (size_t i = 0; i < ARRAY_SIZE(fields) && depth == ATTRIBUTE_DEPTH; i++) {
		if (text_starts(text, fields[i]))
			return err_set(err, -EINVAL, "a space is missing after '%s'", fields[i]);
	}
	return 0;
}

static int parse_checked_scalar(
	const yaml_event_t *event, unsigned depth, bool key, json **ret, struct err *err)
{
	size_t first = event->start_mark.line + 1, last = event->end_mark.line + 1;

	if (event->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
		check_plain(event, depth, err) < 0) {
		if (first == last)
			return err_wrap(err, -EINVAL, "line %zu", first);
		return err_wrap(err, -EINVAL, "lines %zu to %zu", first, last);
	}
	*ret = parse_scalar(event, key);
	return 0;
}

/* The parser may notice a mistake only in a later line. */
static int parse_error(const yaml_parser_t *parser, struct err *err)
{
	size_t line = parser->problem_mark.line + 1;

	if (!parser->context || parser->context_mark.line + 1 == line)
		return err_set(err, -EINVAL, "invalid YAML on line %zu: %s", line, parser->problem);
	return err_set(err, -EINVAL, "invalid YAML on line %zu: %s %s on line %zu", line,
		parser->problem, parser->context, parser->context_mark.line + 1);
}

/* Reads the next value. *ret is NULL at the end of a mapping, a sequence or the file. */
static int parse_value(yaml_parser_t *parser, unsigned depth, bool key, json **ret, struct err *err)
{
	CLEANUP(yaml_event_delete) yaml_event_t event = {0};
	CLEANUP(json_wipep) json *value = NULL;
	bool mapping;

	*ret = NULL;
	do {
		yaml_event_delete(&event);
		if (!yaml_parser_parse(parser, &event))
			return parse_error(parser, err);
	} while (event.type == YAML_STREAM_START_EVENT || event.type == YAML_DOCUMENT_START_EVENT);
	if (event.type == YAML_ALIAS_EVENT || depth > JSON_DEPTH_MAX)
		return err_set(err, -EINVAL, "line %zu: aliases and deep nesting are not supported",
			event.start_mark.line + 1);
	if (event.type == YAML_SCALAR_EVENT)
		return parse_checked_scalar(&event, depth, key, ret, err);
	mapping = event.type == YAML_MAPPING_START_EVENT;
	if (!mapping && event.type != YAML_SEQUENCE_START_EVENT)
		return 0;
	if (!mapping && depth == 0)
		return err_set(err, -EINVAL, "expected an object, found an array");
	value = mapping ? json_new_object() : json_new_array();
	for (;;) {
		CLEANUP(json_wipep) json *first = NULL;
		json *second;
		int rc = parse_value(parser, depth + 1, mapping, &first, err);

		if (rc < 0)
			return rc;
		if (!first)
			break;
		if (!mapping) {
			json_add(value, TAKE(first));
			continue;
		}
		if (!json_text(first))
			return err_set(err, -EINVAL, "line %zu: a key is not a string",
				parser->mark.line + 1);
		rc = parse_value(parser, depth + 1, false, &second, err);
		if (rc < 0)
			return rc;
		json_set(value, json_text(first), second);
	}
	*ret = TAKE(value);
	return 0;
}

[[nodiscard]] static int restore_parse_yaml(const struct buf *text, json **ret, struct err *err)
{
	yaml_parser_t parser;
	int rc;

	if (!yaml_parser_initialize(&parser))
		abort();
	yaml_parser_set_input_string(&parser, (const unsigned char *)buf_cstr(text), text->len);
	rc = parse_value(&parser, 0, false, ret, err);
	yaml_parser_delete(&parser);
	return rc;
}

/* ---- the files ---- */

/* All that this process could get, even if it were alone. */
static uint64_t memory_limit(void)
{
	struct rlimit space = {.rlim_cur = RLIM_INFINITY};
	struct sysinfo system;

	(void)getrlimit(RLIMIT_AS, &space);
	if (sysinfo(&system) < 0)
		return space.rlim_cur;
	return MIN(
		space.rlim_cur, ((uint64_t)system.totalram + system.totalswap) * system.mem_unit);
}

/* Refuses a long file that is no backup at all, such as the image of a disk, without reading the rest. */
static int check_beginning(const char *path, bool yaml, struct err *err)
{
	CLEANUP(buf_wipe) struct buf b = BUF_INIT(BEGINNING);
	const char *first;
	int rc;

	if (file_read(path, &b, NULL) != -EMSGSIZE)
		return 0;
	rc = textfile_decode(&b, path, err);
	/* The conversion from UTF-16 fails if a character is cut in two. */
	if (!b.len)
		return 0;
	if (rc < 0 || yaml)
		return rc;
	first = b.data + strspn(b.data, " \t\n");
	if (*first && *first != '{')
		return err_set(
			err, -EINVAL, "%s is not a backup: it does not begin with '{'", path);
	return 0;
}

/* The folder may be from somebody else: a pipe there could block for ever, and a huge file could use up the memory. */
static int check_file(const char *path, bool yaml, size_t max, struct err *err)
{
	struct stat st;
	uint64_t needed;
	int rc;

	if (stat(path, &st) < 0)
		return err_errno(err, -errno, "cannot open %s", path);
	if (!S_ISREG(st.st_mode))
		return err_set(err, -EINVAL, "%s is not a file", path);
	if ((uint64_t)st.st_size > max)
		return err_set(err, -EMSGSIZE,
			"%s is too large for a backup: it has %" PRIu64
			" bytes, at most %zu are accepted",
			path, (uint64_t)st.st_size, max);
	rc = check_beginning(path, yaml, err);
	/* The text is in memory together with what is parsed of it. */
	needed = 2 * (uint64_t)st.st_size;
	if (rc == 0 && needed > memory_limit())
		return err_set(err, -ENOMEM,
			"reading %s needs more than %" PRIu64
			" MiB of memory, but this command can get only %" PRIu64
			" MiB: raise ulimit -v, or run it on a larger server",
			path, needed >> 20, memory_limit() >> 20);
	return rc;
}

/* As dump_files_path(), or the path of NAME.yaml if the folder has only this. */
static char *restore_files_path(const char *folder, const char *name)
{
	CLEANUP(freep) char *path = dump_files_path(folder, name);
	CLEANUP(freep) char *yaml = NULL;

	if (!path || file_exists(path))
		return TAKE(path);
	yaml = dump_files_yaml_path(path);
	return file_exists(yaml) ? TAKE(yaml) : TAKE(path);
}

static int restore_files_read_json(
	const char *folder, const char *name, size_t max, json **ret, struct err *err)
{
	CLEANUP(freep) char *path = restore_files_path(folder, name);
	struct buf b = BUF_INIT(max);
	bool yaml = text_eq(strrchr(path, '.'), ".yaml");
	int rc = check_file(path, yaml, max, err);

	if (rc == 0)
		rc = textfile_read(path, &b, err);
	if (rc == 0) {
		rc = yaml ? restore_parse_yaml(&b, ret, err) : restore_parse_json(&b, ret, err);
		if (rc < 0)
			err_wrap(err, rc, "%s", path);
	}
	buf_wipe(&b);
	if (rc == 0 && !json_is_object(*ret))
		rc = err_set(err, -EINVAL, "%s: expected an object, found %s", path,
			json_type_name(*ret));
	return rc;
}

/* The text is kept for the lines of errors. */
static int restore_files_read_config(struct restore_files *f, const char *folder, struct err *err)
{
	CLEANUP(freep) char *path = restore_files_path(folder, DUMP_CONFIG);
	CLEANUP(buf_wipe) struct buf b = BUF_INIT(DUMP_MAIN_MAX);
	int rc = restore_files_read_json(folder, DUMP_CONFIG, DUMP_MAIN_MAX, &f->main, err);

	if (rc == 0)
		rc = textfile_read(path, &b, err);
	if (rc < 0)
		return rc;
	f->text = buf_take(&b);
	return restore_config_check(f, err);
}

/* The members of one part of main.json, sorted; none if the part is missing. */
static int sort_part(
	const json *main, const char *name, const json ***ret, size_t *ret_n, struct err *err)
{
	const json *part = json_at(main, name);
	size_t all;

	if (part && !json_is_object(part))
		return err_set(err, -EINVAL, DUMP_MAIN ": '%s': expected an object, found %s", name,
			json_type_name(part));
	*ret = answer_sorted(part, &all);
	*ret_n = 0;
	for (size_t i = 0; i < all; i++) {
		if (!restore_config_is_comment((*ret)[i]))
			(*ret)[(*ret_n)++] = (*ret)[i];
	}
	return 0;
}

static bool has_file(const char *folder, const char *name)
{
	CLEANUP(freep) char *path = restore_files_path(folder, name);

	return path && file_exists(path);
}

/* The time of a file does not tell which of two is meant, because a copy or a checkout changes it. */
static int check_unambiguous(const char *folder, struct err *err)
{
	CLEANUP(freep) char *found = NULL;

	for (size_t i = 0; i < DUMP_FILES; i++) {
		CLEANUP(freep) char *yaml = dump_files_yaml_path(dump_files_names[i]);
		const char *const forms[] = {dump_files_names[i], yaml};

		if (i >= DUMP_DATABASES)
			free(TAKE(found));
		for (size_t j = 0; j < ARRAY_SIZE(forms); j++) {
			CLEANUP(freep) char *path = file_join(folder, forms[j]);

			if (!file_exists(path))
				continue;
			if (found)
				return err_set(err, -EINVAL,
					"%s has both %s and %s: move one of them away", folder,
					found, forms[j]);
			found = xstrdup(forms[j]);
		}
	}
	return 0;
}

/* Without keys the members tell: only `collective dump` writes their ports. */
static bool is_of_confluent(const struct restore_files *f)
{
	if (json_at(f->globals, DUMP_EXACT))
		return false;
	if (f->keys)
		return !json_at(f->keys, "collective");
	return f->globals && !json_at(json_first(f->members), "port");
}

static void restore_files_repair(struct restore_files *f, const char *folder)
{
	CLEANUP(json_wipep) json *dump = TAKE(f->main);
	CLEANUP(freep) char *tenants = file_join(folder, "tenants");
	bool autosense = true;

	f->notes = json_new_array();
	if (f->view)
		restore_view_clean(dump, f->members, f->notes);
	f->main = restore_repair(dump, f->notes);
	if (file_exists(tenants))
		json_add_str(f->notes,
			"the tenants are left out: the collective does not support tenants");
	if (json_as_bool(json_get(f->globals, "discovery.autosense"), &autosense) && !autosense)
		json_add_str(f->notes, "discovery.autosense is left out: it is a per-server "
				       "setting; to turn it off, run 'confetty set "
				       "/discovery/autosense enabled=false' on each server");
}

int restore_files_read(struct restore_files *ret, const char *folder, struct err *err)
{
	bool config = has_file(folder, DUMP_CONFIG);
	const char *name = config ? DUMP_CONFIG : DUMP_MAIN;
	int rc;

	*ret = (struct restore_files){.config = config};
	if (!has_file(folder, name) && has_file(folder, DUMP_PARTIAL)) {
		ret->partial = true;
		name = DUMP_PARTIAL;
	}
	rc = check_unambiguous(folder, err);
	if (rc < 0)
		return rc;
	if (config)
		rc = restore_files_read_config(ret, folder, err);
	else
		rc = restore_files_read_json(folder, name, DUMP_MAIN_MAX, &ret->main, err);
	if (rc == 0 && !config && has_file(folder, DUMP_KEYS))
		rc = restore_files_read_json(folder, DUMP_KEYS, KEYS_MAX, &ret->keys, err);
	if (rc == 0 && !json_at(ret->main, "nodes") && !json_at(ret->main, "nodegroups"))
		rc = err_set(err, -EINVAL,
			"%s/%s is not a backup: it has neither nodes nor nodegroups", folder, name);
	if (rc == 0 && has_file(folder, DUMP_GLOBALS))
		rc = restore_files_read_json(folder, DUMP_GLOBALS, SMALL_MAX, &ret->globals, err);
	if (has_file(folder, DUMP_COLLECTIVE) && restore_files_read_json(folder, DUMP_COLLECTIVE,
							 SMALL_MAX, &ret->members, NULL) < 0)
		json_free(TAKE(ret->members));
	ret->view = !config && restore_is_view(ret->main, ret->members);
	ret->of_confluent = ret->view || (!config && is_of_confluent(ret));
	if (rc == 0 && ret->of_confluent)
		restore_files_repair(ret, folder);
	if (rc == 0)
		rc = sort_part(ret->main, "users", &ret->users, &ret->n_users, err);
	if (rc == 0)
		rc = sort_part(ret->main, "usergroups", &ret->usergroups, &ret->n_usergroups, err);
	if (rc == 0)
		rc = sort_part(ret->main, "nodes", &ret->nodes, &ret->n_nodes, err);
	if (rc == 0)
		rc = sort_part(ret->main, "nodegroups", &ret->groups, &ret->n_groups, err);
	return rc;
}

/* The agent takes a bundle only as it writes it: without the blanks and empty lines that pasting adds. */
static json *restore_files_bundle(const char *text)
{
	CLEANUP(buf_wipe) struct buf lines = BUF_INIT(KEYS_MAX + 1);
	json *keys = json_new_object();

	while (*text) {
		size_t all = strcspn(text, "\n"), len = all;
		const char *line = text_trim(text, &len);

		if (len)
			(void)buf_printf(&lines, "%.*s\n", (int)len, line);
		text += all + (text[all] == '\n');
	}
	json_set_str(keys, "bundle", buf_cstr(&lines));
	return keys;
}

int restore_files_read_keys(struct restore_files *f, const char *path, struct err *err)
{
	CLEANUP(buf_wipe) struct buf b = BUF_INIT(KEYS_MAX);
	int rc = textfile_read(path, &b, err);
	size_t len = b.len;
	const char *text;

	if (rc == 0)
		rc = textfile_check(&b, path, err);
	if (rc < 0)
		return rc;
	json_wipe(TAKE(f->keys));
	text = text_trim(buf_cstr(&b), &len);
	if (text_starts(text, BUNDLE))
		f->keys = restore_files_bundle(text);
	else if (*text == '{' && json_parse_file(buf_cstr(&b), b.len, &f->keys, err) < 0)
		return err_wrap(err, -EINVAL, "%s", path);
	else if (text_starts(text, "cryptkey:") && restore_parse_yaml(&b, &f->keys, err) < 0)
		return err_wrap(err, -EINVAL, "%s", path);
	if (!f->keys || restore_files_keys(f) == RESTORE_NOT_KEYS)
		return err_set(err, -EINVAL,
			"%s has no keys: --keys takes a member's cfg/collective or "
			"cfg/snapshot-keys.json, or the " DUMP_KEYS " of a dump",
			path);
	return 0;
}

void restore_files_done(struct restore_files *f)
{
	free(f->nodes);
	free(f->groups);
	free(f->users);
	free(f->usergroups);
	json_free(f->globals);
	json_free(f->members);
	json_free(f->notes);
	secret_free(f->text);
	json_wipe(f->main);
	json_wipe(f->keys);
}

enum restore_keys restore_files_keys(const struct restore_files *f)
{
	const char *text;

	if (!f->keys)
		return RESTORE_NO_KEYS;
	if (json_at(f->keys, "bundle"))
		return RESTORE_OPEN;
	if (json_str(f->keys, "cryptkey", &text, NULL) < 0)
		return RESTORE_NOT_KEYS;
	return text_starts(text, "*unencrypted:") ? RESTORE_OPEN : RESTORE_LOCKED;
}

/* ---- the nodes of each group ---- */

static int restore_files_compare_name(const void *name, const void *object)
{
	return strcmp(name, json_name(*(const json *const *)object));
}

/* True: the node exists, and has the group in its "groups". */
static bool restore_files_has_group(
	const struct restore_files *f, const char *node, const char *group)
{
	const json *const *found =
		bsearch(node, f->nodes, f->n_nodes, sizeof(*f->nodes), restore_files_compare_name);
	const json *it;

	json_foreach (it, found ? json_get(*found, "groups") : NULL) {
		if (text_eq(json_text(it), group))
			return true;
	}
	return false;
}

size_t restore_files_check(const struct restore_files *f, FILE *err)
{
	size_t problems = 0;
	const json *it;

	for (size_t i = 0; i < f->n_groups; i++) {
		const char *name = json_name(f->groups[i]);

		if (text_eq(name, EVERYTHING))
			continue;
		json_foreach (it, json_get(f->groups[i], "nodes")) {
			const char *node = json_text(it);

			if (node && restore_files_has_group(f, node, name))
				continue;
			if (problems++ < PROBLEMS_MAX)
				output_line(err,
					"group %s: node %s is listed, but its groups attribute "
					"lacks this group",
					name, node ? node : "(no name)");
		}
	}
	if (problems > PROBLEMS_MAX)
		fprintf(err, "and %zu more\n", problems - PROBLEMS_MAX);
	json_foreach (it, f->main) {
		const char *name = json_name(it);
		size_t n = json_count(it);

		if (n > 0 && !f->config && !text_eq(name, "nodes") &&
			!text_eq(name, "nodegroups") && !text_eq(name, "users") &&
			!text_eq(name, "usergroups"))
			output_line(err,
				"%s: %zu entr%s not restored: the collective does not store %s",
				name, n, n == 1 ? "y is" : "ies are", n == 1 ? "it" : "them");
	}
	return problems;
}
