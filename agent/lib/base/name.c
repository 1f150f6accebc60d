#include "config.h"
#include "base/name.h"

#include <errno.h>
#include <string.h>

#include "base/text.h"

/* Letters, digits, '.', '-' and '_', but no '.' or '-' first. */
static bool name_has_form(const char *name, size_t max)
{
	size_t len = 0;

	while (text_is_alnum(name[len]) || (name[len] && strchr(".-_", name[len]))) {
		if (++len > max)
			return false;
	}
	return (text_is_alnum(*name) || *name == '_') && !name[len];
}

bool name_valid(const char *name)
{
	return name_has_form(name, NAME_MAX_LEN) && text_is_alnum(*name) &&
	       text_is_alnum(name[strlen(name) - 1]);
}

int name_check(const char *name, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];

	if (name_valid(name))
		return 0;
	if (!*name)
		return err_set(err, -EINVAL, "a member name must not be empty");
	return err_set(err, -EINVAL,
		"'%s' is not a valid member name (letters, digits, '.', '-' and '_', at most %d "
		"characters, a letter or digit first and last)",
		text_printable(name, strlen(name), shown), NAME_MAX_LEN);
}

bool name_object_valid(const char *name)
{
	return name_has_form(name, NAME_OBJECT_MAX);
}

int name_object_check(const char *name, const char *kind, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];

	if (name_object_valid(name))
		return 0;
	return err_set(err, -EINVAL,
		"\"%s\" is not a valid %s name (letters, digits, '-', '_' and '.', no '-' or "
		"'.' first, at most %d characters)",
		text_printable(name, strlen(name), shown), kind, NAME_OBJECT_MAX);
}

/* The longest names that are compared; attributes are longer than members. */
#define NEAR_MAX 64

/* The edit distance. Keeps one row of the table of distances between the beginnings of a and those
 * of b. */
static size_t name_distance(const char *a, const char *b, size_t b_len)
{
	size_t row[NEAR_MAX + 1];

	for (size_t j = 0; j <= b_len; j++)
		row[j] = j;
	for (size_t i = 1; a[i - 1]; i++) {
		size_t corner = row[0];

		row[0] = i;
		for (size_t j = 1; j <= b_len; j++) {
			size_t above = row[j];
			size_t least = corner + (a[i - 1] != b[j - 1]);

			least = MIN(least, above + 1);
			row[j] = MIN(least, row[j - 1] + 1);
			corner = above;
		}
	}
	return row[b_len];
}

bool name_nearer(const char *typed, const char *name, size_t *best)
{
	size_t len = strlen(name), d;

	if (strlen(typed) > NEAR_MAX || len > NEAR_MAX)
		return false;
	d = name_distance(typed, name, len);
	if (d >= *best || d >= len)
		return false;
	*best = d;
	return true;
}
