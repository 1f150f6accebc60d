#include "config.h"
#include "tests/unit/storage/etcd/dbfile_help.h"

#include <check.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"

#define HEADER	   16 /* of a page, an element, or a bucket */
#define FIRST_LEAF 5  /* after the two meta pages, the root, the members and the branch */

static void put32(unsigned char *at, size_t value)
{
	memcpy(at, &(uint32_t){(uint32_t)value}, 4);
}

static void put64(unsigned char *at, uint64_t value)
{
	memcpy(at, &value, 8);
}

static unsigned char *begin_page(unsigned char *file, size_t id, uint16_t flags, size_t count)
{
	unsigned char *page = file + id * DBFILE_PAGE;

	put64(page, id);
	memcpy(page + 8, (uint16_t[]){flags, (uint16_t)count}, 4);
	return page;
}

/* The bytes of element i are at 256 * (i + 1). */
static void put_leaf(unsigned char *page, size_t i, const void *key, size_t key_len,
	const void *value, size_t len)
{
	unsigned char *element = page + HEADER * (i + 1), *bytes = page + 256 * (i + 1);

	put32(element + 4, (size_t)(bytes - element));
	put32(element + 8, key_len);
	put32(element + 12, len);
	memcpy(bytes, key, key_len);
	memcpy(bytes + key_len, value, len);
}

static size_t put_string(unsigned char *at, unsigned field, const char *text)
{
	size_t len = strlen(text);

	ck_assert_uint_lt(len, 1500);
	at[0] = (unsigned char)(field << 3 | 2);
	at[1] = (unsigned char)(len | 0x80);
	at[2] = (unsigned char)(len >> 7);
	memcpy(at + 3, text, len);
	return 3 + len;
}

static void put_change(unsigned char *page, const struct dbfile_change *change)
{
	unsigned char revision[18] = {[8] = '_', [17] = 't'}, message[3100];
	size_t len = put_string(message, 1, change->key);

	for (size_t i = 0; i < 8; i++)
		revision[i] = (unsigned char)((uint64_t)change->revision >> (56 - 8 * i));
	if (change->value)
		len += put_string(message + len, 5, change->value);
	put_leaf(page, 0, revision, change->value ? 17 : 18, message, len);
}

static void put_meta(unsigned char *file, size_t id, size_t pages)
{
	unsigned char *meta = begin_page(file, id, 4, 0) + HEADER;
	uint64_t hash = UINT64_C(0xcbf29ce484222325);

	put32(meta, 0xED0CDAED);
	put32(meta + 4, 2);
	put32(meta + 8, DBFILE_PAGE);
	put64(meta + 16, 2);
	put64(meta + 40, pages);
	put64(meta + 48, id);
	for (size_t i = 0; i < 56; i++)
		hash = (hash ^ meta[i]) * UINT64_C(0x100000001b3);
	put64(meta + 56, hash);
}

void dbfile_write_two(const char *path, uint64_t member, uint64_t second,
	const struct dbfile_change *changes, size_t n)
{
	const size_t pages = FIRST_LEAF + n;
	CLEANUP(freep) unsigned char *file = xcalloc(pages, DBFILE_PAGE);
	CLEANUP(freep) char *folder = xstrndup(path, (size_t)(strrchr(path, '/') - path));
	unsigned char *root = begin_page(file, 2, 2, 2), *branch = begin_page(file, 4, 1, n);
	unsigned char *members = begin_page(file, 3, 2, second ? 2 : 1);
	char id[17];

	put_meta(file, 0, pages);
	put_meta(file, 1, pages);
	put_leaf(root, 0, "key", 3, (uint64_t[]){4, 0}, HEADER);
	put_leaf(root, 1, "members", 7, (uint64_t[]){3, 0}, HEADER);
	snprintf(id, sizeof(id), "%" PRIx64, member);
	put_leaf(members, 0, id, strlen(id), "{}", 2);
	snprintf(id, sizeof(id), "%" PRIx64, second);
	if (second)
		put_leaf(members, 1, id, strlen(id), "{}", 2);
	for (size_t i = 0; i < n; i++) {
		put64(branch + HEADER * (i + 1) + 8, FIRST_LEAF + i);
		put_change(begin_page(file, FIRST_LEAF + i, 2, 1), &changes[i]);
	}
	ck_assert_int_eq(file_make_folder(folder, 0700, NULL), 0);
	ck_assert_int_eq(file_replace_unsynced(path, file, pages * DBFILE_PAGE, 0600, NULL), 0);
}

void dbfile_write(const char *path, uint64_t member, const struct dbfile_change *changes, size_t n)
{
	dbfile_write_two(path, member, 0, changes, n);
}
