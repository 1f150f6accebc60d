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
	bool several; /* members */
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
	const char *equals = memchr(word, '=', len);
	const char *slash = equals ? NULL : memchr(word, '/', len);
	const char *bar = slash ? slash : memchr(word, '|', len);
	const char *label = equals ? equals + 1 : word;
	const char *value = text_starts(word, "member}") ? a->member
			    : text_starts(word, "name=") ? a->name
			    : text_starts(word, "n}")	 ? a->n
							 : a->detail;

	if (!bar && value)
		line_add(line, value, strlen(value));
	else if (!bar)
		line_add(line, label, len - (size_t)(label - word));
	else if (slash ? !a->several : text_eq(a->n, "1"))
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

/* field: the beginning of a field, such as "{detail=". */
static bool template_has(const char *template, const char *field)
{
	return strstr(template, field) != NULL;
}

static char *parts_expand(
	const struct finding_parts *parts, const char *template, const char *member, bool several)
{
	CLEANUP(freep) char *n = xasprintf("%zu", parts->n);
	const char *detail = several && parts->plural ? parts->plural : parts->detail;

	return findings_expand(
		template, &(struct arguments){member, n, detail, parts->name, several});
}

static struct finding_parts parts_copy(const char *sentence, const struct shared_parts *parts)
{
	return (struct finding_parts){.sentence = sentence,
		.n = parts->n,
		.detail = line_copy(parts->detail ? parts->detail : ""),
		.plural = parts->plural ? line_copy(parts->plural) : NULL,
		.name = parts->name ? line_copy(parts->name) : NULL,
		.quote = line_copy(parts->quote ? parts->quote : "")};
}

static void parts_done(struct finding_parts *parts)
{
	free(parts->detail);
	free(parts->plural);
	free(parts->name);
	free(parts->quote);
}

static void finding_render(struct finding *f)
{
	CLEANUP(freep)
	char *sentence = parts_expand(&f->parts, f->parts.sentence, f->member, false);
	CLEANUP(freep) char *text = xasprintf("%s%s", sentence, f->parts.quote);

	free(f->text);
	free(f->public_text);
	f->text = line_copy(text);
	f->public_text = *f->parts.quote ? TAKE(sentence) : NULL;
}

char *finding_plural(const struct finding *finding, size_t members)
{
	CLEANUP(freep) char *subject = xasprintf("%zu members", members);

	return parts_expand(&finding->parts, finding->parts.sentence, subject, true);
}

/* A part that only the remedy shows makes no difference. */
bool findings_are_alike(const struct finding *a, const struct finding *b)
{
	const struct finding_parts *x = &a->parts, *y = &b->parts;

	if (!x->sentence || x->sentence != y->sentence || !template_has(x->sentence, "{member}"))
		return false;
	if (template_has(x->sentence, "{n}") && x->n != y->n)
		return false;
	if (template_has(x->sentence, "{detail=") && !text_eq(x->detail, y->detail))
		return false;
	if (template_has(x->sentence, "{name=") && (x->name || y->name) &&
		!text_eq(x->name, y->name))
		return false;
	return text_eq(x->quote, y->quote) && a->stale == b->stale;
}

/* ---- the list ---- */

static struct finding *findings_append(
	struct findings *list, const char *id, enum finding_level level, const char *member)
{
	enum finding_id row = finding_find(id);
	struct finding *f;

	list->at = xgrow(list->at, list->n, sizeof(*list->at));
	f = &list->at[list->n];
	*f = (struct finding){.level = level,
		.member = xstrdup(member),
		.local_remedy =
			row != FINDING_ROWS && template_has(finding_rows[row].remedy, "{member}"),
		.order = (size_t)row << 20 | list->n};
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
	const char *command = row->command ? row->command : "collective show -v";
	struct finding *f = findings_append(list, row->id, row->level, member ? member : "");

