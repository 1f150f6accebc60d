#include "config.h"
#include "cluster/opening.h"

#include <errno.h>

#include "base/err.h"
#include "base/mem.h"
#include "cluster/endpoints.h"
#include "cluster/host.h"
#include "cluster/host_address.h"
#include "cluster/local.h"
#include "conf/conf.h"
#include "etcd/cluster.h"
#include "io/loop.h"
#include "member/member.h"

#define OPENING_TIMEOUT (8 * USEC_PER_SEC) /* until etcd has noted its new address */
#define OPENING_PAUSE	(100 * USEC_PER_MSEC)

struct opening {
	struct opening_config config;
	const char *address;	  /* the host's */
	struct loop_timer *timer; /* for the next attempt to tell etcd its address */
	struct etcd_cluster_call *call;
	usec_t deadline;
};

static void opening_on_updated(const struct etcd_cluster_result *result, void *arg)
{
	struct opening *o = arg;

	o->call = NULL;
	if (result->outcome == ETCD_OK)
		o->config.done(0, "", o->config.arg);
	else if (loop_now(o->config.rt->loop) >= o->deadline)
		o->config.done(-EIO, result->text, o->config.arg);
	else
		loop_timer_after(o->timer, OPENING_PAUSE);
}

static void opening_on_timer(void *arg)
{
	struct opening *o = arg;
	CLEANUP(freep) char *url = local_etcd_url(o->address, o->config.rt->conf->etcd.peer_port);
	struct etcd_cluster_request request = {.kind = ETCD_CLUSTER_UPDATE, .url = url};
	struct local_etcd_facts facts;

	local_etcd_facts(o->config.local, &facts);
	request.id = facts.id;
	o->call = etcd_cluster_ask(member_etcd(o->config.member), &request, opening_on_updated, o);
}

static void opening_on_moved(int rc, const char *why, void *arg)
{
	struct opening *o = arg;

	if (rc < 0) {
		o->config.done(rc, why, o->config.arg);
		return;
	}
	cluster_endpoints_move(o->config.endpoints, o->address);
	o->deadline = usec_add(loop_now(o->config.rt->loop), OPENING_TIMEOUT);
	loop_timer_after(o->timer, 0);
}

struct opening *opening_new(const struct opening_config *config)
{
	struct opening *o = xcalloc(1, sizeof(*o));

	o->config = *config;
	o->address = cluster_host_address(config->host)->text;
	o->timer = loop_timer_new(config->rt->loop, "opening", opening_on_timer, o);
	cluster_host_open(config->host, config->address, opening_on_moved, o);
	return o;
}

void opening_free(struct opening *o)
{
	if (!o)
		return;
	cluster_host_forget(o->config.host);
	etcd_cluster_cancel(o->call);
	loop_timer_free(o->timer);
	free(o);
}
