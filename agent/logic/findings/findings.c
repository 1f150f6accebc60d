#include "config.h"
#include "findings/findings.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "findings/decide.h"

#define SEPARATORS ", "
#define SHELL_SAFE "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-/@:+,="

/* A field of another type does not compile. */
#define STRING_AT(type, field) _Generic(((type *)NULL)->field, const char * : offsetof(type, field))
#define DETAIL(field)	       .detail = STRING_AT(struct facts, field)
#define MEMBER_DETAIL(field)   .detail = STRING_AT(struct member_facts, field)
#define FINDING(name, id_, level_, scope_, function, ...)                                          \
	{.id = id_,                                                                                \
		.level = LEVEL_##level_,                                                           \
		.scope = SCOPE_##scope_,                                                           \
		.decide = function,                                                                \
		__VA_ARGS__},
const struct finding_row finding_rows[FINDING_ROWS] = {
#include "findings/findings.def"
};
#undef FINDING

const char *finding_level_name(enum finding_level level)
{
	static const char *const names[FINDING_LEVELS] = {"notice", "warning", "critical"};

	return names[level];
}

enum finding_id finding_find(const char *id)
{
	size_t i = 0;

	while (i < FINDING_ROWS && !text_eq(finding_rows[i].id, id))
		i++;
	return (enum finding_id)i;
}

/* ---- texts ---- */

/* A field whose argument is NULL is printed as its label. */
struct arguments {
	const char *member, *n, *detail, *name;
};

struct line {
	char text[FINDING_TEXT_MAX];
	size_t len;
};

/* Details come from other programs and members: the line stays one line of UTF-8, and is cut when it is full. */
static void line_add(struct line *line, const char *s, size_t len)
{
	for (size_t i = 0; i < len;) {
		size_t n = text_char_len(s + i, len - i);
		bool printable = n && text_char_printable(s + i, n);
		const char *other = s[i] == '\n' || s[i] == '\t' ? " " : "?";
		size_t size = printable ? n : 1;

		if (line->len + size >= sizeof(line->text))
			return;
		memcpy(line->text + line->len, printable ? s + i : other, size);
		line->len += size;
		i += n ? n : 1;
	}
}

static char *line_copy(const char *s)
{
	struct line line = {.len = 0};

	line_add(&line, s, strlen(s));
	return xstrndup(line.text, line.len);
}

/* word: what is between the braces. */
static void line_add_field(
	struct line *line, const char *word, size_t len, const struct arguments *a)
{
	const char *bar = memchr(word, '|', len);
	const char *equals = memchr(word, '=', len);
	const char *label = equals ? equals + 1 : word;
	const char *value = text_starts(word, "member}") ? a->member
			    : text_starts(word, "name=") ? a->name
			    : text_starts(word, "n}")	 ? a->n
							 : a->detail;

	if (!bar && value)
		line_add(line, value, strlen(value));
	else if (!bar)
		line_add(line, label, len - (size_t)(label - word));
	else if (text_eq(a->n, "1"))
		line_add(line, word, (size_t)(bar - word));
	else
		line_add(line, bar + 1, len - (size_t)(bar + 1 - word));
}

static char *findings_expand(const char *pattern, const struct arguments *a)
{
	struct line line = {.len = 0};

	while (*pattern) {
		size_t len = strcspn(pattern, "{");

		line_add(&line, pattern, len);
		pattern += len;
		if (!*pattern)
			break;
		len = strcspn(++pattern, "}");
		line_add_field(&line, pattern, len, a);
		pattern += len + (pattern[len] != '\0');
	}
	return xstrndup(line.text, line.len);
}

size_t finding_public_len(const char *id, const char *text)
{
	enum finding_id row = finding_find(id);
	const char *values = strstr(text, " (collective.");

	if (row == FINDING_ROWS || finding_rows[row].quotes)
		return strcspn(text, ":");
	return values ? (size_t)(values - text) : strlen(text);
}

/* ---- the list ---- */

static struct finding *findings_append(
	struct findings *list, const char *id, enum finding_level level, const char *member)
{
	struct finding *f;

	list->at = xgrow(list->at, list->n, sizeof(*list->at));
	f = &list->at[list->n];
	*f = (struct finding){.level = level,
		.member = xstrdup(member),
		.order = (size_t)finding_find(id) << 20 | list->n};
	snprintf(f->id, sizeof(f->id), "%s", id);
	list->n++;
	return f;
}

char *findings_quote(const char *name)
{
	struct line line = {.len = 0};

	if (!name[strspn(name, SHELL_SAFE)])
		return xstrdup(name);
	for (; *name; name += *name == '\'') {
		size_t len = strcspn(name, "'");

		line_add(&line, name, len);
		name += len;
		line_add(&line, "'\\''", *name ? 4 : 0);
	}
	return xasprintf("'%s'", line.text);
}

