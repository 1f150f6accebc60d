#include "config.h"
#include "local/peering.h"

#include <string.h>

#include "local/env.h"
#include "local/builtin_etcd.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/writes.h"
#include "peers/bundle_order.h"
#include "cluster/cluster.h"
#include "peers/peers.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "identity/identity.h"
#include "identity/install.h"
#include "io/loop.h"
#include "io/worker.h"
#include "member/member.h"
#include "model/keys.h"
#include "rescue/rescue_plan.h"

#define LONG_SILENCE (15 * USEC_PER_SEC)
#define NEEDED_FOR   (60 * USEC_PER_SEC)

struct peering {
	const struct local_env *env;
	struct builtin_etcd *etcd;
	usec_t peers_until;  /* they are needed until then */
	usec_t silent_since; /* etcd does not answer; 0: it does */
	usec_t bundle_taken_at;
	struct worker_job *bundle_write; /* a later bundle is being written; NULL: none */
};

/* ---- what this server knows ---- */

static unsigned peering_list_peers(bool offline, places_name *ret, unsigned max, void *arg)
{
	struct peering *p = arg;

	return places_members(p->env->member, offline, ret, max);
}

/* Before etcd has answered, the copy may be from a time before this bundle, or from another etcd. */
static int64_t peering_bundle_revision(void *arg)
{
	struct peering *p = arg;

	return member_view_age(p->env->member) == USEC_NEVER
		       ? 0
		       : replica_revision(member_replica(p->env->member));
}

static bool peering_knows_place(const char *address, int port, void *arg)
{
	struct peering *p = arg;

	const struct conf *conf = p->env->rt->conf;

	/* a member may have started its etcd just now, for a move of the collective */
	return places_known(p->env->member, address, port) ||
	       ((port == conf->etcd.client_port || port == conf->etcd.peer_port) &&
		       places_is_member(p->env->member, address));
}

static void peering_note_write(const struct store_kv *kv, void *arg)
{
	int64_t *last = arg;

	*last = MAX(*last, kv->mod_revision);
}

void peering_state(struct peers_state *ret, void *arg)
{
	struct peering *p = arg;

	replica_each_below(
		member_replica(p->env->member), KEY_WRITES, peering_note_write, &ret->cache);
	ret->quorum_age = member_view_age(p->env->member);
	builtin_etcd_describe(p->etcd, ret);
}

/* ---- taking a later bundle ---- */

static void peering_on_bundle_written(int rc, const char *why, void *arg)
{
	struct peering *p = arg;
	struct err err = {""};

	p->bundle_write = NULL;
	if (rc < 0)
		log_error("etcd", "cannot save the newer bundle: %s", why);
	if (rc < 0 || p->env->rt->stopping || p->env->busy(p->env->arg)) {
		builtin_etcd_go_on(p->etcd);
		return;
	}
	rc = p->env->restart(RESTART_FOLLOW, &err, p->env->arg);
	if (rc < 0)
		log_error("etcd", "cannot switch to the newer bundle: %s; restart collectived",
			err.text);
}

static void peering_on_endpoints_written(int rc, const char *why, void *arg)
{
	struct peering *p = arg;

	p->bundle_write = NULL;
	if (rc < 0)
		log_error("etcd", "cannot save the newer endpoints: %s", why);
}

/* Nothing has to be interrupted if etcd and the keys are the same: the client gets other endpoints. */
static bool peering_use_later_endpoints(struct peering *p, struct bundle *later)
{
	struct bundle *own = p->env->rt->identity->bundle;
	char **endpoints = own->endpoints;
	size_t count = own->endpoint_count;

	if (!*p->env->cluster || later->epoch != own->epoch || !later->own_etcd ||
		!bundle_same_keys(later, own))
		return false;
	own->endpoints = later->endpoints;
	own->endpoint_count = later->endpoint_count;
	own->revision = later->revision;
	later->endpoints = endpoints;
	later->endpoint_count = count;
	cluster_changed(*p->env->cluster);
	return true;
}

