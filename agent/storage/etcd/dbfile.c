/*
 * The file is a bbolt database: B+trees of pages in the byte order of the machine. Pages 0 and 1 each describe a
 * transaction, and the later valid one counts. Its root tree holds the buckets. Bucket "key" maps a revision to the change
 * made at it, as a protobuf message; bucket "members" has an entry for each member id.
 *
 * Every offset is checked, and a walk reads no more bytes than the file has, so a cycle of pages ends.
 */
#include "config.h"
#include "etcd/dbfile.h"

#include <errno.h>
#include <stdbool.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/num.h"

#define MAGIC	      0xED0CDAEDu
#define PAGE_MIN      512u
#define PAGE_MAX      (64u << 10)
#define NODE_MAX      ((uint64_t)64 << 20) /* a page with its overflow */
#define DEPTH_MAX     32
#define PAGE_BRANCH   1
#define PAGE_LEAF     2
#define REVISION_SIZE 17 /* main revision, '_', sub revision; a deletion has a 't' after that */
#define WALK_DONE     1

struct page_header {
	uint64_t id;
	uint16_t flags, count;
	uint32_t overflow;
};

struct meta {
	uint32_t magic, version, page_size, flags;
	uint64_t root, sequence, freelist, pages, txid, checksum;
};

/* pos counts from the element. */
struct branch_element {
	uint32_t pos, key_size;
	uint64_t page;
};

struct leaf_element {
	uint32_t flags, pos, key_size, value_size;
};

/* With root 0 the only page follows. */
struct bucket_header {
	uint64_t root, sequence;
};

struct bytes {
	const unsigned char *at;
	size_t len;
};

struct dbfile {
	int fd;
	struct meta meta;
	uint64_t budget; /* pages that may still be read */
	struct err *err;
};

struct walk {
	struct dbfile *file;
	bool backwards;
	/* 0: go on; WALK_DONE or a negative errno ends the walk. */
	int (*entry)(struct walk *walk, struct bytes key, struct bytes value);
	void *arg;
};

static int damaged(const struct dbfile *file, const char *what)
{
	return err_set(file->err, -EBADMSG, "it is damaged (%s)", what);
}

static int dbfile_read(const struct dbfile *file, void *to, size_t len, uint64_t offset)
{
	for (size_t at = 0; at < len;) {
		ssize_t n = pread(file->fd, (char *)to + at, len - at, (off_t)(offset + at));

		if (n < 0 && errno != EINTR)
			return err_errno(file->err, -errno, "it can't be read");
		if (n == 0)
			return damaged(file, "its end is missing");
		if (n > 0)
			at += (size_t)n;
	}
	return 0;
}

/* ---- the last transaction ---- */

static bool meta_is_valid(const struct meta *meta)
{
	const unsigned char *bytes = (const unsigned char *)meta;
	uint64_t hash = UINT64_C(0xcbf29ce484222325); /* FNV-1a */

	for (size_t i = 0; i < offsetof(struct meta, checksum); i++)
		hash = (hash ^ bytes[i]) * UINT64_C(0x100000001b3);
	return meta->magic == MAGIC && meta->version == 2 && meta->checksum == hash &&
	       meta->page_size >= PAGE_MIN && meta->page_size <= PAGE_MAX;
}

static int dbfile_open(struct dbfile *file)
{
	struct stat st;

	if (fstat(file->fd, &st) < 0)
		return err_errno(file->err, -errno, "it can't be read");
	/* page 0 may be torn, and then the place of page 1 is not known */
	for (uint32_t offset = 0; offset <= PAGE_MAX; offset = offset ? 2 * offset : PAGE_MIN) {
		struct meta meta;
		int rc;

		if ((uint64_t)st.st_size < (uint64_t)offset + PAGE_MIN)
			break;
		rc = dbfile_read(file, &meta, sizeof(meta), offset + sizeof(struct page_header));
		if (rc < 0)
			return rc;
		if (meta_is_valid(&meta) && (!offset || offset == meta.page_size) &&
			(!file->meta.magic || meta.txid > file->meta.txid))
			file->meta = meta;
	}
	if (!file->meta.magic)
		return err_set(file->err, -EBADMSG, "it is no snapshot or database of etcd");
	if (file->meta.pages > (uint64_t)st.st_size / file->meta.page_size)
		return damaged(file, "its end is missing");
	return 0;
}

/* ---- trees ---- */

