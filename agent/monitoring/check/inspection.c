#include "config.h"
#include "check/inspection.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"

#define PROBLEM_MAX 240

void inspect_problem(struct inspection *in, const char *problem, const char *fmt, ...)
{
	const char *before = json_text(json_get(in->problems, problem));
	CLEANUP(freep) char *item = NULL;
	CLEANUP(freep) char *all = NULL;
	va_list ap;

	if (json_get(in->full, problem))
		return;
	va_start(ap, fmt);
	item = xvasprintf(fmt, ap);
	va_end(ap);
	for (size_t i = 0, left = strlen(item), len; left; i += len, left -= len) {
		len = text_char_len(item + i, left);
		if (!len || !text_char_printable(item + i, len)) {
			len = MAX(len, 1);
			memset(item + i, '?', len);
		}
	}
	if (!before) {
		json_set_str(in->problems, problem, item);
		return;
	}
	if (strlen(before) + strlen(item) > PROBLEM_MAX) {
		all = xasprintf("%s, and more", before);
		json_set_bool(in->full, problem, true);
	} else {
		all = xasprintf("%s, %s", before, item);
	}
	json_replace_str(in->problems, problem, all);
}

int inspect_read(struct buf *b, const char *fmt, ...)
{
	CLEANUP(freep) char *path = NULL;
	struct stat st;
	va_list ap;
	int fd, rc;

	va_start(ap, fmt);
	path = xvasprintf(fmt, ap);
	va_end(ap);
	buf_reset(b);
	fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0)
		return errno == ENOTDIR ? -ENOENT : -errno;
	rc = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) ? file_read_fd(fd, path, b, NULL) : -ENOENT;
	close(fd);
	return rc == -EMSGSIZE ? -EFBIG : rc;
}

const char *inspect_next(DIR *folder)
{
	const struct dirent *entry;

	do {
		errno = 0;
		entry = folder ? readdir(folder) : NULL;
		/* an NFS client renames a deleted file to .nfs… while it is open */
	} while (entry && (text_eq(entry->d_name, ".") || text_eq(entry->d_name, "..") ||
				  text_starts(entry->d_name, ".nfs")));
	return entry ? entry->d_name : NULL;
}

uint64_t inspect_checksum(uint64_t seed, const void *data, size_t len)
{
	return hash_bytes(&(struct hash_key){.k0 = seed}, data, len);
}

void inspect_set_checksum(json *object, const char *name, const char *prefix, uint64_t checksum)
{
	CLEANUP(freep) char *text = xasprintf("%s%016" PRIx64, prefix, checksum);

	json_set_str(object, name, text);
}
