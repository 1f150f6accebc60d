#include "config.h"
#include "wing/wing.h"

#include <errno.h>

#include "apikey/apikey.h"
#include "barrier/barrier.h"
#include "barrier/servers_watch.h"
#include "base/mem.h"
#include "base/text.h"
#include "bridge/enabled.h"
#include "channel/subject.h"
#include "conf/conf.h"
#include "consolelog/log_feed.h"
#include "core/roster.h"
#include "database/database.h"
#include "follow/failsafe.h"
#include "follow/follow.h"
#include "follow/incidents.h"
#include "follow/pipes.h"
#include "guard/client.h"
#include "hardware/hardware.h"
#include "installers/recorder.h"
#include "member/member.h"
#include "probe/prober.h"

/* A confluent that hangs, or a member that is out of reach, delays a bulk write by no more than this. */
#define PACE_TIMEOUT (3 * USEC_PER_SEC)

struct wing {
	struct wing_config config;
	struct guard_client *guard;
	struct feed_guard feed_guard;
	struct incidents incidents;
	struct barrier *barrier;
	struct servers_watch *servers; /* NULL, like its barrier: the program is fed */
	struct barrier *polls;
	struct barrier *pace; /* slows down writers of bulk */
	int64_t pacing,
		paced; /* the revisions of its last wait, and of the last one that has ended */
	struct hardware *hardware;
	struct follow *follow; /* belongs to `hardware`; NULL, like the next: the program is fed */
	struct pipes *pipes;
	struct apikey_server *apikey;
	struct recorder *recorder;
	struct prober *prober;
	struct list console_logs; /* that other members are reading */
};

/* ---- the barriers ---- */

/* filter: of enum roster_filter. */
static unsigned wing_list(const struct wing *wing, unsigned filter, const char **ret, unsigned max)
{
	const struct member *self = wing->config.member;
	const struct roster_member *members[ROSTER_MAX];
	unsigned all = roster_list(member_roster(self), filter, NULL, members, ROSTER_MAX), n = 0;

	for (unsigned i = 0; i < MIN(all, ROSTER_MAX) && n < max; i++) {
		const struct roster_member *m = members[i];

		if (text_eq(m->name, member_name(self)))
			continue;
		if (m->is_active || (wing->follow && follow_may_still_serve(wing->follow, m)))
			ret[n++] = m->name;
	}
	return n;
}

static unsigned wing_list_serving(const char **ret, unsigned max, void *arg)
{
	return wing_list(arg, 0, ret, max);
}

static unsigned wing_list_active(const char **ret, unsigned max, void *arg)
{
	return wing_list(arg, ROSTER_ACTIVE, ret, max);
}

static const char **wing_list_servers(const json *needs, void *arg)
{
	const struct wing *wing = arg;

	return wing->servers ? servers_watch_list(wing->servers, needs) : NULL;
}

static void wing_on_confirmed(const char *member, int64_t revision, void *arg)
{
	const struct wing *wing = arg;

	if (wing->servers)
		servers_watch_confirm(wing->servers, member, revision);
}

static int64_t wing_get_applied(void *arg)
{
	const struct wing *wing = arg;

	return wing->follow ? follow_applied(wing->follow) : INT64_MAX;
}

static int64_t wing_get_needed(void *arg)
{
	const struct wing *wing = arg;

	return wing->follow ? follow_needed(wing->follow) : 0;
}

static int64_t wing_get_withheld(void *arg)
{
	const struct wing *wing = arg;

	return wing->follow ? follow_withheld(wing->follow) : 0;
}

static void wing_on_asked(int64_t revision, const json *needs, enum asker asker, void *arg)
{
	const struct wing *wing = arg;

	if (wing->follow)
		follow_asked(wing->follow, revision, needs, asker);
}

static int64_t wing_get_progress(void *arg)
{
	const struct wing *wing = arg;

	return wing->follow ? follow_progress(wing->follow) : INT64_MAX;
}

static void wing_on_paced(bool complete UNUSED, void *arg)
{
	struct wing *wing = arg;

	wing->paced = wing->pacing;
	database_changed(wing->config.database);
}

bool wing_confluents_caught_up(struct wing *wing, int64_t revision)
{
	if (revision <= wing->paced)
		return true;
	if (wing->pacing == wing->paced) {
		wing->pacing = revision;
		barrier_wait(wing->pace, revision, NULL, wing_on_paced, wing);
	}
	return false;
}

