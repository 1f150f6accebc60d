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

/* Since when a member is offline is shown with the member. */
static bool is_equal(const struct finding *a, const struct finding *b)
{
	return is_offline(a) || findings_are_alike(a, b);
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
		(void)buf_printf(&b, "%s%s", i ? ", " : "", names[i]);
	if (n > NAMES_MAX)
		(void)buf_printf(&b, " and %zu more", n - NAMES_MAX);
	return buf_take(&b);
}

/* Returns the place in a row's template for the names in parentheses: before its colon, or else behind the subject if a detail
 * follows, which may have any punctuation. NULL: they end the sentence. */
static const char *place_of_names(const struct finding_parts *parts)
{
	const char *subject = NULL;
	bool has_detail = false;

	for (const char *at = parts->sentence; *at; at++) {
		if (text_starts(at, ": "))
			return at;
		if (text_starts(at, "{member}"))
			subject = at + strlen("{member}");
		has_detail |= text_starts(at, "{detail=");
		if (*at == '{')
			at = strchr(at, '}');
	}
	return has_detail && *parts->detail ? subject : NULL;
}

/* The names stand before a quote, so that they are public. The caller frees the text and *public_text. */
static char *plural_text(const struct finding *f, size_t n, const char *names, char **public_text)
{
	const char *template = f->parts.sentence, *stale = f->stale ? FINDING_STALE : "";
	const char *place = f->public_text ? NULL : place_of_names(&f->parts);
	CLEANUP(freep) char *with_names = NULL;
	CLEANUP(freep) char *sentence = NULL;
	struct finding named = *f;

	if (place) {
		with_names =
			xasprintf("%.*s (%s)%s", (int)(place - template), template, names, place);
		named.parts.sentence = with_names;
	}
	sentence = finding_plural(&named, n);
	if (f->public_text) {
		*public_text = xasprintf("%s (%s)", sentence, names);
		return xasprintf("%s%s%s", *public_text, f->parts.quote, stale);
	}
	if (place)
		return xasprintf("%s%s", sentence, stale);
	return xasprintf("%s%s: %s", sentence, stale, names);
}

/* The caller frees the text and *public_text. */
static char *similar_text(const struct finding *f, size_t n, const char *names, char **public_text)
{
	CLEANUP(freep)
	char *start = xasprintf("%zu members (%s) have similar findings; for example, ", n, names);

	if (f->public_text)
		*public_text = xasprintf("%s%s", start, f->public_text);
	return xasprintf("%s%s", start, f->text);
}

static bool has_member_as_heading(const struct finding *f)
{
	const char *rest = f->parts.sentence ? text_after(f->parts.sentence, "{member}") : NULL;

	return rest && (!*rest || *rest == ':');
}

/* One remedy stands for all offline members, so it advises waiting only if all are expected back. The caller frees it. */
static char *offline_remedy(const struct findings *list)
{
	size_t offline = 0, returning = 0;

	for (size_t i = 0; i < list->n; i++) {
		offline += is_offline(&list->at[i]);
		returning += list->at[i].returns;
	}
	if (returning == offline)
		return xstrdup("Wait for them to come back, or start them");
	return xstrdup("Start them, or see the remedy for each: collective status --all");
}

static void add_merged(const struct findings *list, struct findings *lines, const struct finding *f,
	const char **members, size_t n, bool equal)
{
	CLEANUP(freep) char *names = names_text(members, n);
	CLEANUP(freep) char *text = NULL;
	CLEANUP(freep) char *remedy = NULL;
	char *public_text = NULL;
	struct finding *line;

	if (is_offline(f)) {
		text = xasprintf("%zu members are offline: %s", n, names);
		remedy = offline_remedy(list);
	} else {
		text = equal ? plural_text(f, n, names, &public_text)
			     : similar_text(f, n, names, &public_text);
		remedy = xasprintf(
			"%s%s", f->remedy, f->local_remedy ? "; likewise for the others" : "");
	}
	line = findings_add_copy(
		lines, f->id, f->level, "", text, remedy, "collective status --all");
	free(line->public_text);
	line->public_text = public_text;
	line->silenced = f->silenced;
	line->names_first = equal && has_member_as_heading(f);
}

size_t findings_merge(const struct findings *list, struct findings *lines)
{
	CLEANUP(freep) bool *done = xcalloc(list->n + 1, sizeof(*done));
	CLEANUP(freep) const char **members = xcalloc(list->n + 1, sizeof(*members));
	size_t first = SIZE_MAX;

	for (size_t i = 0; i < list->n; i++) {
		const struct finding *f = &list->at[i];
		bool varied = !done[i] && has_many_variants(list, f);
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
			add_merged(list, lines, f, members, n, !varied);
		} else {
			findings_add_clone(lines, f);
		}
	}
	return first;
}
