#include "config.h"
#include "guard/deadline.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/file.h"
#include "base/num.h"
#include "guard/message.h"

#define BOOT_ID_FILE "/proc/sys/kernel/random/boot_id"
/* "BOOT-ID DEADLINE\n", always of the same length, so that a new line replaces the old one. */
#define LINE_LEN (DEADLINE_BOOT_ID + 1 + 20 + 1)

static int deadline_read_boot_id(struct deadline *deadline, struct err *err)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(1024);
	int rc = file_read(BOOT_ID_FILE, &b, err);

	if (rc == 0 && b.len < DEADLINE_BOOT_ID)
		rc = err_set(err, -EIO, "%s is too short", BOOT_ID_FILE);
	if (rc == 0)
		memcpy(deadline->boot_id, b.data, DEADLINE_BOOT_ID);
	return rc;
}

static usec_t deadline_parse(
	const struct deadline *deadline, const char *line, ssize_t len, usec_t now)
{
	char number[21];
	usec_t until;

	if (len == 0)
		return 0;
	if (len != LINE_LEN || line[DEADLINE_BOOT_ID] != ' ' || line[LINE_LEN - 1] != '\n')
		return now;
	if (memcmp(line, deadline->boot_id, DEADLINE_BOOT_ID) != 0)
		return 0;
	snprintf(number, sizeof(number), "%.20s", line + DEADLINE_BOOT_ID + 1);
	return num_i64_range(number, 0, now + GUARD_FARTHEST, &until) < 0 ? now : until;
}

int deadline_open(
	struct deadline *deadline, const char *path, usec_t now, usec_t *ret_until, struct err *err)
{
	char line[LINE_LEN + 1];
	int rc;

	*deadline = (struct deadline){
		.fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600)};
	if (deadline->fd < 0)
		return err_errno(err, -errno, "cannot open %s", path);
	if (flock(deadline->fd, LOCK_EX | LOCK_NB) < 0)
		rc = err_set(err, -EALREADY, "already running: another guard uses %s", path);
	else
		rc = deadline_read_boot_id(deadline, err);
	if (rc < 0) {
		deadline_close(deadline);
		return rc;
	}
	*ret_until =
		deadline_parse(deadline, line, pread(deadline->fd, line, sizeof(line), 0), now);
	return 0;
}

int deadline_save(const struct deadline *deadline, usec_t until)
{
	char line[LINE_LEN + 1];

	snprintf(line, sizeof(line), "%s %020" PRId64 "\n", deadline->boot_id, until);
	return pwrite(deadline->fd, line, LINE_LEN, 0) == LINE_LEN ? 0 : -EIO;
}

void deadline_close(struct deadline *deadline)
{
	if (deadline->fd >= 0)
		close(deadline->fd);
	deadline->fd = -1;
}
