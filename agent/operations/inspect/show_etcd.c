#include "config.h"
#include "inspect/show_etcd.h"

#include "command/env.h"
#include "health/health.h"
#include "cluster/cluster.h"
#include "cluster/snapshots.h"
#include "core/roster.h"
#include "etcd/health.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/member.h"
#include "record/etcd_records.h"

static void show_etcd_add(
	json *list, const struct etcd_record_member *member, const struct command_env *env)
{
	json *one = json_add(list, json_new_object());
	const struct roster_member *host =
		roster_find(member_roster(env->parts->member), member->host);
	size_t n, i = 0;
	const struct etcd_seen *seen = etcd_health_members(health_table(env->parts->health), &n);

	while (i < n && seen[i].listed.id != member->id)
		i++;
	json_set_str(one, "name", member->host);
	json_set_str(one, "url", *member->client ? member->client : member->peer);
	json_set_str(one, "role", member->learner ? "learner" : "voter");
	/* etcd goes on without its agent, but only a later answer shows that */
	json_set_bool(one, "answers",
		i < n && seen[i].answers &&
			(!host || host->is_active || seen[i].answered_at > host->since));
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
