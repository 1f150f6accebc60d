/*
 * struct plan_names: a growing list of names, or of other texts.
 */
#include "config.h"

#include <stdarg.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "noderange/natsort.h"
#include "plan/plan_private.h"

void plan_names_add(struct plan_names *names, const char *name)
{
	names->at = xgrow(names->at, names->n, sizeof(char *));
	names->at[names->n++] = xstrdup(name);
}

void plan_names_addf(struct plan_names *names, const char *fmt, ...)
{
	CLEANUP(freep) char *text = NULL;
	va_list ap;

	va_start(ap, fmt);
	text = xvasprintf(fmt, ap);
	va_end(ap);
	plan_names_add(names, text);
}

void plan_names_done(struct plan_names *names)
{
	for (size_t i = 0; i < names->n; i++)
		free(names->at[i]);
	free(names->at);
	*names = (struct plan_names){0};
}

void plan_names_split(struct plan_names *names, const char *list)
{
	while (*list) {
		size_t len = strcspn(list, ","), trimmed = len;
		const char *name = text_trim(list, &trimmed);
		CLEANUP(freep) char *copy = xstrndup(name, trimmed);

		plan_names_add(names, copy);
		list += len + (list[len] == ',');
	}
}

const char *plan_names_twice(const struct plan_names *names)
{
	CLEANUP(freep) const char **sorted = NULL;

	if (names->n < 2)
		return NULL;
	sorted = xmemdup(names->at, names->n * sizeof(*sorted));
	natsort_sort(sorted, names->n);
	for (size_t i = 1; i < names->n; i++) {
		if (text_eq(sorted[i - 1], sorted[i]))
			return sorted[i];
	}
	return NULL;
}
