/*
 * The functions of the rows about this member and the other ones.
 */
#include "config.h"
#include "findings/decide.h"

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "findings/verdict.h"

/* ---- this member ---- */

void decide_removed(const struct facts *f, enum finding_id id, struct findings *list)
{
	struct finding *finding;

	if (!f->removed)
		return;
	finding = findings_add(list, id, f->name, 0, f->removed);
	/* nobody is left who could invite it */
	if (f->erased)
		finding_set_remedy(finding, "Save the data, then create a new collective: see "
					    "\"etcd was emptied\" in the troubleshooting guide");
}

void decide_quorum(const struct facts *f, enum finding_id id, struct findings *list)
{
	CLEANUP(freep) char *detail = NULL;
	struct finding *finding;

	if (f->quorum || f->removed || f->standalone)
		return;
	/* which servers to start says more than how they fail to answer */
	if (f->waits_for)
		detail = xasprintf(". %s", f->waits_for);
	else if (f->own.error)
		detail = xasprintf(": %s", f->own.error);
	finding = findings_add(list, id, f->name, 0, detail);
	if (f->held)
		finding_set_remedy(
			finding, "If etcd was restored on purpose, run here: collective adopt");
	if (!f->waits_for)
		return;
	/* the sentence says already what to start, or that it is starting */
	finding_set_remedy(finding, "If this persists, see the errors in collective show -v");
}

void decide_trouble(const struct facts *f, enum finding_id id, struct findings *list)
{
	if (f->quorum && !f->removed)
		findings_add_own(f, id, list, f->own.error);
}

/* Only the member itself knows the error of its watch. */
static void unknown_add_behind(
	const struct facts *f, enum finding_id id, struct findings *list, const char *member)
{
	const char *error = text_eq(member, f->name) ? f->depends.watch_error : NULL;
	CLEANUP(freep) char *detail = NULL;
	struct finding *finding;

	if (!error) {
		findings_add(list, id, member, 0, "the latest changes in etcd");
		return;
	}
	detail = xasprintf("the latest changes in etcd, which answers other requests: %s", error);
	finding = findings_add(list, id, member, 0, detail);
	if (f->etcd.external)
		finding_set_remedy(finding,
			"If a proxy is in front of etcd, it must not buffer streams "
			"(nginx: proxy_buffering off); otherwise see the log of etcd");
}

void decide_unknown(const struct facts *f, enum finding_id id, struct findings *list)
{
	if (f->etcd.untested)
		findings_add_own(f, id, list, "yet whether it can use the external etcd");
	if (!f->quorum || f->removed)
		return;
	for (size_t i = 0; i < f->n_members; i++) {
		if (f->members[i].behind && !(f->behind && text_eq(f->members[i].name, f->name)))
			unknown_add_behind(f, id, list, f->members[i].name);
	}
	if (f->behind)
		unknown_add_behind(f, id, list, f->name);
	else if (!f->nodes.known)
		findings_add_own(f, id, list, "yet whether all nodes have a manager");
	else if (verdict_tolerated(f) == TOLERATED_UNKNOWN)
		findings_add_own(f, id, list, "yet whether all voters of etcd are healthy");
}

void decide_standalone(const struct facts *f, enum finding_id id, struct findings *list)
{
	struct finding *finding;

	/* With the built-in etcd, the unfinished command makes the database. */
	if (!f->standalone || (f->depends.unfinished && !f->etcd.external))
		return;
	finding = findings_add(list, id, f->name, 0, NULL);
	if (f->depends.needs_restart || f->depends.reload_error)
		finding_set_remedy(finding, "First apply the configuration: collectived -t && "
					    "systemctl restart collectived");
	else if (f->etcd.has_collective)
		finding_set_remedy(finding,
			"Its etcd already has one; on a member: collective invite %s, then here: "
			"collective join SERVER",
			f->name);
	else if (f->etcd.external)
		finding_set_remedy(
			finding, "Before you define nodes, run: collective invite SERVER");
}

