/*
 * An exchange has two phases:
 *
 * 1. The files in place are moved to aside-X.part, which is then renamed to aside-X.
 * 2. aside-Y is renamed to aside-Y.back, its files are moved in place, and the folder is removed.
 */
#include "config.h"
#include "identity/exchange.h"

#include <errno.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "identity/install.h"

static const char *const archives[] = {EXCHANGE_CONFLUENT, EXCHANGE_AGENT};

bool exchange_found(const char *folder)
{
	static const char *const endings[] = {"", ".part", ".back"};

	for (size_t i = 0; i < ARRAY_SIZE(archives); i++) {
		for (size_t k = 0; k < ARRAY_SIZE(endings); k++) {
			CLEANUP(freep)
			char *path = xasprintf("%s/%s%s", folder, archives[i], endings[k]);

			if (file_exists(path))
				return true;
		}
	}
	return false;
}

static int exchange_move(const char *from, const char *to, struct err *err)
{
	static const char *const shared[] = {INSTALL_KEY, INSTALL_CERTIFICATE, "cfg"};
	int rc = 0;

	for (size_t i = 0; i < ARRAY_SIZE(shared) && rc == 0; i++) {
		CLEANUP(freep) char *source = file_join(from, shared[i]);
		CLEANUP(freep) char *target = file_join(to, shared[i]);

		rc = file_rename(source, target, err);
	}
	return rc;
}

int exchange_complete(const char *folder, struct err *err)
{
	int rc = 0;

	for (size_t i = 0; i < ARRAY_SIZE(archives) && rc == 0; i++) {
		CLEANUP(freep) char *archive = file_join(folder, archives[i]);
		CLEANUP(freep) char *back = xasprintf("%s.back", archive);
		CLEANUP(freep) char *part = xasprintf("%s.part", archive);

		if (file_exists(back)) {
			rc = exchange_move(back, folder, err);
			if (rc == 0 && rmdir(back) < 0)
				rc = err_errno(err, -errno, "cannot remove %s", back);
		} else if (file_exists(part)) {
			rc = exchange_move(folder, part, err);
			if (rc == 0)
				rc = file_rename(part, archive, err);
		}
	}
	return rc;
}

int exchange_return(const char *folder, const char *stamp, struct err *err)
{
	CLEANUP(freep) char *archive = file_join(folder, EXCHANGE_CONFLUENT);
	CLEANUP(freep) char *back = xasprintf("%s.back", archive);
	CLEANUP(freep) char *cfg = file_join(folder, "cfg");
	CLEANUP(freep) char *kept = xasprintf("%s.%s", cfg, stamp);
	int rc;

	if (!file_exists(archive))
		return 0;
	/* confluent's tools may have written into the agent's cfg/ */
	rc = file_rename(cfg, kept, err);
	if (rc == 0)
		rc = file_rename(archive, back, err);
	return rc == 0 ? exchange_complete(folder, err) : rc;
}
