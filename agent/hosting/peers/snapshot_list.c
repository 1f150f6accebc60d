#include "config.h"
#include "peers/snapshot_list.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#include "base/b64.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "etcd/dbfile.h"
#include "io/clock.h"
#include "io/worker.h"
#include "model/db.h"
#include "model/keys.h"
#include "peers/snapshot_file.h"
#include "trust/digest.h"

/* Counting reads the whole file, so the number of nodes and the id of the collective are cached in this extended
 * attribute, after the file's time and size. The day is part of that stamp, because a disk may damage a file without changing either. */
#define COUNT_ATTRIBUTE "user.collective.nodes"
#define COUNT_LIMIT                                                                                \
	(2 * USEC_PER_SEC) /* a listing begins no count after that: another member waits for it */

#define ALWAYS_KEPT 2
#define DAY	    (86400 * USEC_PER_SEC)
#define RECORD_MAX  4096

struct file {
	char *name;
	usec_t at; /* from the name; `modified` if that has no time, or one in the future */
	usec_t modified;
	int64_t revision, size;
	bool manual;
};

struct files {
	struct file *at;
	size_t n;
};

usec_t snapshot_stamp_parse(const char *text)
{
	char stamp[NUM_STAMP_MAX];
	struct tm tm = {0};
	usec_t at;

	if (!strptime(text, "%Y%m%d-%H%M%S", &tm))
		return -1;
	at = (usec_t)timegm(&tm) * USEC_PER_SEC;
	/* strptime() accepts missing digits, and days that the month does not have */
	return at >= 0 && text_starts(text, num_format_stamp(at, stamp)) ? at : -1;
}

bool snapshot_name_parse(const char *file, struct snapshot_name *ret)
{
	const char *name = strchr(file, '@'), *rest;
	CLEANUP(freep) char *number = NULL;

	name = name ? name + 1 : file;
	ret->at = snapshot_stamp_parse(name);
	rest = ret->at < 0 ? NULL : text_after(name + strlen("YYYYMMDD-HHMMSS"), "-r");
	if (!rest)
		return false;
	number = xstrndup(rest, strspn(rest, "0123456789"));
	ret->manual = text_eq(rest + strlen(number), SNAPSHOT_MANUAL);
	return num_i64(number, &ret->revision) == 0;
}

int snapshot_name_compare(const struct snapshot_name *a, const struct snapshot_name *b, usec_t now)
{
	const bool a_ahead = a->at > now + FILE_DATED_AHEAD;
	const bool b_ahead = b->at > now + FILE_DATED_AHEAD;

	if (a_ahead != b_ahead)
		return a_ahead ? 1 : -1;
	if (a->at != b->at)
		return a->at < b->at ? 1 : -1;
	if (a->revision != b->revision)
		return a->revision < b->revision ? 1 : -1;
	return 0;
}

bool snapshot_collective_id(const struct etcd_kv *kv, char ret[BUNDLE_ID_MAX + 1])
{
	CLEANUP(json_freep) json *record = NULL;
	const char *id;

	if (!text_eq(strrchr(kv->key, '/'), "/" KEY_COLLECTIVE) || kv->value_len > RECORD_MAX ||
		json_parse(kv->value, kv->value_len, &record, NULL) < 0 ||
		json_str(record, "id", &id, NULL) < 0 || !bundle_id_valid(id))
		return false;
	snprintf(ret, BUNDLE_ID_MAX + 1, "%s", id);
	return true;
}

static void files_done(struct files *files)
{
	for (size_t i = 0; i < files->n; i++)
		free(files->at[i].name);
	free(files->at);
}

static int file_compare(const void *a, const void *b)
{
	const struct file *x = a, *y = b;

	if (x->at != y->at)
		return x->at < y->at ? 1 : -1;
	if (x->revision != y->revision)
		return x->revision < y->revision ? 1 : -1;
	return strcmp(y->name, x->name);
}

static void files_add(struct files *files, const char *name, const struct stat *st, usec_t now)
{
	const usec_t modified = usec_from_timespec(st->st_mtim);
	struct snapshot_name parsed;

	if (!snapshot_name_parse(name, &parsed))
		parsed = (struct snapshot_name){.at = modified};
	files->at = xgrow(files->at, files->n, sizeof(*files->at));
	files->at[files->n++] = (struct file){.name = xstrdup(name),
		.at = parsed.at > now + FILE_DATED_AHEAD ? modified : parsed.at,
		.modified = modified,
		.revision = parsed.revision,
		.size = st->st_size,
		.manual = parsed.manual};
}

