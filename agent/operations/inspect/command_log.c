/*
 * log: changes the level of the log, or of one module, while the agent runs.
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>
#include <string.h>

#include "base/buf.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"

/* The modules that lines of the log begin with; tests/lint/style.sh finds those that are missing here. */
static const char *const log_modules[] = {"accounts", "agent", "api", "apikey", "bridge",
	"certificate", "channel", "claim", "collective", "conf", "database", "drain", "dump",
	"enroll", "etcd", "failover", "guard", "hardware", "history", "hooks", "http", "join",
	"leader", "lease", "loop", "member", "membership", "orders", "probes", "quorum", "registry",
	"rekey", "restore", "secret", "shutdown", "state", "store", "supervisor", "sync", "writer"};

static int check_module(const char *module, struct err *err)
{
	CLEANUP(buf_done) struct buf list = BUF_INIT(1024);
	char shown[TEXT_PRINTABLE_MAX];

	if (!module || text_eq(module, "all"))
		return 0;
	for (size_t i = 0; i < ARRAY_SIZE(log_modules); i++) {
		if (text_eq(module, log_modules[i]))
			return 0;
		(void)buf_printf(&list, ", %s", log_modules[i]);
	}
	return err_set(err, -ENOENT, "unknown module '%s' (expected all%s)",
		text_printable(module, strlen(module), shown), buf_cstr(&list));
}

static int set_level(const char *module, const char *level, bool *ret_same, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];
	int rc = check_module(module, err);

	if (rc < 0)
		return rc;
	*ret_same = log_has_level(module, level);
	rc = log_set_level(module, level);
	if (rc == -EINVAL)
		return err_set(err, rc,
			"unknown level '%s' (expected error, warning, info or debug)",
			text_printable(level, strlen(level), shown));
	if (rc < 0)
		return err_set(err, rc, "too many per-module log levels are set");
	return 0;
}

void command_log(struct command *cmd, const json *message)
{
	CLEANUP(freep) char *status = NULL;
	const char *module;
	const char *level;
	bool same = false;
	struct err err = {""};

	if (json_str(message, "level", &level, &err) < 0 ||
		json_str_or(message, "module", NULL, &module, &err) < 0 ||
		set_level(module, level, &same, &err) < 0) {
		command_fail(cmd, err.text);
		return;
	}
	status = xasprintf("Log level of %s is %s", module ? module : "all modules", level);
	if (same)
		command_unchanged(cmd, status);
	else
		command_status(cmd, "%s", status);
}
