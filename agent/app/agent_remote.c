#include "config.h"
#include "app/agent_remote.h"

#include <errno.h>
#include <string.h>

#include "api/server.h"
#include "apikey/apikey.h"
#include "app/agent_private.h"
#include "local/peering.h"
#include "barrier/barrier.h"
#include "base/log.h"
#include "base/text.h"
#include "channel/subject.h"
#include "check/check.h"
#include "peers/peers.h"
#include "conf/conf.h"
#include "core/roster.h"
#include "database/database.h"
#include "members/readiness.h"
#include "follow/follow.h"
#include "follow/pipes.h"
#include "hardware/hardware.h"
#include "identity/identity.h"
#include "join/join_listener.h"
#include "member/member.h"
#include "remote/sockets.h"
#include "remote/proxy.h"

/* A confluent that hangs, or a member that is out of reach, delays a bulk write by no more than this. */
#define PACE_TIMEOUT (3 * USEC_PER_SEC)

/* ---- requests of other members ---- */

static int agent_serve_hardware(struct agent *agent, struct link_stream *stream, const char *member,
	const json *subject, struct err *err)
{
	return hardware_open(agent->parts.hardware, stream, member, subject, err);
}

static int agent_serve_client(struct agent *agent, struct link_stream *stream, const char *member,
	const json *subject, struct err *err)
{
	return proxies_accept(agent->proxies, stream, member, subject, err);
}

static int agent_serve_peer(struct agent *agent, struct link_stream *stream, const char *member,
	const json *subject, struct err *err)
{
	peering_need(agent->peering);
	return peers_accept(agent->parts.peers, stream, member, subject, err);
}

static int agent_serve_barrier(struct agent *agent, struct link_stream *stream,
	const char *member UNUSED, const json *subject, struct err *err)
{
	return barrier_accept(agent->parts.barrier, stream, subject, err);
}

static int agent_serve_pace(struct agent *agent, struct link_stream *stream,
	const char *member UNUSED, const json *subject, struct err *err)
{
	return barrier_accept(agent->pace, stream, subject, err);
}

static int agent_serve_ready(struct agent *agent, struct link_stream *stream,
	const char *member UNUSED, const json *subject UNUSED, struct err *err)
{
	return readiness_accept(&agent->rt, &agent->parts, agent->status, stream, err);
}

static int agent_serve_check(struct agent *agent, struct link_stream *stream,
	const char *member UNUSED, const json *subject, struct err *err)
{
	return check_accept(agent->check, stream, subject, err);
}

static int agent_serve_confluent(struct agent *agent, struct link_stream *stream,
	const char *member UNUSED, const json *subject UNUSED, struct err *err)
{
	if (!agent->pipes)
		return err_set(err, -EOPNOTSUPP,
			"the confluent of %s does not follow its agent; run collective hardware "
			"enable there",
			agent->rt.identity->name);
	return pipes_accept(agent->pipes, stream, err);
}

static const struct {
	const char *name;
	int (*open)(struct agent *agent, struct link_stream *stream, const char *member,
		const json *subject, struct err *err);
} services[] = {
	{SERVICE_HARDWARE, agent_serve_hardware},
	{SERVICE_AGENT, agent_serve_client},
	{SERVICE_CLUSTER, agent_serve_peer},
	{SERVICE_BARRIER, agent_serve_barrier},
	{SERVICE_PACE, agent_serve_pace},
	{SERVICE_READY, agent_serve_ready},
	{SERVICE_CHECK, agent_serve_check},
	{SERVICE_CONFLUENT, agent_serve_confluent},
};

static int agent_on_channel_stream(struct link_stream *stream, const char *member,
	const json *subject, struct err *err, void *arg)
{
	char shown[TEXT_PRINTABLE_MAX];
	const char *service;
	int rc = json_str(subject, "service", &service, err);

	for (size_t i = 0; i < ARRAY_SIZE(services) && rc == 0; i++) {
		if (text_eq(service, services[i].name))
			return services[i].open(arg, stream, member, subject, err);
	}
	return rc < 0 ? rc
		      : err_set(err, -EOPNOTSUPP, "collectived %s " LINK_NO_SERVICE " '%s'",
				PACKAGE_VERSION, text_printable(service, strlen(service), shown));
}

/* ---- requests to other members ---- */

static unsigned agent_list_members(const char **ret, unsigned max, void *arg)
{
	const struct agent *agent = arg;
	const struct roster_member *members[ROSTER_MAX];
	unsigned n =
		MIN(roster_list(member_roster(agent->parts.member), 0, NULL, members, ROSTER_MAX),
			MIN(ROSTER_MAX, max));

	for (unsigned i = 0; i < n; i++)
		ret[i] = members[i]->name;
	return n;
}

static uint64_t agent_count_member_changes(void *arg)
{
	const struct agent *agent = arg;

	return roster_changes(member_roster(agent->parts.member));
}

static unsigned agent_list_other_active(const char **ret, unsigned max, void *arg)
{
	const struct agent *agent = arg;
	const struct roster_member *members[ROSTER_MAX];
	unsigned all = roster_list(
		member_roster(agent->parts.member), ROSTER_ACTIVE, NULL, members, ROSTER_MAX);
	unsigned n = 0;

	for (unsigned i = 0; i < MIN(all, ROSTER_MAX) && n < max; i++) {
		/* no confluent follows these releases, so it does not matter if they can't be reached */
		if (text_starts(members[i]->version, "0.1.") ||
			text_starts(members[i]->version, "0.2."))
			continue;
		if (!text_eq(members[i]->name, member_name(agent->parts.member)))
			ret[n++] = members[i]->name;
	}
	return n;
}

