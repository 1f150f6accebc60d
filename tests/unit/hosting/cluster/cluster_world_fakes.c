/* What cluster_world.c replaces: the member, its copy of the database, and the look-up of names. */
#include "config.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "copy/replica.h"
#include "core/coord.h"
#include "io/lookup.h"
#include "io/loop.h"
#include "member/member.h"
#include "tests/unit/hosting/cluster/cluster_world.h"

/* ---- the replaced member and copy ---- */

const char *member_name(const struct member *m)
{
	return m->name;
}

const char *member_prefix(const struct member *m UNUSED)
{
	return PREFIX;
}

struct etcd *member_etcd(struct member *m UNUSED)
{
	return world.etcd;
}

const struct roster *member_roster(const struct member *m UNUSED)
{
	return world.roster;
}

bool member_quorum(const struct member *m UNUSED)
{
	return true;
}

bool member_leads(const struct member *m)
{
	return m->acting;
}

void member_fence(const struct member *m, struct coord_fence *ret)
{
	CLEANUP(freep) char *record = xasprintf(PREFIX "members/%s", m->name);

	*ret = (struct coord_fence){.may_write = true,
		.acting = m->acting,
		.record_rev = kv_get(&world.kv, record)->mod,
		.leader_rev = m->leader_rev,
		.lease = WORLD_LEASE,
		.active_rev = m->active_rev};
}

void member_expect(struct member *m UNUSED, int64_t revision UNUSED)
{
}

struct replica *member_replica(struct member *m)
{
	return (struct replica *)m;
}

int64_t replica_revision(const struct replica *replica UNUSED)
{
	return world.kv.fake.revision - world.lag;
}

usec_t replica_age(const struct replica *replica UNUSED)
{
	return 0;
}

const struct store_kv *replica_get(const struct replica *replica UNUSED, const char *key)
{
	static struct store_kv found[ARRAY_SIZE(world.kv.keys)];

	for (size_t i = 0; i < world.kv.n; i++) {
		const struct kv_key *k = &world.kv.keys[i];

		if (!k->mod || !text_eq(k->key + strlen(PREFIX), key))
			continue;
		found[i] = (struct store_kv){.key = k->key + strlen(PREFIX),
			.key_len = strlen(key),
			.value = k->value,
			.value_len = strlen(k->value),
			.mod_revision = k->mod};
		return &found[i];
	}
	return NULL;
}

void replica_each_below(const struct replica *replica UNUSED, const char *folder,
	void (*fn)(const struct store_kv *kv, void *arg), void *arg)
{
	for (size_t i = 0; i < world.kv.n; i++) {
		const struct kv_key *k = &world.kv.keys[i];
		const char *path = text_after(k->key, PREFIX);
		const struct store_kv kv = {.key = path,
			.key_len = strlen(path),
			.value = k->value,
			.value_len = strlen(k->value),
			.mod_revision = k->mod};

		if (k->mod && text_starts(path, folder))
			fn(&kv, arg);
	}
}

/* The controller uses only that part of cluster/links.h which reads the database. */
const struct etcd_members_record *cluster_members(const struct cluster *cluster UNUSED)
{
	abort();
}

bool cluster_etcd_runs(const struct cluster *cluster UNUSED)
{
	abort();
}

/* ---- the replaced look-up of names, which takes a thread ---- */

struct lookup {
	struct addrinfo *found;
	struct loop_defer *defer;
	lookup_fn *done;
	void *arg;
};

static void on_lookup(void *arg)
{
	struct lookup *lookup = arg;

	lookup->done(lookup->found, "", lookup->arg);
}

int lookup_new(struct lookup **ret, struct loop *loop, const char *host, int port, lookup_fn *done,
	void *arg, struct err *err UNUSED)
{
	const struct addrinfo hints = {
		.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV, .ai_socktype = SOCK_STREAM};
	CLEANUP(freep) char *service = xasprintf("%d", port);

	*ret = xcalloc(1, sizeof(**ret));
	(*ret)->done = done;
	(*ret)->arg = arg;
	ck_assert_int_eq(getaddrinfo(host, service, &hints, &(*ret)->found), 0);
	(*ret)->defer = loop_defer_new(loop, on_lookup, *ret);
	loop_defer_schedule((*ret)->defer);
	return 0;
}

void lookup_free(struct lookup *lookup)
{
	if (!lookup)
		return;
	loop_defer_free(lookup->defer);
	freeaddrinfo(lookup->found);
	free(lookup);
}
