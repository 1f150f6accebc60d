#include "config.h"
#include "cluster/hosts.h"

#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/local.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/etcd_version.h"
#include "member/member.h"
#include "model/keys.h"
#include "noderange/natsort.h"
#include "record/etcd_records.h"

struct hosts_reader {
	struct cluster_hosts *hosts;
	const struct etcd_seen *members;
	size_t n;
	struct etcd_versions versions; /* of those that have answered */
};

static int hosts_by_name(const struct roster_member *a, const struct roster_member *b)
{
	return natsort_compare(a->name, b->name);
}

/* A server that has etcd installed reports itself as unable only until it hears of its new learner. If such a late report had
 * the learner removed, leader and server would each act on the other's previous state, and add and remove it repeatedly. */
static bool hosts_is_joining(const struct hosts_reader *reader, const struct voters_host *host)
{
	for (size_t i = 0; i < reader->n; i++) {
		const struct etcd_member *listed = &reader->members[i].listed;

		if (!*listed->name && text_eq(listed->peer, host->url))
			return true;
	}
	return false;
}

static void hosts_judge(const struct hosts_reader *reader, struct voters_host *host,
	const struct etcd_host_record *record)
{
	const struct cluster_hosts *hosts = reader->hosts;
	/* The server's own verdict may be older than the versions of the others. */
	bool fits = etcd_version_check(record->installed, &reader->versions, NULL) == 0;
	bool ready = !*record->unable || (*record->installed && hosts_is_joining(reader, host));
	/* After a rescue the restored leases let servers appear active that are lost. Those that are there have written their
	 * records anew. */
	bool able = ready && record->epoch == hosts->epoch && fits;

	/* One that is a member already goes on, whatever its version is, and also while a package is being replaced. If it
	 * doesn't, it does not answer either. */
	for (size_t i = 0; i < reader->n; i++) {
		const struct etcd_seen *member = &reader->members[i];

		if (!text_eq(member->listed.name, host->name))
			continue;
		able = true;
		host->newer =
			etcd_version_is_older(reader->versions.oldest, member->status.version);
	}
	for (size_t i = 0; i < hosts->n_given_up; i++) {
		if (text_eq(hosts->given_up[i].name, host->name))
			host->failed_at = hosts->given_up[i].at;
	}
	host->able = host->able && able;
	host->restart = record->restart && fits;
	host->lost = record->lost;
}

/* Whether the record's address replaces the one with which etcd lists the server. The record may be from before a rescue, or
 * from before a private etcd was moved for the first joiner. */
static bool hosts_is_present(const struct cluster_hosts *hosts,
	const struct etcd_host_record *record, const char *listed, const char *url)
{
	return !*listed || (record->epoch == hosts->epoch &&
				   (conf_url_is_loopback(listed) || !conf_url_is_loopback(url)));
}

static void hosts_on_record(const struct store_kv *kv, void *arg)
{
	const struct hosts_reader *reader = arg;
	struct cluster_hosts *hosts = reader->hosts;
	const size_t skip = strlen(KEY_ETCD_HOSTS);
	const size_t len = kv->key_len - skip;
	struct etcd_host_record record;

	for (size_t i = 0; i < hosts->n; i++) {
		struct voters_host *host = &hosts->at[i];
		CLEANUP(freep) char *url = NULL;

		if (strlen(host->name) != len || memcmp(host->name, kv->key + skip, len) != 0)
			continue;
		if (etcd_host_decode(&record, kv->value, kv->value_len, NULL) < 0)
			return;
		url = local_etcd_url(record.address, record.peer_port);
		if (hosts_is_present(hosts, &record, host->url, url))
			snprintf(host->url, sizeof(host->url), "%s", url);
		snprintf(hosts->runs[i], sizeof(hosts->runs[i]), "%s", record.run);
		hosts_judge(reader, host, &record);
		return;
	}
}

/* Where etcd lists the server's member, until its record says more. */
static const char *hosts_listed_url(const struct hosts_reader *reader, const char *name)
{
	for (size_t i = 0; i < reader->n; i++) {
		if (text_eq(reader->members[i].listed.name, name))
			return reader->members[i].listed.peer;
	}
	return "";
}

static void hosts_add(const struct hosts_reader *reader, const struct roster_member *member)
{
	struct cluster_hosts *hosts = reader->hosts;
	struct voters_host *host = &hosts->at[hosts->n];

	*host = (struct voters_host){
		.active = member->is_active, .able = member->voting || !member->valid};
	snprintf(host->name, sizeof(host->name), "%s", member->name);
	snprintf(host->url, sizeof(host->url), "%s", hosts_listed_url(reader, member->name));
	hosts->runs[hosts->n][0] = '\0';
	hosts->n++;
}