/* While a command changes the identity, the bundle is not taken; the others are asked again later. */
void peering_take_bundle(struct peering *p, const char *text, const char *from)
{
	CLEANUP(freep) char *path = file_join(p->env->rt->conf->paths.config_dir, INSTALL_BUNDLE);
	CLEANUP(bundle_freep) struct bundle *later = NULL;
	struct writes *writes;
	bool in_use;

	if (p->bundle_write || p->env->rt->stopping ||
		bundle_parse(&later, text, strlen(text), NULL) < 0)
		return;
	/* nothing else is under way during a rescue */
	if (later->epoch > p->env->rt->identity->bundle->epoch)
		builtin_etcd_end_rescue(p->etcd);
	if (p->env->busy(p->env->arg))
		return;
	log_info("etcd", "%s has a newer bundle: switching to it", from);
	p->bundle_taken_at = loop_now(p->env->rt->loop);
	in_use = peering_use_later_endpoints(p, later);
	/* others may not have read yet that the collective has moved to an etcd that is configured */
	if (later->epoch != p->env->rt->identity->bundle->epoch && later->own_etcd)
		builtin_etcd_give_up(p->etcd);
	writes = writes_new();
	writes_replace(writes, path, text, strlen(text), 0600);
	rescue_plan_write(writes, NULL, p->env->rt->conf->paths.config_dir);
	p->bundle_write = worker_write(p->env->rt->worker, writes,
		in_use ? peering_on_endpoints_written : peering_on_bundle_written, p);
}

static void peering_on_later_bundle(const char *text, const char *from, void *arg)
{
	peering_take_bundle(arg, text, from);
}

/* etcd refuses a deleted member, so it can't read that in the registry. */
static void peering_on_deleted(const char *why, void *arg)
{
	struct peering *p = arg;

	if (!p->env->member || member_quorum(p->env->member) || member_removed(p->env->member))
		return;
	log_warning("member", "%s", why);
	member_leave(p->env->member);
}

/* ---- life ---- */

static void peering_make_peers(struct peering *p)
{
	CLEANUP(freep) char *snapshots = file_join(p->env->rt->conf->paths.etcd_dir, "snapshots");
	const struct peers_config config = {
		.rt = p->env->rt,
		.channel = p->env->channel,
		.port = p->env->rt->conf->member.port,
		.snapshots = snapshots,
		.members = peering_list_peers,
		.revision = peering_bundle_revision,
		.known = peering_knows_place,
		.state = peering_state,
		.bundle = peering_on_later_bundle,
		.deleted = peering_on_deleted,
		.arg = p,
	};

	*p->env->peers = peers_new(&config);
}

static bool peering_needs_peers(struct peering *p)
{
	const struct bundle *bundle = p->env->rt->identity->bundle;

	return bundle->own_etcd || bundle->epoch;
}

void peering_start(struct peering *p)
{
	p->silent_since = 0;
	if (peering_needs_peers(p))
		peering_make_peers(p);
}

void peering_need(struct peering *p)
{
	p->peers_until = loop_now(p->env->rt->loop) + NEEDED_FOR;
	if (!*p->env->peers)
		peering_make_peers(p);
}

void peering_stop(struct peering *p)
{
	worker_forget(TAKE(p->bundle_write));
	peers_free(TAKE(*p->env->peers));
}

void peering_update(struct peering *p)
{
	const struct member *member = p->env->member;
	usec_t now = loop_now(p->env->rt->loop);
	bool silent;

	if (!member)
		return;
	silent = !member_starting(member) && !member_quorum(member) && !member_removed(member);
	p->silent_since = !silent ? 0 : p->silent_since ? p->silent_since : now;
	if (!peering_needs_peers(p)) {
		if (*p->env->peers && !silent && now >= p->peers_until)
			peers_free(TAKE(*p->env->peers));
		else if (!*p->env->peers && silent && now - p->silent_since >= LONG_SILENCE)
			peering_make_peers(p);
	}
	if (*p->env->peers)
		peers_search(*p->env->peers, silent);
}

bool peering_writes_bundle(const struct peering *p)
{
	return p->bundle_write;
}

usec_t peering_bundle_taken_at(const struct peering *p)
{
	return p->bundle_taken_at;
}

usec_t peering_silent_since(const struct peering *p)
{
	return p->silent_since;
}

struct peering *peering_new(const struct local_env *env, struct builtin_etcd *etcd)
{
	struct peering *p = xcalloc(1, sizeof(*p));

	p->env = env;
	p->etcd = etcd;
	return p;
}

void peering_free(struct peering *p)
{
	free(p);
}
