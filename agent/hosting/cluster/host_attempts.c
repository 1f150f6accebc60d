#include "config.h"
#include "cluster/host_attempts.h"

#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/text.h"

static bool attempts_has_run(const struct supervisor_status *process, usec_t time, usec_t now)
{
	return process->state == SUPERVISOR_RUNNING && now - process->since >= time;
}

static void attempts_fail(struct host_attempts *a, usec_t now)
{
	struct err text;
	usec_t pause;

	a->open = false;
	if (++a->failed < 2)
		return;
	pause = usec_min(ATTEMPTS_PAUSE_MIN << MIN(a->failed - 2, 16U), ATTEMPTS_PAUSE_MAX);
	a->until = now + pause;
	err_set(&text, 0,
		"its etcd failed to join %u times and is paused for %d s (restart collectived "
		"there to retry now): %s",
		a->failed, (int)(pause / USEC_PER_SEC),
		*a->why ? a->why : "it was removed from the etcd cluster");
	snprintf(a->paused, sizeof(a->paused), "%.*s", (int)sizeof(a->paused) - 1, text.text);
	text_drop_partial_char(a->paused);
}

void host_attempts_update(
	struct host_attempts *a, uint64_t id, const struct supervisor_status *process, usec_t now)
{
	if (process->state == SUPERVISOR_UNKNOWN)
		return;
	if (memcmp(&a->programs, &process->programs, sizeof(a->programs)) != 0) {
		a->programs = process->programs;
		a->failed = 0;
		a->until = 0;
	}
	if (a->open && *process->why)
		snprintf(a->why, sizeof(a->why), "%s", process->why);
	if (a->open && id != a->id)
		attempts_fail(a, now);
	if (id && id != a->id) {
		a->id = id;
		a->open = true;
		*a->why = '\0';
	}
	if (id && attempts_has_run(process, ATTEMPTS_STABLE, now)) {
		a->open = false;
		a->failed = 0;
	}
	if (now >= a->until)
		*a->paused = '\0';
}

bool host_attempts_proven(
	const struct host_attempts *a, const struct supervisor_status *process, usec_t now)
{
	return attempts_has_run(process, a->failed ? ATTEMPTS_STABLE : ATTEMPTS_PROVEN, now);
}
