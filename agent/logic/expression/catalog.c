#include "config.h"
#include "expression/catalog.h"

#include <stdatomic.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"

struct catalog_row {
	struct attribute attribute; /* its name and its accepted values belong to the row */
	bool listed, former;
};

struct catalog {
	atomic_uint references;
	struct catalog_row *rows; /* in code point order of names */
	size_t n;
};

/* ---- rows ---- */

/* Returns the index of the row with this name, or the one at which it would be inserted. */
static size_t catalog_position(const struct catalog *c, const char *name)
{
	size_t low = 0, high = c->n;

	while (low < high) {
		size_t middle = low + (high - low) / 2;

		if (strcmp(c->rows[middle].attribute.name, name) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static struct catalog_row *catalog_exact(const struct catalog *c, const char *name)
{
	size_t i = catalog_position(c, name);

	return i < c->n && text_eq(c->rows[i].attribute.name, name) ? &c->rows[i] : NULL;
}

/* Finds the row of a name or a named form. */
static const struct catalog_row *catalog_row(const struct catalog *c, const char *name)
{
	char general[ATTRIBUTE_NAME_MAX + 1];
	const struct catalog_row *row;

	if (!c || !attribute_name_valid(name))
		return NULL;
	row = catalog_exact(c, name);
	if (row)
		return row;
	row = catalog_exact(c, attribute_general_name(name, general));
	return row && row->attribute.named ? row : NULL;
}

static struct catalog_row *catalog_insert(
	struct catalog *c, const char *name, const struct attribute *model)
{
	size_t i = catalog_position(c, name);

	c->rows = xgrow(c->rows, c->n, sizeof(*c->rows));
	memmove(c->rows + i + 1, c->rows + i, (c->n - i) * sizeof(*c->rows));
	c->n++;
	c->rows[i] = (struct catalog_row){.attribute = *model};
	c->rows[i].attribute.name = xstrdup(name);
	c->rows[i].attribute.accepted = xstrdup_null(model->accepted);
	return &c->rows[i];
}

/* ---- tables ---- */

static enum attribute_values values_of_type(const char *type)
{
	if (text_eq(type, "one"))
		return ATTRIBUTE_ONE_OF;
	if (text_eq(type, "some"))
		return ATTRIBUTE_SOME_OF;
	return text_eq(type, "keys") ? ATTRIBUTE_KEYS_OF : ATTRIBUTE_ANY;
}

static bool has_word(const char *words, const char *word)
{
	CLEANUP(freep) char *all = xasprintf(" %s ", words);
	CLEANUP(freep) char *one = xasprintf(" %s ", word);

	return strstr(all, one);
}

static void row_accept(struct attribute *row, const char *word)
{
	char *former = (char *)row->accepted;

	if (former && (strlen(former) > ATTRIBUTE_PATTERN_MAX || has_word(former, word)))
		return;
	row->accepted = former ? xasprintf("%s %s", former, word) : xstrdup(word);
	free(former);
}

/* Adds the row for a name that no table has had so far. `stored` is the row by which it is stored. */
static struct catalog_row *catalog_insert_listed(
	struct catalog *c, const char *name, const struct attribute *stored, const char *type)
{
	struct attribute model = *stored;

	model.named = text_starts(name, "net.") || text_starts(name, "power.");
	/* An error about an invalid value quotes it, so a hidden attribute takes any. */
	if (attribute_hidden(stored) || attribute_is_built_in(name))
		return catalog_insert(c, name, &model);
	model.values = values_of_type(type);
	if (text_eq(type, "boolean")) {
		model.kind = ATTRIBUTE_BOOLEAN;
		model.expression = false;
	}
	return catalog_insert(c, name, &model);
}

/* A value is accepted if the built-in row or any table accepts it. */
static void row_widen(struct attribute *row, const char *type, char *words)
{
	if (row->values == ATTRIBUTE_ANY)
		return;
	if (values_of_type(type) != ATTRIBUTE_ANY) {
		const char *word;

		while ((word = text_take_word(&words, " ")))
			row_accept(row, word);
	}
	/* Confluent checks some values where it uses them, so a built-in row keeps its list if a table has none. */
	if (attribute_is_built_in(row->name))
		return;
	if (values_of_type(type) != row->values || !row->accepted) {
		row->values = ATTRIBUTE_ANY;
		free((char *)TAKE(row->accepted));
	}
}

static void catalog_add_line(struct catalog *c, char *line, bool former)
{
	const char *name = text_take_word(&line, " ");
	const char *type = text_take_word(&line, " ");
	const struct attribute *stored = name ? attribute_find(name) : NULL;
	struct catalog_row *row;

	if (!stored || text_starts(name, "custom."))
		return;
	row = catalog_exact(c, name);
	if (!row && c->n >= CATALOG_ROWS_MAX)
		return;
	if (!row)
		row = catalog_insert_listed(c, name, stored, type);
	row->listed = true;
	row->former |= former;
	row_widen(&row->attribute, type, line);
}

void catalog_add(struct catalog *c, const char *table, size_t len)
{
	CLEANUP(freep) char *text = xstrndup(table, MIN(len, CATALOG_TABLE_MAX));
	const bool former = text_starts(text, CATALOG_FORMER);
	char *rest = text, *line;

	while ((line = strsep(&rest, "\n"))) {
		if (attribute_check_text(line, strlen(line), NULL) == 0)
			catalog_add_line(c, line, former);
	}
}

/* ---- questions ---- */

const struct attribute *catalog_find(const struct catalog *c, const char *name)
{
	const struct catalog_row *row = catalog_row(c, name);

	if (row)
		return &row->attribute;
	return attribute_is_built_in(name) ? attribute_find(name) : NULL;
}

const struct attribute *catalog_at(const struct catalog *c, size_t i)
{
	if (!c)
		return attribute_at(i);
	return i < c->n ? &c->rows[i].attribute : NULL;
}

bool catalog_is_listed(const struct catalog *c, const char *name)
{
	const struct catalog_row *row = catalog_row(c, name);

	return row && row->listed;
}

bool catalog_has_former(const struct catalog *c, const char *name)
{
	const struct catalog_row *row = catalog_row(c, name);

	return row && row->former;
}

/* ---- life ---- */

struct catalog *catalog_new(void)
{
	struct catalog *c = xcalloc(1, sizeof(*c));
	const struct attribute *row;

	atomic_init(&c->references, 1);
	for (size_t i = 0; (row = attribute_at(i)); i++)
		catalog_insert(c, row->name, row);
	return c;
}

struct catalog *catalog_retain(struct catalog *c)
{
	if (c)
		atomic_fetch_add(&c->references, 1);
	return c;
}

void catalog_release(struct catalog *c)
{
	if (!c || atomic_fetch_sub(&c->references, 1) > 1)
		return;
	for (size_t i = 0; i < c->n; i++) {
		free((char *)c->rows[i].attribute.name);
		free((char *)c->rows[i].attribute.accepted);
	}
	free(c->rows);
	free(c);
}