	f->parts = (struct finding_parts){.sentence = row->sentence,
		.n = n,
		.detail = line_copy(detail ? detail : ""),
		.name = name ? findings_quote(name) : NULL,
		.quote = xstrdup("")};
	finding_render(f);
	f->remedy = parts_expand(&f->parts, row->remedy, f->member, false);
	f->command = parts_expand(&f->parts, command, f->member, false);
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
	finding->local_remedy = false;
}

void finding_set_local_remedy(struct finding *finding, const char *fmt, ...)
{
	va_list ap;

	free(finding->remedy);
	va_start(ap, fmt);
	finding->remedy = xvasprintf(fmt, ap);
	va_end(ap);
	finding->local_remedy = true;
}

void finding_set_quote(struct finding *finding, const char *fmt, ...)
{
	CLEANUP(freep) char *quote = NULL;
	va_list ap;

	va_start(ap, fmt);
	quote = xvasprintf(fmt, ap);
	va_end(ap);
	free(finding->parts.quote);
	finding->parts.quote = line_copy(quote);
	finding_render(finding);
}

void finding_set_sentence(struct finding *finding, const char *sentence)
{
	finding->parts.sentence = sentence;
	finding_render(finding);
}

void finding_set_stale(struct finding *finding)
{
	CLEANUP(freep) char *text = xasprintf("%s" FINDING_STALE, finding->text);

	free(finding->text);
	finding->text = line_copy(text);
	finding->stale = true;
}

void finding_set_command(struct finding *finding, const char *command)
{
	free(finding->command);
	finding->command = line_copy(command);
	finding_set_local_remedy(finding, "On %s: %s", finding->member, finding->command);
}

struct finding *findings_add_copy(struct findings *list, const char *id, enum finding_level level,
	const char *member, const char *text, const char *remedy, const char *command)
{
	enum finding_id row = finding_find(id);
	struct finding *f = findings_append(list, id, level, member);

	/* Without parts nothing says where a quote begins. Only a row that members share, and that has none, is safe. */
	if (row == FINDING_ROWS || finding_rows[row].quotes || finding_rows[row].scope != SCOPE_OWN)
		f->public_text = xstrdup(member);
	f->text = line_copy(text);
	f->remedy = line_copy(remedy);
	f->command = line_copy(command);
	return f;
}

struct finding *findings_add_clone(struct findings *list, const struct finding *finding)
{
	struct finding *f = findings_append(list, finding->id, finding->level, finding->member);
	const struct finding_parts *p = &finding->parts;

	f->parts = parts_copy(
		p->sentence, &(struct shared_parts){p->n, p->detail, p->plural, p->name, p->quote});
	f->text = line_copy(finding->text);
	f->remedy = line_copy(finding->remedy);
	f->command = line_copy(finding->command);
	f->public_text = xstrdup_null(finding->public_text);
	f->silenced = finding->silenced;
	f->stale = finding->stale;
	f->local_remedy = finding->local_remedy;
	return f;
}

static void finding_done(struct finding *f)
{
	parts_done(&f->parts);
	free(f->member);
	free(f->peer);
	free(f->text);
	free(f->public_text);
	free(f->remedy);
	free(f->command);
}

void finding_adopt_parts(struct finding *finding, const struct shared_parts *parts)
{
	enum finding_id row = finding_find(finding->id);
	CLEANUP(finding_done) struct finding made = {0};

	if (row == FINDING_ROWS)
		return;
	made.member = xstrdup(finding->member);
	made.parts = parts_copy(finding_rows[row].sentence, parts);
	finding_render(&made);
	if (!text_eq(made.text, finding->text))
		return;
	finding->parts = parts_copy(finding_rows[row].sentence, parts);
	finding_render(finding);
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
			finding_set_local_remedy(f,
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

		rc = buf_printf(b, "| `%s` | %s | %s%s%s%s%s | %s |\n", row->id,
			finding_level_name(row->level), quoted ? "`" : "", quoted ? sentence : "",
			row->quotes ? row->quotes : "", quoted ? "`<br>" : "",
			row->cause ? row->cause : "", remedy);
	}
	return rc;
}
