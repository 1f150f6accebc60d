/*
 * A configuration is read in four steps: the file is read, up to a limit; scan_text() finds what libconfig must not
 * see; libconfig's tree is compared with the table of options; the rules between options are checked. Each step
 * continues after an error, so that one run finds all problems. Even after a syntax error, the part of the tree
 * before it is checked.
 *
 * Problems name the option and its value. The value of an unknown option is never shown, because it may be a
 * password.
 */
#include "config.h"
#include "conf/conf.h"

#include <errno.h>
#include <libconfig.h>
#include <stdint.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/owner.h"
#include "base/text.h"
#include "base/textfile.h"
#include "conf/option.h"
#include "conf/problem.h"
#include "conf/rules.h"
#include "conf/scan.h"

const char conf_default_path[] = SYSCONFDIR "/confluent/collective.conf";

struct reader {
	struct conf *conf;
	const char *file;
	const char *text;
	struct conf_problems *problems;
	struct scan_numbers numbers;
	uint64_t refused; /* options with a wrong value, one bit for each enum conf_id */
	bool marked;	  /* names in the tree may have marks, see scan_mark_names() */
};

/* ---- syntax errors ---- */

/*
 * Explains syntax errors. libconfig's own messages are two words long, and differ between versions.
 *
 * The most common syntax error is a value without quotes, so the line of the error is searched for one. libconfig
 * has no error codes; its errors can only be told apart by their texts.
 */

#define DIGITS	   "0123456789"
#define NAME_CHARS DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_*"
#define BLANKS	   " \t\v\f"

/* True: the error is a name that is there twice. */
static bool syntax_is_twice(const config_t *tree)
{
	return strstr(config_error_text(tree), "duplicate") != NULL;
}

static bool syntax_is_word(const char *p, size_t len, const char *word)
{
	return len == strlen(word) && strncasecmp(p, word, len) == 0;
}

/* True: libconfig accepts the value at p, or at least its beginning. */
static bool is_value(const char *p)
{
	size_t len = strcspn(p, BLANKS ";,}#");
	size_t sign = *p == '+' || *p == '-';
	size_t hex = strncasecmp(p, "0x", 2) == 0 ? 2 : 0;
	size_t number = strspn(p + sign + hex, hex ? DIGITS "abcdefABCDEF" : DIGITS) + sign + hex;

	if (!len || strchr("\"[({/", *p))
		return *p != '/' || p[1] == '/' || p[1] == '*';
	number += strspn(p + number, "L");
	return number == len || syntax_is_word(p, len, "true") || syntax_is_word(p, len, "false");
}

/* The name of the first setting in the line without a valid value, new; NULL: all are valid. */
static char *name_without_value(const char *line)
{
	const char *p = line;

	while (*p && *p != '#') {
		size_t len = strspn(p, NAME_CHARS);
		const char *sign = p + len + strspn(p + len, BLANKS);

		if (*p == '"') {
			p += 1 + strcspn(p + 1, "\"");
			p += *p ? 1 : 0;
		} else if (len && *sign && strchr("=:", *sign)) {
			const char *value = sign + 1 + strspn(sign + 1, BLANKS);

			if (!is_value(value))
				return xstrndup(p, len);
			p = value;
		} else {
			p += len ? len : 1;
		}
	}
	return NULL;
}

/* The manual names an option SECTION.OPTION, which libconfig does not accept. Returns the first that the line spells so. */
static const struct conf_option *option_with_dot(const char *line)
{
	size_t len = strcspn(line, "\"#/");

	for (size_t i = 0; i < CONF_OPTIONS; i++) {
		const struct conf_option *o = &conf_options[i];
		CLEANUP(freep) char *name = xasprintf("%s.%s", o->section, o->name);
		const char *at = memmem(line, len, name, strlen(name));

		if (at && !strspn(at + strlen(name), NAME_CHARS))
			return o;
	}
	return NULL;
}

/* True: no sign follows the first name. libconfig reports a name that it knows as a duplicate before it gets that far. */
static bool lacks_sign(const char *line)
{
	const char *name = line + strspn(line, BLANKS);
	const char *end = name + strspn(name, NAME_CHARS);

	return end > name && !strchr("=:#/\r", end[strspn(end, BLANKS)]);
}

