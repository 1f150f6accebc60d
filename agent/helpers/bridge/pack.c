#include "config.h"
#include "bridge/pack.h"

#include <endian.h>
#include <errno.h>
#include <msgpack.h>
#include <stdint.h>
#include <string.h>

#include "base/b64.h"
#include "base/mem.h"
#include "base/text.h"
#include "trust/confluent_keys.h"
#include "wire/plain.h"

#define BYTES_MAX 1024 /* of a salt, a hash or an encrypted secret */

/* ---- to msgpack: each function returns 0 for success ---- */

static int pack_on_write(void *arg, const char *data, size_t len)
{
	return buf_add(arg, data, len);
}

static int pack_text(msgpack_packer *p, const char *text)
{
	return msgpack_pack_str(p, strlen(text)) || msgpack_pack_str_body(p, text, strlen(text));
}

static int pack_bytes(msgpack_packer *p, const char *base64, size_t len)
{
	struct buf b = BUF_INIT(BYTES_MAX);
	int rc = b64_decode(base64, len, &b) < 0 || msgpack_pack_bin(p, b.len) ||
		 msgpack_pack_bin_body(p, buf_cstr(&b), b.len);

	buf_wipe(&b);
	return rc;
}

/* Returns the attribute's value as confluent stores it, or NULL if it is sent as it is. The caller frees it. */
static char *secret_encrypt(const json *attribute, const struct confluent_keys *keys)
{
	const char *clear;
	struct err err = {""};
	char *sealed;

	if (!keys || !json_name(attribute) || !text_starts(json_name(attribute), "secret."))
		return NULL;
	clear = json_text(json_get(attribute, "value"));
	if (!clear || strlen(clear) >= BYTES_MAX)
		return NULL;
	return confluent_keys_seal(keys, clear, strlen(clear), &sealed, &err) < 0 ? NULL : sealed;
}

/* `sealed` is NONCE!CIPHERTEXT!TAG!VERSION. */
static int pack_secret(msgpack_packer *p, const char *sealed)
{
	const size_t parts = 4;

	if (msgpack_pack_map(p, 1) || pack_text(p, "cryptvalue") || msgpack_pack_array(p, parts))
		return 1;
	for (size_t i = 0; i < parts; i++) {
		size_t len = strcspn(sealed, "!");

		if (pack_bytes(p, sealed, len))
			return 1;
		sealed += len + 1;
	}
	return 0;
}

static int pack_value(msgpack_packer *p, const json *value, const struct confluent_keys *keys)
{
	CLEANUP(freep) char *sealed = secret_encrypt(value, keys);
	const char *text = json_text(value);
	const char *hash =
		text && text_eq(json_name(value), "cryptpass") ? strchr(text, '!') : NULL;
	const json *child;
	double number;
	bool flag;

	if (sealed)
		return pack_secret(p, sealed);
	if (hash)
		return msgpack_pack_array(p, 2) || pack_bytes(p, text, (size_t)(hash - text)) ||
		       pack_bytes(p, hash + 1, strlen(hash + 1));
	if (text)
		return pack_text(p, text);
	if (json_as_bool(value, &flag))
		return flag ? msgpack_pack_true(p) : msgpack_pack_false(p);
	if (json_as_number(value, &number))
		return number >= -JSON_EXACT_MAX && number <= JSON_EXACT_MAX &&
				       !((double)(int64_t)number < number) &&
				       !((double)(int64_t)number > number)
			       ? msgpack_pack_int64(p, (int64_t)number)
			       : msgpack_pack_double(p, number);
	if (json_is_null(value))
		return msgpack_pack_nil(p);
	if (json_is_object(value) ? msgpack_pack_map(p, json_count(value))
				  : msgpack_pack_array(p, json_count(value)))
		return 1;
	json_foreach (child, value) {
		if ((json_is_object(value) && pack_text(p, json_name(child))) ||
			pack_value(p, child, keys))
			return 1;
	}
	return 0;
}

int pack_put(struct buf *b, const json *message, const struct confluent_keys *keys)
{
	bool sets_nodes =
		text_eq(json_text(json_get(message, "function")), "_rpc_set_node_attributes");
	size_t start = b->len;
	uint64_t len = 0;
	msgpack_packer p;

	msgpack_packer_init(&p, b, pack_on_write);
	if (buf_add(b, &len, PACK_HEADER) < 0 ||
		pack_value(&p, message, sets_nodes ? keys : NULL)) {
		buf_cut(b, start);
		return -EMSGSIZE;
	}
	len = htobe64(b->len - start - PACK_HEADER);
	memcpy(b->data + start, &len, PACK_HEADER);
	return 0;
}

/* ---- to JSON: each function returns NULL for what JSON can't hold ---- */

static char *unpack_text(const msgpack_object *o)
{
	const char *at;
	size_t len;
	char *text;

	if (o->type != MSGPACK_OBJECT_STR && o->type != MSGPACK_OBJECT_BIN)
		return NULL;
	at = o->type == MSGPACK_OBJECT_STR ? o->via.str.ptr : o->via.bin.ptr;
	len = o->type == MSGPACK_OBJECT_STR ? o->via.str.size : o->via.bin.size;
	text = xcalloc(len + 1, 1);
	for (size_t i = 0; i < len;) {
		size_t n = at[i] ? text_char_len(at + i, len - i) : 0;

		if (n == 0)
			text[i++] = PACK_SUBSTITUTE;
		memcpy(text + i, at + i, n);
		i += n;
	}
	return text;
}

static json *unpack_value(const msgpack_object *o);