static void wing_start_barriers(struct wing *wing)
{
	const struct wing_config *config = &wing->config;

	wing->barrier = barrier_new(&(struct barrier_config){
		.loop = config->rt->loop,
		.channel = config->channel,
		.member = config->member,
		.timeout = config->rt->conf->member.ttl,
		.members = wing_list_serving,
		.servers = wing_list_servers,
		.confirmed = wing_on_confirmed,
		.applied = wing_get_applied,
		.needed = wing_get_needed,
		.withheld = wing_get_withheld,
		.asked = wing_on_asked,
		.arg = wing,
	});
	wing->pace = barrier_new(&(struct barrier_config){
		.loop = config->rt->loop,
		.channel = config->channel,
		.kind = BARRIER_PACE,
		.timeout = PACE_TIMEOUT,
		.members = wing_list_active,
		.applied = wing_get_progress,
		.arg = wing,
	});
}

static int64_t wing_get_settled(void *arg)
{
	const struct wing *wing = arg;

	return servers_watch_settled(wing->servers, follow_applied(wing->follow));
}

static void wing_watch_servers(struct wing *wing)
{
	const struct wing_config *config = &wing->config;

	wing->polls = barrier_new(&(struct barrier_config){
		.loop = config->rt->loop,
		.channel = config->channel,
		.kind = BARRIER_POLL,
		.timeout = config->rt->conf->member.ttl,
		.members = wing_list_serving,
		.applied = wing_get_settled,
		.arg = wing,
	});
	wing->servers = servers_watch_new(&(struct servers_watch_config){
		.loop = config->rt->loop,
		.member = config->member,
		.database = database_api(config->database),
		.barrier = wing->polls,
	});
}

/* ---- a program that is fed ---- */

static bool wing_on_arm_guard(void *arg)
{
	const struct wing *wing = arg;

	return guard_arm(wing->guard, member_lease_end(wing->config.member));
}

static void wing_on_disarm_guard(void *arg)
{
	const struct wing *wing = arg;

	guard_disarm(wing->guard);
}

/* Such a program has no bridge that could close its consoles later, so they end with the lease. */
static void wing_update_fed(const struct wing *wing)
{
	const struct member *member = wing->config.member;
	struct coord_fence fence;

	guard_extend(wing->guard, member_lease_end(member));
	member_fence(member, &fence);
	if (fence.may_write || fence.moving)
		hardware_set_consoles(wing->hardware, !guard_lost(wing->guard));
	else if (fence.why_not && !member_starting(member) &&
		 (!member_quorum(member) || member_settled(member)))
		hardware_set_consoles(wing->hardware, false);
}

/* ---- connections ---- */

int wing_serve_hardware(struct wing *wing, const struct service_request *r, struct err *err)
{
	return hardware_open(wing->hardware, r->stream, r->member, r->subject, err);
}

int wing_serve_video(struct wing *wing, const struct service_request *r, struct err *err)
{
	return hardware_open_video(wing->hardware, r->stream, r->member, r->subject, err);
}

int wing_serve_barrier(struct wing *wing, const struct service_request *r, struct err *err)
{
	const bool poll = json_get(r->subject, "poll") && wing->polls;

	return barrier_accept(poll ? wing->polls : wing->barrier, r->stream, r->subject, err);
}

int wing_serve_pace(struct wing *wing, const struct service_request *r, struct err *err)
{
	return barrier_accept(wing->pace, r->stream, r->subject, err);
}

int wing_serve_console_log(struct wing *wing, const struct service_request *r, struct err *err)
{
	return log_feed_accept(&wing->console_logs, wing->config.rt, r->stream, r->subject, err);
}

int wing_serve_failsafe(struct wing *wing, const struct service_request *r, struct err *err)
{
	return failsafe_accept(
		wing->config.member, wing->config.history, r->stream, r->member, r->subject, err);
}

int wing_serve_probes(struct wing *wing, const struct service_request *r, struct err *err)
{
	return prober_accept(wing->prober, r->stream, err);
}

int wing_serve_confluent(struct wing *wing, const struct service_request *r, struct err *err)
{
	if (wing->pipes)
		return pipes_accept(wing->pipes, r->stream, err);
	return err_set(err, -EOPNOTSUPP,
		"the confluent of %s does not follow its agent; run collective hardware enable "
		"there",
		member_name(wing->config.member));
}

static int wing_may_write(struct err *why, void *arg)
{
	const struct wing *wing = arg;
	struct coord_fence fence;

	member_fence(wing->config.member, &fence);
	if (fence.may_write)
		return 0;
	return err_set(why, member_removed(wing->config.member) ? -EKEYREVOKED : -EAGAIN, "%s",
		fence.why_not ? fence.why_not : "this member is not allowed to write");
}

static void wing_on_delayed(const char *members, void *arg)
{
	const struct wing *wing = arg;

	wing->config.delayed(members, wing->config.arg);
}

