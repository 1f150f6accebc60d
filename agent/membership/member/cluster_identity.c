#include "config.h"
#include "member/cluster_identity.h"

#include <inttypes.h>
#include <string.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "conf/conf.h"
#include "etcd/client.h"
#include "identity/identity.h"
#include "identity/runtime.h"
#include "io/loop.h"
#include "log/report.h"
#include "member/state.h"
#include "store/store.h"

#define SAVE_FIRST  USEC_PER_SEC
#define SAVE_PERIOD (15 * USEC_PER_SEC)
#define RETRY_PAUSE USEC_PER_SEC

struct cluster_identity {
	struct loop *loop;
	struct state *state;
	char *collective_id;
	void (*held)(void *arg);
	bool (*old_leases)(void *arg);
	void *arg;
	struct etcd *etcd;
	char *key; /* one that this member may read */
	struct loop_timer *save;
	struct state_etcd known;		    /* as saved on disk */
	struct report *reports[ETCD_ENDPOINTS_MAX]; /* the health of each endpoint */
	bool listed;	 /* etcd's revision was compared with the saved one */
	int64_t applied; /* a lower revision of etcd proves a rollback */
	char *why;	 /* reason of the hold; NULL: not on hold */
	usec_t held_at;	 /* on hold since then */

	/* After an answer with a revision below `suspected` the member reads from etcd again, because
	 * a single stale answer does not prove a rollback. */
	int64_t suspected;
	struct loop_timer *read_again;
	struct etcd_call *call;
	/* The reason of a hold that begins in the next round of the loop. A lower raft term is found
	 * while an answer of etcd is being processed, and the hold cancels calls, perhaps the
	 * answered one. */
	char *proven;
	struct loop_defer *hold;
};

/* Takes over `why`. */
static void cluster_identity_hold(struct cluster_identity *cluster, char *why)
{
	struct err err = {""};

	if (cluster->why) {
		free(why);
		return;
	}
	cluster->why = why;
	cluster->held_at = loop_now(cluster->loop);
	if (state_save_hold(cluster->state, cluster->collective_id, why, &err) < 0)
		log_warning("state", "%s", err.text);
	log_error("member",
		"%s; this member will not read or write changes until you have checked etcd and "
		"run: collective adopt",
		why);
	cluster->held(cluster->arg);
}

static void cluster_identity_went_back(struct cluster_identity *cluster, int64_t from, int64_t to)
{
	char *why = xasprintf("etcd went back from revision %" PRId64 " to %" PRId64
			      ": it was restored from a backup",
		from, to);

	cluster_identity_hold(cluster, why);
}

static void cluster_identity_on_proven(void *arg)
{
	struct cluster_identity *cluster = arg;

	cluster_identity_hold(cluster, TAKE(cluster->proven));
}

static void cluster_identity_on_answer(const struct etcd_result *result, void *arg)
{
	struct cluster_identity *cluster = arg;
	int64_t revision = result->reply->header.revision;

	cluster->call = NULL;
	if (result->outcome != ETCD_OK)
		loop_timer_after(cluster->read_again, RETRY_PAUSE);
	else if (revision >= cluster->suspected)
		log_info("etcd", "one response was stale, but etcd has not been rolled back");
	else
		cluster_identity_went_back(cluster, cluster->suspected, revision);
}

static void cluster_identity_on_read_again(void *arg)
{
	struct cluster_identity *cluster = arg;
	struct etcd_range_request range = {.key = cluster->key, .key_len = strlen(cluster->key)};

	etcd_cancel(cluster->call);
	cluster->call =
		etcd_range(cluster->etcd, &range, NULL, cluster_identity_on_answer, cluster);
}

static void cluster_identity_on_save(void *arg)
{
	struct cluster_identity *cluster = arg;

	cluster_identity_save(cluster);
	loop_timer_after(
		cluster->save, cluster->old_leases(cluster->arg) ? SAVE_FIRST : SAVE_PERIOD);
}

void cluster_identity_save(struct cluster_identity *cluster)
{
	struct state_etcd now = {0};
	struct etcd_status status;
	struct err err = {""};

	if (cluster->why || !cluster->listed)
		return;
	etcd_status(cluster->etcd, &status);
	now.cluster_id = status.cluster_id;
	now.revision = status.revision;
	now.raft_term = status.raft_term;
	if (state_save_old_leases(cluster->state, cluster->old_leases(cluster->arg), &err) < 0)
		log_warning("state", "%s", err.text);
	/* Never save a lower revision or term: after a restart the member must be able to notice a
	 * rollback that is only suspected now. */
	if (!now.cluster_id || (now.cluster_id == cluster->known.cluster_id &&
				       now.revision <= cluster->known.revision &&
				       now.raft_term <= cluster->known.raft_term))
		return;
	now.revision = MAX(now.revision, cluster->known.revision);
	now.raft_term = MAX(now.raft_term, cluster->known.raft_term);
	if (state_save_etcd(cluster->state, cluster->collective_id, &now, &err) < 0)
		log_warning("state", "%s", err.text);
	else
		cluster->known = now;
}

/* The cache names its etcd, too, and so stands in for a damaged file. Reading that blocks, but only this once: no replica
 * exists yet, and later members of this agent get what is saved here. */
