/*
 * The state of a confluent that follows, for the log, for `show -v` and for the decision whether it is out of service.
 */
#include "config.h"
#include "follow/follow_private.h"

#include "base/text.h"
#include "bridge/message.h"
#include "conf/conf.h"
#include "core/sm.h"
#include "follow/view.h"
#include "hardware/program.h"
#include "io/loop.h"
#include "log/report.h"

/* On a server that boots, the bridge and confluent may appear this much later than the agent. */
#define BOOT (30 * USEC_PER_SEC)
#define SLOW                                                                                       \
	"confluent takes the keys of nodes too slowly, and serves no nodes that boot for 2 "       \
	"minutes"

static void follow_explain(const struct follow *f, usec_t now, struct err *ret)
{
	const char *trouble = message_text(f->status, "trouble");
	const char *reason = message_text(f->status, "reason");

	if (!f->status && now >= f->unlinked_at + TICK)
		*ret = f->unlinked;
	else if (follow_is(f, BRIDGE_ABSENT))
		err_set(ret, 0, "confluent is not running; see: systemctl status %s",
			f->config.conf->hardware.unit);
	else if (follow_is(f, BRIDGE_FOREIGN))
		err_set(ret, 0,
			"this confluent can't follow the agent (%s); repeat collective hardware "
			"enable, so that the agent sends it the nodes",
			reason ? reason : "");
	else if (trouble && *trouble)
		err_set(ret, 0, "confluent does not follow the agent: %s", trouble);
	else if (f->status && !follow_is(f, BRIDGE_FOLLOWING))
		err_set(ret, 0, "confluent has not loaded the database yet");
}

/* Each step of a start has its time limit, so that one that hangs is reported as a failure. */
static bool follow_is_starting(const struct follow *f, usec_t now)
{
	const char *trouble = message_text(f->status, "trouble");

	if ((trouble && *trouble) || follow_is(f, BRIDGE_FOREIGN))
		return false;
	if (follow_is(f, BRIDGE_WAITING))
		return now < usec_max(f->since, f->stale_at) + BOOT;
	if (follow_is(f, BRIDGE_LOADING))
		return now < f->since + PROGRAM_LOAD;
	/* until it has answered the first probe */
	if (follow_is(f, BRIDGE_FOLLOWING))
		return now < f->since + PROGRAM_SILENCE;
	return !f->followed && now < f->facts.started + BOOT;
}

int64_t follow_progress(const struct follow *f)
{
	return follow_is(f, BRIDGE_FOLLOWING) ? message_number(f->status, "applied") : INT64_MAX;
}

/* Confluent is behind from when a sample is late until one arrives in time. */
static void follow_time_sample(struct follow *f, usec_t now)
{
	bool arrived = follow_progress(f) >= f->sample;
	bool late = f->sample && now >= f->sampled_at + f->facts.ttl;

	if (arrived ? f->behind && !late : !f->behind && late) {
		f->behind = late;
		f->config.behind(late, f->config.arg);
	}
	if (arrived) {
		f->sample = f->facts.cached;
		f->sampled_at = now;
	}
}

void follow_report(struct follow *f, usec_t now)
{
	const char *warning = message_text(f->status, "warning");
	bool usual = follow_is(f, BRIDGE_LOADING) || follow_is(f, BRIDGE_WAITING);
	struct err trouble = {""};

	if (!f->facts.was_current)
		f->stale_at = now;
	if (follow_is(f, BRIDGE_FOLLOWING))
		f->followed = true;
	if (f->starting != follow_is_starting(f, now)) {
		f->starting = !f->starting;
		f->supply.troubled(f->supply.arg);
	}
	follow_time_sample(f, now);
	follow_explain(f, now, &trouble);
	if (!text_eq(trouble.text, f->trouble.text) && (f->status || *trouble.text)) {
		f->trouble = trouble;
		report_change(f->report, *trouble.text && !usual,
			*trouble.text ? trouble.text : "confluent follows the agent");
		f->supply.troubled(f->supply.arg);
	}
	if (!warning && now < f->facts.rest_end)
		warning = SLOW;
	if (!warning && f->view)
		warning = view_trouble(f->view);
	if (!text_eq(warning ? warning : "", f->warning.text)) {
		err_set(&f->warning, 0, "%s", warning ? warning : "");
		report_change(f->warnings, warning,
			warning ? warning : "confluent has the whole database again");
	}
}

void follow_info(void *self, struct sm_info *ret)
{
	const struct follow *f = self;
	const char *state = message_text(f->status, "state");
	const char *reason = message_text(f->status, "reason");

	if (follow_is(f, BRIDGE_FOLLOWING) && f->facts.now < f->facts.rest_end)
		reason = SLOW;
	else if (follow_is(f, BRIDGE_FOLLOWING) && !f->permit.serving)
		reason = "it serves no nodes that boot, because this member has no quorum or is "
			 "behind";
	else if (follow_is(f, BRIDGE_FOLLOWING) && !f->permit.consoles)
		reason = "without consoles";
	*ret = (struct sm_info){
		.machine = bridge_machine.name,
		.state = state ? state : "unreachable",
		.reason = reason ? reason : "there is no connection to the bridge",
		.trouble = *f->trouble.text ? f->trouble.text : f->warning.text,
		.since = f->since,
		.next_wakeup = loop_timer_due(f->timer),
	};
}

bool follow_starting(void *self)
{
	const struct follow *f = self;

	return f->starting;
}

const char *follow_warning(void *self)
{
	const struct follow *f = self;

	return *f->warning.text ? f->warning.text : NULL;
}

const char *follow_trouble(void *self)
{
	const struct follow *f = self;

	if (*f->trouble.text)
		return f->trouble.text;
	return f->status ? NULL : "the bridge has not answered yet";
}
