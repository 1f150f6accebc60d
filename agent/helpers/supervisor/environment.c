#include "config.h"
#include "supervisor/environment.h"

#include <unistd.h>

#include "base/mem.h"
#include "base/text.h"

static const char *const own[] = {
	"NOTIFY_SOCKET=", "JOURNAL_STREAM=", "WATCHDOG_", "LISTEN_", "COLLECTIVED_HOOKS_SOCKET="};

static bool environment_is_own(const char *variable)
{
	for (size_t i = 0; i < ARRAY_SIZE(own); i++) {
		if (text_starts(variable, own[i]))
			return true;
	}
	return false;
}

const char **environment_new(const char *without)
{
	const char **environment;
	size_t n = 0, kept = 0;

	while (environ[n])
		n++;
	environment = xcalloc(n + 1, sizeof(*environment));
	for (size_t i = 0; i < n; i++) {
		if (!environment_is_own(environ[i]) &&
			!(without && text_starts(environ[i], without)))
			environment[kept++] = environ[i];
	}
	return environment;
}