/* ---- all members ---- */

void decide_no_leader(const struct facts *f, enum finding_id id, struct findings *list)
{
	findings_add_count(list, id, f->quorum && !f->removed && !f->behind && !f->leader, NULL);
}

/* Its agent runs, but has missed that this member joined, and finds no etcd. */
static void offline_advise_join(
	const struct facts *f, const struct member_facts *m, struct finding *finding)
{
	finding->returns = false;
	finding_set_remedy(finding, "On %s: collective join --if-needed %s", m->name,
		f->depends.absent.join_at);
}

void decide_offline(const struct facts *f, enum finding_id id, struct findings *list)
{
	/* Nobody can register in an emptied etcd, and nobody is left to be deleted. */
	if (f->erased)
		return;
	for (size_t i = 0; i < f->n_members; i++) {
		const struct member_facts *m = &f->members[i];
		const bool absent = f->quorum && text_eq(m->name, f->depends.absent.member);
		const char *cause = "";
		CLEANUP(freep) char *since = NULL;
		CLEANUP(freep) char *detail = NULL;
		struct finding *finding;

		if (m->address_missing)
			findings_add(list, FINDING_ADDRESS_MISSING, m->name, 0, m->address_missing);
		if (m->active)
			continue;
		if (m->since_text)
			since = xasprintf(
				" since %s%s", m->since_text, m->since ? "" : " or earlier");
		if (absent && f->depends.absent.join_at)
			cause = ": its agent runs, but has missed a change of the members";
		else if (m->shut_down)
			cause = ": it was shut down";
		detail = xasprintf("%s%s", since ? since : "", cause);
		finding = findings_add(list, id, m->name, 0, *detail ? detail : NULL);
		finding->returns = m->shut_down || m->holds_stop || m->draining;
		if (finding->returns)
			finding_set_remedy(finding, "Wait for it to come back, or start it");
		if (!absent)
			continue;
		if (f->depends.absent.join_at) {
			offline_advise_join(f, m, finding);
			continue;
		}
		finding->returns = true;
		finding_set_remedy(
			finding, "Its agent is running; on %s: collective status", m->name);
		/* it can't share that itself */
		if (llabs(f->depends.absent.ahead) >= CLOCK_SKEW_FATAL)
			findings_add_clock(list, m->name, f->name, f->depends.absent.ahead,
				", so etcd's certificates are refused and it is offline");
	}
}

/* True: the finding `offline` or `draining` names the cause, and has the remedy. */
static bool tolerance_is_explained(const struct facts *f)
{
	bool offline = false;

	for (size_t i = 0; i < f->n_members; i++) {
		if (f->members[i].holds_stop && f->members[i].eligible &&
			!findings_is_silenced(f->silence, finding_rows[FINDING_DRAINING].id))
			return true;
		offline |= !f->members[i].active && f->members[i].eligible;
	}
	return offline && !findings_is_silenced(f->silence, finding_rows[FINDING_OFFLINE].id);
}

void decide_tolerance(const struct facts *f, enum finding_id id, struct findings *list)
{
	int tolerated = verdict_tolerated(f), allowed = verdict_allowed(f);
	const struct etcd_facts *etcd = &f->etcd;
	CLEANUP(freep) char *detail = NULL;
	struct finding *finding;

	if (tolerated == TOLERATED_UNKNOWN || (int)f->tolerance.servers >= allowed ||
		tolerance_is_explained(f))
		return;
	if (*f->tolerance.link.text)
		detail = xstrdup(f->tolerance.link.text);
	else if (etcd->working < etcd->voters)
		detail = xasprintf("%u of the %u voters of etcd %s down",
			etcd->voters - etcd->working, etcd->voters,
			etcd->voters - etcd->working == 1 ? "is" : "are");
	else if (etcd->misplaced)
		detail = xasprintf("etcd on %s is moving to another address", etcd->misplaced);
	else if ((int)etcd->voters <= 2 * allowed)
		detail = xasprintf(
			"etcd has only %u voter%s", etcd->voters, etcd->voters == 1 ? "" : "s");
	else
		detail = xstrdup("too few voters are in sync, or too few active members are "
				 "eligible to lead");
	finding = findings_add(list, id, NULL, (size_t)allowed, detail);
	if (etcd->external)
		finding_set_remedy(finding, "Each member needs all servers in etcd.endpoints, and "
					    "the servers must reach each other");
}

