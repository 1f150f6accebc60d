#include "config.h"
#include "member/last_known.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "identity/identity.h"
#include "io/clock.h"
#include "member/member.h"
#include "model/keys.h"
#include "record/history.h"
#include "record/orders.h"
#include "record/records.h"
#include "record/view.h"

struct walk {
	const struct bundle *bundle;
	const char *name;
	last_known_fn *fn;
	void *arg;
};

static void walk_record(const struct walk *walk, const struct member_record *record)
{
	struct roster_member m = {
		.present = true, .valid = true, .voting = !record->nonvoting, .port = record->port};

	snprintf(m.name, sizeof(m.name), "%s", record->name);
	snprintf(m.key, sizeof(m.key), "%s", record->key);
	snprintf(m.address, sizeof(m.address), "%.*s", ROSTER_ADDRESS_MAX - 1, record->address);
	snprintf(m.version, sizeof(m.version), "%.*s", ROSTER_VERSION_MAX - 1, record->version);
	walk->fn(&m, walk->arg);
}

static void walk_on_key(const struct store_kv *kv, void *arg)
{
	const size_t skip = strlen(KEY_MEMBERS);
	const struct walk *walk = arg;
	struct member_record record;
	char name[NAME_MAX_LEN + 1];

	if (kv->key_len <= skip || kv->key_len - skip >= sizeof(name))
		return;
	snprintf(name, sizeof(name), "%.*s", (int)(kv->key_len - skip), kv->key + skip);
	if (walk->name && !text_eq(name, walk->name))
		return;
	if (member_record_decode(&record, name, kv->value, kv->value_len, walk->bundle, NULL) >= 0)
		walk_record(walk, &record);
}

static void walk_roster(const struct walk *walk, const struct roster *roster)
{
	const struct roster_member *all[ROSTER_MAX];
	unsigned n;

	if (walk->name) {
		const struct roster_member *m = roster_find(roster, walk->name);

		if (m && m->present && m->valid)
			walk->fn(m, walk->arg);
		return;
	}
	n = roster_list(roster, 0, NULL, all, ROSTER_MAX);
	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++)
		walk->fn(all[i], walk->arg);
}

void last_known_members(struct member *self, const struct bundle *bundle, const char *name,
	last_known_fn *fn, void *arg)
{
	struct walk walk = {bundle, name, fn, arg};

	if (roster_complete(member_roster(self)))
		walk_roster(&walk, member_roster(self));
	else
		replica_each_below(member_replica(self), KEY_MEMBERS, walk_on_key, &walk);
}

/* ---- for display ---- */

/* The key stays relative to the prefix. */
static struct etcd_kv as_etcd_kv(const struct store_kv *kv)
{
	return (struct etcd_kv){
		.key = kv->key,
		.key_len = kv->key_len,
		.value = kv->value,
		.value_len = kv->value_len,
		.create_revision = kv->create_revision,
		.mod_revision = kv->mod_revision,
		.lease = kv->lease,
	};
}

static bool key_is_text(const struct store_kv *kv)
{
	return strlen(kv->key) == kv->key_len;
}

struct listing {
	struct roster *roster;
	const struct identity *identity;
	usec_t at;
};

static void listing_on_record(const struct store_kv *kv, void *arg)
{
	const struct listing *l = arg;
	const struct etcd_kv whole = as_etcd_kv(kv);
	const char *name = kv->key + strlen(KEY_MEMBERS);
	struct view_member view;

	if (!key_is_text(kv) || !name_valid(name))
		return;
	view_member(&view, name, &whole, l->identity->bundle, l->identity->key_hash);
	if (view.info.valid)
		roster_update_record(l->roster, l->at, name, &view.info, 0);
}

static void listing_on_active(const struct store_kv *kv, void *arg)
{
	const struct listing *l = arg;
	const struct etcd_kv whole = as_etcd_kv(kv);
	const char *name = kv->key + strlen(KEY_ACTIVE);
	struct view_active view;

	if (!key_is_text(kv) || !roster_find(l->roster, name))
		return;
	view_active(&view, &whole);
	roster_update_active(l->roster, l->at, name, &view.info, 0);
}

struct roster *last_known_roster(
	const struct replica *replica, const struct identity *identity, usec_t now)
{
	struct listing l = {roster_new(), identity, now - replica_age(replica)};

	roster_listing_begin(l.roster);
	replica_each_below(replica, KEY_MEMBERS, listing_on_record, &l);
	replica_each_below(replica, KEY_ACTIVE, listing_on_active, &l);
	roster_listing_end(l.roster, l.at, replica_revision(replica));
	return l.roster;
}

static void take_order(const struct store_kv *kv, void *arg)
{
	const struct etcd_kv whole = as_etcd_kv(kv);
	struct err err = {""};
	int rc;

	if (key_is_text(kv) && !text_starts(kv->key, KEY_OUTAGES))
		(void)orders_key(arg, kv->key, &whole, false, &rc, &err);
}

struct orders *last_known_orders(const struct replica *replica)
{
	struct orders *orders = orders_new();

	replica_each_other(replica, take_order, orders);
	return orders;
}

static void take_entry(const struct store_kv *kv, void *arg)
{
	const struct etcd_kv whole = as_etcd_kv(kv);
	struct err err = {""};
	int rc;

	if (key_is_text(kv))
		(void)history_key(
			arg, kv->key, &whole, false, clock_boot(), clock_wall(), &rc, &err);
}

struct history *last_known_history(const struct replica *replica)
{
	struct history *history = history_new();

	history_begin(history);
	replica_each_other(replica, take_entry, history);
	history_end(history);
	return history;
}
