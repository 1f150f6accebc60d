#include "config.h"
#include "health/etcd_members.h"

#include <stdio.h>
#include <string.h>

#include "base/macros.h"
#include "base/mem.h"
#include "copy/replica.h"
#include "etcd/cluster.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/keys.h"

#define PERIOD	(15 * USEC_PER_SEC)
#define TIMEOUT (3 * USEC_PER_SEC)

struct asked {
	struct etcd_members *all;
	struct etcd_cluster_call *call; /* NULL: nothing is being asked */
	struct etcd_member_view view;
};

struct etcd_members {
	struct loop *loop;
	struct member *member;
	struct loop_timer *timer;
	struct asked at[ETCD_RECORD_MEMBERS_MAX];
	size_t n;
};

static void etcd_members_on_status(const struct etcd_cluster_result *result, void *arg)
{
	struct asked *asked = arg;
	const struct etcd_member_status *status = result->status;
	struct etcd_member_view *view = &asked->view;

	asked->call = NULL;
	view->answers = result->outcome == ETCD_OK && status;
	if (!view->answers)
		return;
	view->seen = loop_now(asked->all->loop);
	view->size = status->size;
	snprintf(view->version, sizeof(view->version), "%s", status->version);
	snprintf(view->errors, sizeof(view->errors), "%s", status->errors);
}

static void etcd_members_ask(struct asked *asked)
{
	const struct etcd_cluster_request request = {
		.kind = ETCD_CLUSTER_STATUS, .at = asked->view.record.client, .timeout = TIMEOUT};

	if (!asked->call && *request.at)
		asked->call = etcd_cluster_ask(
			member_etcd(asked->all->member), &request, etcd_members_on_status, asked);
}

/* ---- the list ---- */

static void etcd_members_on_key(const struct store_kv *kv, void *arg)
{
	struct etcd_members_record *record = arg;

	/* a value that can't be understood is reported by cluster/ */
	if (kv->key_len == strlen(KEY_ETCD_MEMBERS) &&
		etcd_members_decode(record, kv->value, kv->value_len, NULL) < 0)
		record->n = 0;
}

/* Takes over the present list, and keeps what is known of those that are still on it. True: one is new. */
static bool etcd_members_read(struct etcd_members *members)
{
	CLEANUP(freep) struct etcd_members_record *record = xcalloc(1, sizeof(*record));
	struct etcd_member_view before[ETCD_RECORD_MEMBERS_MAX];
	size_t n_before = members->n;
	bool one_is_new = false;

	replica_each_below(
		member_replica(members->member), KEY_ETCD_MEMBERS, etcd_members_on_key, record);
	for (size_t i = 0; i < n_before; i++)
		before[i] = members->at[i].view;
	for (size_t i = 0; i < record->n; i++) {
		struct asked *asked = &members->at[i];
		size_t k = 0;

		while (k < n_before && before[k].record.id != record->at[i].id)
			k++;
		if (k != i || k == n_before) {
			etcd_cluster_cancel(asked->call);
			asked->call = NULL;
			asked->view = k < n_before ? before[k] : (struct etcd_member_view){0};
		}
		one_is_new |= k == n_before;
		asked->view.record = record->at[i];
	}
	for (size_t i = record->n; i < n_before; i++) {
		etcd_cluster_cancel(members->at[i].call);
		members->at[i].call = NULL;
	}
	members->n = record->n;
	return one_is_new;
}

static void etcd_members_on_timer(void *arg)
{
	struct etcd_members *members = arg;

	etcd_members_read(members);
	for (size_t i = 0; i < members->n; i++)
		etcd_members_ask(&members->at[i]);
	loop_timer_after(members->timer, PERIOD);
}

size_t etcd_members_view(
	struct etcd_members *members, struct etcd_member_view ret[ETCD_RECORD_MEMBERS_MAX])
{
	if (etcd_members_read(members))
		loop_timer_after(members->timer, 0);
	for (size_t i = 0; i < members->n; i++)
		ret[i] = members->at[i].view;
	return members->n;
}

/* ---- life ---- */

struct etcd_members *etcd_members_new(struct loop *loop, struct member *member)
{
	struct etcd_members *members = xcalloc(1, sizeof(*members));

	members->loop = loop;
	members->member = member;
	for (size_t i = 0; i < ARRAY_SIZE(members->at); i++)
		members->at[i].all = members;
	members->timer = loop_timer_new(loop, "etcd members", etcd_members_on_timer, members);
	loop_timer_after(members->timer, USEC_PER_SEC);
	return members;
}

void etcd_members_free(struct etcd_members *members)
{
	if (!members)
		return;
	for (size_t i = 0; i < members->n; i++)
		etcd_cluster_cancel(members->at[i].call);
	loop_timer_free(members->timer);
	free(members);
}