static int walk_tree(struct walk *walk, uint64_t id, unsigned depth);

static int walk_element(struct walk *walk, struct bytes rest, bool leaf, unsigned depth)
{
	struct branch_element branch;
	struct leaf_element e;

	if (!leaf) {
		memcpy(&branch, rest.at, sizeof(branch));
		return walk_tree(walk, branch.page, depth + 1);
	}
	memcpy(&e, rest.at, sizeof(e));
	if ((uint64_t)e.pos + e.key_size + e.value_size > rest.len)
		return damaged(walk->file, "an entry is outside its page");
	return walk->entry(walk, (struct bytes){rest.at + e.pos, e.key_size},
		(struct bytes){rest.at + e.pos + e.key_size, e.value_size});
}

static int walk_page(struct walk *walk, struct bytes page, unsigned depth)
{
	const size_t size = sizeof(struct leaf_element); /* that of a branch element, too */
	struct page_header header;
	int rc = 0;

	if (page.len < sizeof(header))
		return damaged(walk->file, "a page is too short");
	memcpy(&header, page.at, sizeof(header));
	if ((header.flags != PAGE_LEAF && header.flags != PAGE_BRANCH) ||
		sizeof(header) + header.count * size > page.len)
		return damaged(walk->file, "a page has an invalid header");
	for (size_t i = 0; i < header.count && rc == 0; i++) {
		size_t at = sizeof(header) + size * (walk->backwards ? header.count - 1u - i : i);

		rc = walk_element(walk, (struct bytes){page.at + at, page.len - at},
			header.flags == PAGE_LEAF, depth);
	}
	return rc;
}

static int walk_tree(struct walk *walk, uint64_t id, unsigned depth)
{
	struct dbfile *file = walk->file;
	uint64_t size = file->meta.page_size, pages;
	CLEANUP(freep) unsigned char *page = NULL;
	struct page_header header;
	int rc;

	if (id < 2 || id >= file->meta.pages || depth > DEPTH_MAX)
		return damaged(file, "a page refers to an invalid one");
	rc = dbfile_read(file, &header, sizeof(header), id * size);
	if (rc < 0)
		return rc;
	pages = (uint64_t)header.overflow + 1;
	if (header.id != id || pages > file->budget || pages * size > NODE_MAX)
		return damaged(file, "a page has an invalid header");
	file->budget -= pages;
	page = xmalloc((size_t)(pages * size));
	rc = dbfile_read(file, page, (size_t)(pages * size), id * size);
	return rc < 0 ? rc : walk_page(walk, (struct bytes){page, (size_t)(pages * size)}, depth);
}

struct search {
	const char *name;
	struct walk *inner;
};

static int search_entry(struct walk *walk, struct bytes key, struct bytes value)
{
	const struct search *search = walk->arg;
	struct bucket_header bucket;
	int rc;

	if (key.len != strlen(search->name) || memcmp(key.at, search->name, key.len) != 0)
		return 0;
	if (value.len < sizeof(bucket))
		return damaged(walk->file, "a bucket is too short");
	memcpy(&bucket, value.at, sizeof(bucket));
	value = (struct bytes){value.at + sizeof(bucket), value.len - sizeof(bucket)};
	rc = bucket.root ? walk_tree(search->inner, bucket.root, 0)
			 : walk_page(search->inner, value, 0);
	return rc < 0 ? rc : WALK_DONE;
}

/* A missing bucket has no entries. */
static int walk_bucket(struct walk *inner, const char *name)
{
	struct search search = {.name = name, .inner = inner};
	struct walk walk = {.file = inner->file, .entry = search_entry, .arg = &search};
	int rc;

	walk.file->budget = walk.file->meta.pages;
	rc = walk_tree(&walk, walk.file->meta.root, 0);
	return rc < 0 ? rc : 0;
}

/* ---- what etcd stores ---- */

/* New, with a NUL after the bytes. */
static char *bytes_text(struct bytes bytes)
{
	char *text = xcalloc(1, bytes.len + 1);

	memcpy(text, bytes.at, bytes.len);
	return text;
}

static int read_revision(const struct dbfile *file, struct bytes key, int64_t *ret)
{
	uint64_t revision = 0;

	if (key.len < REVISION_SIZE || key.len > REVISION_SIZE + 1 || key.at[0] >= 0x80 ||
		key.at[8] != '_')
		return damaged(file, "an entry has an invalid revision");
	for (size_t i = 0; i < 8; i++)
		revision = revision << 8 | key.at[i];
	*ret = (int64_t)revision;
	return 0;
}

