/*
 * The change of the collective key. Every member has steps of its own, the leader has further ones;
 * at most one step of each kind is under way.
 */
#include "config.h"

#include "core/rekey.h"

#include <stdio.h>
#include <string.h>

#include "base/macros.h"

static const struct sm_state states[] = {
	[REKEY_IDLE] = {"idle", "there is one collective key, and no change of it is under way",
		{{"a change began", REKEY_DISTRIBUTING},
			{"a change was found under way", REKEY_RESEALING},
			{"the key was changed while this member was away", REKEY_DROPPING},
			{"there is a newer key, which this member does not have", REKEY_BEHIND}}},
	[REKEY_DISTRIBUTING] = {"distributing",
		"the new key is handed to every member; nothing is sealed with it yet",
		{{"every active member has the new key", REKEY_RESEALING},
			{"the change was completed while this member was away", REKEY_DROPPING},
			{"the change was withdrawn", REKEY_IDLE},
			{"there is a newer key, which this member does not have", REKEY_BEHIND}}},
	[REKEY_RESEALING] = {"resealing",
		"the new key is in use; the leader re-encrypts what was encrypted with the old one",
		{{"no data remains encrypted with the old key", REKEY_DROPPING},
			{"the old key was already gone", REKEY_IDLE},
			{"the next change began", REKEY_DISTRIBUTING},
			{"there is a newer key, which this member does not have", REKEY_BEHIND}}},
	[REKEY_DROPPING] = {"dropping",
		"no data remains encrypted with the old key; this member forgets it as soon as "
		"its cache does not need it",
		{{"the old key is gone", REKEY_IDLE}, {"the next change began", REKEY_DISTRIBUTING},
			{"the next change was found under way", REKEY_RESEALING},
			{"there is a newer key, which this member does not have", REKEY_BEHIND}}},
	[REKEY_BEHIND] = {"behind",
		"the key was changed, and this member does not have the new one: it cannot decrypt "
		"new values, and writes no secrets",
		{{"the change is complete, or its record was out of date", REKEY_IDLE},
			{"this member has the key now", REKEY_DROPPING},
			{"this member has the key now, and a change is under way",
				REKEY_DISTRIBUTING},
			{"this member has the key now, and the values are being re-encrypted",
				REKEY_RESEALING}}},
};

const struct sm_machine rekey_machine = {
	.name = "rekey",
	.help = "The change of the collective key (collective rekey).",
	.states = states,
	.count = ARRAY_SIZE(states),
};

static const char *const names[REKEY_STEPS] = {
	[REKEY_SAVE] = "save",
	[REKEY_TELL] = "tell",
	[REKEY_DROP] = "drop",
	[REKEY_WRAP] = "wrap",
	[REKEY_SWITCH] = "switch",
	[REKEY_SIGN] = "sign",
	[REKEY_SEAL] = "seal",
	[REKEY_FINISH] = "finish",
	[REKEY_SWEEP] = "sweep",
	[REKEY_REPAIR] = "repair",
};

const char *rekey_step_name(enum rekey_step step)
{
	return names[step];
}

void rekey_init(struct rekey *r, uint64_t seed, usec_t now, sm_observe_fn *observe, void *arg)
{
	*r = (struct rekey){.last_id = 0};
	sm_init(&r->sm, &rekey_machine, REKEY_IDLE, now, observe, arg);
	r->prng.state = seed;
	attempt_init(&r->own);
	attempt_init(&r->lead);
}

/* ---- members ---- */

/* An active member must have the new key on disk; for any other one etcd must have it, wrapped. */
static bool rekey_lacks_key(const struct rekey_member *m)
{
	return !m->held && (m->active || !m->wrapped);
}

static size_t rekey_count(const struct rekey_view *view, bool (*is)(const struct rekey_member *m))
{
	size_t n = 0;

	for (size_t i = 0; i < view->n; i++)
		n += is(&view->members[i]);
	return n;
}

static bool rekey_needs_wrapping(const struct rekey_member *m)
{
	return !m->held && !m->wrapped && m->can_wrap;
}

static bool rekey_needs_signing(const struct rekey_member *m)
{
	return !m->is_signed;
}

bool rekey_waits_for(const struct rekey_view *view, const struct rekey_member *m)
{
	if (view->behind)
		return false;
	if (view->stage == REKEY_DISTRIBUTE)
		return rekey_lacks_key(m) || m->etcd_refuses;
	return view->stage == REKEY_RESEAL && m->old_certificate;
}

static bool rekey_waits(const struct rekey_view *view)
{
	for (size_t i = 0; i < view->n; i++) {
		if (rekey_waits_for(view, &view->members[i]))
			return true;
	}
	return false;
}

void rekey_waiting(const struct rekey_view *view, char ret[REKEY_WAITING_MAX])
{
	size_t len = 0;

	ret[0] = '\0';
	for (size_t i = 0; i < view->n; i++) {
		const struct rekey_member *m = &view->members[i];
		size_t need = strlen(m->name) + 2;

		if (!rekey_waits_for(view, m))
			continue;
		if (len + need + strlen("...") >= REKEY_WAITING_MAX) {
			(void)snprintf(ret + len, REKEY_WAITING_MAX - len, "...");
			return;
		}
		len += (size_t)snprintf(
			ret + len, REKEY_WAITING_MAX - len, "%s%s", len ? ", " : "", m->name);
	}
}

