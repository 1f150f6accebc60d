#include "config.h"
#include "status/status.h"

#include <errno.h>
#include <string.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/text.h"
#include "channel/link.h"
#include "cluster/links.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "hardware/hardware.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/member.h"
#include "status/dependency_watch.h"
#include "status/first_access.h"
#include "status/floating_watch.h"
#include "status/gather.h"
#include "status/local_files.h"
#include "status/neighbours.h"
#include "status/peer_setups.h"
#include "status/share.h"
#include "status/survivor.h"

/* How often this member decides its own findings: at least, and at most. */
#define PERIOD	 (5 * USEC_PER_SEC)
#define INTERVAL (500 * USEC_PER_MSEC)

struct status {
	struct status_env env;
	char *reported[FINDING_ROWS];
	char *pyghmi, *site;
	struct status_share *share; /* NULL: there is no member */
	struct dependency_watch *watch;
	struct survivor *survivor;
	struct first_access *first_access;
	struct floating_watch *floating;
	struct peer_setups *setups;
	struct loop_timer *timer;
	usec_t decided_at;
	struct list questions;
};

/* ---- deciding ---- */

static struct dependency_watch *status_watch(struct status *s)
{
	if (!s->watch)
		s->watch = dependency_watch_new(&s->env);
	return s->watch;
}

static struct survivor *status_survivor(struct status *s)
{
	if (!s->survivor)
		s->survivor = survivor_new(s->env.rt, s->env.parts);
	survivor_update(s->survivor);
	return s->survivor;
}

static void status_decide_own(struct status *s, struct gather *g)
{
	g->env = &s->env;
	g->member = s->env.parts->member;
	g->facts.name = s->env.rt->identity->name;
	g->facts.silence = s->env.rt->conf->status.silence;
	g->facts.reported = (const char *const *)s->reported;
	g->facts.own.listen = s->env.rt->conf->status.listen;
	g->facts.own.pyghmi = s->pyghmi;
	g->facts.own.site = s->site;
	if (g->member) {
		g->survivor = status_survivor(s);
		gather_own(g);
		floating_watch_gather_own(s->floating, g);
		dependency_watch_gather(status_watch(s), g);
		peer_setups_gather(s->setups, g);
	} else if (!s->env.rt->identity->bundle) {
		status_refresh_standalone(s, loop_now(s->env.rt->loop) - PERIOD);
		gather_standalone(g, s->first_access);
	}
	findings_decide(&g->facts, SCOPE_OWN, &g->findings);
}

static void status_without_member(struct gather *g)
{
	const struct runtime *rt = g->env->rt;
	struct facts *f = &g->facts;

	f->standalone = !rt->identity->bundle;
	if (!f->standalone)
		f->own.error = "it has not started as a member; see journalctl -u collectived";
	f->n_members = 1;
	f->members = xcalloc(1, sizeof(*f->members));
	*f->members = (struct member_facts){.name = f->name,
		.address = gather_own_address(g),
		.etcd_role = f->etcd.external ? ETCD_ROLE_EXTERNAL : ETCD_ROLE_NONE,
		.version = PACKAGE_VERSION,
		.active = true,
		.eligible = true};
}

/* NULL: etcd takes changes. */
static const char *status_write_error(const struct findings *list)
{
	for (size_t i = 0; i < list->n; i++) {
		enum finding_id id = finding_find(list->at[i].id);

		if (id == FINDING_WRITES || id == FINDING_WRITE_REFUSED)
			return list->at[i].text;
	}
	return NULL;
}

void status_decide(struct status *s, struct gather *g)
{
	struct findings *list = &g->findings;

	status_decide_own(s, g);
	if (g->member) {
		gather_members(g);
		gather_nodes(g);
		gather_casualties(g);
		floating_watch_gather(s->floating, g);
		gather_etcd(g);
		share_read(g);
		gather_tolerance(g);
	} else {
		status_without_member(g);
	}
	findings_decide(&g->facts, SCOPE_ALL, list);
	findings_finish(list, g->facts.silence);
	if (g->facts.etcd.alarm || status_write_error(list))
		g->facts.tolerance.all = 0;
	verdict_decide(&g->facts, list, &g->verdict);
}

