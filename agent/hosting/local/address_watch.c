#include "config.h"
#include "local/address_watch.h"

#include <stdlib.h>

#include "local/env.h"
#include "local/builtin_etcd.h"
#include "local/own_address.h"
#include "local/peering.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/local.h"
#include "conf/conf.h"
#include "identity/address.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "trust/bundle.h"

#define PERIOD	 (5 * USEC_PER_SEC)
#define PATIENCE (20 * USEC_PER_SEC) /* an interface may be gone for a moment */

struct address_watch {
	const struct local_env *env;
	const struct builtin_etcd *etcd;
	const struct peering *peering;
	struct loop_timer *timer;
	usec_t missing_since; /* 0: this server has the address that others know */
};

static bool address_watch_is_endpoint(const struct local_env *env, const char *address)
{
	CLEANUP(freep) char *url = local_etcd_url(address, env->rt->conf->etcd.client_port);

	return text_eq(env->rt->identity->bundle->endpoints[0], url);
}

/* True: others have to be told another address. */
static bool address_watch_look(struct address_watch *watch)
{
	const struct local_env *env = watch->env;
	bool guessed;
	CLEANUP(freep) char *found = own_address_find(env->rt->conf, env->rt->identity, &guessed);
	usec_t now = loop_now(env->rt->loop);

	if (text_eq(found, env->rt->address) || text_starts(found, "127."))
		return false;
	/* at the agent's start there was no network */
	if (text_starts(env->rt->address, "127."))
		return true;
	/* or only one of another kind, such as that of containers; a founder knows its network when its etcd is opened */
	guessed = guessed && !address_watch_is_endpoint(env, found);
	if (address_is_here(env->rt->address) && (!env->rt->address_guessed || guessed))
		watch->missing_since = 0;
	else if (!watch->missing_since)
		watch->missing_since = now;
	return watch->missing_since && now - watch->missing_since >= PATIENCE;
}

static void address_watch_on_timer(void *arg)
{
	struct address_watch *watch = arg;
	const struct local_env *env = watch->env;
	CLEANUP(freep) char *before = NULL;
	struct err err = {""};
	int rc;

	loop_timer_after(watch->timer, PERIOD);
	if (!env->member || env->rt->conf->member.address || !env->rt->identity->bundle->own_etcd ||
		env->rt->stopping || peering_writes_bundle(watch->peering) ||
		builtin_etcd_is_rescuing(watch->etcd) || env->busy(env->arg))
		return;
	if (!address_watch_look(watch))
		return;
	watch->missing_since = 0;
	before = xstrdup(env->rt->address);
	/* everything that was told the former address begins anew; the lease goes on */
	rc = env->restart(RESTART_ADDRESS, &err, env->arg);
	log_info("agent", "this server's address changed to %s (was %s)", env->rt->address, before);
	if (rc < 0)
		log_error("agent", "%s; restart collectived", err.text);
}

struct address_watch *address_watch_new(
	const struct local_env *env, const struct builtin_etcd *etcd, const struct peering *peering)
{
	struct address_watch *watch = xcalloc(1, sizeof(*watch));

	watch->env = env;
	watch->etcd = etcd;
	watch->peering = peering;
	watch->timer = loop_timer_new(env->rt->loop, "address", address_watch_on_timer, watch);
	loop_timer_after(watch->timer, PERIOD);
	return watch;
}

void address_watch_free(struct address_watch *watch)
{
	if (!watch)
		return;
	loop_timer_free(watch->timer);
	free(watch);
}
