#include "config.h"
#include "supervisor/folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdint.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/file.h"
#include "base/text.h"

/* etcd reserves so much for each file of its log. */
#define LOG_FILE ((uint64_t)64 << 20)

int folder_make(const char *path, struct err *err)
{
	const struct passwd *user;
	int rc;

	if (file_exists(path))
		return 0;
	rc = file_make_folder(path, 0700, err);
	if (rc == -EROFS)
		return err_wrap(err, rc,
			"run: systemd-sysusers; systemd-tmpfiles --create; systemctl restart "
			"collectived");
	if (rc < 0 || geteuid() != 0)
		return rc;
	user = getpwnam(FOLDER_USER);
	if (user && chown(path, user->pw_uid, user->pw_gid) < 0)
		return err_errno(
			err, -errno, "cannot change the owner of %s to %s", path, FOLDER_USER);
	return 0;
}

int folder_lock(const char *path, struct err *err)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int rc;

	if (fd < 0)
		return err_errno(err, -errno, "cannot open %s", path);
	if (flock(fd, LOCK_EX | LOCK_NB) == 0)
		return fd;
	rc = errno == EWOULDBLOCK
		     ? err_set(err, -EALREADY, "already running: another supervisor uses %s", path)
		     : err_errno(err, -errno, "cannot lock %s", path);
	close(fd);
	return rc;
}

bool folder_is_full(const char *path)
{
	struct statvfs disk;

	if (statvfs(path, &disk) < 0)
		return false;
	/* some file systems do not count their files */
	return (uint64_t)disk.f_bavail * disk.f_frsize < LOG_FILE ||
	       (disk.f_files && !disk.f_favail);
}

bool folder_log_is_lost(const char *wal)
{
	DIR *dir = opendir(wal);
	const struct dirent *entry;
	bool found = false;

	if (!dir)
		return false;
	while (!found && (entry = readdir(dir)))
		found = text_eq(strrchr(entry->d_name, '.'), ".wal");
	closedir(dir);
	return !found;
}

int folder_become_owner(const char *path, struct err *err)
{
	struct stat folder;

	if (stat(path, &folder) < 0)
		return err_errno(err, -errno, "cannot access %s", path);
	if (folder.st_uid == geteuid())
		return 0;
	if (geteuid() != 0)
		return err_set(err, -EPERM,
			"%s belongs to user %u: only root or that user can run its etcd", path,
			(unsigned)folder.st_uid);
	if (setgroups(0, NULL) < 0 || setresgid(folder.st_gid, folder.st_gid, folder.st_gid) < 0 ||
		setresuid(folder.st_uid, folder.st_uid, folder.st_uid) < 0)
		return err_errno(err, -errno, "cannot become user %u, the owner of %s",
			(unsigned)folder.st_uid, path);
	return 0;
}