static void status_on_timer(void *arg)
{
	struct status *s = arg;
	CLEANUP(gather_done) struct gather g = {0};

	s->decided_at = loop_now(s->env.rt->loop);
	if (!s->env.parts->member)
		return;
	loop_timer_after(s->timer, PERIOD);
	if (!s->share)
		s->share = share_new(s->env.rt->loop, s->env.parts->member);
	status_decide_own(s, &g);
	findings_finish(&g.findings, g.facts.silence);
	share_update(s->share, &g.findings, &g.facts.own);
	floating_watch_update(s->floating, &g);
	peer_setups_update(s->setups, &g);
}

void status_changed(struct status *s)
{
	loop_timer_at(s->timer, usec_min(loop_timer_due(s->timer), s->decided_at + INTERVAL));
}

void status_report(struct status *s, enum finding_id id, const char *detail)
{
	if (text_eq(s->reported[id], detail))
		return;
	free(s->reported[id]);
	s->reported[id] = xstrdup_null(detail);
	status_changed(s);
}

void status_set_installation(struct status *s, const char *pyghmi, const char *site)
{
	if (text_eq(s->pyghmi, pyghmi) && text_eq(s->site, site))
		return;
	free(s->pyghmi);
	free(s->site);
	s->pyghmi = xstrdup_null(pyghmi);
	s->site = xstrdup_null(site);
	status_changed(s);
}

void status_set_named(struct status *s, const json *addresses)
{
	floating_watch_set_named(s->floating, addresses);
}

/* ---- answers ---- */

const char *const status_etcd_roles[] = {"none", "learner", "voter", "external"};

const char *status_member_state(const struct facts *f, const struct member_facts *m)
{
	if (!m->active)
		return "offline";
	if (text_eq(m->name, f->leader))
		return "leader";
	return f->quorum || text_eq(m->name, f->name) ? "active" : "unknown";
}

static void status_add_member(json *members, const struct gather *g, const struct member_facts *m)
{
	static const char *const states[] = {"", "unknown", "down", "behind", "in sync"};
	json *one = json_add(members, json_new_object());
	enum survivor_probe probe =
		g->survivor ? survivor_probed(g->survivor, m->name) : SURVIVOR_NOT_PROBED;

	json_set_str(one, "name", m->name);
	json_set_str(one, "address", m->address ? m->address : "");
	json_set_str(one, "state", status_member_state(&g->facts, m));
	if (probe != SURVIVOR_NOT_PROBED)
		json_set_bool(one, "answers", probe == SURVIVOR_ANSWERS);
	if (m->since)
		json_set_number(one, "since", m->since);
	else
		json_set_null(one, "since");
	json_set_bool(one, "eligible", m->eligible);
	json_set_bool(one, "draining", m->draining);
	if (m->drained_by)
		json_set_str(one, "drained_by", m->drained_by);
	json_set_bool(one, "stop", m->holds_stop);
	if (m->stop_at)
		json_set_number(one, "stop_since", m->stop_at / USEC_PER_SEC);
	if (m->stop_by)
		json_set_str(one, "stop_by", m->stop_by);
	json_set_bool(one, "shut_down", m->shut_down);
	json_set_str(one, "etcd_address", m->etcd_address ? m->etcd_address : "");
	json_set_str(one, "listen", m->listen ? m->listen : "");
	json_set_str(one, "etcd_role", status_etcd_roles[m->etcd_role]);
	json_set_str(one, "etcd_state", states[m->etcd_state]);
	json_set_number(one, "nodes", (int64_t)m->nodes);
	json_set_str(one, "confluent", m->confluent ? m->confluent : "");
	json_set_str(one, "version", m->version);
}

