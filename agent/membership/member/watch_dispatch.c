#include "config.h"
#include "member/watch_dispatch.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "core/roster.h"
#include "identity/identity.h"
#include "identity/keyring.h"
#include "io/clock.h"
#include "copy/invalid_keys.h"
#include "member/moving.h"
#include "model/keys.h"
#include "record/history.h"
#include "record/orders.h"
#include "record/view.h"

/* A listing delivers keys in alphabetical order, but they must be processed in another one. Member
 * records wait for the collective keys that authenticate them. Active keys wait for the records, so
 * that an active key without a record can't take a member's place in the roster. Only this many
 * keys of each kind wait: they are processed in one go, which must not take long even if all of
 * them are junk. The others are processed at once. */
#define DEFERRED_MAX (2 * ROSTER_MAX)

struct deferred_key {
	struct list link;
	struct etcd_kv kv; /* its texts are the copies below */
	char *key, *value;
	const char *name; /* of the member; the end of key */
};

struct deferred_keys {
	struct list list;
	size_t n;
};

struct watch_dispatch {
	struct watch_dispatch_config config;
	struct invalid_keys *invalid;
	struct moving *moving;
	bool listing;
	struct deferred_keys records, actives;
	watch_dispatch_event_fn *fn;
	void *arg;
};

struct watch_dispatch *watch_dispatch_new(
	const struct watch_dispatch_config *config, watch_dispatch_event_fn *fn, void *arg)
{
	struct watch_dispatch *d = xcalloc(1, sizeof(*d));

	d->config = *config;
	d->invalid = invalid_keys_new();
	d->moving = moving_new();
	list_init(&d->records.list);
	list_init(&d->actives.list);
	d->fn = fn;
	d->arg = arg;
	return d;
}

static void watch_dispatch_drop_all(struct deferred_keys *keys)
{
	struct deferred_key *entry, *tmp;

	list_foreach_safe (entry, tmp, &keys->list, link) {
		list_del(&entry->link);
		free(entry->key);
		free(entry->value);
		free(entry);
	}
	keys->n = 0;
}

/* Keeps the key for watch_dispatch_flush(). False: the caller must process it now. */
static bool watch_dispatch_defer(struct watch_dispatch *d, struct deferred_keys *keys,
	const char *name, const struct etcd_kv *kv, bool deleted)
{
	struct deferred_key *entry;

	if (!d->listing || deleted || keys->n == DEFERRED_MAX)
		return false;
	entry = xcalloc(1, sizeof(*entry));
	entry->key = xstrdup(kv->key);
	entry->value = xstrndup(kv->value, kv->value_len);
	entry->name = entry->key + strlen(kv->key) - strlen(name);
	entry->kv = *kv;
	entry->kv.key = entry->key;
	entry->kv.value = entry->value;
	list_add_tail(&keys->list, &entry->link);
	keys->n++;
	return true;
}

void watch_dispatch_free(struct watch_dispatch *d)
{
	if (!d)
		return;
	watch_dispatch_drop_all(&d->records);
	watch_dispatch_drop_all(&d->actives);
	invalid_keys_free(d->invalid);
	moving_free(d->moving);
	free(d);
}

static void watch_dispatch_take_member(
	struct watch_dispatch *d, const char *name, const struct etcd_kv *kv, bool deleted)
{
	struct coord_event event = {.kind = COORD_MEMBER, .name = name};
	struct view_member view;

	if (!name_valid(name)) {
		if (!deleted && invalid_keys_add(d->invalid, kv->key, kv->mod_revision))
			log_warning(
				"registry", "ignoring a key below members/: invalid member name");
		return;
	}
	if (watch_dispatch_defer(d, &d->records, name, kv, deleted))
		return;
	view_member(&view, name, deleted ? NULL : kv, d->config.identity->bundle,
		d->config.identity->key_hash);
	if (deleted)
		view.info.mod_rev = kv->mod_revision;
	if (deleted || view.info.valid)
		invalid_keys_remove(d->invalid, kv->key);
	else if (invalid_keys_add(d->invalid, kv->key, kv->mod_revision))
		log_warning("registry", "the record of %s at revision %" PRId64 " is ignored: %s",
			name, kv->mod_revision, view.why.text);
	keyring_member(d->config.keyring, name, deleted ? NULL : &view);
	if (text_eq(name, d->config.identity->name))
		moving_own_record(d->moving, deleted ? 0 : kv->mod_revision);
	event.record = view.info;
	d->fn(&event, d->arg);
}

static void watch_dispatch_take_active(
	struct watch_dispatch *d, const char *name, const struct etcd_kv *kv, bool deleted)
{
	struct coord_event event = {.kind = COORD_ACTIVE, .name = name};
	struct view_active view;

	if (!name_valid(name) || watch_dispatch_defer(d, &d->actives, name, kv, deleted))
		return;
	view_active(&view, deleted ? NULL : kv);
	if (deleted)
		view.info.mod_rev = kv->mod_revision;
	else
		keyring_active(d->config.keyring, name, view.record.public_key);
	event.key = view.info;
	d->fn(&event, d->arg);
}

/* Processes the deferred keys at the end of a listing: with all collective keys known, first the
 * records and then the active keys. */
static void watch_dispatch_flush(struct watch_dispatch *d, int64_t revision)
{
	struct deferred_key *entry;

	keyring_settle(d->config.keyring, true);
	list_foreach (entry, &d->records.list, link)
		watch_dispatch_take_member(d, entry->name, &entry->kv, false);
	list_foreach (entry, &d->actives.list, link)
		watch_dispatch_take_active(d, entry->name, &entry->kv, false);
	keyring_end(d->config.keyring, revision);
	watch_dispatch_drop_all(&d->records);
	watch_dispatch_drop_all(&d->actives);
}