static void cluster_identity_load(struct cluster_identity *cluster, const struct runtime *rt)
{
	CLEANUP(freep) char *folder = file_join(rt->conf->paths.state_dir, STORE_FOLDER);
	struct err damage, err;
	struct store_mark mark;

	if (state_etcd(cluster->state, cluster->collective_id, &cluster->known, &damage) == 0)
		return;
	if (store_load(folder, rt->identity->bundle->id, NULL, NULL, &mark, NULL) < 0 ||
		!mark.cluster_id) {
		if (!cluster->why)
			cluster->why = xasprintf("etcd may have gone back: %s, and there is no "
						 "cache to compare etcd with",
				damage.text);
		return;
	}
	log_warning(
		"state", "%s: taking etcd's cluster ID and revision from the cache", damage.text);
	cluster->known = (struct state_etcd){.cluster_id = mark.cluster_id,
		.revision = mark.revision,
		.raft_term = mark.raft_term};
	if (state_save_etcd(cluster->state, cluster->collective_id, &cluster->known, &err) < 0)
		log_warning("state", "%s", err.text);
}

int cluster_identity_new(struct cluster_identity **ret,
	const struct cluster_identity_config *config, struct err *err)
{
	const struct bundle *bundle = config->rt->identity->bundle;
	struct cluster_identity *cluster = xcalloc(1, sizeof(*cluster));
	int rc = 0;

	cluster->loop = config->rt->loop;
	cluster->state = config->state;
	cluster->collective_id =
		bundle->epoch ? xasprintf("%s-%u", bundle->id, bundle->epoch) : xstrdup(bundle->id);
	cluster->held = config->held;
	cluster->old_leases = config->old_leases;
	cluster->arg = config->arg;
	cluster->save = loop_timer_new(cluster->loop, "save", cluster_identity_on_save, cluster);
	cluster->read_again =
		loop_timer_new(cluster->loop, "rollback", cluster_identity_on_read_again, cluster);
	cluster->hold = loop_defer_new(cluster->loop, cluster_identity_on_proven, cluster);
	cluster->held_at = loop_now(cluster->loop);
	if (config->adopt) {
		rc = state_save_hold(cluster->state, cluster->collective_id, NULL, err);
		/* Remove the saved revision instead of replacing it: that works on a full disk,
		 * too. If the old one stayed, the next start would put the member on hold again. */
		if (rc == 0)
			rc = state_save_etcd(cluster->state, cluster->collective_id, NULL, err);
	} else {
		cluster->why = state_hold(cluster->state, cluster->collective_id);
		cluster_identity_load(cluster, config->rt);
	}
	if (rc < 0) {
		cluster_identity_free(cluster);
		return rc;
	}
	if (cluster->why)
		log_error("member", "on hold since an earlier run: %s; see collective adopt",
			cluster->why);
	*ret = cluster;
	return 0;
}

void cluster_identity_free(struct cluster_identity *cluster)
{
	if (!cluster)
		return;
	for (size_t i = 0; i < ARRAY_SIZE(cluster->reports); i++)
		report_free(cluster->reports[i]);
	loop_timer_free(cluster->save);
	loop_timer_free(cluster->read_again);
	loop_defer_free(cluster->hold);
	free(cluster->proven);
	free(cluster->key);
	free(cluster->collective_id);
	free(cluster->why);
	free(cluster);
}

const struct state_etcd *cluster_identity_known(const struct cluster_identity *cluster)
{
	return &cluster->known;
}

void cluster_identity_attach(struct cluster_identity *cluster, struct etcd *etcd, const char *key)
{
	cluster->etcd = etcd;
	cluster->key = xstrdup(key);
	loop_timer_after(cluster->save, SAVE_FIRST);
}

void cluster_identity_notice(struct cluster_identity *cluster, const struct etcd_notice *notice)
{
	struct report **report = &cluster->reports[notice->endpoint];

	switch (notice->kind) {
	case ETCD_NOTICE_FOREIGN:
		log_error("etcd", "%s", notice->text);
		break;
	case ETCD_NOTICE_REVISION_BACK:
		log_warning("etcd", "%s", notice->text);
		cluster->suspected = MAX(cluster->suspected, notice->from);
		loop_timer_after(cluster->read_again, 0);
		break;
	case ETCD_NOTICE_TERM_BACK:
		if (!cluster->proven)
			cluster->proven = xstrdup(notice->text);
		loop_defer_schedule(cluster->hold);
		break;
	case ETCD_NOTICE_BAD:
	case ETCD_NOTICE_GOOD:
		if (!*report)
			*report = report_new(cluster->loop, "etcd", 0);
		report_change(*report, notice->kind == ETCD_NOTICE_BAD, notice->text);
		break;
	}
}

void cluster_identity_applied(struct cluster_identity *cluster, int64_t revision)
{
	cluster->applied = MAX(cluster->applied, revision);
}

void cluster_identity_listed(struct cluster_identity *cluster, int64_t revision)
{
	/* The saved revision counts for the first listing only: etcd may have reported a higher one
	 * after a later listing had begun. */
	int64_t floor =
		cluster->listed ? cluster->applied : MAX(cluster->applied, cluster->known.revision);

	if (revision < floor)
		cluster_identity_went_back(cluster, floor, revision);
	if (!cluster->listed)
		loop_timer_after(cluster->save, 0);
	cluster->listed = true;
}

void cluster_identity_contradicted(struct cluster_identity *cluster, const char *why)
{
	cluster_identity_hold(cluster, xstrdup(why));
}

const char *cluster_identity_why_held(const struct cluster_identity *cluster)
{
	return cluster->why;
}

usec_t cluster_identity_held_at(const struct cluster_identity *cluster)
{
	return cluster->why ? cluster->held_at : USEC_NEVER;
}
