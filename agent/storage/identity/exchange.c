/*
 * An exchange has two phases:
 *
 * 1. The files in place are moved to aside-X.part, which is then renamed to aside-X.
 * 2. aside-Y is renamed to aside-Y.back, its files are moved in place, and the folder is removed.
 */
#include "config.h"
#include "identity/exchange.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "identity/install.h"

static const char *const archives[] = {EXCHANGE_CONFLUENT, EXCHANGE_AGENT};
static const char *const endings[] = {"", ".part", ".back"};

bool exchange_found(const char *folder)
{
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

int exchange_refuse_links(
	const char *folder, const char *stamp, struct err *warning, struct err *err)
{
	int rc = 0;

	for (size_t i = 0; i < ARRAY_SIZE(archives); i++) {
		for (size_t k = 0; k < ARRAY_SIZE(endings) && rc == 0; k++) {
			CLEANUP(freep)
			char *path = xasprintf("%s/%s%s", folder, archives[i], endings[k]);
			CLEANUP(freep) char *kept = xasprintf("%s.%s", path, stamp);
			struct stat st;

			if (lstat(path, &st) < 0 || S_ISDIR(st.st_mode))
				continue;
			rc = file_rename(path, kept, err);
			err_set(warning, 0,
				"%s is a link or a file, where release 0.2.0 made a folder: it was "
				"not used, and is now %s",
				path, kept);
		}
	}
	return rc;
}

/* The archive is held open: confluent's user can replace it by a link at any time. */
static int exchange_move(const char *folder, const char *archive, bool back, struct err *err)
{
	static const char *const shared[] = {INSTALL_KEY, INSTALL_CERTIFICATE, "cfg"};
	int fd = open(archive, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC), rc = 0;

	if (fd < 0)
		return err_errno(err, -errno, "cannot open %s", archive);
	for (size_t i = 0; i < ARRAY_SIZE(shared) && rc == 0; i++) {
		CLEANUP(freep) char *path = file_join(folder, shared[i]);

		rc = back ? renameat(fd, shared[i], AT_FDCWD, path)
			  : renameat(AT_FDCWD, path, fd, shared[i]);
		if (rc < 0)
			rc = errno == ENOENT ? 0
					     : err_errno(err, -errno, "cannot move %s %s %s", path,
						       back ? "back from" : "to", archive);
	}
	if (rc == 0 && fsync(fd) < 0)
		rc = err_errno(err, -errno, "cannot sync %s", archive);
	close(fd);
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
			rc = exchange_move(folder, back, true, err);
			if (rc == 0 && rmdir(back) < 0)
				rc = err_errno(err, -errno, "cannot remove %s", back);
		} else if (file_exists(part)) {
			rc = exchange_move(folder, part, false, err);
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
