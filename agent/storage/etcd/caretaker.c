#include "config.h"
#include "etcd/caretaker.h"

#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "etcd/client_private.h"
#include "etcd/cluster.h"
#include "etcd/health.h"
#include "io/loop.h"

/* A request that times out ends nothing: etcd goes on with the defragmentation. */
#define DEFRAGMENT_TIMEOUT(takes) (30 * USEC_PER_SEC + 5 * (takes))
#define FAILURE_PAUSE		  (30 * USEC_PER_SEC)

struct etcd_caretaker {
	struct etcd *etcd;
	usec_t ttl;
	const struct etcd_space *space;
	etcd_room_fn *room;
	void *arg;
	int64_t defragmented
		[ETCD_MEMBERS_MAX]; /* space->compacted at that time, by position in the list */
	usec_t last;		    /* see struct etcd_care_view */
	/* A new member replays the log that has filled the database, unless etcd has truncated it. So entries are added
	 * until it does: after an alarm, and before a learner is replaced without one. A list of the alarms is an entry that
	 * changes nothing. */
	uint64_t log_size, padding;
	struct etcd_cluster_call *call;
	char reason[sizeof(((struct etcd_care_step *)0)->reason)];
};

static void caretaker_on_done(const struct etcd_cluster_result *result, void *arg)
{
	static const struct etcd_cluster_request pad = {.kind = ETCD_CLUSTER_ALARMS};
	struct etcd_caretaker *caretaker = arg;

	caretaker->call = NULL;
	if (result->outcome != ETCD_OK) {
		log_warning("etcd", "%s", result->text);
		caretaker->last = loop_now(caretaker->etcd->loop) + FAILURE_PAUSE;
		memset(caretaker->defragmented, 0, sizeof(caretaker->defragmented));
	} else if (caretaker->padding) {
		caretaker->padding--;
		caretaker->call =
			etcd_cluster_ask(caretaker->etcd, &pad, caretaker_on_done, caretaker);
	}
}

static const char *leader_url(const struct etcd_care_member *members, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (members[i].status && members[i].status->leader == members[i].listed->id)
			return members[i].listed->client;
	}
	return NULL;
}

static void caretaker_ask(struct etcd_caretaker *caretaker, const struct etcd_care_step *step,
	const struct etcd_care_member *members, size_t n)
{
	const struct etcd_member *listed = members[step->member].listed;
	struct etcd_cluster_request request = {.kind = ETCD_CLUSTER_DISARM, .id = listed->id};
	uint64_t entries = 0, missing;

	for (size_t i = 0; i < n; i++)
		entries = MAX(entries, members[i].status ? members[i].status->raft_index : 0);
	missing = caretaker->log_size - MIN(entries, caretaker->log_size);
	caretaker->padding = 0;
	switch (step->kind) {
	case ETCD_CARE_NOTHING:
		return;
	case ETCD_CARE_DISARM:
		caretaker->padding = missing;
		break;
	case ETCD_CARE_REMOVE:
		caretaker->padding = step->alarm ? 0 : missing;
		request.kind = caretaker->padding ? ETCD_CLUSTER_ALARMS : ETCD_CLUSTER_REMOVE;
		break;
	case ETCD_CARE_HAND_OVER:
		request.kind = ETCD_CLUSTER_LEADER;
		request.at = leader_url(members, n);
		break;
	case ETCD_CARE_DEFRAGMENT:
		request.kind = ETCD_CLUSTER_DEFRAGMENT;
		request.at = listed->client;
		request.timeout = DEFRAGMENT_TIMEOUT(step->takes);
		caretaker->defragmented[step->member] = caretaker->space->compacted;
		caretaker->last = loop_now(caretaker->etcd->loop);
		break;
	}
	caretaker->call = etcd_cluster_ask(caretaker->etcd, &request, caretaker_on_done, caretaker);
}

void etcd_caretaker_look(struct etcd_caretaker *caretaker, const struct etcd_seen *seen, size_t n)
{
	struct etcd_care_member members[ETCD_MEMBERS_MAX];
	const struct etcd_care_view view = {.members = members,
		.n = n,
		.now = loop_now(caretaker->etcd->loop),
		.last = caretaker->last,
		.ttl = caretaker->ttl,
		.quota = caretaker->space->quota};
	struct etcd_care_step step;

	if (caretaker->call || !view.quota || !n)
		return;
	for (size_t i = 0; i < n; i++)
		members[i] = (struct etcd_care_member){.listed = &seen[i].listed,
			.status = seen[i].answers ? &seen[i].status : NULL,
			.compacted = caretaker->defragmented[i] != caretaker->space->compacted};
	for (size_t i = 0; i < n; i++) {
		if (etcd_care_is_candidate(&view, i))
			members[i].room = caretaker->room(seen[i].listed.name, caretaker->arg);
	}
	etcd_care_decide(&view, &step);
	if (*step.reason && !text_eq(step.reason, caretaker->reason))
		log_line(step.no_room ? LOG_LEVEL_WARNING : LOG_LEVEL_INFO, "etcd", "%s",
			step.reason);
	memcpy(caretaker->reason, step.reason, sizeof(caretaker->reason));
	caretaker_ask(caretaker, &step, members, n);
}

bool etcd_caretaker_busy(const struct etcd_caretaker *caretaker)
{
	return caretaker->call != NULL;
}

struct etcd_caretaker *etcd_caretaker_new(struct etcd *etcd, usec_t ttl,
	const struct etcd_space *space, uint64_t log_size, etcd_room_fn *room, void *arg)
{
	struct etcd_caretaker *caretaker = xcalloc(1, sizeof(*caretaker));

	caretaker->etcd = etcd;
	caretaker->ttl = ttl;
	caretaker->space = space;
	caretaker->log_size = log_size;
	caretaker->room = room;
	caretaker->arg = arg;
	return caretaker;
}

void etcd_caretaker_free(struct etcd_caretaker *caretaker)
{
	if (!caretaker)
		return;
	etcd_cluster_cancel(caretaker->call);
	free(caretaker);
}