static void status_add_etcd_servers(json *answer, const struct etcd_facts *etcd)
{
	json *servers = json_set(answer, "etcd_servers", json_new_array());

	for (size_t i = 0; i < etcd->n_servers; i++) {
		json *one = json_add(servers, json_new_object());

		json_set_str(one, "name", etcd->servers[i].name);
		json_set_str(one, "url", etcd->servers[i].url);
		json_set_str(one, "role", etcd->servers[i].role);
		json_set_str(one, "state", etcd->servers[i].state);
	}
}

static void status_add_stale(json *answer, const struct replica *replica)
{
	json *stale = json_set(answer, "stale", json_new_object());

	json_set_seconds(stale, "age", replica_age(replica));
	json_set_i64(stale, "revision", replica_revision(replica));
}

json *status_json_of(struct status *s, struct gather *g)
{
	const struct facts *f = &g->facts;
	json *answer = json_new_object(), *array;

	status_decide(s, g);
	json_set_str(answer, "name", f->name);
	json_set_str(answer, "verdict", g->verdict.name);
	json_set_str(answer, "summary", g->verdict.summary);
	json_set_str(answer, "health", g->verdict.health);
	json_set_bool(answer, "standalone", f->standalone);
	json_set_bool(answer, "quorum", f->quorum);
	if (g->member && !f->quorum)
		status_add_stale(answer, member_replica(g->member));
	json_set_str(answer, "leader", f->leader ? f->leader : "");
	if (verdict_tolerated(f) == TOLERATED_UNKNOWN)
		json_set_null(answer, "tolerated");
	else
		json_set_number(answer, "tolerated", verdict_tolerated(f));
	json_set_bool(answer, "redundant", verdict_allowed(f) > 0);
	json_set_number(answer, "voters", f->etcd.voters);
	json_set_number(answer, "voters_working", f->etcd.working);
	json_set_number(answer, "nodes", (int64_t)f->nodes.all);
	json_set_number(answer, "unmanaged", (int64_t)f->nodes.unmanaged);
	array = json_set(answer, "members", json_new_array());
	for (size_t i = 0; i < f->n_members; i++)
		status_add_member(array, g, &f->members[i]);
	if (f->etcd.external)
		status_add_etcd_servers(answer, &f->etcd);
	array = json_set(answer, "findings", json_new_array());
	for (size_t i = 0; i < g->findings.n; i++)
		json_add(array, finding_to_json(&g->findings.at[i]));
	findings_set_merged(answer, &g->findings);
	return answer;
}

json *status_json(struct status *s)
{
	CLEANUP(gather_done) struct gather g = {0};

	return status_json_of(s, &g);
}

const struct history *status_history(struct status *s)
{
	return s->env.parts->member ? survivor_history(status_survivor(s)) : NULL;
}

void status_add_attention(struct status *s, json *answer)
{
	CLEANUP(gather_done) struct gather g = {0};
	json *attention = json_set(answer, "attention", json_new_array());

	status_decide(s, &g);
	for (size_t i = 0; i < g.findings.n && !g.findings.at[i].silenced; i++)
		json_set_str(json_add(attention, finding_to_json(&g.findings.at[i])), "about",
			g.findings.at[i].id);
	json_set_str(answer, "health", g.verdict.health);
}

/* True: a finding of that member is not its alone. */
static bool status_others_report(const struct gather *g, enum finding_id id, const char *member)
{
	for (size_t i = 0; i < g->findings.n; i++) {
		const struct finding *finding = &g->findings.at[i];

		if (text_eq(finding->id, finding_rows[id].id) && !text_eq(finding->member, member))
			return true;
	}
	return g->facts.n_members == 1;
}

