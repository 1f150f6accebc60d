#include "config.h"
#include "status/next_access.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "io/http.h"
#include "io/loop.h"
#include "member/etcdconf.h"
#include "member/member.h"
#include "model/keys.h"

#define TIMEOUT (5 * USEC_PER_SEC)
#define ATTEMPT (2 * USEC_PER_SEC)

struct next_access {
	struct loop *loop;
	struct etcdconf *settings;
	char *key;
	struct etcd *running; /* the member's */
	struct http *http;
	struct etcd *etcd;
	struct etcd_call *call;
	struct loop_defer *end; /* a client can't be freed in its own callback */
	int rc;
	struct err error;
	next_access_fn *done;
	void *arg;
};

static void next_access_read(struct next_access *a, struct etcd *etcd, etcd_done_fn *done)
{
	static const struct etcd_call_options options = {.timeout = TIMEOUT, .attempt = ATTEMPT};
	const struct etcd_range_request range = {
		.key = a->key, .key_len = strlen(a->key), .keys_only = true};

	a->call = etcd_range(etcd, &range, &options, done, a);
}

static void next_access_on_end(void *arg)
{
	struct next_access *a = arg;

	a->done(a->rc, a->error.text, a->arg);
}

static void next_access_on_new_client(const struct etcd_result *result, void *arg)
{
	struct next_access *a = arg;

	a->call = NULL;
	if (result->outcome != ETCD_OK)
		a->rc = err_set(&a->error, -EIO, "%s", result->text);
	loop_defer_schedule(a->end);
}

static void next_access_on_running_client(const struct etcd_result *result, void *arg)
{
	struct next_access *a = arg;
	struct etcd_config config = etcdconf_client(a->settings);

	a->call = NULL;
	config.cluster_id = result->reply->header.cluster_id;
	config.identity_key = a->key;
	if (result->outcome != ETCD_OK || http_new(&a->http, a->loop, NULL) < 0)
		a->rc = -EAGAIN;
	else
		a->rc = etcd_new(&a->etcd, a->loop, a->http, &config, &a->error);
	if (a->rc < 0) {
		loop_defer_schedule(a->end);
		return;
	}
	/* All members test at the same moment, and their password hashes could stall etcd. The token is proof enough, because
	 * etcd revokes it when the password changes. */
	etcd_copy_token(a->etcd, a->running);
	next_access_read(a, a->etcd, next_access_on_new_client);
}

struct next_access *next_access_new(struct loop *loop, struct member *member,
	struct etcdconf *settings, next_access_fn *done, void *arg)
{
	struct next_access *a = xmalloc(sizeof(*a));

	*a = (struct next_access){.loop = loop, .settings = settings, .done = done, .arg = arg};
	a->key = xasprintf("%s" KEY_COLLECTIVE, settings->prefix);
	a->end = loop_defer_new(loop, next_access_on_end, a);
	a->running = member_etcd(member);
	next_access_read(a, a->running, next_access_on_running_client);
	return a;
}

void next_access_free(struct next_access *a)
{
	if (!a)
		return;
	etcd_cancel(a->call);
	etcd_free(a->etcd);
	http_free(a->http);
	etcdconf_free(a->settings);
	loop_defer_free(a->end);
	free(a->key);
	free(a);
}
