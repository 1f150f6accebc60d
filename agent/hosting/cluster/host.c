/*
 * cluster_host_update() compares what this server's etcd should be with what it is, and begins one operation. Its end
 * leads to the next look. What has failed is tried again after a pause.
 */
#include "config.h"
#include "cluster/host.h"

#include <errno.h>
#include <stdio.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/address_probe.h"
#include "cluster/aside.h"
#include "cluster/files.h"
#include "cluster/host_address.h"
#include "cluster/host_attempts.h"
#include "cluster/host_record.h"
#include "cluster/host_repair.h"
#include "cluster/host_setup.h"
#include "cluster/local.h"
#include "cluster/versions.h"
#include "peers/peers.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/voters.h"
#include "etcd/health.h"
#include "identity/identity.h"
#include "identity/own_address.h"
#include "io/clock.h"
#include "io/loop.h"
#include "member/member.h"

#define START_TIMEOUT  (15 * USEC_PER_SEC) /* a new member may answer only after 7.5 s */
#define RETRY	       (5 * USEC_PER_SEC)
#define LEAVE_PATIENCE (60 * USEC_PER_SEC)
#define RETRY_FAILED   (60 * USEC_PER_SEC) /* when the supervisor has given up */
/* So long without quorum, an etcd with outdated settings is restarted without asking anybody. */
#define OUTDATED_PATIENCE (10 * USEC_PER_SEC)
/* The list of the voters is in the cache. A disk that is slow to load it must not keep etcd from starting. */
#define LOAD_TIMEOUT (2 * USEC_PER_SEC)
/* A member needs ETCD_GUARD_LOW_TIME and a few reads to accept a lower term. After this time something else hinders it. */
#define COMPARISON_TIMEOUT (30 * USEC_PER_SEC)

/* What becomes of this server's data while its member is on hold, because etcd was rolled back. */
enum hold_verdict { HOLD_UNDECIDED, HOLD_KEEP, HOLD_ARCHIVE };

struct cluster_host {
	struct cluster_host_config config;
	struct host_record *record;
	struct host_address address;
	struct address_probe *probe;
	struct host_setup setup;
	struct host_attempts attempts;
	struct host_repair repair;
	enum host_repair_step repair_step;
	bool cut_off;
	enum hold_verdict hold;
	struct etcd_health_request *round; /* decides `hold` */
	usec_t held_at; /* when the first such round was requested; 0: none was */
	usec_t created_at;
	usec_t startable_at;	       /* when etcd could first have been started; 0: not yet */
	struct etcd_versions versions; /* of etcd's members */
	bool trial;		       /* what local_etcd_setup.trial should be */
	struct etcd_members_record members; /* as they were at the last look */
	uint64_t id;			    /* of this server on the list; 0: it is not there */
	enum voters_own doing;		    /* what the last operation was for */
	usec_t failed_at;		    /* 0: it has succeeded */
	usec_t quorum_at;		    /* this member last had quorum then, or was created */
	bool had_quorum;
	usec_t left_at;	    /* it heard of its deletion then; 0: it has not */
	usec_t aside_named; /* the wall clock when the latest archived data got their name */
	char trouble[ERR_TEXT_MAX];
	struct err no_data; /* see cluster_host_lacks_data() */
	/* cluster_host_open() */
	bool moving; /* the present operation is the move */
	void (*moved)(int rc, const char *why, void *arg);
	void *moved_arg;
};

/* ---- operations ---- */

static void cluster_host_on_done(int rc, const char *why, void *arg)
{
	struct cluster_host *h = arg;
	/* an etcd that runs and does not answer waits for others, see cluster/silent.h */
	bool failed = rc < 0 && rc != -ETIMEDOUT, moving = h->moving;

	h->failed_at = rc < 0 ? loop_now(h->config.rt->loop) : 0;
	if (failed && !text_eq(h->trouble, why))
		log_error("etcd", "etcd on this server: %s", why);
	snprintf(h->trouble, sizeof(h->trouble), "%s", failed ? why : "");
	h->moving = false;
	h->config.changed(h->config.arg);
	if (moving && h->moved)
		TAKE(h->moved)(rc, why, h->moved_arg);
}

