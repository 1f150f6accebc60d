#include "config.h"
#include "store/pack.h"

#include <errno.h>
#include <string.h>

#include "base/hash.h"
#include "base/macros.h"

#define FRAME_HEAD   5	/* the tag and the length */
#define KV_HEAD	     28 /* three numbers of eight bytes and the length of the key */
#define MARK_VERSION 1

/* Arbitrary constants: the hashes protect against faults, not against attackers. */
static const struct hash_key key_a = {0x636f6c6c65637469, 0x766520636f707920};
static const struct hash_key key_b = {0x9e3779b97f4a7c15, 0xbf58476d1ce4e5b9};
static const struct hash_key key_mark = {0x94d049bb133111eb, 0x6d61726b6d61726b};

static void pack_put_number(char *at, uint64_t value, size_t bytes)
{
	for (size_t i = 0; i < bytes; i++)
		at[i] = (char)(unsigned char)(value >> 8 * i);
}

static uint64_t pack_get_number(const char *at, size_t bytes)
{
	uint64_t value = 0;

	for (size_t i = bytes; i-- > 0;)
		value = value << 8 | (unsigned char)at[i];
	return value;
}

/* ---- sums ---- */

uint64_t store_sum_add(struct store_sum *sum, const void *bytes, size_t len)
{
	uint64_t hash = hash_bytes(&key_a, bytes, len);

	sum->n++;
	sum->a += hash;
	sum->b += hash_bytes(&key_b, bytes, len);
	return hash;
}

uint64_t store_sum_remove(struct store_sum *sum, const void *bytes, size_t len)
{
	uint64_t hash = hash_bytes(&key_a, bytes, len);

	sum->n--;
	sum->a -= hash;
	sum->b -= hash_bytes(&key_b, bytes, len);
	return hash;
}

bool store_sum_equal(const struct store_sum *x, const struct store_sum *y)
{
	return x->n == y->n && x->a == y->a && x->b == y->b;
}

/* ---- packing ---- */

static char *pack_open_frame(struct buf *b, char tag, size_t len)
{
	char *at;

	if (len > STORE_FRAME_MAX)
		return NULL;
	at = buf_reserve(b, FRAME_HEAD + len);
	if (!at)
		return NULL;
	at[0] = tag;
	pack_put_number(at + 1, len, 4);
	b->len += FRAME_HEAD + len;
	b->data[b->len] = '\0';
	return at + FRAME_HEAD;
}

int store_pack_put(struct buf *b, const struct store_kv *kv)
{
	char *at;

	if (kv->key_len > STORE_FRAME_MAX || kv->value_len > STORE_FRAME_MAX)
		return -EMSGSIZE;
	at = pack_open_frame(b, 'P', KV_HEAD + kv->key_len + kv->value_len);
	if (!at)
		return -EMSGSIZE;
	pack_put_number(at, (uint64_t)kv->create_revision, 8);
	pack_put_number(at + 8, (uint64_t)kv->mod_revision, 8);
	pack_put_number(at + 16, (uint64_t)kv->lease, 8);
	pack_put_number(at + 24, kv->key_len, 4);
	if (kv->key_len)
		memcpy(at + KV_HEAD, kv->key, kv->key_len);
	if (kv->value_len)
		memcpy(at + KV_HEAD + kv->key_len, kv->value, kv->value_len);
	return 0;
}

int store_pack_delete(struct buf *b, const char *key, size_t key_len)
{
	char *at = pack_open_frame(b, 'D', key_len);

	if (!at)
		return -EMSGSIZE;
	if (key_len)
		memcpy(at, key, key_len);
	return 0;
}

int store_unpack_kv(struct store_kv *ret, const void *bytes, size_t len)
{
	const char *at = bytes;
	size_t key_len;

	if (len < KV_HEAD)
		return -EBADMSG;
	key_len = pack_get_number(at + 24, 4);
	if (key_len > len - KV_HEAD)
		return -EBADMSG;
	*ret = (struct store_kv){
		.key = at + KV_HEAD,
		.key_len = key_len,
		.value = at + KV_HEAD + key_len,
		.value_len = len - KV_HEAD - key_len,
		.create_revision = (int64_t)pack_get_number(at, 8),
		.mod_revision = (int64_t)pack_get_number(at + 8, 8),
		.lease = (int64_t)pack_get_number(at + 16, 8),
	};
	return 0;
}

/* The version, the mark, the sum and a hash of all of them; eight bytes each except for the id. */
void store_pack_mark(
	char ret[STORE_MARK_BYTES], const struct store_mark *mark, const struct store_sum *sum)
{
	const uint64_t numbers[] = {mark->cluster_id, mark->raft_term, (uint64_t)mark->revision,
		(uint64_t)mark->wall, sum->n, sum->a, sum->b};
	char *at = ret + 8 + STORE_ID_MAX;

	memset(ret, 0, STORE_MARK_BYTES);
	pack_put_number(ret, MARK_VERSION, 8);
	memcpy(ret + 8, mark->collective_id, strnlen(mark->collective_id, STORE_ID_MAX - 1));
	for (size_t i = 0; i < ARRAY_SIZE(numbers); i++, at += 8)
		pack_put_number(at, numbers[i], 8);
	pack_put_number(at, hash_bytes(&key_mark, ret, STORE_MARK_BYTES - 8), 8);
}

int store_unpack_mark(struct store_mark *mark, struct store_sum *sum, const void *bytes, size_t len,
	struct err *err)
{
	const char *at = bytes;
	const char *numbers = at + 8 + STORE_ID_MAX;

	if (len < 8 || pack_get_number(at, 8) != MARK_VERSION)
		return err_set(err, -EBADMSG, "the file's header has an unknown format");
	if (len != STORE_MARK_BYTES || at[8 + STORE_ID_MAX - 1] != '\0' ||
		pack_get_number(at + STORE_MARK_BYTES - 8, 8) !=
			hash_bytes(&key_mark, at, STORE_MARK_BYTES - 8))
		return err_set(err, -EBADMSG, "the file's header is damaged");
	*mark = (struct store_mark){
		.cluster_id = pack_get_number(numbers, 8),
		.raft_term = pack_get_number(numbers + 8, 8),
		.revision = (int64_t)pack_get_number(numbers + 16, 8),
		.wall = (usec_t)pack_get_number(numbers + 24, 8),
	};
	memcpy(mark->collective_id, at + 8, STORE_ID_MAX);
	*sum = (struct store_sum){
		.n = pack_get_number(numbers + 32, 8),
		.a = pack_get_number(numbers + 40, 8),
		.b = pack_get_number(numbers + 48, 8),
	};
	return 0;
}

/* ---- unpacking ---- */

bool store_next_frame(const char **at, size_t *left, struct store_frame *ret)
{
	size_t len;

	if (*left < FRAME_HEAD)
		return false;
	len = pack_get_number(*at + 1, 4);
	if (len > STORE_FRAME_MAX || len > *left - FRAME_HEAD)
		return false;
	*ret = (struct store_frame){.tag = **at, .bytes = *at + FRAME_HEAD, .len = len};
	*at += FRAME_HEAD + len;
	*left -= FRAME_HEAD + len;
	return true;
}

size_t store_whole_frames(const char *at, size_t len, size_t max)
{
	const char *next = at;
	size_t left = len;
	size_t whole = 0;
	struct store_frame frame;

	while (store_next_frame(&next, &left, &frame) && (!whole || len - left <= max))
		whole = len - left;
	return whole;
}
