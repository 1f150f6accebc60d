#include "config.h"
#include "check/differences.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "check/inspect.h"

/* The folders of a round have to fit into the subject of a stream. */
#define ROUND_BYTES 12000

struct variant {
	json *members;
	json *listings;
};

struct differences {
	struct variant *variants;
	size_t n;
	/* The folders of this round, and of later ones: {"path":…,"entries":[…]}, with the entry of each variant, "" if it
	 * has none. */
	json *round, *later;
	json *found[DIFFERENCES_MAX];
	size_t count;
};

struct entry {
	const char *name, *value;
	size_t variant;
};

static const char *path_of(const json *folder)
{
	return json_text(json_get(folder, "path"));
}

/* values has the entry of each variant; "": it is missing there; NULL: that is not known. */
static void differences_record(struct differences *d, const char *path, const char **values)
{
	json *found, *missing, *versions;

	if (d->count++ >= DIFFERENCES_MAX)
		return;
	found = d->found[d->count - 1] = json_new_object();
	json_set_str(found, "path", *path ? path : ".");
	missing = json_set(found, "missing", json_new_array());
	versions = json_set(found, "versions", json_new_array());
	for (size_t i = 0; i < d->n; i++) {
		const char *value = values[i];
		const json *member;
		json *group;

		if (!value)
			continue;
		group = *value ? json_add(versions, json_new_array()) : missing;
		for (size_t k = i; k < d->n; k++) {
			if (!text_eq(values[k], value))
				continue;
			json_foreach (member, d->variants[k].members)
				json_add_str(group, json_text(member));
			values[k] = NULL;
		}
	}
}

static void differences_postpone(struct differences *d, const char *path, const char **values)
{
	json *folder = json_add(d->later, json_new_object());
	json *entries = json_set(folder, "entries", json_new_array());

	json_set_str(folder, "path", path);
	for (size_t i = 0; i < d->n; i++)
		json_add_str(entries, values[i] ? values[i] : "");
}

/* A folder that some lack and in which the others differ is both a result, and compared further. */
static void differences_judge(
	struct differences *d, const char *folder, const char *name, const char **values)
{
	CLEANUP(freep) char *path = NULL;
	bool missing = false, several = false, folders = true;
	const char *first = NULL;

	for (size_t i = 0; i < d->n; i++) {
		if (!values[i] || !*values[i]) {
			missing |= values[i] != NULL;
			continue;
		}
		first = first ? first : values[i];
		several |= !text_eq(first, values[i]);
		folders &= *values[i] == 'd';
	}
	if (!first || (!missing && !several))
		return;
	path = xasprintf("%s%s%s", folder, *folder ? "/" : "", name);
	if (several && folders) {
		differences_postpone(d, path, values);
		for (size_t i = 0; i < d->n; i++)
			values[i] = values[i] && *values[i] ? first : values[i];
	}
	if (missing || !folders)
		differences_record(d, path, values);
}

static int entry_compare(const void *a, const void *b)
{
	return strcmp(((const struct entry *)a)->name, ((const struct entry *)b)->name);
}

/* has: for each variant "" if it has listed the folder, else NULL. */
static void differences_merge(struct differences *d, const char *folder, const char *const *has)
{
	CLEANUP(freep) const char **values = xcalloc(d->n, sizeof(*values));
	CLEANUP(freep) struct entry *entries = NULL;
	const json *it;
	size_t n = 0;

	for (size_t i = 0; i < d->n; i++) {
		json_foreach (it, has[i] ? json_get(d->variants[i].listings, folder) : NULL) {
			entries = xgrow(entries, n, sizeof(*entries));
			entries[n++] = (struct entry){json_name(it), json_text(it), i};
		}
	}
	if (n)
		qsort(entries, n, sizeof(*entries), entry_compare);
	for (size_t i = 0; i < n;) {
		const char *name = entries[i].name;

		memcpy(values, has, d->n * sizeof(*values));
		for (; i < n && text_eq(entries[i].name, name); i++)
			values[entries[i].variant] = text_eq(entries[i].value, INSPECT_UNREADABLE)
							     ? NULL
							     : entries[i].value;
		differences_judge(d, folder, name, values);
	}
}