static void cluster_host_on_set_aside(int rc, const char *why, void *arg)
{
	struct cluster_host *h = arg;

	if (rc == 0)
		aside_sweep(h->config.rt->disk, h->config.rt->conf->paths.etcd_dir, h->aside_named);
	cluster_host_on_done(rc, why, h);
}

/* The certificate of a running etcd has to name the address at which it still listens. */
static struct host_setup_source cluster_host_source(
	const struct cluster_host *h, enum local_etcd_start start)
{
	const struct cluster_host_config *c = &h->config;

	return (struct host_setup_source){.conf = c->rt->conf,
		.identity = c->rt->identity,
		.replica = member_replica(c->member),
		.members = &h->members,
		.versions = &h->versions,
		.address = start == LOCAL_ETCD_FILES ? h->address.serving : h->address.text};
}

static void cluster_host_run(struct cluster_host *h, enum local_etcd_start start)
{
	const struct host_setup_source source = cluster_host_source(h, start);
	struct local_etcd_setup setup;
	struct err err = {""};
	int rc;

	host_setup_update(&h->setup, &source);
	setup = host_setup_files(&h->setup, &source);
	setup.cluster_id = h->members.cluster_id;
	setup.id = h->id;
	setup.trial = h->trial || start == LOCAL_ETCD_JOIN;
	rc = local_etcd_run(
		h->config.local, &setup, start, START_TIMEOUT, cluster_host_on_done, h, &err);
	if (rc < 0)
		cluster_host_on_done(rc, err.text, h);
}

static void cluster_host_set_aside(struct cluster_host *h)
{
	CLEANUP(freep) char *stamped = local_etcd_aside_name();
	bool attempt =
		h->trial && !member_has_left(h->config.member) && !member_held(h->config.member);
	CLEANUP(freep) char *name = xasprintf("%s%s", stamped, attempt ? ASIDE_ATTEMPT : "");
	struct err err = {""};
	int rc = local_etcd_set_aside(h->config.local, name, cluster_host_on_set_aside, h, &err);

	h->aside_named = clock_wall();
	if (rc < 0)
		cluster_host_on_done(rc, err.text, h);
}

/* ---- data of another history, and an etcd that hangs ---- */

static struct host_repair_view cluster_host_repair_view(const struct cluster_host *h)
{
	const struct cluster_host_config *c = &h->config;
	struct host_repair_view view = {
		.id = h->id,
		.process = supervisor_status(local_etcd_supervisor(c->local)),
		.connected = h->address.here && member_quorum(c->member) && !h->cut_off,
		.timeout = c->rt->conf->etcd.replace_after / 2,
		.now = loop_now(c->rt->loop),
	};

	view.members = etcd_health_members(c->health, &view.n);
	return view;
}

bool cluster_host_is_outvoted(const struct cluster_host *h)
{
	const struct host_repair_view view = cluster_host_repair_view(h);

	return host_repair_is_outvoted(&view);
}

void cluster_host_set_cut_off(struct cluster_host *h, bool cut_off)
{
	h->cut_off = cut_off;
}

static void cluster_host_on_polled(const char *why UNUSED, void *arg)
{
	struct cluster_host *h = arg;

	h->round = NULL;
	if (!server_verdict_is_pending(
		    &etcd_health_find(h->config.health, h->id)->verdict, h->held_at))
		h->hold = cluster_host_is_outvoted(h) ? HOLD_ARCHIVE : HOLD_KEEP;
	h->config.changed(h->config.arg);
}

/* Raft never takes back what was committed, so data from before a rollback would mix both histories, or never serve again.
 * A learner's data are always of that kind. A voter's are if the others work without it; otherwise it was rolled back with
 * them. That is decided once, because nobody replaces a voter while all members are on hold. Archived data remain for a
 * rescue, and after `collective adopt` the member is replaced like any that has lost them. */