/* Adds a problem for the error of parsing text into tree. Values are not shown, because one may be a password. */
static void syntax_explain(
	const config_t *tree, const char *text, const char *file, struct conf_problems *problems)
{
	unsigned number = (unsigned)config_error_line(tree);
	const char *start = scan_line(text, number);
	CLEANUP(freep) char *line = xstrndup(start, strcspn(start, "\n"));
	CLEANUP(freep) char *name = name_without_value(line);
	const struct conf_option *option = name ? option_find(NULL, name) : NULL;
	const struct conf_option *dotted = option_with_dot(line);
	char expected[OPTION_EXPECTED_MAX];

	if (dotted)
		problem_add(problems, file, number,
			"%s.%s: a name can't contain a dot (expected %s = ...; in the section %s: "
			"{ ... };)",
			dotted->section, dotted->name, dotted->name, dotted->section);
	else if (syntax_is_twice(tree) && !lacks_sign(line))
		problem_add(problems, file, number, "a name appears twice (expected once)");
	else if (strstr(config_error_text(tree), "array"))
		problem_add(problems, file, number,
			"the values of a list are of different types (expected strings only)");
	else if (option && option->kind != OPTION_TEXT && option->kind != OPTION_CHOICE &&
		 option->kind != OPTION_URLS)
		problem_add(problems, file, number,
			"%.63s: the value is neither a number nor in quotes (expected %s)", name,
			option_expected(option, expected));
	else if (name)
		problem_add(problems, file, number,
			"%.63s: the value is neither a number nor in quotes (expected %.63s = "
			"\"TEXT\")",
			name, name);
	else if (line[strspn(line, BLANKS)] == '[')
		problem_add(problems, file, number,
			"INI-style sections are not supported (expected SECTION: { OPTION = VALUE; "
			"... };)");
	else
		problem_add(problems, file, number,
			"syntax error (expected SECTION: { OPTION = VALUE; ... };)");
}

/* ---- reading ---- */

static const char *plain_name(const struct reader *r, const config_setting_t *s)
{
	return r->marked ? scan_plain_name(s->name) : s->name;
}

static const char *type_name(const config_setting_t *s)
{
	switch (config_setting_type(s)) {
	case CONFIG_TYPE_GROUP:
		return "a section";
	case CONFIG_TYPE_INT:
	case CONFIG_TYPE_INT64:
		return "a number";
	case CONFIG_TYPE_FLOAT:
		return "a fractional number";
	case CONFIG_TYPE_STRING:
		return "a string";
	case CONFIG_TYPE_BOOL:
		return "a boolean";
	default:
		return "a list";
	}
}

/* The value for a message; "" for a section or list. The "user:password" of a URL is left out. */
static const char *shown_value(const config_setting_t *s, char dst[TEXT_PRINTABLE_MAX])
{
	const char *text;
	const char *at;

	switch (config_setting_type(s)) {
	case CONFIG_TYPE_INT:
	case CONFIG_TYPE_INT64:
		snprintf(dst, TEXT_PRINTABLE_MAX, "%lld", config_setting_get_int64(s));
		return dst;
	case CONFIG_TYPE_FLOAT:
		snprintf(dst, TEXT_PRINTABLE_MAX, "%g", config_setting_get_float(s));
		return dst;
	case CONFIG_TYPE_BOOL:
		return config_setting_get_bool(s) ? "true" : "false";
	case CONFIG_TYPE_STRING:
		text = config_setting_get_string(s);
		at = strchr(text, ':') ? strrchr(text, '@') : NULL;
		if (at)
			text = at;
		return text_printable(text, strlen(text), dst);
	default:
		return "";
	}
}

/* The line of a setting. For a text in a list, libconfig has the line where it has stopped reading, which may be
 * later: the last line up to there that has the text is the right one. */
static unsigned line_of(const struct reader *r, const config_setting_t *s)
{
	bool in_list = !s->name && config_setting_type(s) == CONFIG_TYPE_STRING;
	CLEANUP(freep) char *quoted = NULL;
	unsigned found = s->line;
	unsigned line = 1;

	if (!in_list)
		return s->line;
	quoted = xasprintf("\"%s\"", config_setting_get_string(s));
	for (const char *p = r->text; *p && line <= s->line; line++) {
		size_t len = strcspn(p, "\n");

		if (memmem(p, len, quoted, strlen(quoted)))
			found = line;
		p += len + (p[len] ? 1 : 0);
	}
	return found;
}

static void conf_refuse(
	struct reader *r, const struct conf_option *o, const config_setting_t *s, const char *why)
{
	char shown[TEXT_PRINTABLE_MAX];
	const char *value = shown_value(s, shown);
	const char *quote = config_setting_is_aggregate(s) ? "" : "'";

