#include "config.h"
#include "copy/invalid_keys.h"

#include <string.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/text.h"

struct invalid_key {
	struct list link;
	int64_t mod_revision;
	bool seen;
	char key[];
};

struct invalid_keys {
	struct list keys;
	size_t count;
};

struct invalid_keys *invalid_keys_new(void)
{
	struct invalid_keys *invalid = xcalloc(1, sizeof(*invalid));

	list_init(&invalid->keys);
	return invalid;
}

static void invalid_keys_drop(struct invalid_keys *invalid, struct invalid_key *key)
{
	list_del(&key->link);
	free(key);
	invalid->count--;
}

void invalid_keys_free(struct invalid_keys *invalid)
{
	struct invalid_key *key, *tmp;

	if (!invalid)
		return;
	list_foreach_safe (key, tmp, &invalid->keys, link)
		invalid_keys_drop(invalid, key);
	free(invalid);
}

void invalid_keys_begin(struct invalid_keys *invalid)
{
	struct invalid_key *key;

	list_foreach (key, &invalid->keys, link)
		key->seen = false;
}

void invalid_keys_end(struct invalid_keys *invalid)
{
	struct invalid_key *key, *tmp;

	list_foreach_safe (key, tmp, &invalid->keys, link) {
		if (!key->seen)
			invalid_keys_drop(invalid, key);
	}
}

static struct invalid_key *invalid_keys_find(struct invalid_keys *invalid, const char *name)
{
	struct invalid_key *key;

	list_foreach (key, &invalid->keys, link) {
		if (text_eq(key->key, name))
			return key;
	}
	return NULL;
}

bool invalid_keys_add(struct invalid_keys *invalid, const char *name, int64_t mod_revision)
{
	struct invalid_key *key = invalid_keys_find(invalid, name);
	bool news = !key || key->mod_revision != mod_revision;

	if (!key) {
		if (invalid->count == INVALID_KEYS_MAX)
			return false;
		key = xcalloc(1, sizeof(*key) + strlen(name) + 1);
		memcpy(key->key, name, strlen(name) + 1);
		list_add_tail(&invalid->keys, &key->link);
		invalid->count++;
	}
	key->mod_revision = mod_revision;
	key->seen = true;
	return news;
}

void invalid_keys_remove(struct invalid_keys *invalid, const char *name)
{
	struct invalid_key *key = invalid_keys_find(invalid, name);

	if (key)
		invalid_keys_drop(invalid, key);
}

size_t invalid_keys_count(const struct invalid_keys *invalid)
{
	return invalid->count;
}