struct finding *findings_add_named(struct findings *list, enum finding_id id, const char *member,
	size_t n, const char *detail, const char *name)
{
	const struct finding_row *row = &finding_rows[id];
	char number[24];
	CLEANUP(freep) char *word = name ? findings_quote(name) : NULL;
	const struct arguments a = {member ? member : "", number, detail ? detail : "", word};
	struct finding *f = findings_append(list, row->id, row->level, a.member);

	snprintf(number, sizeof(number), "%zu", n);
	f->text = findings_expand(row->sentence, &a);
	f->remedy = findings_expand(row->remedy, &a);
	f->command = findings_expand(row->command ? row->command : "collective show -v", &a);
	return f;
}

struct finding *findings_add(
	struct findings *list, enum finding_id id, const char *member, size_t n, const char *detail)
{
	/* a detail that is a list begins with an example */
	CLEANUP(freep) char *first = detail ? xstrndup(detail, strcspn(detail, ",")) : NULL;

	return findings_add_named(list, id, member, n, detail, first);
}

void finding_set_remedy(struct finding *finding, const char *fmt, ...)
{
	va_list ap;

	free(finding->remedy);
	va_start(ap, fmt);
	finding->remedy = xvasprintf(fmt, ap);
	va_end(ap);
}

void finding_set_command(struct finding *finding, const char *command)
{
	free(finding->command);
	finding->command = line_copy(command);
	finding_set_remedy(finding, "On %s: %s", finding->member, finding->command);
}

struct finding *findings_add_copy(struct findings *list, const char *id, enum finding_level level,
	const char *member, const char *text, const char *remedy, const char *command)
{
	struct finding *f = findings_append(list, id, level, member);

	f->text = line_copy(text);
	f->remedy = line_copy(remedy);
	f->command = line_copy(command);
	return f;
}

void findings_add_own(
	const struct facts *facts, enum finding_id id, struct findings *list, const char *detail)
{
	if (detail)
		findings_add(list, id, facts->name, 0, detail);
}

void findings_add_count(struct findings *list, enum finding_id id, size_t n, const char *detail)
{
	if (n)
		findings_add(list, id, NULL, n, detail);
}

void findings_reported(const struct facts *facts, enum finding_id id, struct findings *list)
{
	findings_add_own(facts, id, list, facts->reported ? facts->reported[id] : NULL);
}

static const char *findings_detail(const void *facts, enum finding_id id)
{
	return *(const char *const *)(const void *)((const char *)facts + finding_rows[id].detail);
}

void findings_own(const struct facts *facts, enum finding_id id, struct findings *list)
{
	findings_add_own(facts, id, list, findings_detail(facts, id));
}

void findings_each(const struct facts *facts, enum finding_id id, struct findings *list)
{
	for (size_t i = 0; i < facts->n_members; i++) {
		const char *detail = findings_detail(&facts->members[i], id);

		if (detail)
			findings_add(list, id, facts->members[i].name, 0, detail);
	}
}

void findings_decide(const struct facts *facts, enum finding_scope scope, struct findings *list)
{
	for (size_t i = 0; i < FINDING_ROWS; i++) {
		if (finding_rows[i].scope == scope)
			finding_rows[i].decide(facts, (enum finding_id)i, list);
	}
}

static int findings_compare(const void *x, const void *y)
{
	const struct finding *a = x, *b = y;

	if (a->silenced != b->silenced)
		return a->silenced - b->silenced;
	if (a->level != b->level)
		return (int)b->level - (int)a->level;
	return (a->order > b->order) - (a->order < b->order);
}

static void finding_done(struct finding *f)
{
	free(f->member);
	free(f->peer);
	free(f->text);
	free(f->remedy);
	free(f->command);
}

/* A finding whose function has raised its level reports more than a consequence, such as an alarm of etcd. */
static bool finding_explains(
	const struct finding_row *row, const char *member, const struct finding *f)
{
	bool listed = findings_is_silenced(row->explains_all, f->id) ||
		      (text_eq(member, f->member) && findings_is_silenced(row->explains, f->id));

	return listed && !f->silenced && f->level <= finding_rows[finding_find(f->id)].level;
}

/* A cause takes the level and the place of its consequences, so the verdict stays the same. */
static void findings_drop_consequences(struct findings *list)
{
	CLEANUP(freep) bool *explained = xcalloc(list->n + 1, sizeof(*explained));
	size_t kept = 0;

	for (size_t i = 0; i < list->n; i++) {
		struct finding *cause = &list->at[i];
		enum finding_id row = finding_find(cause->id);

		if (row == FINDING_ROWS || cause->silenced || cause->minor)
			continue;
		for (size_t k = 0; k < list->n; k++) {
			if (!finding_explains(&finding_rows[row], cause->member, &list->at[k]))
				continue;
			explained[k] = true;
			cause->level = MAX(cause->level, list->at[k].level);
			cause->order = MIN(cause->order, list->at[k].order);
		}
	}
	for (size_t i = 0; i < list->n; i++) {
		if (explained[i])
			finding_done(&list->at[i]);
		else
			list->at[kept++] = list->at[i];
	}
	list->n = kept;
}

