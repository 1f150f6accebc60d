#include "config.h"
#include "peers/places.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "member/member.h"
#include "model/keys.h"
#include "record/etcd_records.h"
#include "trust/bundle.h"

/* ---- the list in the bundle ---- */

/* The address of the running agent, or else the one with which the member has joined; new. */
static char *place_of(const struct roster_member *m)
{
	bool active = m->is_active && *m->active.value;
	const char *address = active ? m->active.value : m->address;
	int port = active && m->active.port ? m->active.port : m->port;

	return xasprintf(strchr(address, ':') ? "[%s]:%d" : "%s:%d", address, port);
}

static bool has_place(char *const *places, size_t n, const char *place)
{
	for (size_t i = 0; i < n; i++) {
		if (text_eq(places[i], place))
			return true;
	}
	return false;
}

bool places_update(struct bundle *bundle, const struct roster *roster, const char *self)
{
	const struct roster_member *members[ROSTER_MAX];
	unsigned count = MIN(roster_list(roster, 0, NULL, members, ROSTER_MAX), ROSTER_MAX), n = 0;
	char *now[ROSTER_MAX];
	size_t kept = 0;
	bool changed = false;

	if (!roster_complete(roster))
		return false;
	for (unsigned i = 0; i < count; i++) {
		if (!text_eq(members[i]->name, self))
			now[n++] = place_of(members[i]);
	}
	for (size_t i = 0; i < bundle->member_count; i++) {
		if (has_place(now, n, bundle->members[i])) {
			bundle->members[kept++] = bundle->members[i];
		} else {
			free(bundle->members[i]);
			changed = true;
		}
	}
	bundle->member_count = kept;
	for (unsigned i = 0; i < n; i++) {
		if (bundle->member_count < BUNDLE_MEMBERS_MAX &&
			!has_place(bundle->members, bundle->member_count, now[i])) {
			bundle->members = xrealloc(bundle->members, bundle->member_count + 1,
				sizeof(*bundle->members));
			bundle->members[bundle->member_count++] = TAKE(now[i]);
			changed = true;
		}
		free(now[i]);
	}
	return changed;
}

/* ---- names ---- */

struct names {
	const char *self;
	places_name *at;
	unsigned n, max;
};

static void names_add(struct names *names, const char *name, size_t len)
{
	if (names->n == names->max || len > NAME_MAX_LEN ||
		(strlen(names->self) == len && memcmp(names->self, name, len) == 0))
		return;
	snprintf(names->at[names->n++], sizeof(places_name), "%.*s", (int)len, name);
}

static void names_on_key(const struct store_kv *kv, void *arg)
{
	const size_t skip = sizeof(KEY_MEMBERS) - 1;

	names_add(arg, kv->key + skip, kv->key_len - skip);
}

unsigned places_members(struct member *member, bool offline, places_name *ret, unsigned max)
{
	const struct roster *roster = member_roster(member);
	const struct roster_member *members[ROSTER_MAX];
	struct names names = {.self = member_name(member), .at = ret, .max = max};
	unsigned count;

	if (offline && !member_quorum(member))
		return 0;
	/* Unlike last_known_members(), this includes records that are not authentic: a rescue must overlook no member. */
	if (!roster_complete(roster)) {
		replica_each_below(member_replica(member), KEY_MEMBERS, names_on_key, &names);
		return names.n;
	}
	count = roster_list(roster, offline ? ROSTER_OFFLINE : 0, NULL, members, ROSTER_MAX);
	for (unsigned i = 0; i < MIN(count, ROSTER_MAX); i++)
		names_add(&names, members[i]->name, strlen(members[i]->name));
	return names.n;
}

/* ---- ports ---- */

struct place {
	const char *address;
	int port;
	bool found;
};

static void place_on_host(const struct store_kv *kv, void *arg)
{
	struct place *place = arg;
	struct etcd_host_record host;

	if (etcd_host_decode(&host, kv->value, kv->value_len, NULL) == 0 &&
		text_eq(host.address, place->address) &&
		(host.client_port == place->port || host.peer_port == place->port))
		place->found = true;
}

bool places_known(struct member *member, const char *address, int port)
{
	const struct roster_member *members[ROSTER_MAX];
	unsigned count = roster_list(member_roster(member), 0, NULL, members, ROSTER_MAX);
	struct place place = {.address = address, .port = port};

	for (unsigned i = 0; i < MIN(count, ROSTER_MAX); i++) {
		const struct roster_member *m = members[i];

		if ((text_eq(m->address, address) && m->port == port) ||
			(m->is_active && text_eq(m->active.value, address) &&
				(m->active.port ? m->active.port : m->port) == port))
			return true;
	}
	replica_each_below(member_replica(member), KEY_ETCD_HOSTS, place_on_host, &place);
	return place.found;
}

bool places_is_member(const struct member *member, const char *address)
{
	const struct roster_member *members[ROSTER_MAX];
	unsigned count = roster_list(member_roster(member), 0, NULL, members, ROSTER_MAX);

	for (unsigned i = 0; i < MIN(count, ROSTER_MAX); i++) {
		if (text_eq(members[i]->address, address) ||
			(members[i]->is_active && text_eq(members[i]->active.value, address)))
			return true;
	}
	return false;
}
