#include "config.h"
#include "supervisor/environment.h"

#include <unistd.h>

#include "base/mem.h"
#include "base/text.h"

/* Go's name of the architecture. etcd ends at once on one that it does not support officially, unless a variable names it:
 * 3.4 on arm64, for example. */
#if defined(__x86_64__)
#define GOARCH "amd64"
#elif defined(__aarch64__)
#define GOARCH "arm64"
#elif defined(__arm__)
#define GOARCH "arm"
#elif defined(__i386__)
#define GOARCH "386"
#elif defined(__s390x__)
#define GOARCH "s390x"
#elif defined(__riscv)
#define GOARCH "riscv64"
#elif defined(__loongarch64)
#define GOARCH "loong64"
#elif defined(__powerpc64__) && defined(__BIG_ENDIAN__)
#define GOARCH "ppc64"
#else
#define GOARCH "ppc64le"
#endif

const char *const environment_of_etcd[] = {
	"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
	"ETCD_UNSUPPORTED_ARCH=" GOARCH,
	NULL,
};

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

const char **environment_new(void)
{
	const char **environment;
	size_t n = 0, kept = 0;

	while (environ[n])
		n++;
	environment = xcalloc(n + 1, sizeof(*environment));
	for (size_t i = 0; i < n; i++) {
		if (!environment_is_own(environ[i]))
			environment[kept++] = environ[i];
	}
	return environment;
}
