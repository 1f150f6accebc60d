#include "config.h"
#include "check/connections.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "channel/channel.h"
#include "core/roster.h"
#include "io/loop.h"
#include "member/member.h"

#define AT_ONCE 16

struct attempt {
	struct connections *run;
	char member[NAME_MAX_LEN + 1];
};

struct connections {
	struct loop *loop;
	struct channel *channel;
	struct loop_defer *step;
	usec_t until; /* no attempt begins later */
	struct attempt *attempts;
	unsigned n, next, open;
	json *unreached;
	connections_done_fn *done;
	void *arg;
};

static void attempt_on_done(int rc, const char *why, const json *hello UNUSED, void *arg)
{
	struct attempt *a = arg;

	/* release 0.1.0 does not know the channel, but has answered */
	if (rc < 0 && rc != -EPROTONOSUPPORT)
		json_set_str(a->run->unreached, a->member, why);
	a->run->open--;
	loop_defer_schedule(a->run->step);
}

static void connections_on_step(void *arg)
{
	struct connections *c = arg;

	while (c->next < c->n && c->open < AT_ONCE) {
		struct attempt *a = &c->attempts[c->next++];
		struct err err = {"there was no time to try; use --timeout"};

		if (loop_now(c->loop) <= c->until &&
			channel_probe(c->channel, a->member, attempt_on_done, a, &err) == 0)
			c->open++;
		else
			json_set_str(c->unreached, a->member, err.text);
	}
	if (!c->open)
		c->done(c->unreached, c->arg);
}

static int member_compare(const struct roster_member *a, const struct roster_member *b)
{
	return strcmp(a->name, b->name);
}

struct connections *connections_new(struct loop *loop, const struct member_parts *parts,
	usec_t time, connections_done_fn *done, void *arg)
{
	const struct roster_member *all[ROSTER_MAX];
	const struct roster *roster = member_roster(parts->member);
	const char *self = member_name(parts->member);
	/* nonvoting members need not reach each other */
	unsigned n = roster_list(roster, roster_is_nonvoting(roster, self) ? ROSTER_VOTING : 0,
		member_compare, all, ROSTER_MAX);
	struct connections *c = xcalloc(1, sizeof(*c));
	unsigned first = 0;

	if (n > ROSTER_MAX)
		n = ROSTER_MAX;
	*c = (struct connections){.loop = loop,
		.channel = parts->channel,
		.step = loop_defer_new(loop, connections_on_step, c),
		.until = loop_now(loop) + time,
		.attempts = xcalloc(n + 1, sizeof(*c->attempts)),
		.unreached = json_new_object(),
		.done = done,
		.arg = arg};
	while (first < n && strcmp(all[first]->name, self) < 0)
		first++;
	for (unsigned i = 0; i < n; i++) {
		const char *name = all[(first + i) % n]->name;

		if (strcmp(name, self) == 0)
			continue;
		c->attempts[c->n].run = c;
		snprintf(c->attempts[c->n++].member, sizeof(c->attempts->member), "%s", name);
	}
	loop_defer_schedule(c->step);
	return c;
}

void connections_free(struct connections *c)
{
	if (!c)
		return;
	for (unsigned i = 0; i < c->next && c->open; i++)
		channel_probe_cancel(c->channel, &c->attempts[i]);
	loop_defer_free(c->step);
	json_free(c->unreached);
	free(c->attempts);
	free(c);
}