static json *unpack_array(const msgpack_object_array *array)
{
	CLEANUP(json_wipep) json *result = json_new_array();

	for (uint32_t i = 0; i < array->size; i++) {
		json *child = unpack_value(&array->ptr[i]);

		if (!child)
			return NULL;
		json_add(result, child);
	}
	return TAKE(result);
}

/* A node's report is YAML, whose keys may be numbers, too. */
static char *unpack_key(const msgpack_object *o)
{
	CLEANUP(json_freep) json *key = unpack_value(o);
	CLEANUP(buf_done) struct buf text = BUF_INIT(PACK_MAX);

	return key && plain_print(key, &text) == 0 ? xstrdup(buf_cstr(&text)) : NULL;
}

static json *unpack_map(const msgpack_object_map *map, bool lenient)
{
	CLEANUP(json_wipep) json *result = json_new_object();

	for (uint32_t i = 0; i < map->size; i++) {
		const msgpack_object *key = &map->ptr[i].key;
		CLEANUP(freep) char *name = lenient ? unpack_text(key) : unpack_key(key);
		json *child = name ? unpack_value(&map->ptr[i].val) : NULL;

		if (!name || (!child && !lenient))
			return NULL;
		json_set(result, name, child ? child : json_new_null());
	}
	return TAKE(result);
}

/* The library limits the depth to 32. */
static json *unpack_value(const msgpack_object *o)
{
	CLEANUP(secret_freep) char *text = unpack_text(o);

	if (text)
		return json_new_str(text);
	if (o->type == MSGPACK_OBJECT_NIL)
		return json_new_null();
	if (o->type == MSGPACK_OBJECT_BOOLEAN)
		return json_new_bool(o->via.boolean);
	if (o->type == MSGPACK_OBJECT_POSITIVE_INTEGER)
		return json_new_number((double)o->via.u64);
	if (o->type == MSGPACK_OBJECT_NEGATIVE_INTEGER)
		return json_new_number((double)o->via.i64);
	if (o->type == MSGPACK_OBJECT_FLOAT64)
		return json_new_number(o->via.f64);
	if (o->type == MSGPACK_OBJECT_ARRAY)
		return unpack_array(&o->via.array);
	return o->type == MSGPACK_OBJECT_MAP ? unpack_map(&o->via.map, false) : NULL;
}

/* The library allocates what an array or a map claims to have before it reads any of it. An element takes a byte at least,
 * which limits that by the size of the message. */
static bool unpack_counts_fit(const unsigned char *at, size_t len)
{
	/* by type, from 0xc0 on: the bytes of its length or count, and the further ones that it always has */
	static const char widths[] = "00001241240000000000000001242424";
	static const unsigned char fixed[32] = {
		[7] = 1, 1, 1, 4, 8, 1, 2, 4, 8, 1, 2, 4, 8, 2, 3, 5, 9, 17};
	uint64_t open = 1, i = 0;

	for (; open > 0 && i + open <= len; open--) {
		unsigned type = at[i++];
		uint64_t n = type < 0x80 || type >= 0xc0 ? 0 : type & (type < 0xa0 ? 0x0f : 0x1f);

		if (type >= 0xc0 && type < 0xe0) {
			for (int w = widths[type - 0xc0] - '0'; w > 0 && i < len; w--)
				n = n << 8 | at[i++];
			i += fixed[type - 0xc0];
		}
		if (type >> 4 == 0x8 || type == 0xde || type == 0xdf)
			open += 2 * n;
		else if (type >> 4 == 0x9 || type == 0xdc || type == 0xdd)
			open += n;
		else
			i += n;
	}
	return open == 0;
}

/* Any node can report a value that is too deep for the library, and must not end confluent's connection by that. The last
 * member of a call is its id: 8 bytes in base64. */
static json *unpack_id_only(const char *at, size_t len)
{
	static const char key[] = "\xa3xid\xac";
	const size_t id_len = 12;
	msgpack_object id = {.type = MSGPACK_OBJECT_STR};
	json *call;

	if (len < strlen(key) + id_len ||
		memcmp(at + len - id_len - strlen(key), key, strlen(key)) != 0)
		return NULL;
	id.via.str = (msgpack_object_str){.size = (uint32_t)id_len, .ptr = at + len - id_len};
	call = json_new_object();
	json_set(call, "xid", unpack_value(&id));
	return call;
}

int pack_take(struct buf *received, json **ret, struct err *err)
{
	msgpack_unpacked unpacked;
	size_t used = 0;
	uint64_t len;

	if (received->len < PACK_HEADER)
		return 0;
	memcpy(&len, received->data, PACK_HEADER);
	len = be64toh(len);
	if (len > PACK_MAX)
		return err_set(err, -EMSGSIZE, "a message exceeds %zu bytes", PACK_MAX);
	if (received->len < PACK_HEADER + len)
		return 0;
	*ret = NULL;
	msgpack_unpacked_init(&unpacked);
	if (unpack_counts_fit((const unsigned char *)received->data + PACK_HEADER, len) &&
		msgpack_unpack_next(&unpacked, received->data + PACK_HEADER, len, &used) ==
			MSGPACK_UNPACK_SUCCESS &&
		used == len && unpacked.data.type == MSGPACK_OBJECT_MAP)
		*ret = unpack_map(&unpacked.data.via.map, true);
	else
		*ret = unpack_id_only(received->data + PACK_HEADER, len);
	msgpack_unpacked_destroy(&unpacked);
	mem_wipe(received->data, PACK_HEADER + len);
	buf_consume(received, PACK_HEADER + len);
	return *ret || len == 0 ? 1 : err_set(err, -EPROTO, "a message is not a msgpack map");
}
