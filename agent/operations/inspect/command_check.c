/*
 * check: asks every member for what confluent leaves to the administrator (check/survey.h).
 *
 *     {"operation":"check","timeout":8}
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>

#include "check/check.h"
#include "check/survey.h"
#include "command/env.h"

static void check_done(void *work)
{
	check_survey_free(*(struct check_survey **)work);
}

static void check_on_answer(json *answer, void *arg)
{
	command_reply(arg, answer);
}

void command_check(struct command *cmd, const json *message)
{
	struct check_survey **survey;
	struct err err = {""};
	int64_t seconds;
	int rc = json_i64_or(message, "timeout", CHECK_SECONDS, &seconds, &err);

	if (rc == 0 && (seconds < CHECK_SECONDS_MIN || seconds > CHECK_SECONDS_MAX))
		rc = err_set(&err, -ERANGE, "'timeout' must be between %d and %d",
			CHECK_SECONDS_MIN, CHECK_SECONDS_MAX);
	if (command_refused(cmd, rc, err.text))
		return;
	cmd->endless = cmd->ends_with_client = true;
	survey = command_work(cmd, sizeof(*survey), check_done);
	*survey = check_survey_new(cmd->env->check, (unsigned)seconds, check_on_answer, cmd);
}
