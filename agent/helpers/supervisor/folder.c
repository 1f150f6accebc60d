#include "config.h"
#include "supervisor/folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "findings/findings.h"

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

/* Returns the owner as an argument of chown. The caller frees it. */
static char *folder_owner_text(const struct stat *folder)
{
	struct passwd user, *found = NULL;
	char space[16384];

	(void)getpwnam_r(FOLDER_USER, &user, space, sizeof(space), &found);
	if (found && user.pw_uid == folder->st_uid)
		return xstrdup(FOLDER_USER ":");
	return xasprintf("%u:%u", (unsigned)folder->st_uid, (unsigned)folder->st_gid);
}

char *folder_repair_command(const char *path, const struct stat *file)
{
	/* chown -R does not follow a symbolic link. */
	CLEANUP(freep) char *real = realpath(path, NULL);
	CLEANUP(freep) char *word = findings_quote(real ? real : path);
	CLEANUP(freep) char *owner = NULL;
	struct stat folder;

	if (stat(path, &folder) < 0 || file->st_uid == folder.st_uid)
		return xasprintf("chmod -R u+rwX %s", word);
	owner = folder_owner_text(&folder);
	return xasprintf("chown -R %s %s", owner, word);
}

static int folder_check_file(const char *folder, const char *path, int mode, struct err *err)
{
	CLEANUP(freep) char *command = NULL;
	struct stat st;
	int rc = faccessat(AT_FDCWD, path, mode, AT_EACCESS) < 0 ? -errno : 0;

	if (rc == 0 || rc == -ENOENT || rc == -ENOTDIR)
		return 0;
	if (rc != -EACCES || stat(path, &st) < 0)
		return err_errno(err, rc, "etcd can't use %s", path);
	command = folder_repair_command(folder, &st);
	return err_set(
		err, rc, "etcd's user can't use %s: %s; run: %s", path, strerror(-rc), command);
}

/* Other files, such as a copy that an administrator has left, must not prevent the start. */
static int folder_check_files(
	const char *folder, const char *path, const char *suffix, int mode, struct err *err)
{
	DIR *dir = opendir(path);
	const struct dirent *entry;
	int rc = 0;

	if (!dir && (errno == ENOENT || errno == ENOTDIR))
		return 0;
	if (!dir)
		return err_errno(err, -errno, "etcd can't use %s", path);
	while (rc == 0 && (entry = readdir(dir))) {
		CLEANUP(freep) char *file = file_join(path, entry->d_name);

		if (text_eq(strrchr(entry->d_name, '.'), suffix))
			rc = folder_check_file(folder, file, mode, err);
	}
	closedir(dir);
	return rc;
}

int folder_check_data(const char *path, struct err *err)
{
	/* A folder comes before its contents, so the error names the cause. */
	static const struct {
		const char *name;
		int mode;
		const char *suffix; /* of the files in it that etcd opens; NULL: none */
		int suffix_mode;
	} needed[] = {
		{"data", R_OK | W_OK | X_OK, NULL, 0},
		{"data/member", R_OK | W_OK | X_OK, NULL, 0},
		{"data/member/wal", R_OK | W_OK | X_OK, ".wal", R_OK | W_OK},
		{"data/member/snap", R_OK | W_OK | X_OK, ".snap", R_OK},
		{"data/member/snap/db", R_OK | W_OK, NULL, 0},
	};
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < ARRAY_SIZE(needed); i++) {
		CLEANUP(freep) char *file = file_join(path, needed[i].name);

		rc = folder_check_file(path, file, needed[i].mode, err);
		if (rc == 0 && needed[i].suffix)
			rc = folder_check_files(
				path, file, needed[i].suffix, needed[i].suffix_mode, err);
	}
	return rc;
}

bool folder_has_other_owner(const char *path)
{
	struct stat folder;

	return geteuid() != 0 && stat(path, &folder) == 0 && folder.st_uid != geteuid();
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
