/*
 * The logs are listed once, with the sizes of their indexes, so what confluent writes later is left out. A position counts
 * the bytes of all indexes in order. For the latest lines, passes that only count begin ever further from the end, until
 * one finds enough.
 *
 * The logs that confluent has rotated in one folder are a series: each ends before the next begins. Logs of different
 * series may overlap, or be copies. So the list has parts of logs, which follow each other in time:
 *
 *     logdirectory/n1      1 2 3     6 7        parts: 1-3, 6-7
 *     default folder/n1    1 2   4 5            part: 4-5
 */
#include "config.h"
#include "consolelog/log_reader.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/file.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "conf/conf.h"
#include "io/clock.h"
#include "wire/fields.h"

#define INDEX	     ".cbl"
#define RECORD_BYTES 16
#define OUT_BYTES    ((size_t)64 << 10)
#define LOGS_MAX     100000
#define LIST_TRIES   3
/* Confluent writes the text before its record, so a text that is newer than this may be ahead of its index. */
#define WRITING_SECONDS 2
/* A time so far ahead is damage. In the merge it would hold back all later lines of this member. */
#define FUTURE_SECONDS 86400
/* A pass may begin within a row or an escape sequence, and so its first lines may be fragments. */
#define FRAGMENTS_MAX 8

enum { TYPE_CONSOLE = 2, TYPE_EVENT = 3 };
enum {
	EVENT_ATTACH = 2,
	EVENT_DETACH = 3,
	EVENT_DISCONNECT = 4,
	EVENT_CONNECT = 5,
	EVENT_ROTATION = 7
};

struct record {
	int type, event;
	int64_t offset, len, at;
};

struct folder {
	char *path;
	DIR *dir; /* NULL: it can't be read */
	uid_t owner;
};

struct log {
	const struct folder *folder;
	char suffix[NAME_MAX];
	size_t date_len; /* of the suffix */
	int64_t number;	 /* in the suffix; a higher one is older */
	ino_t inode;	 /* of the index; 0: the files can't be opened */
	int64_t first;	 /* the time of its first record, else `modified` */
	int64_t modified;
	int64_t index_size, text_size;
	bool compressed;
	bool by_hand;	    /* no rotation makes its suffix */
	int64_t begin, end; /* of this part, in the index */
	int64_t from;	    /* the time of the part's first record */
	int64_t count;	    /* its lines in the latest pass */
};

struct logs {
	struct log *at;
	size_t n;
};

struct reader {
	const struct log_query *query;
	int64_t begun; /* seconds since 1970 */
	struct folder folders[2];
	struct logs logs;

	int out;
	struct buf pending;
	usec_t flushed_at;
	bool cancelled;

	/* The current pass. */
	bool counting;
	int64_t count, skip;
	struct log_lines lines;
	struct log *latest; /* has the latest record */
	int64_t place;	    /* its offset, plus the lines that it has ended */
	bool placed;	    /* the merge knows that place */

	/* The open log. The block has the bytes of its index from block_begin to block_end. */
	int index, text;
	bool damaged;
	int64_t block_begin, block_end;
	unsigned char block[4096];
	char data[UINT16_MAX];
};

/* ---- queries and messages ---- */

int log_query_parse(const json *object, struct log_query *ret, struct err *err)
{
	const char *node;
	int rc = json_str(object, "node", &node, err);

	if (rc == 0)
		rc = name_object_check(node, "node", err);
	if (rc == 0)
		rc = field_count(object, "since", &ret->since, err);
	if (rc == 0)
		rc = field_count(object, "lines", &ret->lines, err);
	if (rc < 0)
		return rc;
	if (ret->lines > INT32_MAX)
		return err_set(err, -ERANGE, "'lines' must be at most %d", INT32_MAX);
	snprintf(ret->node, sizeof(ret->node), "%s", node);
	return 0;
}

void log_query_write(const struct log_query *query, json *object)
{
	json_set_str(object, "node", query->node);
	json_set_i64(object, "since", query->since);
	json_set_i64(object, "lines", query->lines);
}

static void reader_flush(struct reader *r)
{
	if (file_write_all(r->out, r->pending.data, r->pending.len) < 0)
		r->cancelled = true;
	buf_reset(&r->pending);
	r->flushed_at = clock_boot();
}

