#include "config.h"
#include "base/file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/num.h"

#define FILE_CHUNK 65536

void closep(int *fd)
{
	int number = errno;

	if (*fd >= 0)
		close(*fd);
	errno = number;
}

int file_read(const char *path, struct buf *b, struct err *err)
{
	CLEANUP(closep) int fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return err_errno(err, -errno, "cannot open %s", path);
	return file_read_fd(fd, path, b, err);
}

int file_read_fd(int fd, const char *path, struct buf *b, struct err *err)
{
	for (;;) {
		size_t room = MIN((size_t)FILE_CHUNK, b->max - b->len);
		char over;
		ssize_t n;

		if (!room) {
			n = read(fd, &over, 1);
			if (n > 0)
				return err_set(err, -EMSGSIZE, "%s is larger than %zu bytes", path,
					b->max);
		} else {
			n = read(fd, buf_reserve(b, room), room);
		}
		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return err_errno(err, -errno, "cannot read %s", path);
		if (n == 0)
			break;
		b->len += (size_t)n;
	}
	if (b->data)
		b->data[b->len] = '\0';
	return 0;
}

int file_write_all(int fd, const char *data, size_t len)
{
	while (len) {
		ssize_t n = write(fd, data, len);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return -errno;
		data += n;
		len -= (size_t)n;
	}
	return 0;
}

static char *folder_of(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash ? xstrndup(path, (size_t)MAX(slash - path, 1)) : xstrdup(".");
}

int file_sync_folder(const char *path, struct err *err)
{
	CLEANUP(closep) int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	return fd < 0 || fsync(fd) < 0 ? err_errno(err, -errno, "cannot sync %s", path) : 0;
}

static int sync_folder_of(const char *path, struct err *err)
{
	CLEANUP(freep) char *folder = folder_of(path);
	int rc = file_sync_folder(folder, NULL);

	return rc < 0 ? err_errno(err, rc, "cannot sync the folder of %s", path) : 0;
}

static int give_to_owner_of_folder(int fd, const char *path)
{
	CLEANUP(freep) char *folder = folder_of(path);
	struct stat st;

	if (stat(folder, &st) < 0)
		return -errno;
	/* another user than root can only write to folders of its own */
	return geteuid() == 0 && fchown(fd, st.st_uid, st.st_gid) < 0 ? -errno : 0;
}

enum replace_flags { REPLACE_SYNC = 1, REPLACE_FOR_FOLDER = 2 };

static int file_do_replace(const char *path, const void *data, size_t len, mode_t mode,
	unsigned flags, struct err *err)
{
	CLEANUP(freep) char *temp = xasprintf("%s.new", path);
	CLEANUP(closep) int fd = -1;
	int rc = 0;

	/* a file left by an interrupted write may have any mode: never write into it */
	if (unlink(temp) < 0 && errno != ENOENT)
		return err_errno(err, -errno, "cannot replace %s", temp);
	fd = open(temp, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd < 0)
		return err_errno(err, -errno, "cannot create %s", temp);
	if (fchmod(fd, mode) < 0)
		rc = -errno;
	if (rc == 0)
		rc = file_write_all(fd, data, len);
	if (rc == 0 && flags & REPLACE_FOR_FOLDER)
		rc = give_to_owner_of_folder(fd, path);
	if (rc == 0 && flags & REPLACE_SYNC && fsync(fd) < 0)
		rc = -errno;
	if (rc == 0 && rename(temp, path) < 0)
		rc = -errno;
	if (rc < 0) {
		unlink(temp);
		return err_errno(err, rc, "cannot write %s", path);
	}
	return flags & REPLACE_SYNC ? sync_folder_of(path, err) : 0;
}

int file_replace(const char *path, const void *data, size_t len, mode_t mode, struct err *err)
{
	return file_do_replace(path, data, len, mode, REPLACE_SYNC, err);
}

int file_replace_for_folder(
	const char *path, const void *data, size_t len, mode_t mode, struct err *err)
{
	return file_do_replace(path, data, len, mode, REPLACE_SYNC | REPLACE_FOR_FOLDER, err);
}

