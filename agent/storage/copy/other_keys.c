#include "config.h"
#include "copy/other_keys.h"

#include <string.h>

#include "base/macros.h"
#include "base/mem.h"
#include "model/keys.h"

struct other {
	struct store_kv kv; /* points into bytes */
	struct share *share;
	char bytes[]; /* key and value, each followed by a NUL */
};

/* The registry and the rest have separate limits. */
struct share {
	size_t n, bytes, max;
	bool passed; /* a key was refused */
};

struct other_keys {
	struct other **at; /* sorted */
	size_t n;
	struct share registry, rest;
};

struct other_keys *other_keys_new(void)
{
	struct other_keys *others = xcalloc(1, sizeof(*others));

	others->registry.max = OTHER_KEYS_REGISTRY_MAX;
	others->rest.max = OTHER_KEYS_MAX;
	return others;
}

void other_keys_free(struct other_keys *others)
{
	if (!others)
		return;
	for (size_t i = 0; i < others->n; i++)
		free(others->at[i]);
	free(others->at);
	free(others);
}

static int other_keys_compare(const struct other *other, const char *key, size_t len)
{
	int order = memcmp(other->kv.key, key, MIN(other->kv.key_len, len));

	if (order)
		return order;
	return (other->kv.key_len > len) - (other->kv.key_len < len);
}

/* Returns the place of the key, or the one where it belongs. */
static size_t other_keys_find(
	const struct other_keys *others, const char *key, size_t len, bool *ret_there)
{
	size_t low = 0, high = others->n;

	*ret_there = false;
	while (low < high) {
		size_t middle = low + (high - low) / 2;
		int order = other_keys_compare(others->at[middle], key, len);

		if (order == 0)
			*ret_there = true;
		if (order < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static size_t other_keys_size(const struct store_kv *kv)
{
	return kv->key_len + kv->value_len;
}

static struct other *other_keys_make(const struct store_kv *kv, struct share *share)
{
	struct other *other = xmalloc(sizeof(*other) + other_keys_size(kv) + 2);
	char *value = other->bytes + kv->key_len + 1;

	memcpy(other->bytes, kv->key, kv->key_len);
	other->bytes[kv->key_len] = '\0';
	if (kv->value_len)
		memcpy(value, kv->value, kv->value_len);
	value[kv->value_len] = '\0';
	other->kv = *kv;
	other->kv.key = other->bytes;
	other->kv.value = value;
	other->share = share;
	share->n++;
	share->bytes += other_keys_size(kv);
	return other;
}

static void other_keys_take_out(struct other_keys *others, size_t place)
{
	struct other *other = others->at[place];

	other->share->n--;
	other->share->bytes -= other_keys_size(&other->kv);
	others->n--;
	memmove(&others->at[place], &others->at[place + 1],
		(others->n - place) * sizeof(*others->at));
	free(other);
}

bool other_keys_put(struct other_keys *others, const struct store_kv *kv)
{
	bool there;
	size_t place = other_keys_find(others, kv->key, kv->key_len, &there);
	struct share *share = keys_has_flag(kv->key, kv->key_len, KEYS_REGISTRY) ? &others->registry
										 : &others->rest;

	if (there)
		other_keys_take_out(others, place);
	if (share->n >= share->max || other_keys_size(kv) > OTHER_KEYS_BYTES_MAX - share->bytes) {
		share->passed = true;
		return false;
	}
	others->at = xgrow(others->at, others->n, sizeof(*others->at));
	memmove(&others->at[place + 1], &others->at[place],
		(others->n - place) * sizeof(*others->at));
	others->at[place] = other_keys_make(kv, share);
	others->n++;
	return true;
}

void other_keys_delete(struct other_keys *others, const char *key, size_t key_len)
{
	bool there;
	size_t place = other_keys_find(others, key, key_len, &there);

	if (there)
		other_keys_take_out(others, place);
}

const struct store_kv *other_keys_get(
	const struct other_keys *others, const char *key, size_t key_len)
{
	bool there;
	size_t place = other_keys_find(others, key, key_len, &there);

	return there ? &others->at[place]->kv : NULL;
}

size_t other_keys_count(const struct other_keys *others)
{
	return others->n;
}

bool other_keys_whole(const struct other_keys *others)
{
	return !others->registry.passed;
}

void other_keys_each(const struct other_keys *others, const char *folder,
	void (*fn)(const struct store_kv *kv, void *arg), void *arg)
{
	size_t len = strlen(folder);
	bool there;

	for (size_t i = other_keys_find(others, folder, len, &there); i < others->n; i++) {
		const struct store_kv *kv = &others->at[i]->kv;

		if (kv->key_len < len || memcmp(kv->key, folder, len) != 0)
			return;
		fn(kv, arg);
	}
}