static void cluster_host_decide_hold(struct cluster_host *h, const struct voters_member *own)
{
	if (h->hold != HOLD_UNDECIDED || h->round)
		return;
	if (!h->held_at)
		h->held_at = loop_now(h->config.rt->loop);
	if (own->learner)
		h->hold = HOLD_ARCHIVE;
	else
		h->round = etcd_health_request(
			h->config.health, ETCD_ROUND_BRIEF, cluster_host_on_polled, h);
}

bool cluster_host_is_archiving(const struct cluster_host *h)
{
	struct local_etcd_facts facts;

	local_etcd_facts(h->config.local, &facts);
	return member_held(h->config.member) && h->id && facts.data && !h->address.held &&
	       h->hold != HOLD_KEEP;
}

bool cluster_host_is_starting(const struct cluster_host *h)
{
	const struct host_repair_view view = cluster_host_repair_view(h);
	struct member *member = h->config.member;

	if (member_held(member) || member_quorum_at(member))
		return false;
	if (!h->startable_at)
		return replica_loading(member_replica(member)) &&
		       view.now - h->created_at < LOAD_TIMEOUT;
	if (view.now - h->startable_at >= COMPARISON_TIMEOUT)
		return false;
	return etcd_health_polled_at(h->config.health) < h->startable_at ||
	       host_repair_majority_works(&view);
}

/* The member's own requests don't show whether a majority works: they fail at this server's etcd, and it rejects the responses
 * of voters with a lower term. An earlier poll may have lacked the network. */
static void cluster_host_poll_voters(struct cluster_host *h)
{
	if (h->startable_at || !h->members.n)
		return;
	h->startable_at = loop_now(h->config.rt->loop);
	etcd_health_refresh(h->config.health);
}

/* True: the other voters may have been rolled back. With its higher term this etcd could become their leader, and stop all
 * writes. If they have a majority, it is not missed until the member has compared their data with its cache. */
static bool cluster_host_awaits_comparison(const struct cluster_host *h)
{
	struct member *member = h->config.member;

	if (member_held(member))
		return cluster_host_is_archiving(h);
	if (member_quorum(member))
		return replica_age(member_replica(member)) != 0;
	return cluster_host_is_starting(h);
}

/* ---- an etcd that runs ---- */

/* The leader has chosen this server's etcd as the one to be restarted now. */
static bool cluster_host_is_chosen(const struct cluster_host *h, const char *run)
{
	return text_eq(h->members.restart, h->config.rt->identity->name) &&
	       text_eq(h->members.run, run);
}

/* Without quorum no leader can choose it, and nobody misses it. It may be the cause: a server that has another address, or
 * whose agent was ended while it moved a private etcd. */
static bool cluster_host_is_outdated(
	const struct cluster_host *h, const struct local_etcd_facts *facts)
{
	const struct cluster_host_config *c = &h->config;
	CLEANUP(freep)
	char *wanted = local_etcd_setup_text(c->rt->conf, c->rt->identity->bundle, h->address.text);

	return loop_now(c->rt->loop) - h->quorum_at >= OUTDATED_PATIENCE &&
	       !text_eq(facts->setup, wanted);
}

/* Certificates, the revocation list, and the list of members for a later start: a running etcd reads what it needs. */
static void cluster_host_refresh_files(
	struct cluster_host *h, const struct cluster_files_facts *files)
{
	const struct host_setup_source source = cluster_host_source(h, LOCAL_ETCD_FILES);

	/* before the database is loaded nothing is known of the others */
	if (!h->members.cluster_id || !*h->address.serving)
		return;
	host_setup_update(&h->setup, &source);
	if (!text_eq(h->setup.from, files->from) || h->trial != files->trial ||
		cluster_certificate_is_old(files->made, clock_wall()))
		cluster_host_run(h, LOCAL_ETCD_FILES);
}