	problem_add(r->problems, r->file, line_of(r, s), "%s.%s: %s%s%s%s%s", o->section, o->name,
		quote, value, quote, *quote ? " " : "", why);
	r->refused |= (uint64_t)1 << option_id(o);
}

static void refuse_type(struct reader *r, const struct conf_option *o, const config_setting_t *s)
{
	char expected[OPTION_EXPECTED_MAX];
	struct err why;

	if (o->kind == OPTION_URLS)
		err_set(&why, 0, "is %s (expected a list: %s = [\"http://host:port\", ...])",
			type_name(s), o->name);
	else
		err_set(&why, 0, "is %s (expected %s%s)", type_name(s),
			o->kind == OPTION_TEXT ? "a string: " : "", option_expected(o, expected));
	conf_refuse(r, o, s, why.text);
}

static void read_urls(struct reader *r, const struct conf_option *o, const config_setting_t *s)
{
	int n = config_setting_length(s);
	struct err why;

	option_clear(r->conf, o);
	if (n == 0)
		conf_refuse(r, o, s, "is empty (expected at least one URL)");
	for (int i = 0; i < n; i++) {
		const config_setting_t *e = config_setting_get_elem(s, (unsigned)i);

		if (config_setting_type(e) != CONFIG_TYPE_STRING)
			refuse_type(r, o, e);
		else if (option_add_url(r->conf, o, config_setting_get_string(e), &why) < 0)
			conf_refuse(r, o, e, why.text);
	}
}

/* True: scan_text() has replaced a number that was too large by this 0, and has reported it. */
static bool is_replaced_number(const struct reader *r, const config_setting_t *s)
{
	for (size_t i = 0; i < r->numbers.n; i++) {
		if (r->numbers.line[i] == s->line)
			return config_setting_get_int64(s) == 0;
	}
	return false;
}

/* A duration with units is a string. Plain seconds are a number, and are refused in quotes like any other number. */
static void read_duration(struct reader *r, const struct conf_option *o, const config_setting_t *s)
{
	const char *text = config_setting_get_string(s);
	struct err why;
	usec_t value;

	if (!text[strspn(text, DIGITS)])
		refuse_type(r, o, s);
	else if (num_duration(text, &value) < 0)
		conf_refuse(r, o, s, "is not a duration (such as 90, \"30s\", \"2m\")");
	else if (value % USEC_PER_SEC)
		conf_refuse(r, o, s, "is not a whole number of seconds");
	else if (option_set_number(r->conf, o, value / USEC_PER_SEC, &why) < 0)
		conf_refuse(r, o, s, why.text);
}

static void read_option(struct reader *r, const struct conf_option *o, const config_setting_t *s)
{
	int type = config_setting_type(s), rc = 0;
	bool number = type == CONFIG_TYPE_INT || type == CONFIG_TYPE_INT64;
	struct err why;

	r->conf->line[option_id(o)] = s->line;
	if (type == CONFIG_TYPE_STRING && (o->kind == OPTION_TEXT || o->kind == OPTION_CHOICE)) {
		rc = option_set_text(r->conf, o, config_setting_get_string(s), &why);
	} else if (type == CONFIG_TYPE_STRING && o->kind == OPTION_SECONDS) {
		read_duration(r, o, s);
	} else if (number && (o->kind == OPTION_INT || o->kind == OPTION_SECONDS)) {
		if (!is_replaced_number(r, s))
			rc = option_set_number(r->conf, o, config_setting_get_int64(s), &why);
	} else if (type == CONFIG_TYPE_BOOL && o->kind == OPTION_BOOL) {
		option_set_bool(r->conf, o, config_setting_get_bool(s));
	} else if ((type == CONFIG_TYPE_ARRAY || type == CONFIG_TYPE_LIST) &&
		   o->kind == OPTION_URLS) {
		read_urls(r, o, s);
	} else {
		refuse_type(r, o, s);
	}
	if (rc < 0)
		conf_refuse(r, o, s, why.text);
}

static void unknown_option(struct reader *r, const char *section, const config_setting_t *s)
{
	const char *plain = plain_name(r, s);
	const struct conf_option *elsewhere = option_find(NULL, plain);
	const struct conf_option *near = option_nearest(section, plain);
	char shown[TEXT_PRINTABLE_MAX];
	const char *name = text_printable(plain, strlen(plain), shown);

	if (elsewhere)
		problem_add(r->problems, r->file, s->line,
			"%s.%s: no such option (%s belongs in section %s)", section, name, name,
			elsewhere->section);
	else if (near)
		problem_add(r->problems, r->file, s->line,
			"%s.%s: no such option (did you mean %s?)", section, name, near->name);
	else
		problem_add(r->problems, r->file, s->line,
			"%s.%s: no such option (see collectived --help-config)", section, name);
}

