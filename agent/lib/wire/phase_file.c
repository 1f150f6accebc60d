#include "config.h"
#include "wire/phase_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"

/* Returns the next line. */
static const char *copy_line(const char *text, char *to, size_t size)
{
	const size_t len = strcspn(text, "\n");

	snprintf(to, size, "%.*s", (int)len, text);
	return text + len + (text[len] == '\n');
}

int phase_file_read(const char *folder, struct phase_file *ret, struct err *err)
{
	CLEANUP(freep) char *path = file_join(folder, PHASE_FILE);
	CLEANUP(buf_done) struct buf text = BUF_INIT(sizeof(*ret));
	int rc = file_read(path, &text, err);

	*ret = (struct phase_file){};
	if (rc == 0)
		copy_line(copy_line(buf_cstr(&text), ret->phase, sizeof(ret->phase)), ret->command,
			sizeof(ret->command));
	return rc;
}

int phase_file_write(const char *folder, const char *phase, const char *command, struct err *err)
{
	CLEANUP(freep) char *path = file_join(folder, PHASE_FILE);
	CLEANUP(freep)
	char *text = command ? xasprintf("%s\n%s\n", phase, command) : xasprintf("%s\n", phase);

	return file_replace(path, text, strlen(text), 0600, err);
}

int phase_file_lock(const char *folder, struct err *err)
{
	int fd, rc = file_make_folder(folder, 0700, err);

	if (rc < 0)
		return rc;
	fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return err_errno(err, -errno, "cannot open %s", folder);
	/* Without the lock, the status only names a command that is still running. */
	(void)flock(fd, LOCK_SH);
	return fd;
}

void phase_file_unfinished(const char *folder, struct phase_file *ret)
{
	const int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const bool running = flock(fd, LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK;

	*ret = (struct phase_file){};
	if (!running && phase_file_read(folder, ret, NULL) == -ENOENT &&
		file_exists(PHASE_FILE_FORMER))
		snprintf(ret->command, sizeof(ret->command), "collective hardware enable");
	if (fd >= 0)
		close(fd);
}