static void cluster_host_keep(
	struct cluster_host *h, const struct local_etcd_facts *facts, bool current)
{
	if (!*facts->run) {
		return;
	} else if (current && cluster_host_is_chosen(h, facts->run)) {
		log_info("etcd", "restarting etcd with version %s", facts->process->installed);
		cluster_host_run(h, LOCAL_ETCD_RESTART);
	} else if (h->repair_step == HOST_REPAIR_RESTART) {
		log_warning("etcd", "restarting etcd because it makes no progress");
		h->repair.restarted = facts->process->since;
		cluster_host_run(h, LOCAL_ETCD_RESTART);
	} else if (cluster_host_is_outdated(h, facts)) {
		log_info("etcd", "restarting etcd because its settings have changed");
		cluster_host_run(h, LOCAL_ETCD_DATA);
	} else if (current && h->id && !facts->id) {
		/* the agent ended before it could note which member this is */
		cluster_host_run(h, LOCAL_ETCD_DATA);
	} else {
		cluster_host_refresh_files(h, facts->files);
	}
}

/* ---- what is to be done ---- */

static void cluster_host_start(struct cluster_host *h, const struct local_etcd_facts *facts)
{
	const struct supervisor_status *process = facts->process;

	/* the supervisor is about to start it */
	if (process->state == SUPERVISOR_STARTING && !*process->why)
		return;
	/* the leader was told, and replaces it */
	if (process->state == SUPERVISOR_REMOVED)
		return;
	/* it could not listen there */
	if (!h->address.here)
		return;
	cluster_host_poll_voters(h);
	/* After a rescue two servers that return together would otherwise revive the etcd that was given up. The
	 * supervisor waits for this order when the server has been started. */
	if (h->config.peers && !peers_have_answered(h->config.peers))
		return;
	if (cluster_host_awaits_comparison(h))
		return;
	cluster_host_run(h, LOCAL_ETCD_DATA);
}

static void cluster_host_act(struct cluster_host *h, enum voters_own what,
	const struct local_etcd_facts *facts, bool current)
{
	switch (what) {
	case VOTERS_OWN_KEEP:
		cluster_host_keep(h, facts, current);
		break;
	case VOTERS_OWN_RUN:
		cluster_host_start(h, facts);
		break;
	case VOTERS_OWN_JOIN:
		/* the data of a former membership would be taken for those of this one */
		if (facts->data)
			cluster_host_set_aside(h);
		else
			cluster_host_run(h, LOCAL_ETCD_JOIN);
		break;
	case VOTERS_OWN_LEAVE:
	case VOTERS_OWN_LOST:
		if (facts->data || facts->process->state != SUPERVISOR_STOPPED)
			cluster_host_set_aside(h);
		break;
	}
}

/* A deleted server may have the only voter. Its etcd goes on until the leader has removed it, and ends by itself then; this
 * server can't read the list any more. */
static bool cluster_host_may_leave(struct cluster_host *h, const struct supervisor_status *process)
{
	usec_t now = loop_now(h->config.rt->loop);

	if (!h->left_at)
		h->left_at = now;
	return process->state != SUPERVISOR_RUNNING || now - h->left_at >= LEAVE_PATIENCE;
}

/* The id in the marker, unless that is another server's: this one was copied from it, and has joined under a new name. */
static uint64_t cluster_host_own_id(const struct cluster_host *h, uint64_t marker)
{
	for (size_t i = 0; i < h->members.n; i++) {
		const struct etcd_record_member *m = &h->members.at[i];

		if (m->id == marker && *m->host && !text_eq(m->host, h->config.rt->identity->name))
			return 0;
	}
	return marker;
}

static enum voters_own cluster_host_decide(
	struct cluster_host *h, const struct local_etcd_facts *facts, bool current)
{
	const struct cluster_host_config *c = &h->config;
	CLEANUP(freep) char *url = local_etcd_url(h->address.text, c->rt->conf->etcd.peer_port);
	struct voters_member list[ETCD_RECORD_MEMBERS_MAX];
	const struct voters_own_view view = {
		.members = list,
		.n_members = h->members.n,
		.current = current,
		.url = url,
		.id = cluster_host_own_id(h, facts->id),
		.data = facts->data,
		.running = *facts->run,
	};
	enum voters_own what;
	size_t place;