bool status_is_common(struct status *s, enum finding_id id)
{
	CLEANUP(gather_done) struct gather g = {0};

	if (!s->reported[id])
		return false;
	status_decide(s, &g);
	return status_others_report(&g, id, g.facts.name);
}

char *status_unwritable(struct status *s)
{
	CLEANUP(gather_done) struct gather g = {0};

	status_decide(s, &g);
	return xstrdup_null(status_write_error(&g.findings));
}

static bool status_prevents_start(const struct gather *g, const struct finding *finding)
{
	enum finding_id id = finding_find(finding->id);

	/* A site that silences these starts the units in some other way, or does without them. */
	if (id == FINDING_UNIT_DISABLED || id == FINDING_UNIT_MASKED ||
		id == FINDING_CONFLUENT_SETUP || id == FINDING_CONFLUENT_START)
		return !finding->silenced && !findings_is_silenced(g->facts.silence, finding->id);
	return id == FINDING_FILES || id == FINDING_CONFIG_INVALID || id == FINDING_NEXT_START;
}

static const char *status_agent_restart_error(const struct gather *g, const char *member)
{
	for (size_t i = 0; i < g->findings.n; i++) {
		const struct finding *finding = &g->findings.at[i];

		if (status_prevents_start(g, finding) && text_eq(finding->member, member))
			return finding->text;
	}
	return NULL;
}

/* Confluent waits for its file server at a boot. If only this member's mount is broken, a reboot may cure it. */
static const char *status_file_server_error(const struct gather *g, const char *member)
{
	for (size_t i = 0; i < g->findings.n; i++) {
		const struct finding *finding = &g->findings.at[i];

		if (finding_find(finding->id) == FINDING_FILES_UNREADABLE && !finding->silenced &&
			text_eq(finding->member, member) &&
			status_others_report(g, FINDING_FILES_UNREADABLE, member))
			return finding->text;
	}
	return NULL;
}

const char *status_shared_restart_error(struct gather *g, const char *member)
{
	const struct member_facts *m = gather_find(g, member);

	/* An etcd that is down already loses nothing by a reboot, which may even cure it. */
	if (!m || !m->etcd_error || m->etcd_state == ETCD_STATE_DOWN)
		return status_file_server_error(g, member);
	return gather_keep(
		g, xasprintf("etcd on %s would not start again: %s", member, m->etcd_error));
}

const char *status_restart_error(struct gather *g, const char *member)
{
	const struct member_facts *m = gather_find(g, member);
	const char *error = status_agent_restart_error(g, member);

	if (!m || !m->active)
		return NULL;
	return error ? error : status_shared_restart_error(g, member);
}

/* ---- facts on request ---- */

bool status_refresh(struct status *s, usec_t since, bool all)
{
	const struct dependency_watch *watch = status_watch(s);
	bool files = local_files_refresh(dependency_watch_files(watch), since);
	bool ports = !all || neighbours_refresh(dependency_watch_neighbours(watch), since);

	return files && ports;
}

bool status_refresh_standalone(struct status *s, usec_t since)
{
	const struct runtime *rt = s->env.rt;

	if (rt->identity->bundle || conf_own_etcd(rt->conf))
		return true;
	return first_access_refresh(s->first_access, since);
}

json *status_own_json(struct status *s)
{
	CLEANUP(gather_done) struct gather g = {0};
	json *answer = json_new_object();
	const char *error;

	status_decide_own(s, &g);
	/* It counts even if another finding explains it. */
	error = status_agent_restart_error(&g, g.facts.name);
	json_set_str(answer, "no_restart", error ? error : "");
	findings_finish(&g.findings, g.facts.silence);
	json_set_str(answer, "value", gather_keep(&g, share_value(&g.findings, &g.facts.own)));
	status_changed(s);
	return answer;
}

