#include "config.h"
#include "cluster/room.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "etcd/care.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "io/worker.h"
#include "peers/peers.h"
#include "peers/sources.h"

/* An answer has to last until the controller's next round, which may wait for a server that is off. */
#define ANSWER_VALID (15 * USEC_PER_SEC)

struct room_query {
	struct loop *loop;
	char member[NAME_MAX_LEN + 1];
	struct peers_call *call; /* to another member */
	struct worker_job *job;	 /* for this one */
	int64_t bytes;
	usec_t expires;
};

struct cluster_room {
	const struct runtime *rt;
	struct peers *peers;
	struct room_query queries[ETCD_MEMBERS_MAX];
};

static void room_on_state(
	int rc, const char *why UNUSED, const struct peers_state *state, void *arg)
{
	struct room_query *query = arg;

	query->call = NULL;
	query->expires = loop_now(query->loop) + ANSWER_VALID;
	if (rc == 0 && state->room_known)
		query->bytes = state->room;
	else if (rc == 0 && !state->from_disk)
		query->bytes = ETCD_ROOM_PENDING;
	else
		query->bytes = ETCD_ROOM_UNKNOWN;
}

static void room_on_sources(int rc, const char *why, const struct peers_state *state,
	const struct source *at UNUSED, size_t n UNUSED, void *arg)
{
	struct room_query *query = arg;

	query->job = NULL;
	if (rc == 0)
		room_on_state(rc, why, state, query);
}

/* Returns the member's query, or gives it one that has expired. NULL: all are in use. */
static struct room_query *room_find(struct cluster_room *room, const char *member)
{
	struct room_query *unused = NULL;

	for (size_t i = 0; i < ARRAY_SIZE(room->queries); i++) {
		struct room_query *query = &room->queries[i];

		if (query->loop && text_eq(query->member, member))
			return query;
		if (!query->call && !query->job && query->expires <= loop_now(room->rt->loop))
			unused = query;
	}
	if (unused) {
		unused->loop = room->rt->loop;
		snprintf(unused->member, sizeof(unused->member), "%s", member);
	}
	return unused;
}

static void room_ask(const struct cluster_room *room, struct room_query *query)
{
	const struct runtime *rt = room->rt;
	const struct peers_state own = {.name = ""};
	const struct sources_config disk = {
		.worker = rt->disk, .etcd_dir = rt->conf->paths.etcd_dir};

	if (text_eq(query->member, rt->identity->name))
		query->job = sources_read(&disk, &own, room_on_sources, query);
	else
		query->call = peers_ask_state(room->peers, query->member, room_on_state, query);
}

int64_t cluster_room_poll(const char *member, void *arg)
{
	struct cluster_room *room = arg;
	struct room_query *query = room_find(room, member);

	if (!query)
		return ETCD_ROOM_PENDING;
	if (!query->call && !query->job)
		room_ask(room, query);
	return loop_now(query->loop) < query->expires ? query->bytes : ETCD_ROOM_PENDING;
}

struct cluster_room *cluster_room_new(const struct runtime *rt, struct peers *peers)
{
	struct cluster_room *room = xcalloc(1, sizeof(*room));

	room->rt = rt;
	room->peers = peers;
	return room;
}

void cluster_room_free(struct cluster_room *room)
{
	if (!room)
		return;
	for (size_t i = 0; i < ARRAY_SIZE(room->queries); i++) {
		peers_cancel(room->queries[i].call);
		worker_forget(room->queries[i].job);
	}
	free(room);
}
