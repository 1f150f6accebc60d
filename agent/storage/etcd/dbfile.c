/*
 * Bucket "key" maps a revision to the change made at it, as a protobuf message; bucket "members" has an entry for each member
 * id.
 */
#include "config.h"
#include "etcd/dbfile.h"

#include <string.h>

#include "base/mem.h"
#include "base/num.h"
#include "io/bolt.h"

#define REVISION_SIZE 17 /* main revision, '_', sub revision; a deletion has a 't' after that */

/* New, with a NUL after the bytes. */
static char *bytes_text(struct bolt_bytes bytes)
{
	char *text = xcalloc(1, bytes.len + 1);

	memcpy(text, bytes.at, bytes.len);
	return text;
}

static int read_revision(const struct bolt *file, struct bolt_bytes key, int64_t *ret)
{
	uint64_t revision = 0;

	if (key.len < REVISION_SIZE || key.len > REVISION_SIZE + 1 || key.at[0] >= 0x80 ||
		key.at[8] != '_')
		return bolt_damaged(file, "an entry has an invalid revision");
	for (size_t i = 0; i < 8; i++)
		revision = revision << 8 | key.at[i];
	*ret = (int64_t)revision;
	return 0;
}

static int info_on_key(
	struct bolt_walk *walk, struct bolt_bytes key, struct bolt_bytes value UNUSED)
{
	struct etcd_dbfile_info *info = walk->arg;
	int rc = read_revision(walk->file, key, &info->revision);

	return rc < 0 ? rc : BOLT_DONE;
}

/* A compaction removes the last change, too, if that was a deletion. */
static int info_on_meta(struct bolt_walk *walk, struct bolt_bytes key, struct bolt_bytes value)
{
	static const char name[] = "finishedCompactRev";
	struct etcd_dbfile_info *info = walk->arg;
	int64_t compacted = 0;
	int rc;

	if (key.len != strlen(name) || memcmp(key.at, name, key.len) != 0)
		return 0;
	rc = read_revision(walk->file, value, &compacted);
	info->revision = MAX(info->revision, compacted);
	return rc;
}

static int info_on_member(
	struct bolt_walk *walk, struct bolt_bytes key, struct bolt_bytes value UNUSED)
{
	struct etcd_dbfile_info *info = walk->arg;
	CLEANUP(freep) char *id = bytes_text(key);

	if (num_hex(id, &info->members[info->n_members]) < 0)
		return bolt_damaged(walk->file, "a member has an invalid id");
	return ++info->n_members == ETCD_DBFILE_MEMBERS_MAX ? BOLT_DONE : 0;
}

int etcd_dbfile_info(int fd, struct etcd_dbfile_info *ret, struct err *err)
{
	struct bolt file = {.fd = fd, .err = err};
	struct bolt_walk keys = {
		.file = &file, .backwards = true, .entry = info_on_key, .arg = ret};
	struct bolt_walk meta = {.file = &file, .entry = info_on_meta, .arg = ret};
	struct bolt_walk members = {.file = &file, .entry = info_on_member, .arg = ret};
	int rc = bolt_open(&file);

	*ret = (struct etcd_dbfile_info){0};
	if (rc == 0)
		rc = bolt_walk_bucket(&keys, "key");
	if (rc == 0)
		rc = bolt_walk_bucket(&meta, "meta");
	return rc < 0 ? rc : bolt_walk_bucket(&members, "members");
}

/* The message KeyValue has only numbers (wire type 0) and strings (2). */
static bool take_kv(struct bolt_bytes from, struct etcd_kv *kv, struct bolt_bytes *key,
	struct bolt_bytes *value)
{
	int64_t *numbers[] = {[2] = &kv->create_revision, [4] = &kv->version, [6] = &kv->lease};
	struct bolt_bytes *strings[ARRAY_SIZE(numbers)] = {[1] = key, [5] = value};

	while (from.len) {
		uint64_t tag, n, field;

		if (!bolt_take_varint(&from, &tag) || !bolt_take_varint(&from, &n))
			return false;
		field = tag >> 3 < ARRAY_SIZE(numbers) ? tag >> 3 : 0;
		if ((tag & 7) == 0) {
			if (numbers[field])
				*numbers[field] = (int64_t)n;
			continue;
		}
		if ((tag & 7) != 2 || n > from.len)
			return false;
		if (strings[field])
			*strings[field] = (struct bolt_bytes){from.at, (size_t)n};
		from = (struct bolt_bytes){from.at + n, from.len - (size_t)n};
	}
	return key->len > 0;
}

struct each {
	etcd_dbfile_fn *fn;
	void *arg;
	int64_t last;
};

static int each_on_key(
	struct bolt_walk *walk, struct bolt_bytes revision, struct bolt_bytes message)
{
	struct each *each = walk->arg;
	struct etcd_event event = {.deleted = revision.len > REVISION_SIZE};
	struct bolt_bytes key = {message.at, 0}, value = {message.at, 0};
	CLEANUP(freep) char *key_text = NULL;
	CLEANUP(freep) char *value_text = NULL;
	int rc = read_revision(walk->file, revision, &event.kv.mod_revision);

	if (rc < 0)
		return rc;
	if (event.kv.mod_revision < each->last || !take_kv(message, &event.kv, &key, &value))
		return bolt_damaged(walk->file, "an entry is invalid");
	each->last = event.kv.mod_revision;
	key_text = bytes_text(key);
	value_text = bytes_text(value);
	event.kv.key = key_text;
	event.kv.key_len = key.len;
	event.kv.value = value_text;
	event.kv.value_len = value.len;
	rc = each->fn(&event, each->arg, walk->file->err);
	return rc < 0 ? rc : 0;
}

int etcd_dbfile_each(int fd, etcd_dbfile_fn *fn, void *arg, struct err *err)
{
	struct bolt file = {.fd = fd, .err = err};
	struct each each = {.fn = fn, .arg = arg};
	struct bolt_walk walk = {.file = &file, .entry = each_on_key, .arg = &each};
	int rc = bolt_open(&file);

	return rc < 0 ? rc : bolt_walk_bucket(&walk, "key");
}
