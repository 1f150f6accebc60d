/*
 * The broken links that the servers have reported.
 */
#include "config.h"
#include "cluster/links.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "cluster/local.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "etcd/health.h"
#include "member/member.h"
#include "model/keys.h"
#include "record/etcd_records.h"
#include "wire/json.h"

static void links_on_shared(const struct store_kv *kv, void *arg)
{
	size_t folder = strlen(KEY_STATUS);
	CLEANUP(freep) char *name = xstrndup(kv->key + folder, kv->key_len - folder);
	CLEANUP(json_freep) json *record = NULL;

	if (json_parse(kv->value, kv->value_len, &record, NULL) == 0)
		stopping_set_unreached(arg, name, json_text(json_at(record, "unreached")));
}

void links_read(struct member *member, struct stopping_etcd *etcd)
{
	replica_each_below(member_replica(member), KEY_STATUS, links_on_shared, etcd);
}

static struct server_assessment links_assess(const struct member *member,
	const struct etcd_health *health, const struct etcd_record_member *server)
{
	const struct roster_member *host = roster_find(member_roster(member), server->host);
	const struct server_circumstances c = {
		.host = host && host->is_active ? SERVER_HOST_ACTIVE : SERVER_HOST_OFFLINE};

	return server_verdict_assess(&etcd_health_find(health, server->id)->verdict, &c);
}

int links_check(struct member *member, const struct etcd_health *health,
	const struct etcd_members_record *members, const char *server, struct err *err)
{
	struct stopping_etcd etcd = {.n = members->n}, working;
	uint32_t misplaced = 0;

	for (size_t i = 0; i < etcd.n; i++) {
		const char *name = members->at[i].host;

		snprintf(etcd.at[i].name, sizeof(etcd.at[i].name), "%s", name);
		etcd.at[i].learner = members->at[i].learner;
		etcd.at[i].stops = text_eq(name, server);
		if (local_etcd_is_misplaced(members->at[i].peer, members->at[i].client))
			misplaced |= 1u << i;
	}
	links_read(member, &etcd);
	stopping_set_misplaced(&etcd, misplaced);
	working = etcd;
	for (size_t i = 0; i < etcd.n; i++) {
		const struct server_assessment assessment =
			links_assess(member, health, &members->at[i]);

		etcd.at[i].state = assessment.by_membership;
		working.at[i].state = assessment.by_membership_and_verdict;
	}
	if (!stopping_has_voter(&etcd) ||
		(stopping_check_links(&etcd, err) == 0 && stopping_check_links(&working, err) == 0))
		return 0;
	return err_wrap(
		err, -EBUSY, "quorum would be lost without %s until the network is fixed", server);
}
