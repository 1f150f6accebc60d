#include "config.h"
#include "command/show_etcd.h"

#include <stdio.h>
#include <string.h>

#include "command/env.h"
#include "health/health.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "cluster/reach.h"
#include "cluster/snapshots.h"
#include "cluster/versions.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "etcd/health.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/keys.h"
#include "record/etcd_records.h"

static void show_etcd_add(
	json *list, const struct etcd_record_member *member, const struct command_env *env)
{
	json *one = json_add(list, json_new_object());
	size_t n, i = 0;
	const struct etcd_seen *seen = etcd_health_members(health_table(env->parts->health), &n);

	while (i < n && seen[i].listed.id != member->id)
		i++;
	json_set_str(one, "name", member->host);
	json_set_str(one, "url", *member->client ? member->client : member->peer);
	json_set_str(one, "role", member->learner ? "learner" : "voter");
	json_set_bool(one, "answers", i < n && seen[i].answers);
	if (i == n || !seen[i].answered_at)
		return;
	json_set_str(one, "version", seen[i].status.version);
	json_set_number(one, "size", (int64_t)seen[i].status.size);
	json_set_str(one, "errors", seen[i].status.errors);
	json_set_number(
		one, "seen", (loop_now(env->rt->loop) - seen[i].answered_at) / USEC_PER_SEC);
}

static void show_etcd_snapshot(const struct command_env *env, json *answer)
{
	const struct snapshots *snapshots =
		env->parts->cluster ? cluster_snapshots(env->parts->cluster) : NULL;
	const struct etcd_snapshot_record *last;
	json *one;

	if (!snapshots)
		return;
	last = snapshots_last(snapshots);
	one = json_set(answer, "etcd_snapshot", json_new_object());
	if (*last->name) {
		json_set_number(one, "at", last->at);
		json_set_str(one, "file", last->name);
		json_set_str(one, "by", last->by);
		json_set_str(one, "copy", last->copy);
		json_set_i64(one, "revision", last->revision);
		json_set_u64(one, "size", last->size);
	}
	json_set_str(one, "error", snapshots_trouble(snapshots));
}

void show_etcd(const struct command_env *env, json *answer)
{
	const struct etcd_members_record *members =
		env->parts->cluster ? cluster_members(env->parts->cluster) : NULL;
	json *list;

	if (!env->rt->identity->bundle->own_etcd)
		return;
	list = json_set(answer, "etcd_members", json_new_array());
	for (size_t i = 0; members && i < members->n; i++)
		show_etcd_add(list, &members->at[i], env);
	show_etcd_snapshot(env, answer);
}

/* ---- what the servers tell ---- */

struct hosts {
	const struct roster *roster;
	show_etcd_host_fn *fn;
	void *arg;
};

static void hosts_on_host(const struct store_kv *kv, void *arg)
{
	const struct hosts *hosts = arg;
	size_t folder = strlen(KEY_ETCD_HOSTS);
	CLEANUP(freep) char *name = xstrndup(kv->key + folder, kv->key_len - folder);
	const struct roster_member *member = roster_find(hosts->roster, name);
	struct etcd_host_record host;

	if (member && member->is_active &&
		etcd_host_decode(&host, kv->value, kv->value_len, NULL) == 0)
		hosts->fn(name, &host, hosts->arg);
}

void show_etcd_each_host(const struct command_env *env, show_etcd_host_fn *fn, void *arg)
{
	struct hosts hosts = {.roster = member_roster(env->parts->member), .fn = fn, .arg = arg};

	replica_each_below(
		member_replica(env->parts->member), KEY_ETCD_HOSTS, hosts_on_host, &hosts);
}

/* ---- servers that can't keep the database ---- */

struct unable {
	const struct roster *roster;
	struct etcd_versions versions;
	bool wanted; /* there are too few servers that keep it */
	show_etcd_unable_fn *fn;
	void *arg;
};

static void unable_on_host(const char *name, const struct etcd_host_record *host, void *arg)
{
	const struct unable *unable = arg;
	struct err why = {""};

	/* an error of its etcd is reported by itself */
	if (!roster_find(unable->roster, name)->voting || *host->running || *host->trouble)
		return;
	if (*host->installed && etcd_version_check(host->installed, &unable->versions, &why) < 0)
		unable->fn(name, why.text, unable->arg);
	else if (unable->wanted && *host->unable && !text_eq(host->unable, CLUSTER_REACH_TESTING))
		unable->fn(name, host->unable, unable->arg);
}

void show_etcd_each_unable(const struct command_env *env, show_etcd_unable_fn *fn, void *arg)
{
	struct unable unable = {.roster = member_roster(env->parts->member), .fn = fn, .arg = arg};
	const struct etcd_members_record *members;

	if (!env->parts->cluster)
		return;
	members = cluster_members(env->parts->cluster);
	unable.wanted = members->n < 3;
	unable.versions = cluster_versions(member_replica(env->parts->member), members);
	show_etcd_each_host(env, unable_on_host, &unable);
}