void wing_take_node(int fd, void *arg)
{
	struct wing *wing = arg;
	const struct apikey_config config = {
		.rt = wing->config.rt,
		.database = database_api(wing->config.database),
		.barrier = wing->barrier,
		.recorder = wing->recorder,
		.may_write = wing_may_write,
		.delayed = wing_on_delayed,
		.arg = wing,
	};

	if (!wing->apikey)
		wing->apikey = apikey_server_new(&config);
	apikey_server_accept(wing->apikey, fd);
}

bool wing_owes_keys(const struct wing *wing)
{
	return wing && wing->apikey && apikey_server_owes_keys(wing->apikey);
}

void wing_hurry_keys(struct wing *wing)
{
	apikey_server_hurry(wing->apikey);
}

void wing_take_confluent(int fd, bool remote, void *arg)
{
	const struct wing *wing = arg;

	pipes_hand_over(wing->pipes, fd, remote);
}

/* ---- life ---- */

void wing_member_changed(struct wing *wing)
{
	if (member_removed(wing->config.member))
		hardware_drop_nodes(wing->hardware);
	hardware_member_changed(wing->hardware);
	prober_member_changed(wing->prober);
	if (wing->follow)
		servers_watch_changed(wing->servers);
	else
		wing_update_fed(wing);
	/* The end of confluent at a shutdown is no incident. */
	if (hardware_is_set_up(wing->hardware) && !wing->config.rt->stopping)
		incidents_poll(&wing->incidents, wing->guard);
}

static void wing_start_hardware(struct wing *wing)
{
	const struct wing_config *config = &wing->config;
	struct follow_config follow = {
		.rt = config->rt,
		.stopping = config->stopping,
		.member = config->member,
		.keyring = config->keyring,
		.orders = config->orders,
		.history = config->history,
		.channel = config->channel,
		.guard = wing->guard,
		.joined = config->joined,
		.database = config->database,
		.barrier = wing->barrier,
		.pace = wing->pace,
		.polls = wing->polls,
		.servers = wing->servers,
		.incidents = &wing->incidents,
		.files_hang = config->files_hang,
		.behind = config->behind,
		.arg = config->arg,
		.bridge_pid = config->bridge_pid,
	};

	wing->feed_guard = (struct feed_guard){wing_on_arm_guard, wing_on_disarm_guard, wing};
	wing->prober = prober_new(config->rt, config->member, config->channel);
	wing->hardware = hardware_new(&(struct hardware_config){
		.rt = config->rt,
		.channel = config->channel,
		.database = database_api(config->database),
		.guard = &wing->feed_guard,
		.member = config->member,
		.orders = config->orders,
		.guard_client = wing->guard,
		.prober = wing->prober,
		.supply_new = wing->servers ? follow_supply : NULL,
		.supply_arg = &follow,
	});
	wing->follow = hardware_follower(wing->hardware);
}

struct wing *wing_new(const struct wing_config *config)
{
	const struct runtime *rt = config->rt;
	struct wing *wing = xcalloc(1, sizeof(*wing));

	wing->config = *config;
	list_init(&wing->console_logs);
	incidents_init(&wing->incidents, config->member);
	wing->guard = guard_client_new(&(struct guard_client_config){
		.loop = rt->loop,
		.socket = rt->conf->hardware.guard,
		.unit = rt->conf->hardware.unit,
		.changed = config->guard_changed,
		.arg = config->arg,
	});
	wing->recorder = recorder_new(rt->loop, config->member, config->history, config->orders,
		rt->conf->hardware.socket);
	wing_start_barriers(wing);
	if (bridge_enabled(rt->conf))
		wing_watch_servers(wing);
	wing_start_hardware(wing);
	if (wing->follow)
		wing->pipes = pipes_new(rt->loop, rt->conf->hardware.bridge, config->channel);
	return wing;
}

void wing_free(struct wing *wing)
{
	if (!wing)
		return;
	log_feed_end_all(&wing->console_logs);
	incidents_done(&wing->incidents);
	apikey_server_free(wing->apikey);
	recorder_free(wing->recorder);
	pipes_free(wing->pipes);
	barrier_free(wing->barrier);
	barrier_free(wing->pace);
	servers_watch_free(wing->servers);
	barrier_free(wing->polls);
	hardware_free(wing->hardware);
	prober_free(wing->prober);
	guard_client_free(wing->guard);
	free(wing);
}

struct hardware *wing_hardware(const struct wing *wing)
{
	return wing->hardware;
}

struct barrier *wing_barrier(const struct wing *wing)
{
	return wing->barrier;
}

struct recorder *wing_recorder(const struct wing *wing)
{
	return wing->recorder;
}

struct prober *wing_prober(const struct wing *wing)
{
	return wing->prober;
}

struct guard_client *wing_guard(const struct wing *wing)
{
	return wing->guard;
}