	for (size_t i = 0; i < h->members.n; i++) {
		const struct etcd_record_member *m = &h->members.at[i];

		list[i] = (struct voters_member){.id = m->id,
			.host = VOTERS_NOWHERE,
			.learner = m->learner,
			.started = *m->client};
		snprintf(list[i].url, sizeof(list[i].url), "%s", m->peer);
	}
	what = voters_decide_own(&view, &place);
	if (member_held(c->member) && place != VOTERS_NOWHERE)
		cluster_host_decide_hold(h, &list[place]);
	if (h->hold == HOLD_ARCHIVE)
		what = VOTERS_OWN_LEAVE;
	if (member_has_left(c->member)) {
		what = cluster_host_may_leave(h, facts->process) ? VOTERS_OWN_LEAVE
								 : VOTERS_OWN_KEEP;
		place = VOTERS_NOWHERE;
	} else {
		h->left_at = 0;
	}
	h->id = place == VOTERS_NOWHERE ? 0 : list[place].id;
	return what;
}

/* Returns what is to be done in place of `what`. */
static enum voters_own cluster_host_decide_repair(struct cluster_host *h, enum voters_own what)
{
	const struct host_repair_view view = cluster_host_repair_view(h);
	enum host_repair_step step = host_repair_decide(&h->repair, &view);
	bool replace = step == HOST_REPAIR_REPLACE && what == VOTERS_OWN_KEEP;

	if (replace && step != h->repair_step)
		log_warning("etcd", "etcd on this server can't follow the other voters, so it is "
				    "replaced by a new one");
	h->repair_step = step;
	return replace ? VOTERS_OWN_LOST : what;
}

/* Only another member with an empty folder helps. etcd/members may lag behind an etcd that has heard of its removal; then
 * nothing is wrong with naming it. */
static bool cluster_host_has_lost(enum voters_own what, const struct supervisor_status *process)
{
	return what == VOTERS_OWN_LOST || process->damaged || process->state == SUPERVISOR_REMOVED;
}

/* Not before the supervisor has said what runs, and not the same again at once if it has failed. */
static bool cluster_host_may_act(
	const struct cluster_host *h, enum voters_own what, const struct supervisor_status *process)
{
	/* the leader does not wait long for a new member */
	bool late = process->state == SUPERVISOR_FAILED && what != VOTERS_OWN_JOIN;

	if (local_etcd_busy(h->config.local) || process->state == SUPERVISOR_UNKNOWN)
		return false;
	return !h->failed_at || what != h->doing ||
	       loop_now(h->config.rt->loop) - h->failed_at >= (late ? RETRY_FAILED : RETRY);
}

static void cluster_host_count_attempts(
	struct cluster_host *h, const struct local_etcd_facts *facts, bool lost, usec_t now)
{
	bool paused = *h->attempts.paused, started = false;

	if (h->members.n)
		host_attempts_update(&h->attempts, lost ? 0 : h->id, facts->process, now);
	if (!paused && *h->attempts.paused)
		log_warning("etcd", "%s: %s", h->config.rt->identity->name, h->attempts.paused);
	for (size_t i = 0; i < h->members.n; i++)
		started |= h->members.at[i].id == h->id && *h->members.at[i].client;
	h->trial = facts->files->trial &&
		   !(started && host_attempts_proven(&h->attempts, facts->process, now));
}

