#include "config.h"
#include "follow/verdict.h"

#include "base/mem.h"
#include "base/text.h"
#include "follow/view.h"
#include "hardware/supply.h"
#include "model/candidates.h"
#include "model/deployment.h"

struct verdicts {
	char **members; /* in the order of the source */
	uint32_t n_members, self;
	struct bitset substitutes;
	struct candidates_basis basis;
	struct candidates *cache; /* has the text of each node that has got a verdict */
};

static bool verdicts_have_members(const struct verdicts *v, const json *members)
{
	const json *member;
	uint32_t n = 0;

	json_foreach (member, members) {
		if (n == v->n_members || !text_eq(v->members[n++], json_name(member)))
			return false;
	}
	return n == v->n_members;
}

static void verdicts_forget(struct verdicts *v)
{
	candidates_free(TAKE(v->cache));
	while (v->n_members > 0)
		free(v->members[--v->n_members]);
	free(TAKE(v->members));
}

static void verdicts_start_over(struct verdicts *v, const struct view_source *source)
{
	const json *member;

	verdicts_forget(v);
	json_foreach (member, source->members) {
		if (text_eq(json_name(member), source->supply->member))
			v->self = v->n_members;
		v->members = xgrow(v->members, v->n_members, sizeof(*v->members));
		v->members[v->n_members++] = xstrdup(json_name(member));
	}
	v->cache = candidates_new(source->db, (const char *const *)v->members, v->n_members);
}

bool verdicts_update(
	struct verdicts *v, const struct view_source *source, const struct bitset *touched)
{
	bool changed = !v->cache || !verdicts_have_members(v, source->members) ||
		       (!bitset_empty(touched) && candidates_is_crowded(v->cache));

	if (changed)
		verdicts_start_over(v, source);
	if (candidates_basis_update(
		    &v->basis, source->db, (const char *const *)v->members, v->n_members, touched))
		changed |= candidates_refresh(v->cache);
	if (source->substitutes && !bitset_equal(&v->substitutes, source->substitutes)) {
		bitset_copy(&v->substitutes, source->substitutes);
		changed = true;
	}
	return changed;
}

enum verdict verdicts_of(struct verdicts *v, const struct db *db, uint32_t node)
{
	if (!candidates_admit(v->cache, node, v->self))
		return VERDICT_NO_CANDIDATE;
	if (deployment_is_offered(db, node, v->cache, &v->substitutes))
		return VERDICT_SUBSTITUTED;
	return VERDICT_SERVED;
}

struct verdicts *verdicts_new(void)
{
	return xcalloc(1, sizeof(struct verdicts));
}

void verdicts_free(struct verdicts *v)
{
	if (!v)
		return;
	candidates_basis_done(&v->basis);
	bitset_done(&v->substitutes);
	verdicts_forget(v);
	free(v);
}
