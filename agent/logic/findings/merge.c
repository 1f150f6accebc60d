#include "config.h"
#include "findings/merge.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "noderange/natsort.h"
#include "noderange/noderange.h"

/* Findings with one id that differ in more ways than this are one line, too, with the first as an example. */
#define VARIANTS_MAX 3
#define NAMES_MAX    8	 /* more are folded into a noderange */
#define FOLDED_MAX   200 /* bytes */

static bool is_offline(const struct finding *f)
{
	return text_eq(f->id, finding_rows[FINDING_OFFLINE].id);
}

static bool is_same_kind(const struct finding *a, const struct finding *b)
{
	return *a->member && *b->member && a->level == b->level && a->silenced == b->silenced &&
	       text_eq(a->id, b->id);
}

/* The sentences differ only in the member's name. Since when a member is offline is shown with the member. */
static bool is_equal(const struct finding *a, const struct finding *b)
{
	const char *x = strstr(a->text, a->member), *y = strstr(b->text, b->member);

	return is_offline(a) || (x && y && x - a->text == y - b->text &&
					memcmp(a->text, b->text, (size_t)(x - a->text)) == 0 &&
					text_eq(x + strlen(a->member), y + strlen(b->member)));
}

static bool has_many_variants(const struct findings *list, const struct finding *first)
{
	const struct finding *variants[VARIANTS_MAX + 1];
	size_t n = 0;

	for (const struct finding *f = list->at; f < list->at + list->n && n <= VARIANTS_MAX; f++) {
		bool known = !is_same_kind(first, f);

		for (size_t i = 0; i < n && !known; i++)
			known = is_equal(variants[i], f);
		if (!known)
			variants[n++] = f;
	}
	return n > VARIANTS_MAX;
}

static char *names_text(const char **names, size_t n)
{
	struct buf b = BUF_INIT(FINDING_TEXT_MAX);
	CLEANUP(freep) char *folded = n > NAMES_MAX ? noderange_fold(names, n) : NULL;

	if (folded && strlen(folded) <= FOLDED_MAX) {
		for (char *colon = folded; (colon = strchr(colon, ':'));)
			*colon = '-';
		return TAKE(folded);
	}
	natsort_sort(names, n);
	for (size_t i = 0; i < MIN(n, (size_t)NAMES_MAX); i++)
		(void)!buf_printf(&b, "%s%s", i ? ", " : "", names[i]);
	if (n > NAMES_MAX)
		(void)!buf_printf(&b, " and %zu more", n - NAMES_MAX);
	return buf_take(&b);
}

/* The sentence with "8 members" in place of the name, and its words in the plural up to the first colon. */
static char *plural_text(const struct finding *f, size_t n, const char *names)
{
	static const char *const words[][2] = {{"its", "their"}, {"is", "are"}, {"was", "were"},
		{"has", "have"}, {"does", "do"}, {"needs", "need"}, {"lacks", "lack"},
		{"gets", "get"}, {"refuses", "refuse"}};
	const char *name = strstr(f->text, f->member), *at = name + strlen(f->member);
	struct buf b = BUF_INIT(2 * FINDING_TEXT_MAX);
	/* a verb changes only if the member is its subject */
	size_t usable = name == f->text ? ARRAY_SIZE(words) : 1;

	(void)!buf_printf(&b, "%.*s%zu members", (int)(name - f->text), f->text, n);
	while (*at && !text_starts(at, ": ")) {
		size_t len = MAX(strcspn(at, " :"), (size_t)1), i = 0;

		while (i < usable && !(len == strlen(words[i][0]) && text_starts(at, words[i][0])))
			i++;
		(void)!(i < usable ? buf_str(&b, words[i][1]) : buf_add(&b, at, len));
		usable = *at == ' ' ? usable : 1;
		at += len;
	}
	if (*at || finding_public_len(f->id, ":") == 0)
		(void)!buf_printf(&b, " (%s)%s", names, at);
	else
		(void)!buf_printf(&b, ": %s", names);
	return buf_take(&b);
}

/* One remedy stands for all offline members, so it advises deletion only if none is expected back. The caller frees it. */
static char *offline_remedy(const struct findings *list, const char *example)
{
	size_t offline = 0, returning = 0;

	for (size_t i = 0; i < list->n; i++) {
		offline += is_offline(&list->at[i]);
		returning += list->at[i].returns;
	}
	if (returning == offline)
		return xstrdup("Wait for them to come back, or start them");
	if (returning)
		return xstrdup("Start them, or see the remedy for each: collective status --all");
	return xasprintf("Start them, or delete each, as in: collective delete %s", example);
}

static struct finding *add_merged(const struct findings *list, struct findings *lines,
	const struct finding *f, const char **members, size_t n, bool equal)
{
	CLEANUP(freep) char *names = names_text(members, n);
	CLEANUP(freep) char *text = NULL;
	CLEANUP(freep) char *remedy = NULL;

	if (is_offline(f)) {
		text = xasprintf("%zu members are offline: %s", n, names);
		remedy = offline_remedy(list, *members);
	} else {
		text = equal ? plural_text(f, n, names)
			     : xasprintf("%zu members (%s) have similar findings; for example, %s",
				       n, names, f->text);
		remedy = xasprintf("%s%s", f->remedy,
			strstr(f->remedy, f->member) ? "; likewise for the others" : "");
	}
	return findings_add_copy(
		lines, f->id, f->level, "", text, remedy, "collective status --all");
}

size_t findings_merge(const struct findings *list, struct findings *lines)
{
	CLEANUP(freep) bool *done = xcalloc(list->n + 1, sizeof(*done));
	CLEANUP(freep) const char **members = xcalloc(list->n + 1, sizeof(*members));
	size_t first = SIZE_MAX;

	for (size_t i = 0; i < list->n; i++) {
		const struct finding *f = &list->at[i];
		bool varied = !done[i] && has_many_variants(list, f);
		struct finding *line;
		size_t n = 1;

		if (done[i])
			continue;
		members[0] = f->member;
		for (size_t j = i + 1; j < list->n; j++) {
			const struct finding *other = &list->at[j];
			bool named = false;

			if (done[j] || !is_same_kind(f, other) || !(varied || is_equal(f, other)))
				continue;
			for (size_t k = 0; k < n && !named; k++)
				named = text_eq(members[k], other->member);
			if (!named)
				members[n++] = other->member;
		}
		for (size_t j = i + 1; n > 1 && j < list->n; j++)
			done[j] |= is_same_kind(f, &list->at[j]) &&
				   (varied || is_equal(f, &list->at[j]));
		if (n > 1) {
			first = MIN(first, lines->n);
			line = add_merged(list, lines, f, members, n, !varied);
		} else {
			line = findings_add_copy(
				lines, f->id, f->level, f->member, f->text, f->remedy, f->command);
		}
		line->silenced = f->silenced;
	}
	return first;
}
