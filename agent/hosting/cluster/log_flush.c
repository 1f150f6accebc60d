#include "config.h"
#include "cluster/log_flush.h"

#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "cluster/files.h"
#include "etcd/cluster.h"
#include "member/member.h"

/* For one process, in case that it makes no snapshot. */
#define REQUESTS_MAX (2 * CLUSTER_SNAPSHOT_COUNT)

struct log_flush {
	struct member *member;
	struct etcd_cluster_call *call;
	char url[ETCD_RECORD_URL_MAX];
	size_t turn;  /* among etcd's members; a learner refuses the request */
	usec_t since; /* start of the process that `answered` counts for */
	unsigned answered;
};

static void log_flush_ask(struct log_flush *f);

static void log_flush_on_answer(const struct etcd_cluster_result *result, void *arg)
{
	struct log_flush *f = arg;

	f->call = NULL;
	if (result->outcome == ETCD_OK && ++f->answered < REQUESTS_MAX)
		log_flush_ask(f);
}

static void log_flush_ask(struct log_flush *f)
{
	const struct etcd_cluster_request request = {.kind = ETCD_CLUSTER_ALARMS, .at = f->url};

	f->call = etcd_cluster_ask(member_etcd(f->member), &request, log_flush_on_answer, f);
}

void log_flush_update(struct log_flush *f, const struct supervisor_status *process,
	const struct etcd_members_record *members)
{
	if (process->state != SUPERVISOR_RUNNING || !process->old_log || !members->n) {
		etcd_cluster_cancel(TAKE(f->call));
		return;
	}
	if (f->since != process->since) {
		log_info("etcd", "etcd's log has entries that the next version of etcd can't read: "
				 "they are being replaced by a snapshot");
		f->since = process->since;
		f->answered = 0;
	}
	if (f->call || f->answered >= REQUESTS_MAX)
		return;
	memcpy(f->url, members->at[f->turn++ % members->n].client, sizeof(f->url));
	log_flush_ask(f);
}

struct log_flush *log_flush_new(struct member *member)
{
	struct log_flush *f = xcalloc(1, sizeof(*f));

	f->member = member;
	return f;
}

void log_flush_free(struct log_flush *f)
{
	if (!f)
		return;
	etcd_cluster_cancel(f->call);
	free(f);
}
