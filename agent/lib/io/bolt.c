/*
 * B+trees of pages in the byte order of the machine. Pages 0 and 1 each describe a transaction, and the later valid one counts.
 * Its root tree holds the buckets.
 *
 * Every offset is checked, and a walk reads no more bytes than the file has, so a cycle of pages ends.
 */
#include "config.h"
#include "io/bolt.h"

#include <errno.h>
#include <stdckdint.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"

#define MAGIC	    0xED0CDAEDu
#define PAGE_MIN    512u
#define PAGE_MAX    (64u << 10)
#define NODE_MAX    ((uint64_t)64 << 20) /* a page with its overflow */
#define DEPTH_MAX   32
#define PAGE_BRANCH 1
#define PAGE_LEAF   2

struct page_header {
	uint64_t id;
	uint16_t flags, count;
	uint32_t overflow;
};

/* pos counts from the element. */
struct branch_element {
	/* cppcheck-suppress unusedStructMember ; the layout of the file */
	uint32_t pos, key_size;
	uint64_t page;
};

struct leaf_element {
	uint32_t flags, pos, key_size, value_size;
};

/* With root 0 the only page follows. */
struct bucket_header {
	/* cppcheck-suppress unusedStructMember ; the layout of the file */
	uint64_t root, sequence;
};

int bolt_damaged(const struct bolt *file, const char *what)
{
	return err_set(file->err, -EBADMSG, "it is damaged (%s)", what);
}

static int bolt_read(const struct bolt *file, void *to, size_t len, uint64_t offset)
{
	for (size_t at = 0; at < len;) {
		ssize_t n = pread(file->fd, (char *)to + at, len - at, (off_t)(offset + at));

		if (n < 0 && errno != EINTR)
			return err_errno(file->err, -errno, "it can't be read");
		if (n == 0)
			return bolt_damaged(file, "truncated");
		if (n > 0)
			at += (size_t)n;
	}
	return 0;
}

/* ---- the last transaction ---- */

static bool meta_is_valid(const struct bolt_meta *meta)
{
	const unsigned char *bytes = (const unsigned char *)meta;
	uint64_t hash = UINT64_C(0xcbf29ce484222325); /* FNV-1a */

	for (size_t i = 0; i < offsetof(struct bolt_meta, checksum); i++)
		hash = (hash ^ bytes[i]) * UINT64_C(0x100000001b3);
	return meta->magic == MAGIC && meta->version == 2 && meta->checksum == hash &&
	       meta->page_size >= PAGE_MIN && meta->page_size <= PAGE_MAX;
}

int bolt_open(struct bolt *file)
{
	struct stat st;

	if (fstat(file->fd, &st) < 0)
		return err_errno(file->err, -errno, "it can't be read");
	/* page 0 may be torn, and then the place of page 1 is not known */
	for (uint32_t offset = 0; offset <= PAGE_MAX; offset = offset ? 2 * offset : PAGE_MIN) {
		struct bolt_meta meta;
		int rc;

		if ((uint64_t)st.st_size < (uint64_t)offset + PAGE_MIN)
			break;
		rc = bolt_read(file, &meta, sizeof(meta), offset + sizeof(struct page_header));
		if (rc < 0)
			return rc;
		if (meta_is_valid(&meta) && (!offset || offset == meta.page_size) &&
			(!file->meta.magic || meta.txid > file->meta.txid))
			file->meta = meta;
	}
	if (!file->meta.magic)
		return err_set(file->err, -EBADMSG, "it is not an etcd snapshot or database");
	if (file->meta.pages > (uint64_t)st.st_size / file->meta.page_size)
		return bolt_damaged(file, "truncated");
	return 0;
}

/* ---- trees ---- */

static int walk_tree(struct bolt_walk *walk, uint64_t id, unsigned depth);

