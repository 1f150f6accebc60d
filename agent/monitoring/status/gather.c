#include "config.h"
#include "status/gather.h"

#include "base/mem.h"
#include "noderange/natsort.h"

const char *gather_keep(struct gather *g, char *text)
{
	g->kept = xgrow(g->kept, g->n_kept, sizeof(*g->kept));
	g->kept[g->n_kept++] = text;
	return text;
}

const char *gather_nonempty(const char *text)
{
	return text && *text ? text : NULL;
}

static int gather_compare(const void *name, const void *member)
{
	return natsort_compare(name, ((const struct member_facts *)member)->name);
}

struct member_facts *gather_find(const struct gather *g, const char *name)
{
	const struct facts *f = &g->facts;

	return bsearch(name, f->members, f->n_members, sizeof(*f->members), gather_compare);
}

void gather_done(struct gather *g)
{
	for (size_t i = 0; i < g->n_kept; i++)
		free(g->kept[i]);
	free(g->kept);
	findings_done(&g->findings);
	free(g->facts.members);
	free(g->facts.casualties);
}
