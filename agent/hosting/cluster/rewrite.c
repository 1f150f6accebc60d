#include "config.h"
#include "cluster/rewrite.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/host.h"
#include "cluster/host_record.h"
#include "copy/replica.h"
#include "core/etcd_version.h"
#include "etcd/cluster.h"
#include "io/loop.h"
#include "member/member.h"

#define RETRY (2 * USEC_PER_SEC)

/* The supervisor can't recognize every outdated address, so the upgrade is always preceded by a rewrite. */
static bool rewrite_is_needed(const struct host_record_view *view)
{
	const struct supervisor_status *process = view->facts->process;

	if (!view->id || !*process->running || etcd_version_loses_members(process->running) ||
		etcd_version_loses_members(view->versions->oldest))
		return false;
	return process->stale_members ||
	       (text_starts(process->running, "3.5.") && text_starts(process->installed, "3.6."));
}

/* An update would make a learner a voter. If the list itself has the private address, the leader corrects that. */
static bool rewrite_skips(const struct etcd_record_member *m)
{
	return m->learner || text_starts(m->peer, ETCD_PRIVATE_URL);
}

static void rewrite_on_answer(const struct etcd_cluster_result *result, void *arg)
{
	struct members_rewrite *r = arg;

	r->call = NULL;
	if (result->outcome == ETCD_OK) {
		r->next++;
	} else {
		log_info("etcd", "etcd has not written a voter to its database file yet: %s",
			result->text);
		r->retry_at = loop_now(r->config->rt->loop) + RETRY;
	}
	r->config->changed(r->config->arg);
}

bool members_rewrite_update(struct members_rewrite *r, const struct host_record_view *view)
{
	const struct etcd_members_record *members = view->members;
	struct etcd_cluster_request request = {.kind = ETCD_CLUSTER_UPDATE};
	struct member *member = r->config->member;

	if (!rewrite_is_needed(view)) {
		members_rewrite_stop(r);
		return false;
	}
	if (r->call)
		return true;
	while (r->next < members->n && rewrite_skips(&members->at[r->next]))
		r->next++;
	if (r->next >= members->n)
		return false;
	/* An outdated list would undo a move. */
	if (!member_quorum(member) || replica_age(member_replica(member)) != 0 ||
		loop_now(r->config->rt->loop) < r->retry_at)
		return true;
	request.id = members->at[r->next].id;
	request.url = members->at[r->next].peer;
	r->call = etcd_cluster_ask(member_etcd(member), &request, rewrite_on_answer, r);
	return true;
}

void members_rewrite_stop(struct members_rewrite *r)
{
	etcd_cluster_cancel(TAKE(r->call));
	r->next = 0;
}
