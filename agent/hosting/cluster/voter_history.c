#include "config.h"
#include "cluster/voter_history.h"

#include <stdio.h>
#include <string.h>

#include "member/member.h"
#include "record/etcd_records.h"
#include "record/history.h"

void voter_removal_set(
	struct voter_removal *ret, uint64_t id, const char *name, const struct voters_step *step)
{
	/* "removes etcd on mgt3: WHY" */
	const char *why = strstr(step->reason, ": ");

	ret->id = id;
	snprintf(ret->name, sizeof(ret->name), "%.*s", NAME_MAX_LEN, name);
	snprintf(ret->why, sizeof(ret->why), "%s", why ? why + 2 : "");
}

static const struct etcd_record_member *voter_history_find(
	const struct etcd_members_record *record, uint64_t id)
{
	for (size_t i = 0; i < record->n; i++) {
		if (record->at[i].id == id)
			return &record->at[i];
	}
	return NULL;
}

/* removal: that of this member of etcd; NULL: none is known. */
static void voter_history_put(struct etcd_txn *txn, const struct member *member,
	enum history_kind kind, const struct etcd_record_member *m,
	const struct voter_removal *removal)
{
	struct history_spec spec = {.kind = kind,
		.by = member_name(member),
		.actor = "leader",
		.member = *m->host || !removal ? m->host : removal->name,
		.reason = removal ? removal->why : NULL};

	if (!*spec.member)
		spec.member = m->peer;
	history_add(txn, member_prefix(member), &spec);
}

void voter_history_add(struct etcd_txn *txn, const struct member *member, const char *former,
	const char *next, const struct voter_removal *removal)
{
	struct etcd_members_record was, is;

	if (etcd_members_decode(&was, former, strlen(former), NULL) < 0 ||
		etcd_members_decode(&is, next, strlen(next), NULL) < 0 ||
		was.cluster_id != is.cluster_id)
		return;
	for (size_t i = 0; i < was.n; i++) {
		const struct etcd_record_member *m = &was.at[i];

		if (!voter_history_find(&is, m->id))
			voter_history_put(txn, member,
				m->learner ? HISTORY_LEARNER_REMOVED : HISTORY_VOTER_REMOVED, m,
				m->id == removal->id ? removal : NULL);
	}
	for (size_t i = 0; i < is.n; i++) {
		const struct etcd_record_member *m = &is.at[i];
		const struct etcd_record_member *before = voter_history_find(&was, m->id);

		if (!before || (before->learner && !m->learner))
			voter_history_put(txn, member,
				m->learner ? HISTORY_LEARNER_ADDED : HISTORY_VOTER_ADDED, m, NULL);
	}
}