static void cluster_host_decide_address(
	struct cluster_host *h, const struct local_etcd_facts *etcd, bool current)
{
	const struct cluster_host_config *c = &h->config;
	const struct bundle *bundle = c->rt->identity->bundle;
	const struct home_choice *own = own_address_choice(c->rt->own);
	enum supervisor_state state = etcd->process->state;
	CLEANUP(freep) char *owner = cluster_files_owner(bundle);
	bool foreign = etcd->data && *etcd->files->owner && !text_eq(etcd->files->owner, owner);
	const bool lacked = *own->missing, was_here = h->address.here || !*h->address.text;
	bool changed;
	struct own_address_evidence evidence = {0};
	struct host_address_facts facts = {
		.conf = c->rt->conf,
		.identity = c->rt->identity,
		.members = &h->members,
		.stored = etcd->data ? etcd->files->setup : "",
		.failing = (state == SUPERVISOR_STARTING || state == SUPERVISOR_FAILED) &&
			   *etcd->process->why,
		.quorum = member_quorum(c->member),
		.current = current,
		.registered = member_active(c->member),
		.refused = member_refused(c->member),
		.starting = member_starting(c->member),
		.removed = member_removed(c->member),
		.now = loop_now(c->rt->loop),
		.quorum_at = h->quorum_at,
	};

	/* an etcd of another epoch is no endpoint for this bundle */
	if (!foreign && (state != SUPERVISOR_UNKNOWN || *etcd->process->why))
		facts.running = *etcd->run ? etcd->setup : "";
	address_probe_evidence(h->probe, &evidence);
	host_address_evidence(&h->address, &facts, &evidence);
	own_address_update(c->rt, &evidence);
	host_address_decide(&h->address, &facts, own);
	/* New questions may reach members that did not answer before, and they end the report of a missing address. */
	changed = member_announce(c->member, c->rt->address) || (lacked && !*own->missing);
	if (c->peers && (changed || (h->address.here && !was_here)))
		peers_begin_again(c->peers);
	address_probe_ask(h->probe, own->renumbered && own->here ? own->address : NULL);
}

/* Without quorum nobody replaces the data of this server's etcd, so the administrator has to know. */
static bool cluster_host_lacks_data(
	const struct cluster_host *h, const struct local_etcd_facts *facts)
{
	const struct cluster_host_config *c = &h->config;
	const struct bundle *bundle = c->rt->identity->bundle;
	CLEANUP(freep) char *url = local_etcd_url(h->address.text, c->rt->conf->etcd.client_port);

	return !facts->data && !*facts->run && !member_quorum(c->member) &&
	       !member_removed(c->member) && bundle->endpoint_count == 1 &&
	       text_eq(bundle->endpoints[0], url);
}

void cluster_host_update(struct cluster_host *h, const struct etcd_members_record *members)
{
	const struct cluster_host_config *c = &h->config;
	CLEANUP(freep) char *owner = cluster_files_owner(c->rt->identity->bundle);
	bool quorum = member_quorum(c->member), current;
	usec_t now = loop_now(c->rt->loop);
	struct local_etcd_facts facts;
	enum voters_own what;

	h->members = *members;
	/* the last look may have been seconds before the loss */
	if (quorum || h->had_quorum)
		h->quorum_at = now;
	h->had_quorum = quorum;
	local_etcd_facts(c->local, &facts);
	/* the leader writes the first list only after the founding */
	current = members->n > 0 && quorum && replica_age(member_replica(c->member)) == 0;
	cluster_host_decide_address(h, &facts, current);
	/* the name in member.address is being resolved */
	if (!*h->address.text)
		return;
	h->no_data.text[0] = '\0';
	if (cluster_host_lacks_data(h, &facts))
		err_set(&h->no_data, 0,
			"etcd has no data: %s/" CLUSTER_DATA
			" is empty or missing. If its disk is not mounted, mount it and restart "
			"collectived; if the data is lost: collective rescue --snapshot",
			c->rt->conf->paths.etcd_dir);
	if (h->address.held) {
		if (member_refused(c->member) && facts.process->state != SUPERVISOR_STOPPED &&
			!local_etcd_busy(c->local))
			supervisor_stop(local_etcd_supervisor(c->local));
		return;
	}
	what = cluster_host_decide(h, &facts, current);
	what = cluster_host_decide_repair(h, what);
	h->versions = cluster_versions(member_replica(c->member), members);
	cluster_host_count_attempts(h, &facts, cluster_host_has_lost(what, facts.process), now);
	const struct host_record_view view = {
		.versions = &h->versions,
		.paused = h->attempts.paused,
		.facts = &facts,
		.members = members,
		.address = h->address.text,
		.id = h->id,
		.lost = cluster_host_has_lost(what, facts.process) ? h->id : 0,
	};
	host_record_update(h->record, &view);
	/* the supervisor has started etcd by itself since, so no further order ends the error of the last one */
	if (h->failed_at && facts.process->state == SUPERVISOR_RUNNING &&
		facts.process->since > h->failed_at)
		*h->trouble = '\0';
	if (!cluster_host_may_act(h, what, facts.process))
		return;
	h->doing = what;
	if (facts.data && !quorum &&
		cluster_files_are_later(facts.files->owner, c->rt->identity->bundle)) {
		snprintf(h->trouble, sizeof(h->trouble),
			"the etcd data on this server is newer than its cfg/collective, which is "
			"from a backup: start another member, or restore a newer backup");
		return;
	}
	if (facts.data && *facts.files->owner && !text_eq(facts.files->owner, owner)) {
		log_info("etcd",
			"the etcd data on this server belongs to a previous collective or cluster");
		cluster_host_set_aside(h);
		return;
	}
	cluster_host_act(h, what, &facts, current);
}