static void reader_send(struct reader *r, enum log_message kind, int64_t number, const char *text)
{
	assert(r->pending.len + LOG_MESSAGE_BYTES <= OUT_BYTES);
	(void)buf_printf(&r->pending, "%c%" PRId64 " %s\n", (char)kind, number, text);
	if (r->pending.len + LOG_MESSAGE_BYTES > OUT_BYTES)
		reader_flush(r);
}

static void reader_warn(struct reader *r, struct err *warning)
{
	log_lines_sanitize(warning->text, strlen(warning->text));
	if (!r->counting)
		reader_send(r, LOG_MESSAGE_WARNING, 0, warning->text);
}

/* Every long loop calls it. False: nobody reads the messages any more. */
static bool reader_continues(struct reader *r)
{
	if (clock_boot() > r->flushed_at + USEC_PER_SEC) {
		reader_send(r, LOG_MESSAGE_ALIVE, 0, "");
		reader_flush(r);
	}
	return !r->cancelled;
}

/* ---- files ---- */

static bool uid_is_trusted(uid_t uid)
{
	return uid == 0 || uid == geteuid();
}

/* A link on the way is followed only in a folder of root, and never in confluent's folder of logs. */
static int folder_walk(struct folder *f)
{
	CLEANUP(freep) char *copy = xstrdup(f->path);
	CLEANUP(closep) int fd = open("/", O_PATH | O_CLOEXEC);
	char *rest = copy;
	struct stat st;

	if (fd < 0 || fstat(fd, &st) < 0)
		return -errno;
	while (rest) {
		const char *name = strsep(&rest, "/");
		int flags = O_DIRECTORY | O_CLOEXEC | (rest ? O_PATH : O_RDONLY);
		int parent = fd;

		if (!rest || !uid_is_trusted(st.st_uid) || st.st_mode & S_IWOTH)
			flags |= O_NOFOLLOW;
		fd = openat(parent, *name ? name : ".", flags);
		closep(&parent);
		if (fd < 0 || fstat(fd, &st) < 0)
			return -errno;
	}
	f->owner = st.st_uid;
	f->dir = fdopendir(fd);
	if (!f->dir)
		return -errno;
	fd = -1;
	return 0;
}

static int folder_open(struct folder *f, const char *logs, struct err *err)
{
	int rc = conf_check_owner(CONF_HARDWARE_LOGS, logs, err);

	if (rc < 0)
		return err_wrap(err, rc, "hardware.logs is not safe for root");
	f->path = file_join(logs, "consoles");
	rc = folder_walk(f);
	/* This member has never logged a console. */
	if (rc == -ENOENT)
		return 0;
	if (rc == -ENOTDIR)
		return err_set(err, rc,
			"%s is not a folder, and links are not followed: set hardware.logs, or use "
			"a bind mount",
			f->path);
	if (!f->dir)
		return err_errno(err, rc, "cannot read %s", f->path);
	return 0;
}

static void folder_done(struct folder *f)
{
	if (f->dir)
		closedir(f->dir);
	free(f->path);
}

