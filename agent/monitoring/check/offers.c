#include "config.h"
#include "check/offers.h"

#include "api/database.h"
#include "base/mem.h"
#include "base/text.h"
#include "check/check.h"
#include "core/roster.h"
#include "database/database.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/candidates.h"
#include "model/deployment.h"

#define SLICE 128 /* nodes; each may have a costly expression */

struct offers {
	const struct check_env *env;
	json *report;
	struct loop_defer *slice;
	uint32_t next;
	bool offers; /* to one of the nodes so far */
	offers_done_fn *done;
	void *arg;
};

enum verdict { MAY_OFFER, OFFERS_NO_PXE, OFFERS_NOTHING, UNFINISHED };

static bool offers_lack_boot_files(const struct offers *o)
{
	return report_text(o->report, "problems/boot_files") != NULL;
}

/* A node without candidates gets offers from all members. */
static enum verdict offers_visit_nodes(
	struct offers *o, const struct db *db, struct candidates *candidates, uint32_t self)
{
	uint32_t node;

	for (unsigned i = 0; i < SLICE; i++) {
		if (!bitset_next(db_nodes(db), o->next, &node))
			return o->offers || !o->next ? OFFERS_NO_PXE : OFFERS_NOTHING;
		o->next = node + 1;
		if (!candidates_admit(candidates, node, self))
			continue;
		if (!offers_lack_boot_files(o) || deployment_allows_pxe(db, node))
			return MAY_OFFER;
		o->offers = true;
	}
	return UNFINISHED;
}

static enum verdict offers_continue(struct offers *o, const struct member *member)
{
	const struct api_database *database = database_api(o->env->database);
	const struct roster_member *all[ROSTER_MAX];
	const unsigned n = roster_list(member_roster(member), 0, NULL, all, ROSTER_MAX);
	const char *names[ROSTER_MAX];
	CLEANUP(candidates_freep) struct candidates *candidates = NULL;
	struct api_age age;
	const struct db *db = database->read(&age, NULL, database->arg);
	uint32_t self = n;

	if (!db || n > ROSTER_MAX)
		return MAY_OFFER;
	for (uint32_t i = 0; i < n; i++) {
		names[i] = all[i]->name;
		if (text_eq(names[i], member_name(member)))
			self = i;
	}
	if (self == n)
		return MAY_OFFER;
	candidates = candidates_new(db, names, n);
	return offers_visit_nodes(o, db, candidates, self);
}

static void offers_on_slice(void *arg)
{
	struct offers *o = arg;
	const struct member *member = o->env->parts->member;
	const bool uninitialized = report_text(o->report, "problems/initialize");
	enum verdict verdict = MAY_OFFER;
	CLEANUP(json_freep) json *report = NULL;

	if (member && (uninitialized || offers_lack_boot_files(o)))
		verdict = offers_continue(o, member);
	if (verdict == UNFINISHED) {
		loop_defer_schedule(o->slice);
		return;
	}
	report = TAKE(o->report);
	if (verdict == OFFERS_NOTHING && uninitialized)
		json_set_bool(report, "no_offers", true);
	if (verdict != MAY_OFFER)
		json_set_bool(report, "no_pxe", true);
	o->done(report, o->arg);
}

struct offers *offers_new(
	const struct check_env *env, const json *report, offers_done_fn *done, void *arg)
{
	struct offers *o = xmalloc(sizeof(*o));

	*o = (struct offers){.env = env, .report = json_clone(report), .done = done, .arg = arg};
	o->slice = loop_low_priority_new(env->rt->loop, offers_on_slice, o);
	loop_defer_schedule(o->slice);
	return o;
}

void offers_free(struct offers *o)
{
	if (!o)
		return;
	loop_defer_free(o->slice);
	json_free(o->report);
	free(o);
}
