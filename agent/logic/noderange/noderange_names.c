/* The names on which a noderange depends: it is evaluated with a source that has no nodes and records each name that
 * it is asked for. */
#include "config.h"

#include "noderange/noderange.h"

struct asked {
	noderange_name_fn *fn;
	void *arg;
};

static bool names_find_node(const void *arg, const char *name, uint32_t *ret)
{
	const struct asked *asked = arg;

	(void)ret;
	asked->fn(name, asked->arg);
	return false;
}

static bool names_find_group(
	const void *arg, const char *name, struct bitset *members, const char **noderange)
{
	(void)arg;
	(void)name;
	(void)members;
	(void)noderange;
	return false;
}

static int names_may_filter(const void *arg, const char *name, struct err *err)
{
	(void)arg;
	(void)name;
	(void)err;
	return 0;
}

static bool names_missing(const void *arg, const char *name)
{
	(void)arg;
	(void)name;
	return true;
}

void noderange_each_name(const char *text, size_t max, noderange_name_fn *fn, void *arg)
{
	const struct asked asked = {.fn = fn, .arg = arg};
	const struct bitset none = BITSET_INIT;
	const struct noderange_source source = {.node = names_find_node,
		.group = names_find_group,
		.all = &none,
		.may_filter = names_may_filter,
		.missing = names_missing,
		.names_max = max,
		.arg = &asked};
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;

	/* errors in the text are reported where the noderange is used */
	(void)!noderange_evaluate(&source, text, &set, NULL);
}
