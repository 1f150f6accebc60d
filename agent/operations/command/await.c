#include "config.h"
#include "command/await.h"

#include <errno.h>

#include "api/server.h"
#include "command/env.h"
#include "base/mem.h"
#include "command/command.h"
#include "core/roster.h"
#include "member/member.h"
#include "member/registry.h"
#include "record/orders.h"
#include "wire/json.h"

#define CHECK_PERIOD (250 * USEC_PER_MSEC)
/* Between two progress messages: with another number, and with the same. */
#define PROGRESS_PERIOD	 (500 * USEC_PER_MSEC)
#define UNCHANGED_PERIOD (5 * USEC_PER_SEC)

static void await_on_revision(int64_t revision UNUSED, void *arg)
{
	struct await *a = arg;

	loop_timer_after(a->timer, 0);
}

void await_begin(struct await *a, struct command *cmd, loop_fn *check, void *arg, int64_t all)
{
	a->cmd = cmd;
	a->all = a->left = all;
	a->sent = -1;
	a->moved_at = loop_now(cmd->env->rt->loop);
	a->timer = loop_timer_new(cmd->env->rt->loop, "await", check, arg);
	loop_timer_after(a->timer, 0);
	a->listener = (struct replica_listener){.fn = await_on_revision, .arg = a};
	replica_listen(member_replica(cmd->env->parts->member), &a->listener);
	cmd->endless = true;
}

void await_report(struct command *cmd, int64_t left, int64_t all)
{
	json *progress = json_new_object();

	json_set_number(progress, "left", left);
	json_set_number(progress, "all", all);
	command_send(cmd, "progress", progress);
}

static void await_send_progress(struct await *a, usec_t now)
{
	if (now - a->sent_at < (a->left == a->sent ? UNCHANGED_PERIOD : PROGRESS_PERIOD))
		return;
	a->sent = a->left;
	a->sent_at = now;
	await_report(a->cmd, a->left, a->all);
}

static int await_stalled(const struct command_env *env, struct err *err)
{
	if (!roster_leader_member(member_roster(env->parts->member)))
		return err_set(err, -ETIMEDOUT, "no member leads the collective");
	return err_set(err, -ETIMEDOUT, "nothing has moved for %d seconds",
		(int)(AWAIT_LIMIT / USEC_PER_SEC));
}

static int await_paused(const struct order *pause, struct err *err)
{
	CLEANUP(freep) char *by = order_text(pause);

	return err_set(err, -EPERM, "automatic moves are paused%s%s, until collective resume",
		*by ? " " : "", by);
}

int await_continue(struct await *a, int64_t left, struct err *err)
{
	const struct command_env *env = a->cmd->env;
	usec_t now = loop_now(env->rt->loop);

	if (left != a->left)
		a->moved_at = now;
	a->left = left;
	if (!member_quorum(env->parts->member))
		return registry_no_quorum(err);
	if (orders_pause(env->parts->orders))
		return await_paused(orders_pause(env->parts->orders), err);
	if (now - a->moved_at >= AWAIT_LIMIT)
		return await_stalled(env, err);
	await_send_progress(a, now);
	loop_timer_after(a->timer, CHECK_PERIOD);
	return 0;
}

usec_t await_idle(const struct await *a)
{
	return loop_now(a->cmd->env->rt->loop) - a->moved_at;
}

void await_done(struct await *a)
{
	if (a->timer)
		list_del(&a->listener.link);
	loop_timer_free(a->timer);
	a->timer = NULL;
}
