#include "config.h"
#include "cluster/look.h"

#include <string.h>

#include "base/mem.h"
#include "io/loop.h"
#include "member/member.h"

#define STATUS_TIMEOUT (2 * USEC_PER_SEC)
#define NEAR	       1000 /* entries of etcd's log that a member in sync may lack */

struct question {
	struct cluster_look *look;
	struct etcd_cluster_call *call; /* for the status of a member */
};

struct cluster_look {
	struct loop *loop;
	struct member *member;
	struct etcd_cluster_call *list;
	struct question questions[ETCD_MEMBERS_MAX];
	size_t asked; /* that were not answered yet */
	struct cluster_seen seen[ETCD_MEMBERS_MAX];
	size_t n;
	uint64_t cluster_id;
	cluster_look_fn *done;
	void *arg;
};

/* ---- the status of each ---- */

/* The highest index in etcd's log that any member has reported. */
static uint64_t look_newest(const struct cluster_look *look)
{
	uint64_t newest = 0;

	for (size_t i = 0; i < look->n; i++)
		newest = MAX(newest, look->seen[i].answers ? look->seen[i].status.raft_index : 0);
	return newest;
}

/* All have answered, or did not in time. */
static void look_complete(struct cluster_look *look)
{
	uint64_t newest = look_newest(look);
	usec_t now = loop_now(look->loop);

	for (size_t i = 0; i < look->n; i++) {
		struct cluster_seen *seen = &look->seen[i];

		seen->in_sync = seen->answers && seen->status.raft_applied + NEAR >= newest;
		if (seen->in_sync)
			seen->well_at = now;
	}
	look->done("", look->arg);
}

static void look_on_status(const struct etcd_cluster_result *result, void *arg)
{
	struct question *question = arg;
	struct cluster_look *look = question->look;
	struct cluster_seen *seen = &look->seen[question - look->questions];
	/* another member may have taken over the address of one that is gone */
	bool answers = result->outcome == ETCD_OK && result->status->id == seen->listed.id;
	usec_t now = loop_now(look->loop);

	question->call = NULL;
	if (answers && !seen->answers)
		seen->answers_since = now;
	seen->answers = answers;
	if (answers) {
		if (result->status->raft_applied > seen->status.raft_applied)
			seen->well_at = now;
		seen->status = *result->status;
	}
	if (--look->asked == 0)
		look_complete(look);
}

static void look_ask(struct cluster_look *look, size_t i)
{
	const struct etcd_cluster_request request = {.kind = ETCD_CLUSTER_STATUS,
		.at = look->seen[i].listed.client,
		.timeout = STATUS_TIMEOUT};

	/* one that has never started has no URL for clients */
	if (!*look->seen[i].listed.client)
		return;
	look->asked++;
	look->questions[i].call = etcd_cluster_ask(
		member_etcd(look->member), &request, look_on_status, &look->questions[i]);
}

/* ---- the list ---- */

/* What is known of the members that were there before stays. */
void cluster_look_take_list(struct cluster_look *look, const struct etcd_cluster_result *result)
{
	struct cluster_seen before[ETCD_MEMBERS_MAX];
	usec_t now = loop_now(look->loop);
	size_t n_before = look->n;

	memcpy(before, look->seen, sizeof(before));
	look->n = result->n;
	look->cluster_id = result->cluster_id;
	for (size_t i = 0; i < look->n; i++) {
		struct cluster_seen *seen = &look->seen[i];

		*seen = (struct cluster_seen){.well_at = now};
		for (size_t k = 0; k < n_before; k++) {
			if (before[k].listed.id == result->members[i].id)
				*seen = before[k];
		}
		seen->listed = result->members[i];
		if (!*seen->listed.name)
			seen->unstarted_at = now;
	}
}

static void look_on_list(const struct etcd_cluster_result *result, void *arg)
{
	struct cluster_look *look = arg;

	look->list = NULL;
	if (result->outcome != ETCD_OK) {
		look->done(result->text, look->arg);
		return;
	}
	cluster_look_take_list(look, result);
	for (size_t i = 0; i < look->n; i++)
		look_ask(look, i);
	if (!look->asked)
		look_complete(look);
}

void cluster_look_begin(struct cluster_look *look, cluster_look_fn *done, void *arg)
{
	static const struct etcd_cluster_request request = {.kind = ETCD_CLUSTER_LIST};

	cluster_look_stop(look);
	look->done = done;
	look->arg = arg;
	look->list = etcd_cluster_ask(member_etcd(look->member), &request, look_on_list, look);
}

void cluster_look_stop(struct cluster_look *look)
{
	etcd_cluster_cancel(TAKE(look->list));
	for (size_t i = 0; i < ARRAY_SIZE(look->questions); i++)
		etcd_cluster_cancel(TAKE(look->questions[i].call));
	look->asked = 0;
}

bool cluster_look_busy(const struct cluster_look *look)
{
	return look->list || look->asked;
}

/* ---- facts ---- */

void cluster_look_forget(struct cluster_look *look)
{
	look->n = 0;
}

const struct cluster_seen *cluster_look_members(const struct cluster_look *look, size_t *ret_n)
{
	*ret_n = look->n;
	return look->seen;
}

uint64_t cluster_look_id(const struct cluster_look *look)
{
	return look->cluster_id;
}

/* ---- life ---- */

struct cluster_look *cluster_look_new(struct loop *loop, struct member *member)
{
	struct cluster_look *look = xcalloc(1, sizeof(*look));

	look->loop = loop;
	look->member = member;
	for (size_t i = 0; i < ARRAY_SIZE(look->questions); i++)
		look->questions[i].look = look;
	return look;
}

void cluster_look_free(struct cluster_look *look)
{
	if (!look)
		return;
	cluster_look_stop(look);
	free(look);
}