static int walk_element(struct bolt_walk *walk, struct bolt_bytes rest, bool leaf, unsigned depth)
{
	struct branch_element branch;
	struct leaf_element e;

	if (!leaf) {
		memcpy(&branch, rest.at, sizeof(branch));
		return walk_tree(walk, branch.page, depth + 1);
	}
	memcpy(&e, rest.at, sizeof(e));
	if ((uint64_t)e.pos + e.key_size + e.value_size > rest.len)
		return bolt_damaged(walk->file, "an entry is outside its page");
	return walk->entry(walk, (struct bolt_bytes){rest.at + e.pos, e.key_size},
		(struct bolt_bytes){rest.at + e.pos + e.key_size, e.value_size});
}

static int walk_page(struct bolt_walk *walk, struct bolt_bytes page, unsigned depth)
{
	const size_t size = sizeof(struct leaf_element); /* that of a branch element, too */
	struct page_header header;
	int rc = 0;

	if (page.len < sizeof(header))
		return bolt_damaged(walk->file, "a page is too short");
	memcpy(&header, page.at, sizeof(header));
	if ((header.flags != PAGE_LEAF && header.flags != PAGE_BRANCH) ||
		sizeof(header) + header.count * size > page.len)
		return bolt_damaged(walk->file, "a page has an invalid header");
	for (size_t i = 0; i < header.count && rc == 0; i++) {
		size_t at = sizeof(header) + size * (walk->backwards ? header.count - 1u - i : i);

		rc = walk_element(walk, (struct bolt_bytes){page.at + at, page.len - at},
			header.flags == PAGE_LEAF, depth);
	}
	return rc;
}

static int walk_tree(struct bolt_walk *walk, uint64_t id, unsigned depth)
{
	struct bolt *file = walk->file;
	uint64_t size = file->meta.page_size, pages;
	CLEANUP(freep) unsigned char *page = NULL;
	struct page_header header;
	size_t bytes;
	int rc;

	if (id < 2 || id >= file->meta.pages || depth > DEPTH_MAX)
		return bolt_damaged(file, "invalid page reference");
	rc = bolt_read(file, &header, sizeof(header), id * size);
	if (rc < 0)
		return rc;
	pages = (uint64_t)header.overflow + 1;
	if (header.id != id || pages > file->budget || ckd_mul(&bytes, pages, size) ||
		bytes > NODE_MAX)
		return bolt_damaged(file, "a page has an invalid header");
	file->budget -= pages;
	page = xmalloc(bytes);
	rc = bolt_read(file, page, bytes, id * size);
	return rc < 0 ? rc : walk_page(walk, (struct bolt_bytes){page, bytes}, depth);
}

struct search {
	const char *name;
	struct bolt_walk *inner;
};

static int search_entry(struct bolt_walk *walk, struct bolt_bytes key, struct bolt_bytes value)
{
	const struct search *search = walk->arg;
	struct bucket_header bucket;
	int rc;

	if (key.len != strlen(search->name) || memcmp(key.at, search->name, key.len) != 0)
		return 0;
	if (value.len < sizeof(bucket))
		return bolt_damaged(walk->file, "a bucket is too short");
	memcpy(&bucket, value.at, sizeof(bucket));
	value = (struct bolt_bytes){value.at + sizeof(bucket), value.len - sizeof(bucket)};
	rc = bucket.root ? walk_tree(search->inner, bucket.root, 0)
			 : walk_page(search->inner, value, 0);
	return rc < 0 ? rc : BOLT_DONE;
}

int bolt_walk_bucket(struct bolt_walk *inner, const char *name)
{
	struct search search = {.name = name, .inner = inner};
	struct bolt_walk walk = {.file = inner->file, .entry = search_entry, .arg = &search};
	int rc;

	walk.file->budget = walk.file->meta.pages;
	rc = walk_tree(&walk, walk.file->meta.root, 0);
	return rc < 0 ? rc : 0;
}

bool bolt_take_varint(struct bolt_bytes *from, uint64_t *ret)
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
