#include "config.h"
#include "core/handover.h"

#include <stddef.h>

static bool handover_has_majority(const struct handover_facts *f, unsigned voters)
{
	return !f->voters || voters > f->voters / 2;
}

const char *handover_obstacle(const struct handover_facts *f)
{
	if (!handover_has_majority(f, f->staying))
		return "the built-in etcd has no majority without this server";
	return f->consoles_closed ? NULL : "consoles may still be open here";
}

enum handover_step handover_next(enum handover_step step, const struct handover_facts *f)
{
	const bool majority = handover_has_majority(f, f->staying);
	const bool possible = handover_has_majority(f, f->staying + f->pending);

	if (f->elapsed >= HANDOVER_MAX)
		return HANDOVER_END;
	if (step == HANDOVER_ANNOUNCE && f->step_done && majority && f->leads_etcd)
		return HANDOVER_TRANSFER;
	if (step == HANDOVER_ANNOUNCE || step == HANDOVER_TRANSFER) {
		bool ready = !f->writing && (!possible || (majority && f->consoles_closed));

		return (f->step_done && ready) || f->elapsed >= HANDOVER_WAIT ? HANDOVER_RESIGN
									      : step;
	}
	if (!f->step_done)
		return step;
	return step == HANDOVER_RESIGN && !handover_obstacle(f) ? HANDOVER_REVOKE : HANDOVER_END;
}
