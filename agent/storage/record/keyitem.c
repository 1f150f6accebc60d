#include "config.h"
#include "record/keyitem.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "model/keys.h"
#include "record/rekey_records.h"

void keyitems_init(struct keyitems *items, enum keyitem_kind kind, size_t max)
{
	*items = (struct keyitems){.kind = kind, .max = max};
	list_init(&items->list);
}

static void keyitem_free(struct keyitems *items, struct keyitem *item)
{
	list_del(&item->link);
	items->n--;
	free(item->path);
	free(item->value);
	free(item);
}

void keyitems_done(struct keyitems *items)
{
	struct keyitem *item;

	while ((item = list_first(&items->list, struct keyitem, link)))
		keyitem_free(items, item);
}

const char *keyitems_name(enum keyitem_kind kind, const char *path)
{
	const char *rest =
		text_after(path, kind == KEYITEM_HELD ? KEY_REKEY_HELD : KEY_REKEY_WRAPPED);

	if (rest && kind == KEYITEM_WRAPPED) {
		if (strcspn(rest, "/") != SEAL_KEY_ID_LEN || rest[SEAL_KEY_ID_LEN] != '/')
			return NULL;
		rest += SEAL_KEY_ID_LEN + 1;
	}
	return rest && name_valid(rest) ? rest : NULL;
}

struct keyitem *keyitems_at(const struct keyitems *items, const char *path)
{
	struct keyitem *item;

	list_foreach (item, &items->list, link) {
		if (text_eq(item->path, path))
			return item;
	}
	return NULL;
}

static int keyitem_parse(const struct keyitems *items, struct keyitem *item,
	const struct bundle *bundle, struct err *err)
{
	const char *id = text_after(item->path, KEY_REKEY_WRAPPED);
	struct rekey_item record;
	int rc = rekey_item_decode(&record, item->path, item->value, item->len, bundle, err);

	item->key[0] = item->receiver[0] = '\0';
	if (rc < 0)
		return rc;
	if (items->kind == KEYITEM_WRAPPED && strncmp(id, record.key, SEAL_KEY_ID_LEN) != 0)
		return err_set(err, -EBADMSG, "the record belongs to another key");
	memcpy(item->key, record.key, sizeof(item->key));
	memcpy(item->receiver, record.receiver, sizeof(item->receiver));
	return 0;
}

int keyitems_put(struct keyitems *items, const struct bundle *bundle, const char *path,
	const char *value, size_t len, int64_t rev, struct err *err)
{
	struct keyitem *item = keyitems_at(items, path);

	if (!item && items->n == items->max)
		return err_set(
			err, -ENOSPC, "there are more than %zu records of this kind", items->max);
	if (!item) {
		item = xcalloc(1, sizeof(*item));
		item->path = xstrdup(path);
		item->name = strrchr(item->path, '/') + 1;
		list_add_tail(&items->list, &item->link);
		items->n++;
	}
	free(item->value);
	item->value = xstrndup(value, len);
	item->len = len;
	item->rev = rev;
	item->listed = true;
	return keyitem_parse(items, item, bundle, err);
}

void keyitems_remove(struct keyitems *items, const char *path)
{
	struct keyitem *item = keyitems_at(items, path);

	if (item)
		keyitem_free(items, item);
}

void keyitems_begin(struct keyitems *items)
{
	struct keyitem *item;

	list_foreach (item, &items->list, link)
		item->listed = false;
}

void keyitems_end(struct keyitems *items)
{
	struct keyitem *item, *tmp;

	list_foreach_safe (item, tmp, &items->list, link) {
		if (!item->listed)
			keyitem_free(items, item);
	}
}

void keyitems_read(struct keyitems *items, const struct bundle *bundle)
{
	struct keyitem *item;

	list_foreach (item, &items->list, link)
		(void)keyitem_parse(items, item, bundle, NULL);
}

const struct keyitem *keyitems_find(
	const struct keyitems *items, const char *name, const char *receiver, const char *key)
{
	const struct keyitem *item;

	list_foreach (item, &items->list, link) {
		if (text_eq(item->name, name) && text_eq(item->key, key) &&
			text_eq(item->receiver, receiver))
			return item;
	}
	return NULL;
}