static void unknown_section(struct reader *r, const config_setting_t *s)
{
	const char *plain = plain_name(r, s);
	const struct conf_option *option = option_find(NULL, plain);
	const char *near = option_nearest_section(plain);
	char shown[TEXT_PRINTABLE_MAX];
	const char *name = text_printable(plain, strlen(plain), shown);

	if (option)
		problem_add(r->problems, r->file, s->line,
			"%s: is outside of any section (expected %s: { %s = ...; };)", name,
			option->section, name);
	else if (near)
		problem_add(r->problems, r->file, s->line, "%s: no such section (did you mean %s?)",
			name, near);
	else
		problem_add(r->problems, r->file, s->line,
			"%s: no such section (see collectived --help-config)", name);
}

/* The line of an earlier setting in parent with the same name as the one at index; 0: there is none. */
static unsigned first_line(const struct reader *r, const config_setting_t *parent, int index)
{
	const char *name = plain_name(r, config_setting_get_elem(parent, (unsigned)index));

	for (int i = 0; i < index; i++) {
		const config_setting_t *s = config_setting_get_elem(parent, (unsigned)i);

		if (strcmp(plain_name(r, s), name) == 0)
			return s->line;
	}
	return 0;
}

static void read_section(struct reader *r, const config_setting_t *section)
{
	const char *name = plain_name(r, section);

	for (int i = 0; i < config_setting_length(section); i++) {
		const config_setting_t *s = config_setting_get_elem(section, (unsigned)i);
		const struct conf_option *o = option_find(name, plain_name(r, s));
		unsigned first = first_line(r, section, i);

		if (config_setting_type(s) == CONFIG_TYPE_NONE)
			continue; /* the tree ends here, with a syntax error */
		if (o && first)
			problem_add(r->problems, r->file, s->line,
				"%s.%s: is set twice (expected once; the first is on line %u)",
				name, o->name, first);
		if (o)
			read_option(r, o, s);
		else
			unknown_option(r, name, s);
	}
}

static void read_tree(struct reader *r, const config_setting_t *root)
{
	for (int i = 0; i < config_setting_length(root); i++) {
		const config_setting_t *s = config_setting_get_elem(root, (unsigned)i);
		unsigned first = first_line(r, root, i);

		if (config_setting_type(s) == CONFIG_TYPE_NONE)
			continue;
		if (first && option_section_exists(plain_name(r, s)))
			problem_add(r->problems, r->file, s->line,
				"%s: appears twice (expected one section with all options; the "
				"first begins on line %u)",
				plain_name(r, s), first);
		if (!option_section_exists(plain_name(r, s)))
			unknown_section(r, s);
		else if (config_setting_is_group(s))
			read_section(r, s);
		else
			problem_add(r->problems, r->file, s->line,
				"%s: is %s (expected a section: %s: { ... };)", plain_name(r, s),
				type_name(s), plain_name(r, s));
	}
}

/* libconfig stops at a name that it has seen before. Then the names in that line are marked, to make them
 * different, and the text is parsed again. */
static void read_syntax(struct reader *r)
{
	CLEANUP(freep) char *marked = NULL;
	unsigned marks = 0;
	config_t tree;

	config_init(&tree);
	for (unsigned round = 0;; round++) {
		unsigned line;
		char *next = NULL;

		if (config_read_string(&tree, marked ? marked : r->text) == CONFIG_TRUE)
			break;
		line = (unsigned)config_error_line(&tree);
		if (syntax_is_twice(&tree) && round < CONF_PROBLEMS_MAX)
			next = scan_mark_names(marked ? marked : r->text, line, &marks);
		if (!next) {
			syntax_explain(&tree, r->text, r->file, r->problems);
			break;
		}
		free(marked);
		marked = next;
		r->marked = true;
		config_destroy(&tree);
		config_init(&tree);
	}
	read_tree(r, config_root_setting(&tree));
	config_destroy(&tree);
}

struct conf *conf_read_text(struct buf *text, const char *file, struct conf_problems *problems)
{
	CLEANUP(conf_freep) struct conf *conf = conf_new();
	struct reader r = {.conf = conf, .file = file, .problems = problems};
	struct err err;

	if (textfile_decode(text, file, &err) < 0) {
		problem_add(problems, NULL, 0, "%s", err.text);
		return NULL;
	}
	if (buf_str(text, "") < 0)
		abort();
	r.text = text->data;
	if (!scan_text(text->data, file, problems, &r.numbers))
		return NULL;
	read_syntax(&r);
	rules_check(conf, r.refused, file, problems);
	return TAKE(conf);
}

