#include "config.h"
#include "bridge/allow.h"

#include "bridge/message.h"

json *allow_encode(const struct allow *allow)
{
	json *message = message_new("allow");

	json_set_i64(message, "serial", allow->serial);
	json_set_bool(message, "serving", allow->serving);
	json_set_bool(message, "consoles", allow->consoles);
	json_set_bool(message, "answering", allow->answering);
	json_set_i64(message, "until", allow->until);
	json_set_i64(message, "consoles_until", allow->consoles_until);
	json_set_i64(message, "mute_by", allow->mute_by);
	json_set_i64(message, "close_by", allow->close_by);
	return message;
}

void allow_decode(struct allow *ret, const json *message)
{
	*ret = (struct allow){
		.serial = message_number(message, "serial"),
		.serving = message_flag(message, "serving"),
		.consoles = message_flag(message, "consoles"),
		.answering = message_flag(message, "answering"),
		.until = message_number(message, "until"),
		.consoles_until = message_number(message, "consoles_until"),
		.mute_by = message_number(message, "mute_by"),
		.close_by = message_number(message, "close_by"),
	};
}

bool allow_equal(const struct allow *a, const struct allow *b)
{
	return a->serial == b->serial && a->until == b->until &&
	       a->consoles_until == b->consoles_until && a->mute_by == b->mute_by &&
	       a->close_by == b->close_by;
}

bool allow_serving(const struct allow *allow, usec_t now)
{
	return allow->serving && now < allow->until;
}

bool allow_answering(const struct allow *allow, usec_t now)
{
	return allow->answering && now < allow->consoles_until;
}

bool allow_consoles(const struct allow *allow, usec_t now)
{
	return allow->consoles && now < allow->consoles_until;
}

usec_t allow_deadline(const struct allow *allow)
{
	if (!allow->mute_by || !allow->close_by)
		return usec_max(allow->mute_by, allow->close_by);
	return usec_min(allow->mute_by, allow->close_by);
}

/* ---- compliance ---- */

static void compliance_judge_serving(
	struct compliance *c, const struct allow *allow, const struct compliance_facts *f)
{
	/* At a shutdown, `closed` also confirms that confluent has stopped serving. */
	if (c->serving && !allow_serving(allow, f->now))
		c->quiet_since = 0;
	c->serving = allow_serving(allow, f->now);
	if (c->serving) {
		c->muted = false;
		c->wakeup = usec_min(c->wakeup, allow->until);
	} else if (f->state == BRIDGE_ABSENT || f->state == BRIDGE_LOADING ||
		   (f->state == BRIDGE_FOLLOWING && f->deploying_switched)) {
		c->muted = true;
	}
}

static void compliance_judge_consoles(
	struct compliance *c, const struct allow *allow, const struct compliance_facts *f)
{
	if (allow_consoles(allow, f->now)) {
		c->closed = false;
		c->quiet_since = 0;
		c->wakeup = usec_min(c->wakeup, allow->consoles_until);
		return;
	}
	if (f->state != BRIDGE_FOLLOWING)
		c->quiet_since = 0;
	else if (!c->quiet_since && f->switched)
		c->quiet_since = f->now;
	c->closed = f->state == BRIDGE_ABSENT ||
		    (c->quiet_since && f->now >= c->quiet_since + ALLOW_CONSOLES_CLOSE);
	if (c->quiet_since && !c->closed)
		c->wakeup = usec_min(c->wakeup, c->quiet_since + ALLOW_CONSOLES_CLOSE);
}

bool compliance_update(
	struct compliance *c, const struct allow *allow, const struct compliance_facts *f)
{
	const struct compliance before = *c;
	struct allow open = *allow;

	c->wakeup = allow_answering(allow, f->now) ? allow->consoles_until : USEC_NEVER;
	compliance_judge_serving(c, allow, f);
	compliance_judge_consoles(c, allow, f);
	if (c->muted)
		open.mute_by = 0;
	/* Before consoles_until, the agent may be arming the guard for consoles that it is about to allow. */
	if (f->now >= allow->consoles_until && (c->closed || (c->replaced && !c->deadline)))
		open.close_by = 0;
	c->deadline = allow_deadline(&open);
	c->replaced = c->deadline == allow_deadline(allow) ? 0 : allow_deadline(allow);
	/* The bridge's message may have crossed one of the agent, so each new deadline of the agent is answered. */
	return c->replaced != before.replaced || (c->replaced && c->deadline != before.deadline);
}

void compliance_report(
	const struct compliance *c, const struct allow *allow, struct bridge_status *status)
{
	status->closed = c->closed && !allow->consoles ? allow->serial : 0;
	status->muted = c->muted && !allow->serving ? allow->serial : 0;
	status->consoles_until = status->mute_by = status->close_by = 0;
	if (allow->serial)
		return;
	if (allow->consoles)
		status->consoles_until = allow->consoles_until;
	if (!c->muted)
		status->mute_by = allow->mute_by;
	if (c->deadline)
		status->close_by = allow->close_by;
}
