/*
 * Encodes requests in the form that the gateway takes in every version: padded base64, snake_case,
 * 64-bit integers as texts, "ID" in capitals (another spelling is silently ignored). Also decides
 * which ranges a listing requests.
 */
#include "config.h"
#include "etcd/codec.h"

#include <inttypes.h>
#include <string.h>

#include "base/b64.h"
#include "base/mem.h"
#include "wire/json.h"

char *etcd_prefix_end(const void *prefix, size_t len, size_t *ret_len)
{
	unsigned char *end = xmalloc(len + 1);

	if (len)
		memcpy(end, prefix, len);
	while (len && end[len - 1] == 0xff)
		len--;
	if (len) {
		end[len - 1]++;
		*ret_len = len;
	} else {
		end[0] = '\0';
		*ret_len = 1;
	}
	return (char *)end;
}

static int codec_request_add_range(
	struct buf *b, const void *key, size_t key_len, const void *end, size_t end_len)
{
	CLEANUP(freep) char *key64 = b64_encode(key, key_len);
	CLEANUP(freep) char *end64 = end ? b64_encode(end, end_len) : NULL;

	if (!end)
		return buf_printf(b, "\"key\":\"%s\"", key64);
	return buf_printf(b, "\"key\":\"%s\",\"range_end\":\"%s\"", key64, end64);
}

static int add_i64(struct buf *b, const char *name, int64_t v)
{
	return v ? buf_printf(b, ",\"%s\":\"%" PRId64 "\"", name, v) : 0;
}

int etcd_encode_range(struct buf *b, const struct etcd_range_request *r)
{
	int rc = buf_str(b, "{");

	if (!rc)
		rc = codec_request_add_range(b, r->key, r->key_len, r->end, r->end_len);
	if (!rc)
		rc = add_i64(b, "limit", r->limit);
	if (!rc)
		rc = add_i64(b, "revision", r->revision);
	if (!rc)
		rc = add_i64(b, "min_mod_revision", r->min_mod_revision);
	if (!rc && r->keys_only)
		rc = buf_str(b, ",\"keys_only\":true");
	return rc ? rc : buf_str(b, "}");
}

int etcd_encode_watch(struct buf *b, const void *key, size_t key_len, const void *end,
	size_t end_len, int64_t start_revision)
{
	int rc = buf_str(b, "{\"create_request\":{");

	if (!rc)
		rc = codec_request_add_range(b, key, key_len, end, end_len);
	if (!rc)
		rc = add_i64(b, "start_revision", start_revision);
	return rc ? rc : buf_str(b, ",\"progress_notify\":true}}");
}

char *etcd_key_after(const char *key)
{
	return xasprintf("%s\1", key);
}

int etcd_encode_grant(struct buf *b, int64_t lease, int64_t ttl)
{
	return buf_printf(b, "{\"ID\":\"%" PRId64 "\",\"TTL\":\"%" PRId64 "\"}", lease, ttl);
}

int etcd_encode_lease(struct buf *b, int64_t lease)
{
	return buf_printf(b, "{\"ID\":\"%" PRId64 "\"}", lease);
}

int etcd_encode_authenticate(struct buf *b, const char *user, const char *password)
{
	CLEANUP(json_wipep) json *root = json_new_object();

	json_set_str(root, "name", user);
	json_set_str(root, "password", password);
	return json_print(root, b);
}

/* ---- the ranges of a listing ---- */

/* A range that has more pages than PAGES_MOST is made shorter by a byte more that its keys share,
 * one that fills less than 1/PAGES_LEAST of a page longer by a byte less. A byte is mostly a digit,
 * so it changes the length by a factor of about ten. */
#define PAGES_MOST  8
#define PAGES_LEAST 8

void etcd_pages_init(struct etcd_pages *pages, const char *prefix)
{
	size_t len = strlen(prefix);

	*pages = (struct etcd_pages){.prefix = xstrdup(prefix), .prefix_len = len};
	pages->prefix_end = etcd_prefix_end(prefix, len, &pages->prefix_end_len);
	etcd_pages_restart(pages);
}

void etcd_pages_done(struct etcd_pages *pages)
{
	free(pages->prefix);
	free(pages->prefix_end);
	free(pages->key);
	free(pages->end);
	*pages = (struct etcd_pages){0};
}

static void pages_set_key(struct etcd_pages *pages, const char *key, size_t len)
{
	char *copy = xmemdup(key, len);

	free(pages->key);
	pages->key = copy;
	pages->key_len = len;
}

/* Sets the end of the range behind the last key that shares its first `shared` bytes with `key`. */
static void pages_set_end(struct etcd_pages *pages)
{
	free(pages->end);
	pages->end =
		etcd_prefix_end(pages->key, MIN(pages->shared, pages->key_len), &pages->end_len);
}

void etcd_pages_restart(struct etcd_pages *pages)
{
	pages_set_key(pages, pages->prefix, pages->prefix_len);
	pages->shared = pages->prefix_len;
	pages->begun = false;
	pages_set_end(pages);
}

void etcd_pages_ask(const struct etcd_pages *pages, struct etcd_range_request *request)
{
	request->key = pages->key;
	request->key_len = pages->key_len;
	request->end = pages->end;
	request->end_len = pages->end_len;
}

/* The number of bytes that all keys of a page certainly share: those that its first and last key
 * have in common. */
static size_t pages_common_bytes(const struct etcd_pages *pages, const struct etcd_kv *last)
{
	size_t n = 0;

	while (n < MIN(pages->key_len, last->key_len) && pages->key[n] == last->key[n])
		n++;
	return n;
}

static bool pages_at_end(const struct etcd_pages *pages)
{
	return pages->end_len == pages->prefix_end_len &&
	       memcmp(pages->end, pages->prefix_end, pages->end_len) == 0;
}

/* The range is finished: moves to the next one. */
static bool pages_next_range(
	struct etcd_pages *pages, const struct etcd_reply *reply, int64_t limit)
{
	/* a range that began in the middle says nothing about the others */
	bool whole = !pages->begun && pages->key_len <= pages->shared;

	if (pages_at_end(pages))
		return false;
	if (whole && reply->count <= limit / PAGES_LEAST)
		pages->shared = MAX(pages->key_len - 1, pages->prefix_len);
	pages_set_key(pages, pages->end, pages->end_len);
	pages->begun = false;
	pages_set_end(pages);
	return true;
}

bool etcd_pages_take(struct etcd_pages *pages, const struct etcd_reply *reply, int64_t limit)
{
	const struct etcd_kv *last = reply->n_kvs ? &reply->kvs[reply->n_kvs - 1] : NULL;
	size_t shared;

	if (!reply->more || !last)
		return pages_next_range(pages, reply, limit);
	shared = pages_common_bytes(pages, last);
	/* with the NUL: the first key that can follow */
	pages_set_key(pages, last->key, last->key_len + 1);
	pages->begun = true;
	if (reply->count / PAGES_MOST > limit) {
		pages->shared = shared + 1;
		pages_set_end(pages);
	}
	return true;
}