/* Describes the node's file with these two endings. All is 0 if there is none. */
static struct stat reader_stat(
	const struct reader *r, const struct folder *f, const char *first, const char *second)
{
	CLEANUP(freep) char *name = xasprintf("%s%s%s", r->query->node, first, second);
	struct stat st;

	if (fstatat(dirfd(f->dir), name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		memset(&st, 0, sizeof(st));
	return st;
}

/* Replaces the descriptor *fd, also if it fails. */
static int reader_open_file(const struct reader *r, const struct folder *f, const char *kind,
	const char *suffix, int *fd, struct stat *st, struct err *err)
{
	CLEANUP(freep) char *name = xasprintf("%s%s%s", r->query->node, kind, suffix);

	closep(fd);
	*fd = openat(
		dirfd(f->dir), name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	if (*fd < 0 && errno == ELOOP)
		return err_set(
			err, -ELOOP, "%s/%s is a link, which is not followed", f->path, name);
	if (*fd < 0 || fstat(*fd, st) < 0)
		return err_errno(err, -errno, "cannot read %s/%s", f->path, name);
	if (!S_ISREG(st->st_mode))
		return err_set(err, -EINVAL, "%s/%s is not a regular file", f->path, name);
	/* It may be a hard link to a file that confluent's user can't read. */
	if (st->st_uid != f->owner && !uid_is_trusted(f->owner) && !(st->st_mode & S_IROTH))
		return err_set(err, -EPERM,
			"%s/%s was skipped because its owner differs from the folder's", f->path,
			name);
	return 0;
}

static int64_t big_endian(const unsigned char *bytes, size_t n)
{
	int64_t value = 0;

	for (size_t i = 0; i < n; i++)
		value = value << 8 | bytes[i];
	return value;
}

static bool record_parse(const unsigned char *bytes, struct record *ret)
{
	if (bytes[0] != RECORD_BYTES || bytes[1] > TYPE_EVENT || bytes[14] || bytes[15])
		return false;
	ret->type = bytes[1];
	ret->offset = big_endian(bytes + 2, 4);
	ret->len = big_endian(bytes + 6, 2);
	ret->at = big_endian(bytes + 8, 4);
	ret->event = bytes[12];
	return true;
}

/* Finds the next valid record of the open log, and moves *position past it. After damage it searches byte by byte, because
 * confluent appends to a record that a full disk has cut short. */
static bool reader_next(
	struct reader *r, const struct log *log, int64_t *position, struct record *ret)
{
	for (; *position + RECORD_BYTES <= log->index_size; ++*position) {
		if (*position < r->block_begin || *position + RECORD_BYTES > r->block_end) {
			ssize_t n = pread(r->index, r->block, sizeof(r->block), *position);

			r->block_begin = *position;
			r->block_end = *position + n;
			if (n < RECORD_BYTES || !reader_continues(r))
				break;
		}
		if (record_parse(r->block + (*position - r->block_begin), ret) &&
			ret->offset <= log->text_size &&
			ret->at - FUTURE_SECONDS <= MAX(r->begun, log->modified)) {
			*position += RECORD_BYTES;
			return true;
		}
		r->damaged = true;
	}
	if (*position < log->index_size)
		r->damaged = true;
	return false;
}

/* Opens the files that have the log's suffix now, and describes them in *log. */
static int reader_open_log(struct reader *r, struct log *log, struct err *err)
{
	struct stat index = {0}, text = {0};
	struct record record;
	int64_t position = 0;
	int rc;

	if (log->compressed)
		return err_set(err, -ENOTSUP,
			"%s/%s%s was skipped because it is compressed: decompress it and its index",
			log->folder->path, r->query->node, log->suffix);
	if (*log->suffix && reader_stat(r, log->folder, log->suffix, INDEX).st_nlink)
		return err_set(err, -EEXIST,
			"%s/%s%s was skipped because another node has that name", log->folder->path,
			r->query->node, log->suffix);
	rc = reader_open_file(r, log->folder, INDEX, log->suffix, &r->index, &index, err);
	if (rc == -ENOENT)
		return err_set(err, rc,
			"%s/%s%s was skipped because it has no index: read it with less -R",
			log->folder->path, r->query->node, log->suffix);
	if (rc == 0)
		rc = reader_open_file(r, log->folder, "", log->suffix, &r->text, &text, err);
	if (rc < 0)
		return rc;
	r->block_end = 0;
	log->inode = index.st_ino;
	log->index_size = MIN(index.st_size, (int64_t)UINT32_MAX * RECORD_BYTES);
	log->text_size = text.st_size;
	log->modified = text.st_mtime;
	if (reader_next(r, log, &position, &record))
		log->first = record.at;
	return 0;
}

/* ---- the list of logs ---- */

/* False: neither confluent nor logrotate makes such a suffix. */
static bool log_parse_suffix(struct log *log, const char *suffix)
{
	static const char *const compressed[] = {
		".gz", ".bz2", ".xz", ".zst", ".lz4", ".Z", ".zip", NULL};
	CLEANUP(freep) char *plain = xstrdup(suffix);
	char *extension = strrchr(plain, '.');
	const char *rest = plain;

	if (extension && text_is_among(extension, compressed)) {
		log->compressed = true;
		*extension = '\0';
	}
	if (fnmatch(".[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]*", plain, 0) == 0 ||
		fnmatch("-2[0-9][0-9][0-9][01][0-9][0-3][0-9]", plain, 0) == 0)
		rest += 1 + strspn(plain + 1, "0123456789-_");
	log->date_len = (size_t)(rest - plain);
	snprintf(log->suffix, sizeof(log->suffix), "%s", suffix);
	return !*rest || (*rest == '.' && num_i64_range(rest + 1, 1, INT32_MAX, &log->number) == 0);
}

/* True: the file NODE + rest belongs to a node with a longer name, as n1.2 and n1.2.old do if there is n1.2.cbl. */
static bool reader_is_of_other(const struct reader *r, const struct folder *f, const char *rest)
{
	if (!*rest)
		return false;
	if (text_is_alnum(*rest) || strstr(rest + 1, INDEX))
		return true;
	for (size_t len = strlen(rest); len > 0; len--) {
		CLEANUP(freep) char *index = NULL;

		if (text_is_alnum(rest[len]))
			continue;
		index = xasprintf("%.*s" INDEX, (int)len, rest);
		if (reader_stat(r, f, index, "").st_nlink ||
			reader_stat(r, f, index, rest + len).st_nlink)
			return true;
	}
	return false;
}

/* True: the file is the index of one of the node's logs, or a text that has lost its index. */
static bool reader_recognize(const struct reader *r, const char *name, struct log *log)
{
	const char *rest = text_after(name, r->query->node);
	const char *suffix = rest ? text_after(rest, INDEX) : NULL;

	if (!rest || reader_is_of_other(r, log->folder, rest))
		return false;
	if (!suffix && reader_stat(r, log->folder, INDEX, rest).st_nlink)
		return false;
	log->by_hand = !log_parse_suffix(log, suffix ? suffix : rest);
	log->first = log->modified = reader_stat(r, log->folder, rest, "").st_mtime;
	return true;
}

static int log_compare_series(const struct log *a, const struct log *b)
{
	if (a->folder != b->folder)
		return a->folder < b->folder ? -1 : 1;
	if (a->by_hand && b->by_hand)
		return strcmp(a->suffix, b->suffix);
	return (int)a->by_hand - (int)b->by_hand;
}

/* The names decide only between logs that begin in the same second. */
static int log_compare(const void *left, const void *right)
{
	const struct log *a = left, *b = right;
	int series = log_compare_series(a, b);
	int dates = strncmp(a->suffix, b->suffix, MIN(a->date_len, b->date_len));

	if (a->from != b->from)
		return a->from < b->from ? -1 : 1;
	if (series)
		return series;
	if (dates)
		return dates;
	if (a->date_len != b->date_len)
		return a->date_len > b->date_len ? -1 : 1;
	return (int)(b->number - a->number);
}

static int reader_scan(struct reader *r, const struct folder *f, struct logs *logs, struct err *err)
{
	rewinddir(f->dir);
	while (reader_continues(r)) {
		const struct dirent *entry;
		struct log log = {.folder = f};

		errno = 0;
		entry = readdir(f->dir);
		if (!entry)
			return errno ? err_errno(err, -errno, "cannot list %s", f->path) : 0;
		if (!reader_recognize(r, entry->d_name, &log))
			continue;
		if (logs->n == LOGS_MAX)
			return err_set(err, -E2BIG,
				"%s has more than %d logs of %s: remove old ones", f->path,
				LOGS_MAX, r->query->node);
		/* An error is reported by the pass that needs this log. */
		reader_open_log(r, &log, NULL);
		log.end = log.index_size;
		log.from = log.first;
		logs->at = xgrow(logs->at, logs->n, sizeof(log));
		logs->at[logs->n++] = log;
	}
	return 0;
}

/* A scan during a rotation may miss a log or find it twice, so it is repeated then. */
static void reader_list(struct reader *r, const struct folder *f, struct logs *logs)
{
	const size_t before = logs->n;
	struct err err = {""};

	for (int i = 0; i < LIST_TRIES; i++) {
		ino_t current = reader_stat(r, f, INDEX, "").st_ino;

		logs->n = before;
		if (reader_scan(r, f, logs, &err) < 0) {
			reader_warn(r, &err);
			break;
		}
		if (reader_stat(r, f, INDEX, "").st_ino == current)
			break;
	}
	if (logs->n)
		qsort(logs->at, logs->n, sizeof(*logs->at), log_compare);
}

static bool log_is_same(const struct log *a, const struct log *b)
{
	return a->inode == b->inode && a->first == b->first;
}

/* Opens a log of the list, which confluent may have rotated since. */
static int reader_reopen(struct reader *r, struct log *log, struct err *err)
{
	struct logs renamed = {0};
	struct log now = *log;
	int rc = reader_open_log(r, &now, err);

	if (!log->index_size || (rc == 0 && log_is_same(log, &now)))
		return rc;
	reader_list(r, log->folder, &renamed);
	for (size_t i = 0; i < renamed.n; i++) {
		if (log_is_same(log, &renamed.at[i]))
			now = renamed.at[i];
	}
	free(renamed.at);
	rc = reader_open_log(r, &now, err);
	if (rc < 0)
		return rc;
	if (!log_is_same(log, &now))
		return err_set(err, -ENOENT, "%s/%s%s was replaced while it was being read",
			log->folder->path, r->query->node, log->suffix);
	memcpy(log->suffix, now.suffix, sizeof(log->suffix));
	return 0;
}

/* ---- overlapping logs ---- */

/* Returns a checksum of the record at this position, with its text. 0: it can't be read. */
static uint64_t reader_checksum(struct reader *r, struct log *log, int64_t position)
{
	struct record record;
	struct hash_key key;

	if (reader_reopen(r, log, NULL) < 0 || !reader_next(r, log, &position, &record) ||
		pread(r->text, r->data, (size_t)record.len, record.offset) != record.len)
		return 0;
	key = (struct hash_key){(uint64_t)record.at, (uint64_t)record.offset};
	return hash_bytes(&key, r->data, (size_t)record.len);
}

/* Lets `copy` begin behind the records that `log` has too. Each may have grown since the copy was made. */
static void reader_trim_copy(struct reader *r, struct log *log, struct log *copy)
{
	int64_t low = 0, high = MIN(log->end, copy->end) / RECORD_BYTES, position;
	struct record record;

	while (low < high) {
		const int64_t middle = low ? (low + high) / 2 : 0;
		const uint64_t sum = reader_checksum(r, log, middle * RECORD_BYTES);

		if (sum && sum == reader_checksum(r, copy, middle * RECORD_BYTES))
			low = middle + 1;
		else
			high = middle;
	}
	position = copy->begin = MAX(copy->begin, low * RECORD_BYTES);
	if (reader_reopen(r, copy, NULL) == 0 && reader_next(r, copy, &position, &record))
		copy->from = record.at;
}

/* Ends part i where the next one begins, and adds its rest to the list. */
static void reader_split(struct reader *r, size_t i)
{
	struct logs *logs = &r->logs;
	struct log rest = logs->at[i];
	const int64_t until = logs->at[i + 1].from;
	struct record record;

	if (rest.modified < until || reader_reopen(r, &rest, NULL) < 0)
		return;
	do {
		if (!reader_next(r, &rest, &rest.begin, &record))
			return;
	} while (record.at <= until);
	rest.begin -= RECORD_BYTES;
	rest.from = record.at;
	logs->at[i].end = rest.begin;
	logs->at = xgrow(logs->at, logs->n, sizeof(rest));
	logs->at[logs->n++] = rest;
	qsort(logs->at + i + 1, logs->n - i - 1, sizeof(rest), log_compare);
}

static void reader_arrange(struct reader *r)
{
	struct logs *logs = &r->logs;

	for (size_t i = 0; i < logs->n && reader_continues(r); i++) {
		for (size_t k = i + 1; k < logs->n && logs->at[k].first == logs->at[i].first; k++) {
			if (log_compare_series(&logs->at[i], &logs->at[k]))
				reader_trim_copy(r, &logs->at[i], &logs->at[k]);
		}
	}
	qsort(logs->at, logs->n, sizeof(*logs->at), log_compare);
	for (size_t i = 0; i + 1 < logs->n && logs->n < LOGS_MAX && reader_continues(r); i++) {
		if (log_compare_series(&logs->at[i], &logs->at[i + 1]))
			reader_split(r, i);
	}
}

/* ---- passes ---- */

/* A network file system shows the same inode to all its clients, but not the same device. */
static void reader_send_of_log(
	struct reader *r, enum log_message kind, int64_t number, const struct log *log)
{
	char id[64];

	snprintf(id, sizeof(id), "%jx-%jx", (uintmax_t)log->inode, (uintmax_t)log->first);
	reader_send(r, kind, MIN(number, (int64_t)UINT32_MAX), id);
}

static void reader_on_line(int64_t at, const char *text, void *arg)
{
	struct reader *r = arg;

	r->count++;
	r->latest->count++;
	r->place++;
	if (r->counting || r->count <= r->skip)
		return;
	if (!r->placed)
		reader_send_of_log(r, LOG_MESSAGE_PLACE, r->place, r->latest);
	r->placed = true;
	reader_send(r, LOG_MESSAGE_LINE, at, text);
}

static void reader_add_event(struct reader *r, const struct record *record, size_t len)
{
	char shown[TEXT_PRINTABLE_MAX], line[2 * TEXT_PRINTABLE_MAX];
	const char *prefix = "";

	if (record->event == EVENT_ROTATION)
		return;
	if (record->event == EVENT_ATTACH)
		prefix = "connection by ";
	else if (record->event == EVENT_DETACH)
		prefix = "disconnection by ";
	snprintf(line, sizeof(line), "[%s%s]", prefix, text_printable(r->data, len, shown));
	log_lines_flush(&r->lines);
	reader_on_line(record->at, line, r);
}

static void reader_add_record(struct reader *r, struct log *log, const struct record *record)
{
	ssize_t n = pread(r->text, r->data, (size_t)record->len, record->offset);

	if (n < record->len)
		r->damaged = true;
	if (n <= 0)
		return;
	if (r->latest && log_compare_series(r->latest, log))
		log_lines_flush(&r->lines);
	r->latest = log;
	r->place = record->offset;
	r->placed = false;
	if (record->type == TYPE_CONSOLE)
		log_lines_add(&r->lines, record->at, r->data, (size_t)n);
	else
		reader_add_event(r, record, (size_t)n);
}

static int reader_read_log(struct reader *r, struct log *log, int64_t position, struct err *err)
{
	bool settled = *log->suffix || log->modified < r->begun - WRITING_SECONDS;
	int64_t indexed = 0, expected = position + RECORD_BYTES;
	struct record record;
	int rc = reader_reopen(r, log, err);

	if (rc < 0)
		return rc;
	r->damaged = false;
	while (position < log->end && reader_continues(r) &&
		reader_next(r, log, &position, &record)) {
		/* The parts before and after lost records are not one line. */
		if (position != expected)
			log_lines_flush(&r->lines);
		expected = position + RECORD_BYTES;
		if (record.at >= r->query->since)
			reader_add_record(r, log, &record);
		indexed = record.offset + record.len;
	}
	/* This part does not have the last record. */
	if (log->end < log->index_size || (log->begin && !indexed))
		settled = false;
	/* The record of an event leaves out its closing bracket. */
	if (r->damaged || (settled && log->text_size > indexed + 1))
		return err_set(err, -EBADMSG,
			"%s/%s%s or its index is damaged: some of its lines are missing",
			log->folder->path, r->query->node, log->suffix);
	return 0;
}

/* Reads from the position to the end, and counts the lines. */
static void reader_pass(struct reader *r, int64_t position)
{
	r->count = 0;
	for (size_t i = 0; i < r->logs.n && reader_continues(r); i++) {
		struct log *log = &r->logs.at[i];
		struct err err = {""};

		log->count = 0;
		if (position > 0 && position >= log->end - log->begin) {
			position -= log->end - log->begin;
			continue;
		}
		if (reader_read_log(r, log, log->begin + position - position % RECORD_BYTES, &err) <
			0) {
			log_lines_flush(&r->lines);
			if (log->modified >= r->query->since && r->count >= r->skip)
				reader_warn(r, &err);
		}
		position = 0;
	}
	log_lines_flush(&r->lines);
}

static void reader_announce(struct reader *r)
{
	int64_t left = r->count - r->skip;

	reader_send(r, LOG_MESSAGE_COUNT, left, "");
	for (size_t i = r->logs.n; i > 0 && left > 0; i--) {
		const struct log *log = &r->logs.at[i - 1];

		reader_send_of_log(r, LOG_MESSAGE_SHARE, MIN(left, log->count), log);
		left -= log->count;
	}
}

/* Returns the position from which a pass sends the latest lines. */
static int64_t reader_find_latest(struct reader *r)
{
	int64_t end = 0, position, distance = RECORD_BYTES;

	for (size_t i = 0; i < r->logs.n; i++)
		end += r->logs.at[i].end - r->logs.at[i].begin;
	r->counting = true;
	do {
		distance *= 4;
		position = MAX(end - distance, 0);
		reader_pass(r, position);
	} while (position > 0 && r->count < r->query->lines + FRAGMENTS_MAX);
	r->counting = false;
	r->skip = MAX(r->count - r->query->lines, 0);
	reader_announce(r);
	return position;
}

static void reader_add_folder(struct reader *r, struct folder *f, const char *logs)
{
	struct err err = {""};

	if (logs && folder_open(f, logs, &err) < 0)
		reader_warn(r, &err);
	if (f->dir)
		reader_list(r, f, &r->logs);
}

void log_read(struct log_folder *folder, const struct log_query *query, int out)
{
	struct reader *r = xcalloc(1, sizeof(*r));
	struct err err = {""};

	r->query = query;
	r->begun = time(NULL);
	r->out = out;
	r->index = r->text = -1;
	r->lines.row.emit = reader_on_line;
	r->lines.row.arg = r;
	buf_init(&r->pending, OUT_BYTES);
	if (log_folder_resolve(folder, &err) < 0)
		reader_warn(r, &err);
	reader_add_folder(r, &r->folders[0], folder->path);
	reader_add_folder(r, &r->folders[1], folder->former);
	if (r->logs.n) {
		reader_send(r, LOG_MESSAGE_FOUND, 0, "");
		reader_arrange(r);
		reader_pass(r, query->lines ? reader_find_latest(r) : 0);
	}
	reader_send(r, LOG_MESSAGE_END, 0, "");
	reader_flush(r);
	closep(&r->index);
	closep(&r->text);
	buf_done(&r->pending);
	free(r->logs.at);
	folder_done(&r->folders[0]);
	folder_done(&r->folders[1]);
	free(r);
}

/* ---- the state of a console ---- */

static enum log_console reader_console(
	struct reader *r, const struct folder *f, int64_t started, int64_t output_since)
{
	struct stat st = {0};
	struct record record;
	const int rc = reader_open_file(r, f, INDEX, "", &r->index, &st, NULL);
	const off_t begin = MAX(st.st_size - (off_t)sizeof(r->block), 0);
	ssize_t end;

	if (rc < 0)
		return rc == -ENOENT ? LOG_CONSOLE_NO_RECORD : LOG_CONSOLE_UNKNOWN;
	end = pread(r->index, r->block, (size_t)(st.st_size - begin), begin);
	for (; end >= RECORD_BYTES; end -= RECORD_BYTES) {
		if (!record_parse(r->block + end - RECORD_BYTES, &record))
			break;
		/* A confluent that is killed logs no disconnection. */
		if (record.at < started || record.event == EVENT_DISCONNECT)
			return LOG_CONSOLE_DOWN;
		if ((record.type == TYPE_CONSOLE && record.at >= output_since) ||
			record.event == EVENT_CONNECT)
			return LOG_CONSOLE_CONNECTED;
	}
	return begin == 0 && end == 0 ? LOG_CONSOLE_NO_RECORD : LOG_CONSOLE_UNKNOWN;
}

/* Returns the folder in which the node was logged last. */
static const struct folder *reader_current_folder(const struct reader *r)
{
	const struct folder *set = &r->folders[0], *former = &r->folders[1];
	time_t in_set;

	if (!former->dir)
		return set;
	in_set = set->dir ? reader_stat(r, set, INDEX, "").st_mtime : 0;
	return reader_stat(r, former, INDEX, "").st_mtime > in_set ? former : set;
}

void log_read_consoles(const struct log_folder *folder, int64_t started,
	const struct log_console_query *nodes, size_t n, enum log_console *ret)
{
	CLEANUP(freep) struct reader *r = xcalloc(1, sizeof(*r));
	struct log_query query = {0};

	r->query = &query;
	r->index = -1;
	/* The former folder alone would make consoles seem down that are logged in a refused one. */
	if (folder_open(&r->folders[0], folder->path, NULL) == 0 && folder->former)
		folder_open(&r->folders[1], folder->former, NULL);
	for (size_t i = 0; i < n; i++) {
		const struct folder *f;

		snprintf(query.node, sizeof(query.node), "%s", nodes[i].node);
		f = reader_current_folder(r);
		ret[i] = f->dir ? reader_console(r, f, MAX(started, nodes[i].connected_since),
					  nodes[i].output_since)
				: LOG_CONSOLE_UNKNOWN;
	}
	closep(&r->index);
	folder_done(&r->folders[0]);
	folder_done(&r->folders[1]);
}