/* The newest first. A file that is still arriving begins with a dot. */
static int files_read(struct files *ret, int at, const char *path, usec_t now)
{
	int fd = openat(at, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	DIR *dir = fd < 0 ? NULL : fdopendir(fd);
	const struct dirent *entry;
	struct stat st;
	int rc = -errno;

	if (!dir) {
		if (fd >= 0)
			close(fd);
		return rc;
	}
	while ((entry = readdir(dir))) {
		if (*entry->d_name != '.' &&
			fstatat(fd, entry->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
			S_ISREG(st.st_mode))
			files_add(ret, entry->d_name, &st, now);
	}
	closedir(dir);
	if (ret->n)
		qsort(ret->at, ret->n, sizeof(*ret->at), file_compare);
	return 0;
}

/* The steps are whole seconds, because some file systems store nothing finer. */
void snapshot_list_set_back(int folder, usec_t now)
{
	CLEANUP(files_done) struct files files = {NULL};
	struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, {.tv_sec = now / USEC_PER_SEC}};

	if (files_read(&files, folder, ".", now) < 0)
		return;
	for (size_t i = 0; i < files.n; i++) {
		if (files.at[i].modified < now)
			continue;
		times[1].tv_sec--;
		utimensat(folder, files.at[i].name, times, AT_SYMLINK_NOFOLLOW);
	}
}

/* Returns the time from which the age of manual snapshots is counted. A clock that jumps ahead would make all of them old at
 * once. So after a long gap it is the time of the last snapshot before the gap, until the new date has lasted for a day.
 * A file from an earlier jump to the same date does not count by its name: its modification time was set back. */
static usec_t files_present(const struct files *files, usec_t now)
{
	usec_t last = 0;

	for (size_t i = 0; i < files->n; i++) {
		const usec_t at = usec_min(files->at[i].at, files->at[i].modified);

		if (now - at >= DAY)
			last = usec_max(last, at);
	}
	return last && now - last > SNAPSHOT_MANUAL_AGE ? last : now;
}

/* A file that can't be removed does no harm. */
void snapshot_list_prune(int folder, const char *made, usec_t now)
{
	CLEANUP(files_done) struct files files = {NULL};
	size_t by = strcspn(made, "@") + 1;
	struct snapshot_name name;
	bool is_manual = snapshot_name_parse(made, &name) && name.manual;
	unsigned daily = !is_manual, manual = 0;
	usec_t present;

	if (files_read(&files, folder, ".", now) < 0)
		return;
	present = files_present(&files, now);
	for (size_t i = 0; i < files.n; i++) {
		const struct file *file = &files.at[i];

		if (strncmp(file->name, made, by) != 0 || text_eq(file->name, made) ||
			(file->manual && present - file->at < SNAPSHOT_MANUAL_AGE))
			continue;
		if ((file->manual ? ++manual : ++daily) > SNAPSHOT_KEPT)
			unlinkat(folder, file->name, 0);
	}
}

/* Returns the bytes that it has freed, which it tries to make `excess`. */
static int64_t files_remove_oldest(const struct files *files, int folder, const char *made,
	bool manual, int64_t excess, json *removed)
{
	char shown[TEXT_PRINTABLE_MAX];
	int64_t freed = 0;
	size_t left = 0;

	for (size_t i = 0; i < files->n; i++)
		left += files->at[i].revision && files->at[i].manual == manual;
	for (size_t i = files->n; i-- > 0 && left > ALWAYS_KEPT && freed < excess;) {
		const struct file *file = &files->at[i];

		if (!file->revision || file->manual != manual)
			continue;
		left--;
		if (text_eq(file->name, made) || unlinkat(folder, file->name, 0) < 0)
			continue;
		freed += file->size;
		json_add_str(removed, text_printable(file->name, strlen(file->name), shown));
	}
	return freed;
}

void snapshot_list_limit(int folder, const char *made, uint64_t bytes, usec_t now, json *removed)
{
	CLEANUP(files_done) struct files files = {NULL};
	int64_t excess = -(int64_t)bytes;

	if (files_read(&files, folder, ".", now) < 0)
		return;
	for (size_t i = 0; i < files.n; i++)
		excess += files.at[i].revision ? files.at[i].size : 0;
	excess -= files_remove_oldest(&files, folder, made, false, excess, removed);
	files_remove_oldest(&files, folder, made, true, excess, removed);
}

/* ---- on the worker ---- */

int snapshot_verify(int fd, bool (*progress)(size_t bytes, void *arg), void *arg, struct err *err)
{
	CLEANUP(freep) char *piece = NULL;
	CLEANUP(freep) char *expected = NULL;
	struct digest *digest;
	char found[KDF_SHA256_LEN + 1];
	ssize_t n = 1;
	struct stat st;
	off_t len;

	if (fstat(fd, &st) < 0 || st.st_size % SNAPSHOT_PAGE != SNAPSHOT_CHECKSUM)
		return err_set(err, -EBADMSG, "it is damaged (truncated)");
	len = st.st_size - SNAPSHOT_CHECKSUM;
	piece = xmalloc(SNAPSHOT_PIECE);
	digest = digest_new();
	for (off_t at = 0; at < len && n > 0; at += n) {
		n = pread(fd, piece, (size_t)MIN(len - at, (off_t)SNAPSHOT_PIECE), at);
		if (n > 0)
			digest_add(digest, piece, (size_t)n);
		if (n > 0 && progress && !progress((size_t)n, arg))
			n = 0;
	}
	digest_end(digest, found);
	digest_free(digest);
	if (n > 0)
		n = pread(fd, piece, SNAPSHOT_CHECKSUM, len);
	if (n != SNAPSHOT_CHECKSUM)
		return err_errno(err, n < 0 ? -errno : -EIO, "it can't be read");
	expected = hex_encode(piece, SNAPSHOT_CHECKSUM);
	return text_eq(found, expected)
		       ? 0
		       : err_set(err, -EBADMSG, "it is damaged (checksum mismatch)");
}

struct count {
	struct db *db;
	char collective[BUNDLE_ID_MAX + 1]; /* "": the snapshot has none */
};

/* A node exists while its key `groups` does. The built-in etcd holds one collective, so the prefix does not matter. */
static int count_on_event(const struct etcd_event *event, void *arg, struct err *err UNUSED)
{
	struct count *count = arg;
	const char *key = strstr(event->kv.key, "/" KEY_NODES);

	if (!event->deleted && snapshot_collective_id(&event->kv, count->collective))
		return 0;
	if (!key++ || !text_eq(strrchr(key, '/'), "/groups"))
		return 0;
	if (event->deleted)
		db_delete(count->db, key, strlen(key));
	else
		(void)db_put(count->db, key, strlen(key), "", 0, 1, NULL);
	return 0;
}

/* text: "NODES ID". False: it has another form, as that of release 0.7.0, which lacks the id. */
static bool listing_add_counted(json *row, const char *text)
{
	const char *space = strchr(text, ' ');
	CLEANUP(freep) char *number = xstrndup(text, strcspn(text, " "));
	int64_t nodes;

	if (!space || num_i64_range(number, 0, UINT32_MAX, &nodes) < 0)
		return false;
	json_set_number(row, "nodes", nodes);
	if (bundle_id_valid(space + 1))
		json_set_str(row, "collective", space + 1);
	return true;
}

static void listing_add_count(json *row, const char *folder, const char *name, usec_t until)
{
	CLEANUP(freep) char *path = file_join(folder, name);
	CLEANUP(db_freep) struct db *db = db_new(random_u64());
	CLEANUP(closep) int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	struct count count = {.db = db};
	char stamp[96], cached[128 + BUNDLE_ID_MAX] = "";
	struct err err;
	struct stat st;

	if (fd < 0 || fstat(fd, &st) < 0)
		return;
	snprintf(stamp, sizeof(stamp), "%lld.%ld %lld %lld ", (long long)st.st_mtime,
		st.st_mtim.tv_nsec, (long long)st.st_size,
		(long long)(clock_wall() / USEC_PER_SEC / 86400));
	if (fgetxattr(fd, COUNT_ATTRIBUTE, cached, sizeof(cached) - 1) > 0 &&
		text_starts(cached, stamp) && listing_add_counted(row, cached + strlen(stamp)))
		return;
	if (clock_boot() >= until)
		return;
	if (st.st_size % SNAPSHOT_PAGE == SNAPSHOT_CHECKSUM &&
		snapshot_verify(fd, NULL, NULL, &err) < 0) {
		json_set_bool(row, "damaged", true);
	} else if (etcd_dbfile_each(fd, count_on_event, &count, &err) == 0) {
		snprintf(cached, sizeof(cached), "%s%zu %s", stamp, db_node_count(db),
			count.collective);
		listing_add_counted(row, cached + strlen(stamp));
		(void)fsetxattr(fd, COUNT_ATTRIBUTE, cached, strlen(cached), 0);
	}
}

struct listing {
	char *folder;
	json *files;
	snapshot_list_fn *done;
	void *arg;
};

static int listing_run(void *data, struct err *err)
{
	CLEANUP(files_done) struct files files = {NULL};
	struct listing *l = data;
	usec_t until = clock_boot() + COUNT_LIMIT;
	int rc = files_read(&files, AT_FDCWD, l->folder, clock_wall());

	if (rc == -ELOOP || rc == -ENOTDIR)
		return err_set(err, rc, "%s" SNAPSHOT_NO_FOLDER, l->folder);
	if (rc < 0 && rc != -ENOENT)
		return err_errno(err, rc, "cannot read %s", l->folder);
	l->files = json_new_array();
	for (size_t i = 0; i < MIN(files.n, (size_t)SNAPSHOT_LIST_MAX); i++) {
		json *one = json_add(l->files, json_new_object());
		char shown[TEXT_PRINTABLE_MAX];

		json_set_str(one, "name",
			text_printable(files.at[i].name, strlen(files.at[i].name), shown));
		json_set_i64(one, "size", files.at[i].size);
		listing_add_count(one, l->folder, files.at[i].name, until);
	}
	return 0;
}

static void listing_on_done(int rc, const char *why, void *arg)
{
	const struct listing *l = arg;

	l->done(rc, why, l->files, l->arg);
}

static void listing_drop(void *data)
{
	struct listing *l = data;

	free(l->folder);
	json_free(l->files);
	free(l);
}

struct worker_job *snapshot_list_read(
	struct worker *worker, const char *folder, snapshot_list_fn *done, void *arg)
{
	struct listing *l = xmalloc(sizeof(*l));

	*l = (struct listing){.folder = xstrdup(folder), .done = done, .arg = arg};
	return worker_submit(worker, listing_run, l, listing_drop, listing_on_done, l);
}
