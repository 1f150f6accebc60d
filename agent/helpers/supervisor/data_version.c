#include "config.h"
#include "supervisor/data_version.h"

#include <dirent.h>
#include <endian.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "conf/conf.h"
#include "io/bolt.h"
#include "wire/json.h"

/* ---- the database ---- */

static int version_on_entry(struct bolt_walk *walk, struct bolt_bytes key, struct bolt_bytes value)
{
	static const char name[] = "clusterVersion";

	if (key.len != strlen(name) || memcmp(key.at, name, key.len) != 0)
		return 0;
	if (value.len < ETCD_VERSION_MAX)
		memcpy(walk->arg, value.at, value.len);
	return BOLT_DONE;
}

bool data_version_read(const char *database, char ret[ETCD_VERSION_MAX])
{
	char version[ETCD_VERSION_MAX] = "";
	CLEANUP(closep) int fd = open(database, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	struct bolt file = {.fd = fd};
	struct bolt_walk walk = {.file = &file, .entry = version_on_entry, .arg = version};

	if (fd < 0 || bolt_open(&file) != 0 || bolt_walk_bucket(&walk, "cluster") != 0)
		return false;
	if (!*version || version[strspn(version, "0123456789.")])
		return false;
	memcpy(ret, version, sizeof(version));
	return true;
}

/* etcd writes the voters as JSON without blanks. Their ids have 64 bits, which a parser for JSON would round. */
struct members_scan {
	char *voters; /* raft's, as ",ID,ID,"; NULL: not stored, as by etcd 3.4 */
	bool promoted, private, remote;
};

static int members_on_meta(struct bolt_walk *walk, struct bolt_bytes key, struct bolt_bytes value)
{
	struct members_scan *scan = walk->arg;
	CLEANUP(freep) char *name = xstrndup((const char *)key.at, key.len);
	CLEANUP(freep) char *text = xstrndup((const char *)value.at, value.len);
	const char *list = text_after(text, "{\"voters\":[");

	if (!text_eq(name, "confState") || !list)
		return 0;
	scan->voters = xasprintf(",%.*s,", (int)strcspn(list, "]"), list);
	return BOLT_DONE;
}

static int members_on_member(struct bolt_walk *walk, struct bolt_bytes key, struct bolt_bytes value)
{
	struct members_scan *scan = walk->arg;
	CLEANUP(freep) char *hex = xstrndup((const char *)key.at, key.len);
	CLEANUP(json_freep) json *member = NULL;
	struct err ignored = {""};
	bool is_learner = false;
	const char *url;
	uint64_t id;

	/* A member that can't be read may be on another server. */
	if (json_parse((const char *)value.at, value.len, &member, &ignored) < 0) {
		scan->remote = true;
		return 0;
	}
	url = json_text(json_first(json_get(member, "peerURLs")));
	if (url && text_starts(url, ETCD_PRIVATE_URL))
		scan->private = true;
	else if (!url || !conf_url_is_loopback(url))
		scan->remote = true;
	json_as_bool(json_get(member, "isLearner"), &is_learner);
	if (scan->voters && is_learner && num_hex(hex, &id) == 0) {
		CLEANUP(freep) char *voter = xasprintf(",%" PRIu64 ",", id);

		if (strstr(scan->voters, voter))
			scan->promoted = true;
	}
	return 0;
}

bool data_version_read_stale(const char *database, bool *ret)
{
	struct members_scan scan = {.voters = NULL};
	CLEANUP(closep) int fd = open(database, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	struct bolt file = {.fd = fd};
	struct bolt_walk meta = {.file = &file, .entry = members_on_meta, .arg = &scan};
	struct bolt_walk members = {.file = &file, .entry = members_on_member, .arg = &scan};
	bool known = fd >= 0 && bolt_open(&file) == 0 && bolt_walk_bucket(&meta, "meta") == 0 &&
		     bolt_walk_bucket(&members, "members") == 0;

	if (known)
		*ret = scan.promoted || (scan.private && scan.remote);
	free(scan.voters);
	return known;
}

/* ---- the log: frames with a protobuf message each ---- */

enum { RECORD_TYPE = 1, RECORD_DATA = 3 };
enum { TYPE_ENTRY = 2, TYPE_SNAPSHOT = 5 };
enum { ENTRY_TYPE = 1, ENTRY_INDEX = 3, ENTRY_DATA = 4 };
enum { SNAPSHOT_INDEX = 1 };
enum { REQUEST_V2 = 2 }; /* the method of a request of v2; no request of v3 has this field */

#define FIELDS	  5
#define HEAD_MAX  128 /* of a record: has all of these fields */
#define FRAME_LEN ((UINT64_C(1) << 56) - 1)

struct fields {
	uint64_t number[FIELDS];
	struct bolt_bytes bytes[FIELDS];
};

/* The highest indexes. */
struct wal_scan {
	uint64_t snapshot, v2;
};

/* The message may be cut off. Its fields are varints or have a length. */
static struct fields read_fields(struct bolt_bytes b)
{
	struct fields fields = {0};
	uint64_t tag, value;

	while (bolt_take_varint(&b, &tag) && bolt_take_varint(&b, &value)) {
		size_t len = tag & 7 ? MIN(value, b.len) : 0;

		if (tag >> 3 < FIELDS) {
			fields.number[tag >> 3] = value;
			fields.bytes[tag >> 3] = (struct bolt_bytes){b.at, len};
		}
		b = (struct bolt_bytes){b.at + len, b.len - len};
	}
	return fields;
}

static void wal_scan_record(struct wal_scan *scan, struct bolt_bytes head)
{
	const struct fields record = read_fields(head);
	const struct fields data = read_fields(record.bytes[RECORD_DATA]);

	if (record.number[RECORD_TYPE] == TYPE_SNAPSHOT)
		scan->snapshot = MAX(scan->snapshot, data.number[SNAPSHOT_INDEX]);
	/* other types of entries change the members */
	if (record.number[RECORD_TYPE] == TYPE_ENTRY && data.number[ENTRY_TYPE] == 0 &&
		read_fields(data.bytes[ENTRY_DATA]).bytes[REQUEST_V2].len)
		scan->v2 = MAX(scan->v2, data.number[ENTRY_INDEX]);
}

static void wal_scan_file(struct wal_scan *scan, const char *path)
{
	FILE *file = fopen(path, "re");
	unsigned char head[HEAD_MAX];
	uint64_t frame;

	if (!file)
		return;
	/* the unused end of a file is zero */
	while (fread(&frame, sizeof(frame), 1, file) == 1 && frame) {
		uint64_t len = le64toh(frame) & FRAME_LEN;
		uint64_t padding = le64toh(frame) >> 63 ? le64toh(frame) >> 56 & 7 : 0;
		size_t n = fread(head, 1, MIN(len, sizeof(head)), file);

		wal_scan_record(scan, (struct bolt_bytes){head, n});
		if (fseeko(file, (off_t)(len + padding - n), SEEK_CUR) < 0)
			break;
	}
	fclose(file);
}

/* "SEQUENCE-INDEX.wal", with the index of its first entry. */
static int wal_select(const struct dirent *entry)
{
	return strlen(entry->d_name) == 37 && text_eq(entry->d_name + 33, ".wal");
}

bool data_version_has_old_log(const char *wal)
{
	struct wal_scan scan = {0, 0};
	struct dirent **found = NULL;
	uint64_t first = UINT64_MAX;

	for (int i = scandir(wal, &found, wal_select, alphasort); i-- > 0; free(found[i])) {
		CLEANUP(freep) char *path = file_join(wal, found[i]->d_name);
		CLEANUP(freep) char *index = xstrndup(found[i]->d_name + 17, 16);

		if (first > scan.snapshot && num_hex(index, &first) == 0)
			wal_scan_file(&scan, path);
	}
	free(found);
	return scan.v2 > scan.snapshot;
}
