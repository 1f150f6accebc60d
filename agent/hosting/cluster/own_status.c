#include "config.h"
#include "cluster/own_status.h"

#include "base/mem.h"
#include "member/member.h"

#define TIMEOUT (2 * USEC_PER_SEC)

struct own_status {
	struct member *member;
	struct etcd_cluster_call *call;
	struct etcd_member_status last;
	bool known;
};

static void own_status_on_answer(const struct etcd_cluster_result *result, void *arg)
{
	struct own_status *s = arg;

	s->call = NULL;
	if (result->outcome != ETCD_OK)
		return;
	s->last = *result->status;
	s->known = true;
}

void own_status_ask(struct own_status *s, const char *url)
{
	const struct etcd_cluster_request request = {
		.kind = ETCD_CLUSTER_STATUS, .at = url, .timeout = TIMEOUT};

	if (!s->call)
		s->call =
			etcd_cluster_ask(member_etcd(s->member), &request, own_status_on_answer, s);
}

const struct etcd_member_status *own_status_last(const struct own_status *s)
{
	return s->known ? &s->last : NULL;
}

struct own_status *own_status_new(struct member *member)
{
	struct own_status *s = xcalloc(1, sizeof(*s));

	s->member = member;
	return s;
}

void own_status_free(struct own_status *s)
{
	if (!s)
		return;
	etcd_cluster_cancel(s->call);
	free(s);
}