/* Call it before the file is read. The links on the way count, too: their owner could switch files after the test. */
static bool conf_file_is_trusted(const char *path)
{
	CLEANUP(freep) char *folder = *path == '/' ? NULL : getcwd(NULL, 0);
	CLEANUP(freep) char *absolute = folder ? file_join(folder, path) : xstrdup(path);
	struct stat st;

	return owner_check(absolute, " root ", NULL, &st, NULL) == 0 && S_ISREG(st.st_mode);
}

/* groups: also check that the groups in the file exist, and all owners. */
static int conf_read_file(struct conf **ret, const char *path, bool must_exist, bool groups,
	struct conf_problems *problems)
{
	CLEANUP(conf_freep) struct conf *conf = NULL;
	CLEANUP(buf_done) struct buf text = BUF_INIT(CONF_FILE_MAX);
	bool trusted = conf_file_is_trusted(path);
	struct err err;
	int rc;

	*problems = (struct conf_problems){0};
	rc = file_read(path, &text, &err);
	if (rc == -ENOENT && !must_exist) {
		*ret = conf_new();
		return 0;
	}
	if (rc < 0) {
		problem_add(problems, NULL, 0, "%s", err.text);
		return rc;
	}
	conf = conf_read_text(&text, path, problems);
	if (conf) {
		conf->trusted = trusted;
		rules_check_host(conf, path, groups, problems);
	}
	if (problems->n)
		return -EINVAL;
	*ret = TAKE(conf);
	return 0;
}

int conf_load(struct conf **ret, const char *path, bool must_exist, struct conf_problems *problems)
{
	int rc = conf_read_file(ret, path, must_exist, false, problems);

	if (rc == 0)
		conf_find_folder(*ret);
	return rc;
}

bool conf_folder_may_move(const struct conf *conf)
{
	return text_eq(conf->paths.config_dir, CONF_SHARED_FOLDER) ||
	       text_eq(conf->paths.config_dir, CONF_PRIVATE_FOLDER);
}

void conf_find_folder(struct conf *conf)
{
	if (!conf_folder_may_move(conf) || !file_exists(CONF_PRIVATE_FOLDER "/cfg"))
		return;
	free(conf->paths.config_dir);
	conf->paths.config_dir = xstrdup(CONF_PRIVATE_FOLDER);
}

int conf_check(const char *path, bool must_exist, struct conf_problems *problems)
{
	CLEANUP(conf_freep) struct conf *conf = NULL;

	return conf_read_file(&conf, path, must_exist, true, problems);
}

struct conf *conf_new(void)
{
	struct conf *conf = xcalloc(1, sizeof(*conf));

	for (size_t i = 0; i < CONF_OPTIONS; i++)
		option_set_default(conf, &conf_options[i]);
	return conf;
}

void conf_free(struct conf *conf)
{
	if (!conf)
		return;
	for (size_t i = 0; i < CONF_OPTIONS; i++)
		option_clear(conf, &conf_options[i]);
	free(conf);
}

size_t conf_diff(const struct conf *was, const struct conf *is, conf_diff_fn *fn, void *arg)
{
	size_t n = 0;

	for (size_t i = 0; i < CONF_OPTIONS; i++) {
		const struct conf_option *o = &conf_options[i];
		CLEANUP(freep) char *before = option_describe(was, o);
		CLEANUP(freep) char *after = option_describe(is, o);
		CLEANUP(freep) char *name = xasprintf("%s.%s", o->section, o->name);

		if (text_eq(before, after))
			continue;
		n++;
		fn(name, before, after, o->at_once, arg);
	}
	return n;
}

void conf_take_at_once(struct conf *conf, struct conf *is)
{
	for (size_t i = 0; i < CONF_OPTIONS; i++) {
		if (conf_options[i].at_once)
			option_take(conf, is, &conf_options[i]);
	}
}

void conf_take_bundle(struct conf *conf, struct conf *is)
{
	for (size_t i = 0; i < CONF_OPTIONS; i++) {
		if (conf_options[i].bundle)
			option_take(conf, is, &conf_options[i]);
	}
}

bool conf_given(const struct conf *conf, enum conf_id id)
{
	return conf->line[id] != 0;
}

bool conf_own_etcd(const struct conf *conf)
{
	return !conf_given(conf, CONF_ETCD_ENDPOINTS) && !conf->etcd.allow_loopback;
}
