/*
  * An attribute is compared with every word, even after one has matched, because words that never match are reported
 * at the end.
 */
#include "config.h"
#include "cli/nodes/selection.h"

#include <string.h>

#include "base/bitset.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/output.h"
#include "expression/attribute.h"

/* The agent's limits for {"attributes":[…]}. */
#define ATTRIBUTES_MAX 64
#define ATTRIBUTE_MAX  255
/* Only the first words get a hint, because the search for a similar name is slow. */
#define HINTS_MAX 1024

struct object {
	char *name;
	struct bitset seen; /* numbers of the words that have matched */
	bool repeated;	    /* an earlier entry of the same name has all matches */
};

struct selection {
	int count;
	char **words;	 /* as the user typed them; for messages */
	char **patterns; /* the words with their full names, in lower case */
	/* In the order of the answer. One that comes back after others has several entries, until
	 * selection_complete(). */
	struct object *objects;
	size_t n;
};

static char *pattern_of(const char *word)
{
	char *pattern;

	if (text_starts(word, "hm"))
		pattern = xasprintf("hardwaremanagement%s", word + 2);
	else
		pattern = xstrdup(attribute_unalias(word));
	return text_lower_all(pattern, strlen(pattern));
}

struct selection *selection_new(char *const *words, int count)
{
	struct selection *selection = xcalloc(1, sizeof(*selection));

	selection->count = count;
	selection->words = xcalloc((size_t)count + 1, sizeof(*selection->words));
	selection->patterns = xcalloc((size_t)count + 1, sizeof(*selection->patterns));
	for (int i = 0; i < count; i++) {
		selection->words[i] = xstrdup(words[i]);
		selection->patterns[i] = pattern_of(words[i]);
	}
	return selection;
}

void selection_free(struct selection *selection)
{
	if (!selection)
		return;
	for (int i = 0; i < selection->count; i++) {
		free(selection->words[i]);
		free(selection->patterns[i]);
	}
	for (size_t i = 0; i < selection->n; i++) {
		free(selection->objects[i].name);
		bitset_done(&selection->objects[i].seen);
	}
	free(selection->words);
	free(selection->patterns);
	free(selection->objects);
	free(selection);
}

static struct object *selection_find(struct selection *selection, const char *object)
{
	if (selection->n && strcmp(selection->objects[selection->n - 1].name, object) == 0)
		return &selection->objects[selection->n - 1];
	selection->objects = xgrow(selection->objects, selection->n, sizeof(*selection->objects));
	selection->objects[selection->n] = (struct object){.name = xstrdup(object)};
	return &selection->objects[selection->n++];
}

void selection_expect(struct selection *selection, const char *object)
{
	if (selection->count)
		selection_find(selection, object);
}

/* The length of [seq] at pattern[0]; 0: there is no ']', and '[' stands for itself. */
static size_t class_length(const char *pattern)
{
	size_t i = 1;

	i += pattern[i] == '!';
	i += pattern[i] == ']';
	i += strcspn(pattern + i, "]");
	return pattern[i] ? i + 1 : 0;
}

static bool class_matches(const char *class, size_t len, char c)
{
	bool negated = class[1] == '!';
	bool found = false;
	const char *end = class + len - 1;

	for (const char *p = class + 1 + negated; p < end; p++) {
		if (p + 2 < end && p[1] == '-') {
			found |= p[0] <= c && c <= p[2];
			p += 2;
		} else {
			found |= *p == c;
		}
	}
	return found != negated;
}

/* The length of the pattern's next element, which is not '*'; 0: it does not match c. */
static size_t selection_step(const char *pattern, char c)
{
	size_t len = *pattern == '[' ? class_length(pattern) : 0;

	if (len)
		return class_matches(pattern, len, c) ? len : 0;
	return *pattern && (*pattern == '?' || *pattern == c);
}

