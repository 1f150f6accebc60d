#include "config.h"
#include "core/release.h"

#include <errno.h>
#include <string.h>

bool release_is_too_old(const char *version)
{
	return version && *version && strverscmp(version, RELEASE_OLDEST) < 0;
}

int release_check(const char *server, const char *version, struct err *err)
{
	if (!release_is_too_old(version))
		return 0;
	return err_set(err, -EPROTONOSUPPORT,
		"%s runs release %s, which is too old: upgrade it to " PACKAGE_VERSION, server,
		version);
}