static void watch_dispatch_take_leader(
	struct watch_dispatch *d, const struct etcd_kv *kv, bool deleted)
{
	struct coord_event event = {.kind = COORD_LEADER};
	struct view_leader view;

	view_leader(&view, deleted ? NULL : kv);
	if (deleted)
		view.info.mod_rev = kv->mod_revision;
	event.key = view.info;
	d->fn(&event, d->arg);
}

static void watch_dispatch_take_collective(struct watch_dispatch *d, const struct etcd_kv *kv)
{
	struct collective_record record;
	struct err err = {""};

	if (collective_record_decode(&record, kv->value, kv->value_len, &err) == 0) {
		if (text_eq(record.id, d->config.identity->bundle->id)) {
			invalid_keys_remove(d->invalid, kv->key);
			return;
		}
		err_set(&err, -EINVAL, "its ID is %s, expected %s", record.id,
			d->config.identity->bundle->id);
	}
	if (invalid_keys_add(d->invalid, kv->key, kv->mod_revision))
		log_error("registry", "the key %s in etcd does not belong to this collective: %s",
			kv->key, err.text);
}

static void watch_dispatch_take_rekey(
	struct watch_dispatch *d, const char *path, const struct etcd_kv *kv, bool deleted)
{
	char shown[TEXT_PRINTABLE_MAX];
	struct err err = {""};
	int rc = keyring_key(d->config.keyring, path, kv, deleted, &err);

	if (rc == 0)
		invalid_keys_remove(d->invalid, kv->key);
	else if (invalid_keys_add(d->invalid, kv->key, kv->mod_revision))
		log_warning("rekey", "%s at revision %" PRId64 " is ignored: %s",
			text_printable(path, strlen(path), shown), kv->mod_revision, err.text);
	if (!d->listing)
		keyring_settle(d->config.keyring, false);
}

static void watch_dispatch_take_other(
	struct watch_dispatch *d, const char *path, const struct etcd_kv *kv, bool deleted)
{
	char shown[TEXT_PRINTABLE_MAX];
	struct err err = {""};
	const char *module = "orders";
	int rc;

	if (moving_key(d->moving, path, kv, deleted))
		return;
	if (!orders_key(d->config.orders, path, kv, deleted, &rc, &err)) {
		module = "history";
		if (!history_key(d->config.history, path, kv, deleted, clock_boot(), clock_wall(),
			    &rc, &err))
			return;
	}
	if (rc == 0)
		invalid_keys_remove(d->invalid, kv->key);
	else if (invalid_keys_add(d->invalid, kv->key, kv->mod_revision))
		log_warning(module, "%s at revision %" PRId64 " can't be read: %s",
			text_printable(kv->key, kv->key_len, shown), kv->mod_revision, err.text);
}

void watch_dispatch_key(struct watch_dispatch *d, const struct etcd_kv *kv, bool deleted)
{
	const char *path = text_after(kv->key, d->config.prefix);

	if (!d->listing)
		keyring_seen(d->config.keyring, kv->mod_revision);
	if (!path || strlen(kv->key) != kv->key_len)
		return;
	if (text_starts(path, KEY_MEMBERS))
		watch_dispatch_take_member(d, text_after(path, KEY_MEMBERS), kv, deleted);
	else if (text_starts(path, KEY_ACTIVE))
		watch_dispatch_take_active(d, text_after(path, KEY_ACTIVE), kv, deleted);
	else if (text_eq(path, KEY_LEADER))
		watch_dispatch_take_leader(d, kv, deleted);
	else if (text_starts(path, KEY_REKEY))
		watch_dispatch_take_rekey(d, path, kv, deleted);
	else if (text_eq(path, KEY_COLLECTIVE) && !deleted)
		watch_dispatch_take_collective(d, kv);
	else
		watch_dispatch_take_other(d, path, kv, deleted);
}

void watch_dispatch_begin(struct watch_dispatch *d, int64_t revision)
{
	struct coord_event event = {.kind = COORD_VIEW_BEGIN, .revision = revision};

	invalid_keys_begin(d->invalid);
	moving_begin(d->moving);
	watch_dispatch_drop_all(&d->records);
	watch_dispatch_drop_all(&d->actives);
	keyring_begin(d->config.keyring);
	orders_begin(d->config.orders);
	history_begin(d->config.history);
	d->listing = true;
	d->fn(&event, d->arg);
}

void watch_dispatch_end(struct watch_dispatch *d, int64_t revision)
{
	struct coord_event event = {.kind = COORD_VIEW_END, .revision = revision};

	invalid_keys_end(d->invalid);
	moving_end(d->moving);
	d->listing = false;
	watch_dispatch_flush(d, revision);
	orders_end(d->config.orders);
	history_end(d->config.history);
	d->fn(&event, d->arg);
}

void watch_dispatch_preload(
	struct watch_dispatch *d, const char *path, const char *value, size_t len)
{
	keyring_preload(d->config.keyring, path, value, len);
	keyring_settle(d->config.keyring, false);
}

const struct moving *watch_dispatch_moving(const struct watch_dispatch *d)
{
	return d->moving;
}

size_t watch_dispatch_invalid_keys(const struct watch_dispatch *d)
{
	return invalid_keys_count(d->invalid);
}
