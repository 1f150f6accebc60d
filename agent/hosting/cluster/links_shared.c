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

int links_check(struct member *member, const struct etcd_health *health,
	const struct etcd_members_record *members, const char *server, struct err *err)
{
	struct stopping_etcd etcd = {.n = members->n}, working;

	for (size_t i = 0; i < etcd.n; i++) {
		const char *name = members->at[i].host;
		const struct roster_member *host = roster_find(member_roster(member), name);

		snprintf(etcd.at[i].name, sizeof(etcd.at[i].name), "%s", name);
		etcd.at[i].learner = members->at[i].learner;
		etcd.at[i].stops = text_eq(name, server);
		etcd.at[i].state = host && host->is_active ? STOPPING_WORKS : STOPPING_OFFLINE;
	}
	links_read(member, &etcd);
	working = etcd;
	for (size_t i = 0; i < etcd.n; i++) {
		if (etcd_health_find(health, members->at[i].id)->verdict.state != SERVER_WORKS)
			working.at[i].state = STOPPING_DOWN;
	}
	/* A broken link may be the reason why a voter does not work, so the verdicts alone could hide it. */
	if (!stopping_has_voter(&etcd) ||
		(stopping_check_links(&etcd, err) == 0 && stopping_check_links(&working, err) == 0))
		return 0;
	return err_wrap(
		err, -EBUSY, "quorum would be lost without %s until the network is fixed", server);
}