static int info_on_key(struct walk *walk, struct bytes key, struct bytes value UNUSED)
{
	struct etcd_dbfile_info *info = walk->arg;
	int rc = read_revision(walk->file, key, &info->revision);

	return rc < 0 ? rc : WALK_DONE;
}

/* A compaction removes the last change, too, if that was a deletion. */
static int info_on_meta(struct walk *walk, struct bytes key, struct bytes value)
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

static int info_on_member(struct walk *walk, struct bytes key, struct bytes value UNUSED)
{
	struct etcd_dbfile_info *info = walk->arg;
	CLEANUP(freep) char *id = bytes_text(key);

	if (num_hex(id, &info->members[info->n_members]) < 0)
		return damaged(walk->file, "a member has an invalid id");
	return ++info->n_members == ETCD_DBFILE_MEMBERS_MAX ? WALK_DONE : 0;
}

int etcd_dbfile_info(int fd, struct etcd_dbfile_info *ret, struct err *err)
{
	struct dbfile file = {.fd = fd, .err = err};
	struct walk keys = {.file = &file, .backwards = true, .entry = info_on_key, .arg = ret};
	struct walk meta = {.file = &file, .entry = info_on_meta, .arg = ret};
	struct walk members = {.file = &file, .entry = info_on_member, .arg = ret};
	int rc = dbfile_open(&file);

	*ret = (struct etcd_dbfile_info){0};
	if (rc == 0)
		rc = walk_bucket(&keys, "key");
	if (rc == 0)
		rc = walk_bucket(&meta, "meta");
	return rc < 0 ? rc : walk_bucket(&members, "members");
}

static bool take_varint(struct bytes *from, uint64_t *ret)
{
	*ret = 0;
	for (unsigned shift = 0; shift < 64 && from->len; shift += 7) {
		unsigned char byte = *from->at++;

		from->len--;
		*ret |= (uint64_t)(byte & 0x7f) << shift;
		if (byte < 0x80)
			return true;
	}
	return false;
}

/* The message KeyValue has only numbers (wire type 0) and strings (2). */
static bool take_kv(struct bytes from, struct etcd_kv *kv, struct bytes *key, struct bytes *value)
{
	int64_t *numbers[] = {[2] = &kv->create_revision, [4] = &kv->version, [6] = &kv->lease};
	struct bytes *strings[ARRAY_SIZE(numbers)] = {[1] = key, [5] = value};

	while (from.len) {
		uint64_t tag, n, field;

		if (!take_varint(&from, &tag) || !take_varint(&from, &n))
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
			*strings[field] = (struct bytes){from.at, (size_t)n};
		from = (struct bytes){from.at + n, from.len - (size_t)n};
	}
	return key->len > 0;
}

struct each {
	etcd_dbfile_fn *fn;
	void *arg;
	int64_t last;
};

static int each_on_key(struct walk *walk, struct bytes revision, struct bytes message)
{
	struct each *each = walk->arg;
	struct etcd_event event = {.deleted = revision.len > REVISION_SIZE};
	struct bytes key = {message.at, 0}, value = {message.at, 0};
	CLEANUP(freep) char *key_text = NULL;
	CLEANUP(freep) char *value_text = NULL;
	int rc = read_revision(walk->file, revision, &event.kv.mod_revision);

	if (rc < 0)
		return rc;
	if (event.kv.mod_revision < each->last || !take_kv(message, &event.kv, &key, &value))
		return damaged(walk->file, "an entry is invalid");
	each->last = event.kv.mod_revision;
	event.kv.key = key_text = bytes_text(key);
	event.kv.key_len = key.len;
	event.kv.value = value_text = bytes_text(value);
	event.kv.value_len = value.len;
	rc = each->fn(&event, each->arg, walk->file->err);
	return rc < 0 ? rc : 0;
}

int etcd_dbfile_each(int fd, etcd_dbfile_fn *fn, void *arg, struct err *err)
{
	struct dbfile file = {.fd = fd, .err = err};
	struct each each = {.fn = fn, .arg = arg};
	struct walk walk = {.file = &file, .entry = each_on_key, .arg = &each};
	int rc = dbfile_open(&file);

	return rc < 0 ? rc : walk_bucket(&walk, "key");
}