static void differences_compare(struct differences *d, const json *folder, bool listed)
{
	CLEANUP(freep) const char **values = xcalloc(d->n, sizeof(*values));
	CLEANUP(freep) const char **has = xcalloc(d->n, sizeof(*has));
	const json *it;
	size_t i = 0;

	json_foreach (it, json_get(folder, "entries")) {
		if (*json_text(it)) {
			values[i] = json_text(it);
			has[i] = "";
			listed &=
				json_is_object(json_get(d->variants[i].listings, path_of(folder)));
		}
		i++;
	}
	if (listed)
		differences_merge(d, path_of(folder), has);
	else
		differences_record(d, path_of(folder), values);
}

json *differences_next(struct differences *d, bool last)
{
	CLEANUP(json_freep) json *round = TAKE(d->round);
	CLEANUP(json_freep) json *later = NULL;
	CLEANUP(json_freep) json *paths = json_new_array();
	const json *it;
	size_t bytes = 0;

	if (!round && d->n > 1) {
		CLEANUP(freep) const char **has = xcalloc(d->n, sizeof(*has));

		for (size_t i = 0; i < d->n; i++)
			has[i] = "";
		differences_merge(d, "", has);
	}
	json_foreach (it, round)
		differences_compare(d, it, true);
	for (size_t i = 0; i < d->n; i++)
		differences_set(d, i, NULL);
	later = d->later;
	d->later = json_new_array();
	d->round = json_new_array();
	json_foreach (it, later) {
		size_t len = strlen(path_of(it)) + 4;

		if (last || d->count >= DIFFERENCES_MAX || len > ROUND_BYTES) {
			differences_compare(d, it, false);
		} else if ((bytes += len) > ROUND_BYTES) {
			json_add(d->later, json_clone(it));
		} else {
			json_add(d->round, json_clone(it));
			json_add_str(paths, path_of(it));
		}
	}
	return json_first(paths) ? TAKE(paths) : NULL;
}

void differences_set(struct differences *d, size_t variant, const json *listings)
{
	json_free(d->variants[variant].listings);
	d->variants[variant].listings = listings ? json_clone(listings) : NULL;
}

bool differences_add(struct differences *d, const char *member, const json *listings)
{
	size_t i = 0;

	if (!json_is_object(json_get(listings, "")))
		return false;
	while (i < d->n &&
		!json_equal(json_get(d->variants[i].listings, ""), json_get(listings, "")))
		i++;
	if (i == d->n) {
		d->variants = xgrow(d->variants, d->n, sizeof(*d->variants));
		d->variants[d->n++] = (struct variant){json_new_array(), json_clone(listings)};
	}
	json_add_str(d->variants[i].members, member);
	return true;
}

size_t differences_variants(const struct differences *d)
{
	return d->n;
}

const char *differences_member(const struct differences *d, size_t variant)
{
	return json_text(json_first(d->variants[variant].members));
}

size_t differences_count(const struct differences *d)
{
	return d->count;
}

static int found_compare(const void *a, const void *b)
{
	return strcmp(path_of(*(const json *const *)a), path_of(*(const json *const *)b));
}

json *differences_json(const struct differences *d)
{
	const json *sorted[DIFFERENCES_MAX];
	size_t n = d->count;
	json *list = json_new_array();

	if (n > DIFFERENCES_MAX)
		n = DIFFERENCES_MAX;
	memcpy(sorted, d->found, sizeof(sorted));
	qsort(sorted, n, sizeof(*sorted), found_compare);
	for (size_t i = 0; i < n; i++)
		json_add(list, json_clone(sorted[i]));
	return list;
}

struct differences *differences_new(void)
{
	struct differences *d = xcalloc(1, sizeof(*d));

	d->later = json_new_array();
	return d;
}

void differences_free(struct differences *d)
{
	if (!d)
		return;
	for (size_t i = 0; i < d->n; i++) {
		json_free(d->variants[i].members);
		json_free(d->variants[i].listings);
	}
	for (size_t i = 0; i < DIFFERENCES_MAX; i++)
		json_free(d->found[i]);
	free(d->variants);
	json_free(d->round);
	json_free(d->later);
	free(d);
}
