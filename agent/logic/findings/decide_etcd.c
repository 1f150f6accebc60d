/*
 * The functions of the rows about etcd.
 */
#include "config.h"
#include "findings/decide.h"

#include "base/mem.h"

/* Names the server whose agent runs while its voter does not answer. */
static void etcd_advise_restart(const struct facts *f, struct finding *finding)
{
	for (size_t i = 0; i < f->n_members; i++) {
		const struct member_facts *m = &f->members[i];

		if (!m->active || m->etcd_role != ETCD_ROLE_VOTER ||
			m->etcd_state != ETCD_STATE_DOWN)
			continue;
		finding_set_remedy(finding,
			"On %s: systemctl restart collectived-etcd, or fix the network", m->name);
		return;
	}
	finding_set_remedy(finding, "Start etcd there (built-in: systemctl restart "
				    "collectived-etcd), or fix the network");
}

void decide_etcd(const struct facts *f, enum finding_id id, struct findings *list)
{
	struct finding *finding;

	if (!f->etcd.error || f->waits_for)
		return;
	finding = findings_add(list, id, NULL, 0, f->etcd.error);
	finding->minor = f->etcd.working == f->etcd.voters || *f->tolerance.link.text;
	if (!f->etcd.external)
		etcd_advise_restart(f, finding);
	if (f->etcd.fault) {
		finding->minor = false;
		finding_set_remedy(finding, "If this persists, see etcd's log on that server");
	}
	if (f->etcd.alarm) {
		finding->level = LEVEL_CRITICAL;
		finding_set_remedy(finding, "See: collective etcdctl alarm list");
	}
	if (f->etcd.external) {
		free(finding->command);
		finding->command = xstrdup("collective etcdctl endpoint health --cluster");
	}
}

void decide_etcd_server(const struct facts *f, enum finding_id id, struct findings *list)
{
	for (size_t i = 0; i < f->n_members; i++) {
		const struct member_facts *m = &f->members[i];

		if (m->etcd_error)
			findings_add(list, id, m->name, 0, m->etcd_error)->minor =
				m->etcd_state != ETCD_STATE_DOWN;
	}
}

void decide_etcd_disk(const struct facts *f, enum finding_id id, struct findings *list)
{
	for (size_t i = 0; i < f->n_members; i++) {
		if (f->members[i].etcd_slow_ms)
			findings_add(
				list, id, f->members[i].name, f->members[i].etcd_slow_ms, NULL);
	}
}

void decide_revoked(const struct facts *f, enum finding_id id, struct findings *list)
{
	findings_add_count(list, id, f->etcd.revoked, NULL);
}

void decide_snapshot(const struct facts *f, enum finding_id id, struct findings *list)
{
	const char *why = f->etcd.snapshot_overdue;
	CLEANUP(freep) char *detail = why && *why ? xasprintf(": %s", why) : NULL;

	if (why)
		findings_add_named(list, id, NULL, 0, detail, f->leader ? f->leader : f->name);
}

void decide_clear_secrets(const struct facts *f, enum finding_id id, struct findings *list)
{
	findings_add_count(list, id, f->etcd.clear_secrets, NULL);
}
