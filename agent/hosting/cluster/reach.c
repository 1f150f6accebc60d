#include "config.h"
#include "cluster/reach.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/url.h"
#include "peers/peers.h"
#include "io/loop.h"
#include "io/net.h"
#include "member/reach.h"

#define TEST_TIMEOUT (2 * USEC_PER_SEC)
#define REACH_AGAIN  (2 * USEC_PER_SEC)	  /* after a failure */
#define REACH_LATER  (600 * USEC_PER_SEC) /* after a success */

struct cluster_reach {
	struct cluster_reach_config config;
	struct etcd_members_record members; /* those that are being tested */
	char address[ETCD_RECORD_URL_MAX];
	int port;
	size_t next;	  /* index of the voter that is being tested */
	struct url voter; /* its URL for peers */
	bool running;
	usec_t due;
	struct net_connect *connect;
	struct peers_call *call;
	char why[ERR_TEXT_MAX];
};

static void reach_test_next(struct cluster_reach *r);

static void reach_finish(struct cluster_reach *r, const char *why)
{
	bool same = text_eq(r->why, why);

	r->running = false;
	r->due = loop_now(r->config.loop) + (*why ? REACH_AGAIN : REACH_LATER);
	snprintf(r->why, sizeof(r->why), "%s", why);
	if (!same)
		r->config.changed(r->config.arg);
}

static void reach_fail(struct cluster_reach *r, const char *from, const char *to, int port, int rc,
	const char *why)
{
	const bool here = text_eq(to, r->config.name);
	struct err text;

	reach_report(r->config.conf, from, here ? r->voter.host : r->address, to, here, port, rc,
		why, sizeof(((struct etcd_host_record *)NULL)->unable), &text);
	reach_finish(r, text.text);
}

static void reach_skip(struct cluster_reach *r)
{
	r->next++;
	reach_test_next(r);
}

/* ---- from here to the voter ---- */

static void reach_on_connected(int fd, const char *why, void *arg)
{
	struct cluster_reach *r = arg;
	const struct etcd_record_member *m = &r->members.at[r->next];

	net_connect_free(TAKE(r->connect));
	if (fd >= 0)
		close(fd);
	/* nothing is in the way if the host itself refuses */
	if (fd >= 0 || fd == -ECONNREFUSED) {
		reach_skip(r);
		return;
	}
	reach_fail(r, r->config.name, m->host, r->voter.port, fd, why);
}

static void reach_connect(struct cluster_reach *r)
{
	if (net_connect_new(&r->connect, r->config.loop, r->voter.host, r->voter.port, TEST_TIMEOUT,
		    reach_on_connected, r, NULL) < 0)
		reach_skip(r);
}

/* ---- from the voter to this server ---- */

static void reach_on_asked(int rc, int connect_rc, const char *why, void *arg)
{
	struct cluster_reach *r = arg;
	const char *voter = r->members.at[r->next].host;

	r->call = NULL;
	if (rc == 0)
		reach_connect(r);
	else if (rc == -EREMOTEIO)
		reach_fail(r, voter, r->config.name, r->port, connect_rc, why);
	else
		reach_skip(r);
}

static void reach_test_next(struct cluster_reach *r)
{
	for (; r->next < r->members.n; r->next++) {
		const struct etcd_record_member *m = &r->members.at[r->next];

		if (m->learner || !*m->host || url_parse(&r->voter, m->peer) < 0 || !r->voter.tls)
			continue;
		r->call = peers_ask_reach(
			r->config.peers, m->host, r->address, r->port, reach_on_asked, r);
		return;
	}
	reach_finish(r, "");
}

void cluster_reach_test(struct cluster_reach *r, const struct etcd_members_record *members,
	const char *address, int port)
{
	if (r->running || loop_now(r->config.loop) < r->due)
		return;
	r->running = true;
	r->members = *members;
	snprintf(r->address, sizeof(r->address), "%s", address);
	r->port = port;
	r->next = 0;
	reach_test_next(r);
}

bool cluster_reach_is_known(const struct cluster_reach *r)
{
	return r->due;
}

void cluster_reach_stop(struct cluster_reach *r)
{
	net_connect_free(TAKE(r->connect));
	peers_cancel(TAKE(r->call));
	r->running = false;
}

const char *cluster_reach_why(const struct cluster_reach *r)
{
	return r->why;
}

struct cluster_reach *cluster_reach_new(const struct cluster_reach_config *config)
{
	struct cluster_reach *r = xcalloc(1, sizeof(*r));

	r->config = *config;
	snprintf(r->why, sizeof(r->why), CLUSTER_REACH_TESTING);
	return r;
}

void cluster_reach_free(struct cluster_reach *r)
{
	if (!r)
		return;
	cluster_reach_stop(r);
	free(r);
}