int file_rename(const char *from, const char *to, struct err *err)
{
	if (rename(from, to) == 0)
		return sync_folder_of(to, err);
	if (errno == ENOENT && !file_exists(from))
		return 0;
	return err_errno(err, -errno, "cannot rename %s to %s", from, to);
}

int file_replace_unsynced(
	const char *path, const void *data, size_t len, mode_t mode, struct err *err)
{
	return file_do_replace(path, data, len, mode, 0, err);
}

static int remove_one(const char *path, bool sync, struct err *err)
{
	if (unlink(path) == 0)
		return sync ? sync_folder_of(path, err) : 0;
	return errno == ENOENT ? 0 : err_errno(err, -errno, "cannot remove %s", path);
}

int file_remove(const char *path, struct err *err)
{
	return remove_one(path, true, err);
}

int file_remove_unsynced(const char *path, struct err *err)
{
	return remove_one(path, false, err);
}

int file_remove_at(int folder, const char *name)
{
	int fd = openat(folder, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC), rc = 0;
	DIR *dir = fd < 0 ? NULL : fdopendir(fd);
	const struct dirent *entry;

	while (dir && rc == 0 && (entry = readdir(dir))) {
		if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
			rc = file_remove_at(fd, entry->d_name);
	}
	if (dir)
		closedir(dir);
	if (rc == 0 && unlinkat(folder, name, dir ? AT_REMOVEDIR : 0) < 0 && errno != ENOENT)
		rc = -errno;
	return rc;
}

int file_remove_folder(const char *path, struct err *err)
{
	int rc = file_remove_at(AT_FDCWD, path);

	return rc < 0 ? err_errno(err, rc, "cannot remove %s", path) : 0;
}

/* mkdir() has applied the umask. The owner of the parent may have replaced the folder by a link since. */
static int set_folder_mode(const char *path, mode_t mode)
{
	CLEANUP(closep) int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	return fd < 0 ? -1 : fchmod(fd, mode);
}

int file_make_folder(const char *path, mode_t mode, struct err *err)
{
	CLEANUP(freep) char *copy = xstrdup(path);

	for (char *p = copy + 1;; p++) {
		char saved = *p;

		if (saved != '/' && saved != '\0')
			continue;
		*p = '\0';
		if (mkdir(copy, mode) == 0 ? set_folder_mode(copy, mode) < 0 : errno != EEXIST)
			return err_errno(err, -errno, "cannot create the folder %s", copy);
		*p = saved;
		if (!saved)
			return 0;
	}
}

int file_check_secret(const char *path, struct err *err)
{
	struct stat st;

	if (stat(path, &st) < 0)
		return err_errno(err, -errno, "cannot access %s", path);
	if (!(st.st_mode & 077))
		return 0;
	err_set(err, 0, "%s can be read or written by others (mode %04o)", path,
		(unsigned)(st.st_mode & 07777));
	return err_add_command(err, -EACCES, "chmod 600 %s", path);
}

static int dated_compare(const void *a, const void *b, void *latest)
{
	const char *x = (*(struct dirent *const *)a)->d_name;
	const char *y = (*(struct dirent *const *)b)->d_name;
	const bool x_ahead = strcmp(x, latest) > 0;
	const bool y_ahead = strcmp(y, latest) > 0;

	if (x_ahead != y_ahead)
		return x_ahead ? -1 : 1;
	return strcmp(x, y);
}

int file_scan_dated(const char *folder, const char *prefix, int (*select)(const struct dirent *),
	usec_t now, struct dirent ***ret)
{
	char stamp[NUM_STAMP_MAX];
	CLEANUP(freep)
	char *latest = xasprintf("%s%s", prefix, num_format_stamp(now + FILE_DATED_AHEAD, stamp));
	int n = scandir(folder, ret, select, NULL);

	if (n > 0)
		qsort_r(*ret, (size_t)n, sizeof(**ret), dated_compare, latest);
	return n;
}

bool file_exists(const char *path)
{
	struct stat st;

	return stat(path, &st) == 0;
}

bool file_is_missing(const char *path)
{
	struct stat st;

	return stat(path, &st) < 0 && (errno == ENOENT || errno == ENOTDIR);
}

char *file_join(const char *folder, const char *name)
{
	return xasprintf("%s/%s", folder, name);
}