/* ---- state ---- */

static enum rekey_state rekey_state_of(const struct rekey_view *view)
{
	if (view->behind)
		return REKEY_BEHIND;
	switch (view->stage) {
	case REKEY_NONE:
		break;
	case REKEY_DISTRIBUTE:
		return REKEY_DISTRIBUTING;
	case REKEY_RESEAL:
		return view->has_new ? REKEY_RESEALING : REKEY_BEHIND;
	case REKEY_DONE:
		if (!view->has_new)
			return REKEY_BEHIND;
		return view->has_old ? REKEY_DROPPING : REKEY_IDLE;
	}
	return REKEY_IDLE;
}

static void rekey_update_state(struct rekey *r, usec_t now, const struct rekey_view *view)
{
	enum rekey_state to = rekey_state_of(view);
	char waiting[REKEY_WAITING_MAX];

	if (r->sm.state != (int)to)
		sm_move(&r->sm, to, now, "%s", sm_edge_reason(&r->sm, to));
	rekey_waiting(view, waiting);
	if (*waiting)
		sm_trouble(&r->sm, "waiting for %s", waiting);
	else
		sm_trouble(&r->sm, "%s", "");
}

/* ---- steps ---- */

static bool rekey_find_own_step(const struct rekey_view *view, enum rekey_step *ret)
{
	bool goes_on = !view->behind && view->stage != REKEY_NONE && view->has_new;

	if (!view->saved)
		*ret = REKEY_SAVE;
	else if (goes_on && view->live && view->may_write && !view->reported)
		*ret = REKEY_TELL;
	else if (goes_on && view->stage == REKEY_DONE && view->has_old && view->copy_done)
		*ret = REKEY_DROP;
	else
		return false;
	return true;
}

static bool rekey_is_under_way(enum rekey_stage stage)
{
	return stage == REKEY_DISTRIBUTE || stage == REKEY_RESEAL;
}

static bool rekey_find_lead_step(const struct rekey_view *view, enum rekey_step *ret)
{
	if (view->damaged) {
		*ret = REKEY_REPAIR;
		return view->acting && view->live && view->remembered;
	}
	if (!view->live || !view->has_new || !view->saved)
		return false;
	if (!view->acting) {
		*ret = REKEY_WRAP;
		return view->leader_lacks && view->may_write && rekey_is_under_way(view->stage) &&
		       rekey_count(view, rekey_needs_wrapping);
	}
	switch (view->stage) {
	case REKEY_NONE:
		return false;
	case REKEY_DISTRIBUTE:
		*ret = rekey_count(view, rekey_needs_wrapping) ? REKEY_WRAP : REKEY_SWITCH;
		return *ret == REKEY_WRAP || !rekey_waits(view);
	case REKEY_RESEAL:
		if (rekey_count(view, rekey_needs_wrapping))
			*ret = REKEY_WRAP;
		else if (rekey_count(view, rekey_needs_signing))
			*ret = REKEY_SIGN;
		else if (!view->scanned || view->old_values)
			*ret = REKEY_SEAL;
		else
			*ret = REKEY_FINISH;
		return *ret != REKEY_FINISH || !rekey_waits(view);
	case REKEY_DONE:
		*ret = REKEY_SWEEP;
		return view->leftovers;
	}
	return false;
}

static void rekey_want(
	struct attempt *a, enum rekey_step *step, bool wanted, enum rekey_step is, usec_t now)
{
	if (attempt_pending(a))
		return; /* rekey_done() and rekey_failed() refer to the step that is under way */
	attempt_unschedule(a);
	if (!wanted)
		return;
	if (*step != is)
		attempt_init(a); /* the pause after a failure was for another step */
	*step = is;
	attempt_schedule(a, now);
}

void rekey_set_view(struct rekey *r, usec_t now, const struct rekey_view *view)
{
	enum rekey_step step = REKEY_SAVE;
	bool wanted;

	rekey_update_state(r, now, view);
	wanted = rekey_find_own_step(view, &step);
	rekey_want(&r->own, &r->own_step, wanted, step, now);
	wanted = rekey_find_lead_step(view, &step);
	rekey_want(&r->lead, &r->lead_step, wanted, step, now);
}

bool rekey_next(struct rekey *r, usec_t now, enum rekey_step *ret)
{
	bool own = attempt_due(&r->own, now);

	if (!own && !attempt_due(&r->lead, now))
		return false;
	attempt_start(own ? &r->own : &r->lead, ++r->last_id, now);
	*ret = own ? r->own_step : r->lead_step;
	return true;
}

static struct attempt *rekey_attempt_of(struct rekey *r, enum rekey_step step)
{
	return step < REKEY_WRAP ? &r->own : &r->lead;
}

void rekey_done(struct rekey *r, enum rekey_step step)
{
	attempt_succeeded(rekey_attempt_of(r, step));
}

void rekey_failed(struct rekey *r, enum rekey_step step)
{
	attempt_failed(rekey_attempt_of(r, step), &r->prng);
}

usec_t rekey_wakeup(const struct rekey *r)
{
	return usec_min(attempt_wakeup(&r->own), attempt_wakeup(&r->lead));
}
