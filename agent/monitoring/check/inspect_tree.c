/*
 * Checksums of files and folders. That of a folder is the sum over its entries, so their order does not count; nor do
 * times and owners. The walk begins at the top and goes only where a wanted folder is, so a path from another member is
 * compared, but never opened.
 */
#include "config.h"
#include "check/inspection.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/text.h"
#include "check/inspect.h"
#include "io/clock.h"

/* A larger file is read in SAMPLES places, which include its beginning and its end. */
#define WHOLE_MAX  ((off_t)1 << 20)
#define SAMPLES	   16
#define SAMPLE	   4096
#define PATH_LIMIT 2048
#define DEPTH_MAX  64

/* Members need not agree on these: the home folder of the user confluent, and what one member makes for one request. */
static const char *const ignored[] = {".*", "lost+found", "client_assets", "private/identity_*"};
/* A distribution has gigabytes of these, and their names have their versions: only the size counts. */
static const char *const packages[] = {".rpm", ".deb", ".udeb"};

struct walk {
	struct inspection *in;
	const json *wanted;
	json *listings;
	int64_t entries; /* that may still be listed */
	struct buf path;
	unsigned depth;
	bool late;
};

static int walk_folder(struct walk *w, int fd, bool needed, uint64_t *ret);

static int path_add(struct buf *path, const char *name)
{
	int rc = path->len ? buf_str(path, "/") : 0;

	for (size_t left = strlen(name), len; left && rc == 0; name += len, left -= len) {
		len = text_char_len(name, left);
		if (len && *name != '%' && text_char_printable(name, len)) {
			rc = buf_add(path, name, len);
		} else {
			rc = buf_printf(path, "%%%02X", (unsigned char)*name);
			len = 1;
		}
	}
	return rc < 0 ? -ENAMETOOLONG : 0;
}

static bool walk_ignores(const struct walk *w)
{
	for (size_t i = 0; i < ARRAY_SIZE(ignored) && w->depth <= 2; i++) {
		if (fnmatch(ignored[i], buf_cstr(&w->path), FNM_PATHNAME) == 0)
			return true;
	}
	return false;
}

/* True: this folder is wanted or, with `below`, one below it. */
static bool walk_wants(const struct walk *w, bool below)
{
	const json *it;

	json_foreach (it, w->wanted) {
		const char *rest =
			json_text(it) ? text_after(json_text(it), buf_cstr(&w->path)) : NULL;

		if (rest && (!*rest || (below && *rest == '/')))
			return true;
	}
	return false;
}

static int checksum_range(int fd, off_t at, size_t len, uint64_t *checksum)
{
	static char piece[WHOLE_MAX];
	size_t done = 0;
	ssize_t n = 0;

	while (done < len && (n = pread(fd, piece + done, len - done, at + (off_t)done)) > 0)
		done += (size_t)n;
	*checksum = inspect_checksum(*checksum, piece, done);
	return n < 0 ? -errno : 0;
}