void decide_etcd_learner(const struct facts *f, enum finding_id id, struct findings *list)
{
	for (size_t i = 0; i < f->n_members && f->quorum; i++) {
		const struct member_facts *m = &f->members[i];

		if (m->active && m->etcd_role == ETCD_ROLE_LEARNER &&
			m->etcd_state == ETCD_STATE_DOWN && !m->etcd_error)
			findings_add(list, id, m->name, 0, NULL);
	}
}

/* Returns " (remark)", or "" for NULL. The caller frees it. */
static char *in_parentheses(const char *remark)
{
	return remark ? xasprintf(" (%s)", remark) : xstrdup("");
}

void decide_draining(const struct facts *f, enum finding_id id, struct findings *list)
{
	for (size_t i = 0; i < f->n_members; i++) {
		const struct member_facts *m = &f->members[i];
		CLEANUP(freep) char *drained_by = in_parentheses(m->drained_by);
		CLEANUP(freep) char *stop_by = in_parentheses(m->stop_by);
		CLEANUP(freep) char *both = NULL;

		if (m->holds_stop) {
			char at[NUM_UTC_MAX];

			both = xasprintf("%s, and has held a stop since %s%s", drained_by,
				m->stop_at ? num_format_local(m->stop_at, at) : "an unknown time",
				stop_by);
		}
		if (m->draining)
			findings_add(list, id, m->name, 0, both ? both : drained_by);
	}
}

void decide_paused(const struct facts *f, enum finding_id id, struct findings *list)
{
	findings_add_count(list, id, f->paused, NULL);
}

void decide_outage(const struct facts *f, enum finding_id id, struct findings *list)
{
	for (size_t i = 0; i < f->n_members; i++) {
		const struct member_facts *m = &f->members[i];
		const char *delay = m->outage_failed ? "" : " after hardware.delay";
		CLEANUP(freep) char *detail = NULL;
		struct finding *finding;

		if (!m->outage || m->outage_starting || !m->active)
			continue;
		if (f->paused) {
			finding = findings_add(list, id, m->name, 0, "automatic moves are paused");
		} else {
			detail = xasprintf("its nodes go to other candidates%s", delay);
			finding = findings_add(list, id, m->name, 0, detail);
			finding->parts.plural =
				xasprintf("their nodes go to other candidates%s", delay);
		}
		finding_set_quote(finding, ": %s", m->outage);
	}
}

void decide_confluent_starting(const struct facts *f, enum finding_id id, struct findings *list)
{
	for (size_t i = 0; i < f->n_members; i++) {
		if (f->members[i].outage_starting && f->members[i].active)
			findings_add(list, id, f->members[i].name, 0, NULL);
	}
}

void decide_bmcs_out_of_reach(const struct facts *f, enum finding_id id, struct findings *list)
{
	for (size_t i = 0; i < f->n_members; i++) {
		const struct member_facts *m = &f->members[i];

		if (m->active && m->out_of_reach.nodes)
			findings_add_named(list, id, m->name, m->out_of_reach.nodes,
				m->out_of_reach.networks, m->out_of_reach.node);
	}
}

void decide_bmcs_unprobed(const struct facts *f, enum finding_id id, struct findings *list)
{
	for (size_t i = 0; i < f->n_members; i++) {
		if (f->members[i].active && f->members[i].unprobed)
			findings_add(list, id, f->members[i].name, 0, NULL);
	}
}