/* A finding about no member in particular needs the files of all. */
static void findings_withhold_remedies(struct findings *list, const char *member_without_files)
{
	for (size_t i = 0; i < list->n; i++) {
		struct finding *f = &list->at[i];
		enum finding_id row = finding_find(f->id);

		if (row == FINDING_ROWS || !finding_rows[row].needs_files)
			continue;
		if (!*f->member || text_eq(f->member, member_without_files))
			finding_set_remedy(f,
				"First fix the mount of /var/lib/confluent on %s, or its file "
				"server",
				member_without_files);
	}
}

void findings_finish(struct findings *list, const char *silence)
{
	for (size_t i = 0; i < list->n; i++)
		list->at[i].silenced |= findings_is_silenced(silence, list->at[i].id);
	for (size_t i = 0; i < list->n; i++) {
		if (text_eq(list->at[i].id, finding_rows[FINDING_FILES_UNREADABLE].id))
			findings_withhold_remedies(list, list->at[i].member);
	}
	findings_drop_consequences(list);
	if (list->n)
		qsort(list->at, list->n, sizeof(*list->at), findings_compare);
}

void findings_done(struct findings *list)
{
	for (size_t i = 0; i < list->n; i++)
		finding_done(&list->at[i]);
	free(list->at);
	*list = (struct findings){0};
}

/* ---- silencing ---- */

/* The ids of findings that no longer exist. Configurations and scripts may still name them, so they are accepted. */
static const char *const retired_ids[] = {
	"confluent_outdated",
	"floating_none",
	"floating_only",
};

static bool finding_is_retired(const char *id)
{
	for (size_t i = 0; i < ARRAY_SIZE(retired_ids); i++) {
		if (text_eq(retired_ids[i], id))
			return true;
	}
	return false;
}

/* Moves *list to its next id, and returns the length; 0: there is none. */
static size_t silence_next(const char **list)
{
	*list += strspn(*list, SEPARATORS);
	return strcspn(*list, SEPARATORS);
}

bool findings_is_silenced(const char *silence, const char *id)
{
	for (size_t len; silence && (len = silence_next(&silence)); silence += len) {
		if (len == strlen(id) && memcmp(silence, id, len) == 0)
			return true;
	}
	return false;
}

static int silence_refuse(const char *id, struct err *why)
{
	char shown[TEXT_PRINTABLE_MAX];
	const char *nearest = NULL;
	size_t best = NAME_FAR;

	for (size_t i = 0; i < FINDING_ROWS; i++) {
		if (name_nearer(id, finding_rows[i].id, &best))
			nearest = finding_rows[i].id;
	}
	return err_set(why, -EINVAL, "unknown finding '%s'%s%s%s",
		text_printable(id, strlen(id), shown), nearest ? " (did you mean '" : "",
		nearest ? nearest : "", nearest ? "'?)" : "");
}

int findings_check_silence(const char *silence, struct err *why)
{
	for (size_t len; (len = silence_next(&silence)); silence += len) {
		CLEANUP(freep) char *id = xstrndup(silence, len);
		enum finding_id row = finding_find(id);

		if (row == FINDING_ROWS && !finding_is_retired(id))
			return silence_refuse(id, why);
		/* nothing else is known then */
		if (row == FINDING_QUORUM || row == FINDING_REMOVED)
			return err_set(why, -EINVAL, "finding '%s' cannot be silenced", id);
	}
	return 0;
}

/* ---- the manual ---- */

int findings_print_markdown(struct buf *b)
{
	static const struct arguments a = {.member = "MEMBER", .n = "N"};
	int rc = buf_str(b, "| id | level | message, and cause | remedy |\n|---|---|---|---|\n");

	for (size_t i = 0; i < FINDING_ROWS && rc == 0; i++) {
		const struct finding_row *row = &finding_rows[i];
		CLEANUP(freep) char *sentence = findings_expand(row->sentence, &a);
		CLEANUP(freep) char *remedy = findings_expand(row->remedy, &a);
		bool quoted = !text_starts(row->sentence, "{detail=");

		rc = buf_printf(b, "| `%s` | %s | %s%s%s%s | %s |\n", row->id,
			finding_level_name(row->level), quoted ? "`" : "", quoted ? sentence : "",
			quoted ? "`<br>" : "", row->cause ? row->cause : "", remedy);
	}
	return rc;
}