const char *cluster_host_no_data(const struct cluster_host *h)
{
	return h->no_data.text;
}

/* ---- moving ---- */

const struct host_address *cluster_host_address(const struct cluster_host *h)
{
	return &h->address;
}

static void cluster_host_on_move(void *arg)
{
	struct cluster_host *h = arg;

	h->moving = true;
	cluster_host_run(h, LOCAL_ETCD_DATA);
}

void cluster_host_open(struct cluster_host *h, const char *reached,
	void (*done)(int rc, const char *why, void *arg), void *arg)
{
	struct own_address_evidence evidence = {0};
	CLEANUP(freep) char *address = NULL;

	address_probe_evidence(h->probe, &evidence);
	address = own_address_for_joiner(h->config.rt->conf, reached, evidence.named);
	host_address_open(&h->address, address);
	h->moved = done;
	h->moved_arg = arg;
	local_etcd_wait(h->config.local, cluster_host_on_move, h);
}

void cluster_host_forget(struct cluster_host *h)
{
	h->moved = NULL;
}

const char *cluster_host_trouble(const struct cluster_host *h)
{
	const struct supervisor_status *process =
		supervisor_status(local_etcd_supervisor(h->config.local));

	if (*h->no_data.text)
		return h->no_data.text;
	/* an etcd that is not wanted here has no trouble */
	return process->state != SUPERVISOR_STOPPED && *process->why ? process->why : h->trouble;
}

/* ---- life ---- */

struct cluster_host *cluster_host_new(const struct cluster_host_config *config)
{
	struct cluster_host *h = xcalloc(1, sizeof(*h));
	CLEANUP(freep) char *owner = cluster_files_owner(config->rt->identity->bundle);
	struct local_etcd_facts facts;

	h->config = *config;
	local_etcd_facts(config->local, &facts);
	host_address_init(&h->address,
		facts.data && text_eq(facts.files->owner, owner) ? facts.files->setup : "");
	h->probe = address_probe_new(&h->config);
	h->record = host_record_new(config);
	h->quorum_at = h->created_at = loop_now(config->rt->loop);
	/* the leader has to know which etcd is installed here */
	supervisor_look(local_etcd_supervisor(config->local));
	return h;
}

void cluster_host_free(struct cluster_host *h)
{
	if (!h)
		return;
	local_etcd_forget(h->config.local);
	etcd_health_cancel(h->round);
	address_probe_free(h->probe);
	host_record_free(h->record);
	host_setup_done(&h->setup);
	free(h);
}
