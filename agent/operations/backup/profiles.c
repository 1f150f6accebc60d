#include "config.h"
#include "backup/profiles.h"

#include "check/check.h"
#include "command/env.h"
#include "installers/recorder.h"
#include "io/loop.h"

#define LIMIT (10 * USEC_PER_SEC)
#define POLL  (10 * USEC_PER_MSEC)

static void profiles_on_poll(struct command *cmd, bool late UNUSED)
{
	if (check_refresh_profiles(cmd->env->check, cmd->asked) ||
		loop_now(cmd->env->rt->loop) >= cmd->asked + LIMIT) {
		command_waited(cmd);
		command_later(cmd, cmd->go);
	} else {
		loop_timer_after(cmd->deadline, POLL);
	}
}

void profiles_await(struct command *cmd, command_step_fn *then)
{
	cmd->go = then;
	cmd->asked = loop_now(cmd->env->rt->loop);
	command_wait(cmd, profiles_on_poll, POLL);
}

bool profiles_is_diskless(const char *profile, const void *env)
{
	const struct recorder *recorder = ((const struct command_env *)env)->parts->recorder;

	return recorder && recorder_is_diskless(recorder, profile);
}