/* Backtracks to the last '*' only, so it takes at most the length of pattern times that of name. */
static bool glob_matches(const char *pattern, const char *name)
{
	const char *star = NULL, *taken = NULL;

	while (*name) {
		size_t len;

		if (*pattern == '*') {
			star = ++pattern;
			taken = name;
			continue;
		}
		len = selection_step(pattern, text_lower(*name));
		if (len) {
			pattern += len;
			name++;
		} else if (star) {
			pattern = star;
			name = ++taken;
		} else {
			return false;
		}
	}
	return pattern[strspn(pattern, "*")] == '\0';
}

static bool selection_is_below(const char *pattern, const char *name)
{
	while (*pattern && *pattern == text_lower(*name)) {
		pattern++;
		name++;
	}
	return !*pattern && *name == '.';
}

bool selection_wanted(struct selection *selection, const char *object, const char *attribute)
{
	struct object *o;
	bool wanted = !selection->count;

	if (wanted)
		return true;
	o = selection_find(selection, object);
	for (int i = 0; i < selection->count; i++)
		if (glob_matches(selection->patterns[i], attribute) ||
			selection_is_below(selection->patterns[i], attribute)) {
			bitset_add(&o->seen, (uint32_t)i);
			wanted = true;
		}
	return wanted;
}

static int selection_compare(const void *a, const void *b)
{
	const struct object *x = *(struct object *const *)a, *y = *(struct object *const *)b;
	int order = strcmp(x->name, y->name);

	return order ? order : x < y ? -1 : x > y;
}

/* Unites the entries of each object in the first one. */
static void selection_unite(struct selection *selection)
{
	CLEANUP(freep) struct object **sorted = xcalloc(selection->n + 1, sizeof(*sorted));

	for (size_t i = 0; i < selection->n; i++)
		sorted[i] = &selection->objects[i];
	qsort(sorted, selection->n, sizeof(*sorted), selection_compare);
	for (size_t i = 1, first = 0; i < selection->n; i++) {
		sorted[i]->repeated = strcmp(sorted[first]->name, sorted[i]->name) == 0;
		if (sorted[i]->repeated)
			bitset_unite(&sorted[first]->seen, &sorted[i]->seen);
		else
			first = i;
	}
}

bool selection_complete(struct selection *selection, FILE *err)
{
	CLEANUP(bitset_done) struct bitset some = BITSET_INIT;
	char hint[ATTRIBUTE_HINT_MAX];
	bool complete = true;

	if (!selection->n)
		return true;
	selection_unite(selection);
	for (size_t i = 0; i < selection->n; i++)
		bitset_unite(&some, &selection->objects[i].seen);
	for (size_t i = 0; i < selection->n; i++)
		for (int w = 0; w < selection->count; w++)
			if (!selection->objects[i].repeated && bitset_has(&some, (uint32_t)w) &&
				!bitset_has(&selection->objects[i].seen, (uint32_t)w)) {
				output_line(err, "Error: %s matches no valid value for %s",
					selection->words[w], selection->objects[i].name);
				complete = false;
			}
	for (int w = 0; w < selection->count; w++)
		if (!bitset_has(&some, (uint32_t)w)) {
			output_line(err, "Error: %s not a valid attribute%s", selection->words[w],
				w < HINTS_MAX ? attribute_hint(selection->words[w], hint) : "");
			complete = false;
		}
	return complete;
}

json *selection_parameters(const struct selection *selection)
{
	json *parameters;
	json *list;

	if (!selection->count || selection->count >= ATTRIBUTES_MAX)
		return NULL;
	for (int i = 0; i < selection->count; i++)
		if (strlen(selection->patterns[i]) > ATTRIBUTE_MAX ||
			strpbrk(selection->patterns[i], "\\^"))
			return NULL;
	parameters = json_new_object();
	list = json_set(parameters, "attributes", json_new_array());
	for (int i = 0; i < selection->count; i++)
		json_add_str(list, selection->patterns[i]);
	json_add_str(list, "id.index");
	return parameters;
}