void status_add_unknown(struct gather *g, const char *member, const char *subject, const char *why)
{
	const bool whole = text_eq(subject, member);
	CLEANUP(freep) char *detail = xasprintf("%s is not known: %s", subject, why);
	struct finding *finding =
		findings_add(&g->findings, FINDING_UNKNOWN, member, 0, whole ? why : detail);

	/* Only a sentence with {member} can stand for several members that have not answered. */
	finding_set_sentence(
		finding, whole ? "the current state of {member} is not known: {detail=REASON}"
			       : "the current state of {detail=SUBJECT is not known: REASON}");
	finding_set_local_remedy(finding, "If this persists, see collective show -v on %s", member);
}

/* ---- questions of other members ---- */

struct question {
	struct list link;
	struct link_stream *stream;
	struct links *links;
};

static void question_free(struct question *q)
{
	list_del(&q->link);
	if (q->stream)
		link_stream_free(q->stream, "its agent is stopping");
	links_free(q->links);
	free(q);
}

static void question_on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	((struct question *)arg)->stream = NULL;
}

static void question_on_links(void *arg)
{
	struct question *q = arg;
	CLEANUP(freep) char *names = links_unreached(q->links);
	CLEANUP(freep) char *answer = names ? xasprintf("%c%s", '\0', names) : NULL;

	if (q->stream && (!answer || link_stream_send(q->stream, answer, strlen(names) + 1) == 0))
		link_stream_finish(TAKE(q->stream), NULL);
	question_free(q);
}

int status_check_ready(const struct status *s, struct err *err)
{
	struct member *member = s->env.parts->member;
	const struct replica *replica = member_replica(member);

	if (s->env.rt->stopping)
		return err_set(err, -EAGAIN, "its agent is stopping");
	if (!member_quorum(member))
		return err_set(err, -EAGAIN, "it has no quorum");
	if (!member_active(member))
		return err_set(err, -EAGAIN, "its state is '%s'", member_state(member));
	if (!replica_db(replica) || replica_age(replica) > 0)
		return err_set(err, -EAGAIN, "its cache of the database is not current");
	return 0;
}

int status_accept_ready(struct status *s, struct link_stream *stream, struct err *err)
{
	static const struct link_stream_ops ops = {.closed = question_on_closed};
	const struct member_parts *parts = s->env.parts;
	const char *error;
	struct question *q;
	int rc = status_check_ready(s, err);

	if (rc < 0)
		return rc;
	error = hardware_error(parts->hardware);
	q = xcalloc(1, sizeof(*q));
	q->stream = stream;
	q->links = links_ask(s->env.rt->loop, parts->member, parts->cluster, parts->health,
		question_on_links, q);
	list_add_tail(&s->questions, &q->link);
	link_stream_take(stream, &ops, q);
	if (error && link_stream_send(stream, error, strlen(error)) < 0)
		link_stream_finish(TAKE(q->stream), error);
	return 0;
}

/* ---- life ---- */

struct status *status_new(const struct status_env *env)
{
	struct status *s = xcalloc(1, sizeof(*s));

	s->env = *env;
	list_init(&s->questions);
	s->first_access = first_access_new(env->rt);
	s->floating = floating_watch_new();
	s->setups = peer_setups_new();
	s->timer = loop_timer_new(env->rt->loop, "findings", status_on_timer, s);
	return s;
}

void status_detach(struct status *s)
{
	struct question *q;

	while ((q = list_first(&s->questions, struct question, link)))
		question_free(q);
	share_free(TAKE(s->share));
	survivor_free(TAKE(s->survivor));
	dependency_watch_free(TAKE(s->watch));
}

void status_free(struct status *s)
{
	if (!s)
		return;
	status_detach(s);
	for (size_t i = 0; i < FINDING_ROWS; i++)
		free(s->reported[i]);
	free(s->pyghmi);
	free(s->site);
	floating_watch_free(s->floating);
	peer_setups_free(s->setups);
	first_access_free(s->first_access);
	loop_timer_free(s->timer);
	free(s);
}
