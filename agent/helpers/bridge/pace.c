#include "config.h"
#include "bridge/pace.h"

#include <assert.h>

#include "base/macros.h"

/* So many rounds follow the first console at most. */
#define ROUNDS_MAX 10

void pace_init(struct pace *pace)
{
	*pace = (struct pace){.added = 0};
	list_init(&pace->waiting);
	list_init(&pace->round);
}

static bool pace_is_idle(const struct pace *pace)
{
	return list_empty(&pace->waiting) && list_empty(&pace->round);
}

void pace_restart(struct pace *pace)
{
	pace->added = 0;
	pace->begun = false;
}

void pace_add(struct pace *pace, struct pace_console *console)
{
	if (pace_is_idle(pace))
		pace_restart(pace);
	pace->added++;
	list_del(&console->link);
	list_add_tail(&pace->waiting, &console->link);
	console->state = PACE_WAITS;
}

void pace_remove(struct pace_console *console)
{
	list_del(&console->link);
	console->state = PACE_NONE;
}

static void pace_close(struct pace *pace)
{
	size_t size = pace->begun ? MAX(PACE_ROUND, pace->added / ROUNDS_MAX + 1) : 1;
	struct pace_console *console;

	while ((console = list_first(&pace->round, struct pace_console, link)))
		pace_remove(console);
	while (size-- > 0 && (console = list_first(&pace->waiting, struct pace_console, link))) {
		assert(console->state == PACE_WAITS);
		list_del(&console->link);
		list_add_tail(&pace->round, &console->link);
		console->state = PACE_CLOSED;
	}
	pace->pause = PACE_PAUSE;
}

static void pace_open(struct pace *pace)
{
	struct pace_console *console;

	list_foreach (console, &pace->round, link) {
		assert(console->state == PACE_CLOSED);
		console->state = PACE_NONE;
	}
	pace->pause = pace->begun ? PACE_PAUSE : PACE_LOGIN;
	pace->begun = true;
}

bool pace_advance(struct pace *pace, bool delivered, usec_t now)
{
	const struct pace_console *first = list_first(&pace->round, struct pace_console, link);

	if (pace->calling) {
		pace->calling = !delivered;
		pace->at = now + pace->pause;
	}
	if (now < pace->at)
		return false;
	if (first && first->state == PACE_CLOSED)
		pace_open(pace);
	else
		pace_close(pace);
	if (list_empty(&pace->round))
		return false;
	pace->calling = true;
	pace->at = now + pace->pause;
	return true;
}

void pace_await_logout(struct pace *pace, usec_t now)
{
	pace->pause = PACE_LOGOUT;
	pace->at = now + pace->pause;
}

usec_t pace_wakeup(const struct pace *pace)
{
	return pace_is_idle(pace) ? USEC_NEVER : pace->at;
}