/* A record in the registry that can't be verified does not mean that the server was deleted: while the collective key is
 * changed, it may be this member that is behind. Its etcd stays as it is. */
static void hosts_add_unverified(const struct hosts_reader *reader, const struct roster *roster)
{
	for (size_t i = 0; i < reader->n && reader->hosts->n < ROSTER_MAX; i++) {
		const char *name = reader->members[i].listed.name;
		const struct roster_member *member = *name ? roster_find(roster, name) : NULL;

		if (member && member->present && !member->valid)
			hosts_add(reader, member);
	}
}

/* Another server may be invited under the same name. */
static void hosts_forget_deleted(struct cluster_hosts *hosts)
{
	size_t kept = 0;

	for (size_t i = 0; i < hosts->n_given_up; i++) {
		for (size_t k = 0; k < hosts->n; k++) {
			if (!text_eq(hosts->given_up[i].name, hosts->at[k].name))
				continue;
			hosts->given_up[kept++] = hosts->given_up[i];
			break;
		}
	}
	hosts->n_given_up = kept;
}

static void hosts_mix(struct hash_key *sum, const void *data, size_t len)
{
	sum->k0 = hash_bytes(sum, data, len);
}

static void hosts_mix_record(const struct store_kv *kv, void *arg)
{
	hosts_mix(arg, &kv->mod_revision, sizeof(kv->mod_revision));
}

static uint64_t hosts_inputs(const struct hosts_reader *reader, struct member *member)
{
	struct hash_key sum = {roster_changes(member_roster(member)), reader->hosts->epoch};

	for (size_t i = 0; i < reader->n; i++) {
		const struct etcd_seen *seen = &reader->members[i];

		hosts_mix(&sum, seen->listed.name, strlen(seen->listed.name));
		hosts_mix(&sum, seen->listed.peer, strlen(seen->listed.peer));
		hosts_mix(&sum, seen->status.version, strlen(seen->status.version));
	}
	replica_each_below(member_replica(member), KEY_ETCD_HOSTS, hosts_mix_record, &sum);
	return sum.k0 | 1;
}

void cluster_hosts_read(struct cluster_hosts *hosts, struct member *member,
	const struct etcd_seen *members, size_t n)
{
	struct hosts_reader reader = {.hosts = hosts, .members = members, .n = n};
	const struct roster *roster = member_roster(member);
	const struct roster_member *all[ROSTER_MAX];
	uint64_t inputs = hosts_inputs(&reader, member);
	unsigned count;

	if (inputs == hosts->inputs)
		return;
	hosts->inputs = inputs;
	count = MIN(roster_list(roster, 0, hosts_by_name, all, ROSTER_MAX), ROSTER_MAX);
	for (size_t i = 0; i < n; i++)
		etcd_versions_add(&reader.versions, members[i].status.version);
	hosts->n = 0;
	for (unsigned i = 0; i < count; i++)
		hosts_add(&reader, all[i]);
	hosts_add_unverified(&reader, roster);
	hosts_forget_deleted(hosts);
	replica_each_below(member_replica(member), KEY_ETCD_HOSTS, hosts_on_record, &reader);
	/* nothing is known of a server that has written no record and is no member of etcd */
	for (size_t i = 0; i < hosts->n; i++)
		hosts->at[i].able = hosts->at[i].able && *hosts->at[i].url;
}

size_t cluster_hosts_of(const struct cluster_hosts *hosts, const struct etcd_member *member)
{
	for (size_t i = 0; i < hosts->n; i++) {
		if (*member->name ? text_eq(hosts->at[i].name, member->name)
				  : text_eq(hosts->at[i].url, member->peer))
			return i;
	}
	return VOTERS_NOWHERE;
}

void cluster_hosts_forgive(struct cluster_hosts *hosts, size_t host)
{
	size_t kept = 0;

	for (size_t i = 0; i < hosts->n_given_up; i++) {
		if (!text_eq(hosts->given_up[i].name, hosts->at[host].name))
			hosts->given_up[kept++] = hosts->given_up[i];
	}
	hosts->n_given_up = kept;
	hosts->at[host].failed_at = 0;
	hosts->inputs = 0;
}

void cluster_hosts_give_up(struct cluster_hosts *hosts, size_t host, usec_t now)
{
	struct cluster_given_up entry = {.at = now};

	memcpy(entry.name, hosts->at[host].name, sizeof(entry.name));
	cluster_hosts_forgive(hosts, host);
	/* the oldest one makes room */
	if (hosts->n_given_up == ARRAY_SIZE(hosts->given_up))
		memmove(hosts->given_up, hosts->given_up + 1,
			--hosts->n_given_up * sizeof(*hosts->given_up));
	hosts->given_up[hosts->n_given_up++] = entry;
}