static int checksum_file(int folder, const char *name, off_t size, uint64_t *ret)
{
	int fd, rc = 0;

	*ret = (uint64_t)size;
	for (size_t i = 0; i < ARRAY_SIZE(packages); i++) {
		if (text_eq(strrchr(name, '.'), packages[i]))
			return 0;
	}
	fd = openat(folder, name, O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	if (size <= WHOLE_MAX) {
		rc = checksum_range(fd, 0, (size_t)size, ret);
	} else {
		(void)posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
		for (off_t i = 0; i < SAMPLES && rc == 0; i++)
			rc = checksum_range(fd,
				i ? (size - SAMPLE) - (size - SAMPLE) / (SAMPLES - 1) * (i - 1) : 0,
				SAMPLE, ret);
	}
	close(fd);
	return rc;
}

/* Sets the letter and the checksum of the entry at w->path. needed: else it only leads to a wanted folder. */
static int walk_entry(
	struct walk *w, int folder, const char *name, bool needed, char *letter, uint64_t *ret)
{
	char target[4096];
	struct stat st;
	ssize_t len;

	/* a folder at the top may be a link to another disk */
	if (!(w->depth == 1 && fstatat(folder, name, &st, 0) == 0 && S_ISDIR(st.st_mode)) &&
		fstatat(folder, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return -errno;
	if (S_ISDIR(st.st_mode)) {
		int fd = openat(folder, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

		*letter = 'd';
		return fd < 0 ? -errno : walk_folder(w, fd, needed, ret);
	}
	*letter = S_ISREG(st.st_mode) ? 'f' : S_ISLNK(st.st_mode) ? 'l' : 'o';
	if (*letter == 'f')
		return checksum_file(folder, name, st.st_size, ret);
	len = *letter == 'l' ? readlinkat(folder, name, target, sizeof(target)) : 0;
	if (len < 0)
		return -errno;
	*ret = len ? inspect_checksum(0, target, (size_t)len) : 0;
	return 0;
}

/* Returns the entry's part in the checksum of its folder. listing may be NULL. */
static uint64_t walk_add(struct walk *w, int folder, const char *name, bool needed, json *listing)
{
	size_t parent = w->path.len;
	char letter[2] = "";
	uint64_t checksum = 0;
	int rc = path_add(&w->path, name);

	if (rc == 0 && (walk_ignores(w) || (!needed && !walk_wants(w, true))))
		rc = -ENOENT;
	if (rc == 0)
		rc = walk_entry(w, folder, name, needed, letter, &checksum);
	/* it may exist only for the ignored folders in it */
	if (rc == 0 && checksum == 0 && text_eq(buf_cstr(&w->path), "private"))
		rc = -ENOENT;
	if (rc < 0 && rc != -ENOENT)
		inspect_problem(w->in, rc == -EACCES ? "denied" : "unreadable", "%s: %s",
			buf_cstr(&w->path), strerror(-rc));
	if (listing && rc != -ENOENT && w->path.len > parent && w->entries-- > 0) {
		const char *shown = w->path.data + parent + (parent > 0);

		if (rc < 0)
			json_set_str(listing, shown, INSPECT_UNREADABLE);
		else
			inspect_set_checksum(listing, shown, letter, checksum);
	}
	buf_cut(&w->path, parent);
	if (rc == -ENOENT)
		return 0;
	return inspect_checksum(rc < 0 ? 0 : checksum + (uint64_t)*letter, name, strlen(name));
}

/* Takes fd. */
static int walk_folder(struct walk *w, int fd, bool needed, uint64_t *ret)
{
	CLEANUP(closedirp) DIR *dir = w->depth < DEPTH_MAX ? fdopendir(fd) : NULL;
	CLEANUP(json_freep) json *listing = walk_wants(w, false) ? json_new_object() : NULL;
	const char *name;
	int rc;

	if (!dir) {
		close(fd);
		return -ELOOP;
	}
	*ret = 0;
	w->depth++;
	while ((name = inspect_next(dir)) && !(w->late = clock_boot() > w->in->until))
		*ret += walk_add(w, fd, name, needed || listing, listing);
	rc = name ? 0 : -errno;
	w->depth--;
	if (listing && rc == 0 && w->entries >= 0)
		json_set(w->listings, buf_cstr(&w->path), TAKE(listing));
	else if (listing)
		w->entries += (int64_t)json_count(listing) - MIN(w->entries, 0);
	return rc;
}

void inspect_tree(struct inspection *in)
{
	CLEANUP(json_freep) json *listings = json_new_object();
	struct walk w = {.in = in,
		.wanted = json_at(in->order, "folders"),
		.listings = listings,
		.path = BUF_INIT(PATH_LIMIT)};
	int fd = open(in->files, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	uint64_t checksum;
	int rc = fd < 0 ? -errno : 0;

	if (json_i64(in->order, "entries", &w.entries, NULL) < 0)
		w.entries = 0;
	if (rc == 0)
		rc = walk_folder(&w, fd, false, &checksum);
	if (rc == -ENOENT)
		json_set(listings, "", json_new_object());
	else if (rc < 0 && !json_get(in->problems, "unreadable"))
		inspect_problem(in, "unreadable", "%s", strerror(-rc));
	if (w.late)
		inspect_problem(in, "late", "there is too much to read");
	else
		json_set(in->report, "listings", TAKE(listings));
	buf_done(&w.path);
}