static void agent_on_member_socket(int fd, const char *member, void *arg)
{
	const struct agent *agent = arg;

	proxies_connect(agent->proxies, fd, member);
}

static int64_t agent_get_applied(void *arg)
{
	const struct agent *agent = arg;

	return agent->follow ? follow_applied(agent->follow) : INT64_MAX;
}

static int64_t agent_get_needed(void *arg)
{
	const struct agent *agent = arg;

	return agent->follow ? follow_needed(agent->follow) : 0;
}

static void agent_on_asked(int64_t revision, const json *needs, bool patient, void *arg)
{
	struct agent *agent = arg;

	if (agent->follow)
		follow_asked(agent->follow, revision, needs, patient);
}

static int64_t agent_get_progress(void *arg)
{
	const struct agent *agent = arg;

	return agent->follow ? follow_progress(agent->follow) : INT64_MAX;
}

static void agent_on_paced(bool complete UNUSED, void *arg)
{
	struct agent *agent = arg;

	agent->paced = agent->pacing;
	database_changed(agent->database);
}

bool agent_confluents_caught_up(int64_t revision, void *arg)
{
	struct agent *agent = arg;

	if (!agent->pace || revision <= agent->paced)
		return true;
	if (agent->pacing == agent->paced) {
		agent->pacing = revision;
		barrier_wait(agent->pace, revision, NULL, agent_on_paced, agent);
	}
	return false;
}

void agent_start_channel(struct agent *agent)
{
	struct barrier_config barrier = {
		.loop = agent->rt.loop,
		.member = agent->parts.member,
		.timeout = agent->rt.conf->member.ttl,
		.members = agent_list_other_active,
		.applied = agent_get_applied,
		.needed = agent_get_needed,
		.asked = agent_on_asked,
		.arg = agent,
	};
	struct barrier_config pace = {
		.loop = agent->rt.loop,
		.pacing = true,
		.timeout = PACE_TIMEOUT,
		.members = agent_list_other_active,
		.applied = agent_get_progress,
		.arg = agent,
	};

	agent->channel_config = (struct member_channel_config){
		.rt = &agent->rt,
		.member = agent->parts.member,
		.open = agent_on_channel_stream,
		.arg = agent,
	};
	agent->parts.channel = agent->local_env.channel =
		member_channel_new(&agent->channel_config);
	barrier.channel = pace.channel = agent->parts.channel;
	agent->parts.barrier = barrier_new(&barrier);
	agent->pace = barrier_new(&pace);
	agent->pacing = agent->paced = 0;
}

void agent_start_remote(struct agent *agent)
{
	const struct proxies_config proxies = {
		.loop = agent->rt.loop,
		.name = agent->rt.identity->name,
		.channel = agent->parts.channel,
		.api = agent->api,
	};
	const struct member_sockets_config sockets = {
		.loop = agent->rt.loop,
		.socket = agent->rt.conf->paths.socket,
		.members = agent_list_members,
		.changes = agent_count_member_changes,
		.connected = agent_on_member_socket,
		.arg = agent,
	};

	if (agent->follow)
		agent->pipes = pipes_new(
			agent->rt.loop, agent->rt.conf->hardware.bridge, agent->parts.channel);
	agent->proxies = proxies_new(&proxies);
	agent->member_sockets = member_sockets_new(&sockets);
	peering_start(agent->peering);
}

static const char *agent_write_obstacle(void *arg)
{
	const struct agent *agent = arg;
	struct coord_fence fence;

	member_fence(agent->parts.member, &fence);
	if (fence.may_write)
		return NULL;
	return fence.why_not ? fence.why_not : "this member may not write";
}

static void agent_on_node(int fd, void *arg)
{
	struct agent *agent = arg;
	const struct apikey_config config = {
		.rt = &agent->rt,
		.database = database_api(agent->database),
		.barrier = agent->parts.barrier,
		.obstacle = agent_write_obstacle,
		.arg = agent,
	};

	if (!agent->apikey)
		agent->apikey = apikey_server_new(&config);
	apikey_server_accept(agent->apikey, fd);
}

static void agent_on_confluent(int fd, bool remote, void *arg)
{
	struct agent *agent = arg;

	pipes_hand_over(agent->pipes, fd, remote);
}

int agent_open_port(struct agent *agent, struct err *err)
{
	const struct join_listener_config config = {
		.rt = &agent->rt,
		.member = agent->parts.member,
		.history = agent->parts.history,
		.etcd = agent->own_etcd,
		.channel = agent->parts.channel,
		.shared = agent->follow,
		.confluent = agent_on_confluent,
		.node = agent_on_node,
		.arg = agent,
	};
	struct err why = {""};
	int rc = join_listener_new(&agent->parts.join_listener, &config, err);

	/* without a listener the member works, but no server can join through it */
	if (rc == 0 && (config.shared || !agent->rt.identity->bundle->alone) &&
		join_listener_open(agent->parts.join_listener, &why) < 0)
		log_warning("enroll", "%s", why.text);
	return rc;
}

void agent_stop_remote(struct agent *agent)
{
	if (agent->peering)
		peering_stop(agent->peering);
	member_sockets_free(TAKE(agent->member_sockets));
	proxies_free(TAKE(agent->proxies));
	apikey_server_free(TAKE(agent->apikey));
	pipes_free(TAKE(agent->pipes));
	barrier_free(TAKE(agent->parts.barrier));
	barrier_free(TAKE(agent->pace));
}
