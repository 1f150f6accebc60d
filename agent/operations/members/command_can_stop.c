/*
 * can_stop: whether some members may be stopped together (core/stopping.h). Changes nothing.
 *
 *     {"operation":"can_stop","members":[NAME,…],"force":BOOL}
 *     {"can_stop":BOOL,"members":[NAME,…],"reasons":[{"id":WORD,"text":TEXT},…],"notes":[TEXT,…],"warnings":[TEXT,…]}
 *
 * A script asks right after it has stopped or started another server, so nothing that the agent remembers is recent enough.
 * Each decision therefore asks the members, and findings/stop_answers.h judges their answers.
 *
 * 1. The slow tests run side by side. The members that stop list their jobs (command/jobs.h) and test their next start
 *    (command/roll_call.h). Those that share nodes with them make a node's requests to their own servers (check/check.h). All
 *    resolve the names of the BMCs (command/move_advice.h). With `force` only the names are resolved.
 * 2. The poll gets the facts that would grow old meanwhile: new verdicts on etcd's servers (etcd/health.h), and whether the
 *    members that stay are ready (status/status.h).
 * 3. The nodes are scanned as for `plan`, without the members that are to stop and those that are not ready or hold a stop.
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "channel/subject.h"
#include "check/ask.h"
#include "check/check.h"
#include "cluster/links.h"
#include "command/env.h"
#include "command/installing.h"
#include "command/jobs.h"
#include "command/move_advice.h"
#include "command/roll_call.h"
#include "command/row_stream.h"
#include "conf/conf.h"
#include "etcd/care.h"
#include "etcd/health.h"
#include "failover/executor.h"
#include "failover/node_scan.h"
#include "findings/stop_answers.h"
#include "hardware/hardware.h"
#include "health/health.h"
#include "identity/identity.h"
#include "member/member.h"
#include "member/moving.h"
#include "member/registry.h"
#include "record/orders.h"
#include "status/gather.h"
#include "status/status.h"
#include "status/stop_voters.h"

constexpr usec_t POLL_LIMIT = 8 * USEC_PER_SEC;
/* Between two rounds, while the verdict on a voter is pending. */
constexpr usec_t ROUND_PAUSE = 200 * USEC_PER_MSEC;

struct can_stop {
	struct command *cmd;
	const struct command_env *env;
	void (*decided)(struct command *cmd, json *answer);
	/* The n_named members to stop, then those that are not ready. */
	const char *without[2 * ROSTER_MAX];
	size_t n_named;
	bool force; /* jobs, deployment and the next start are ignored */
	struct stopping facts;
	struct err unknown, alarm;
	struct node_scan *scan;

	/* The slow tests. One that is left out is NULL. */
	unsigned open_tests;
	struct jobs *jobs; /* owns facts.busy */
	struct roll_call *starts;
	struct fanout *names;
	struct node_scan *deployers; /* finds the members to ask in `services` */
	struct fanout *services;

	struct fanout *poll;
	usec_t polled_at;
	struct stop_readiness *others; /* the active members that are to stay */
	size_t n_others;
	struct fanout_question *voters; /* stands for the rounds */
	struct etcd_health_request *round;
	struct loop_timer *next_round;
};

void can_stop_free(struct can_stop *w)
{
	if (!w)
		return;
	node_scan_free(w->scan);
	jobs_free(w->jobs);
	roll_call_free(w->starts);
	fanout_free(w->names);
	node_scan_free(w->deployers);
	fanout_free(w->services);
	fanout_free(w->poll);
	etcd_health_cancel(w->round);
	loop_timer_free(w->next_round);
	for (size_t i = 0; i < w->n_others; i++)
		free(w->others[i].unreached);
	free(w->others);
	free(w);
}

static bool is_named(const struct can_stop *w, const char *name)
{
	for (size_t i = 0; i < w->n_named; i++) {
		if (text_eq(w->without[i], name))
			return true;
	}
	return false;
}

/* ---- the answer ---- */

struct lists {
	json *reasons, *notes;
};

static void can_stop_on_report(const char *id, const char *text, void *arg)
{
	const struct lists *lists = arg;
	CLEANUP(freep) char *valid = xstrdup(text);
	json *row;

	/* it may quote another member, and an answer must be UTF-8 */
	for (size_t at = 0, left = strlen(valid), len; at < left; at += len ? len : 1) {
		len = text_char_len(valid + at, left - at);
		if (!len)
			valid[at] = '?';
	}
	if (!id) {
		json_add_str(lists->notes, valid);
		return;
	}
	row = json_add(lists->reasons, json_new_object());
	json_set_str(row, "id", id);
	json_set_str(row, "text", valid);
}

/* Frees w. warnings may be NULL. */
static void can_stop_answer(struct can_stop *w, const json *warnings)
{
	struct lists lists = {json_new_array(), json_new_array()};
	json *answer = json_new_object(), *names;
	CLEANUP(freep) char *finding = status_unwritable(w->env->status);
	CLEANUP(freep) char *installing = NULL;

	/* A drain waits for installers after its order, since only that keeps further ones away. */
	if (!w->force && !w->facts.drains)
		installing = installing_describe(w->cmd, w->without, w->n_named, lists.notes);
	w->facts.installing = installing;
	w->facts.unwritable = *w->alarm.text ? w->alarm.text : finding;
	w->facts.unknown = gather_nonempty(w->unknown.text);
	w->facts.leaderless = !roster_leader_member(member_roster(w->env->parts->member));
	w->facts.quorum = member_quorum(w->env->parts->member);
	w->facts.paused = orders_pause(w->env->parts->orders) != NULL;
	json_set_bool(answer, "can_stop", stopping_decide(&w->facts, can_stop_on_report, &lists));
	names = json_set(answer, "members", json_new_array());
	for (size_t i = 0; i < w->n_named; i++)
		json_add_str(names, w->without[i]);
	json_set(answer, "reasons", lists.reasons);
	json_set(answer, "notes", lists.notes);
	if (json_first(warnings))
		json_set(answer, "warnings", json_clone(warnings));
	w->cmd->decision = NULL;
	w->decided(w->cmd, answer);
	can_stop_free(w);
}

/* ---- the facts ---- */

/* g keeps the names. Nodes that stay with a drained member are left out. */
static struct stopping_nodes nodes_facts(
	const struct node_scan *scan, enum planner_verdict verdict, struct gather *g)
{
	const struct planner *planner = node_scan_planner(scan);
	CLEANUP(freep) const char *const *names = NULL;
	struct stopping_nodes nodes = {};
	size_t n_names = 0;

	for (uint32_t i = 0; i < node_scan_members(scan); i++) {
		const struct planner_member *m = planner_member(planner, i);
		size_t n = planner_count(planner, i, verdict);

		if (!n || (m->active && m->outage != OUTAGE_FAILED))
			continue;
		if (!n_names)
			n = n_names = node_scan_nodes(scan, verdict, i, &names);
		nodes.n += n;
	}
	if (n_names)
		nodes.names = gather_keep(g, row_names_text_of(names, n_names, nodes.n));
	return nodes;
}

/* g keeps the names. */
static struct stopping_nodes lacking_facts(
	const struct node_scan *scan, uint32_t member, bool cut_off, struct gather *g)
{
	CLEANUP(freep) const char *const *names = NULL;
	const size_t n = node_scan_lacking(scan, member, cut_off, &names);

	return (struct stopping_nodes){n, n ? gather_keep(g, row_names_text(names, n)) : NULL};
}

/* g keeps the strings. */
static struct stopping_member member_facts(const struct can_stop *w, uint32_t at, struct gather *g)
{
	const char *name = planner_member(node_scan_planner(w->scan), at)->name;
	const struct fanout_question *q = fanout_find(w->poll, name);
	const struct stop_readiness *r = q ? q->arg : NULL;
	struct stopping_member m = stop_voters_member(w->env->rt, w->env->parts, name);

	m.stops = is_named(w, name);
	m.cut_off = lacking_facts(w->scan, at, true, g);
	m.unprobed = lacking_facts(w->scan, at, false, g);
	if (m.stops && w->starts)
		m.no_restart = roll_call_restart_error(w->starts, g, name);
	if (!r)
		return m;
	m.unreached = r->unreached;
	m.not_ready = gather_nonempty(r->not_ready.text);
	if (*r->error.text)
		m.error = r->error.text;
	return m;
}

static void server_parse(
	struct stop_server *server, const struct check *check, const struct fanout_question *q)
{
	server->asked = true;
	server->error = q->rc < 0 ? q->error.text : NULL;
	server->timed_out = report_flag(q->answer, "timed_out");
	server->followed = report_flag(q->answer, "followed");
	server->floats = report_flag(q->answer, "floats");
	server->unheld = report_flag(q->answer, "unheld");
	server->rejected = report_flag(q->answer, "rejected");
	server->silence = report_text(q->answer, "silence");
	check_judge(check, q->answer, true, server->details);
}

/* g keeps the strings. Members may have joined or left between the two scans, so their indexes can differ. */
static void unserved_facts(struct can_stop *w, struct stopping_member *members, struct gather *g)
{
	struct stopping_nodes *unserved = &w->facts.unserved;
	struct stop_site site = {.n_servers = node_scan_real_members(w->deployers),
		.silence = w->env->rt->conf->status.silence};
	CLEANUP(freep) const char **names = NULL;

	site.n_nodes = node_scan_deployers(w->deployers, &site.nodes);
	site.servers = xcalloc(site.n_servers + 1, sizeof(*site.servers));
	for (uint32_t i = 0; i < site.n_servers; i++) {
		const struct planner_member *m = planner_member(node_scan_planner(w->deployers), i);
		const struct fanout_question *q = fanout_find(w->services, m->name);
		const uint32_t at = node_scan_member(w->scan, m->name);

		site.servers[i].member = at == PLANNER_NOBODY ? NULL : &members[at];
		site.servers[i].offline = !m->active;
		if (q)
			server_parse(&site.servers[i], w->env->check, q);
	}
	names = xcalloc(site.n_nodes + 1, sizeof(*names));
	unserved->n = stop_answers_judge_service(&site, names);
	if (unserved->n)
		unserved->names = gather_keep(g, row_names_text(names, unserved->n));
	for (size_t i = 0; i < site.n_servers; i++)
		gather_keep(g, site.servers[i].fault);
	free(site.servers);
}

static void can_stop_on_scanned(int rc, const char *why, struct node_scan *scan, void *arg)
{
	struct can_stop *w = arg;
	const struct planner *planner = node_scan_planner(scan);
	CLEANUP(freep) struct stopping_member *members = NULL;
	CLEANUP(gather_done) struct gather status = {};
	CLEANUP(json_freep) json *warnings = json_new_array();
	const struct planner_move *moves;

	if (command_refused(w->cmd, rc, why))
		return;
	status_decide(w->env->status, &status);
	w->facts.n_members = node_scan_members(scan);
	w->facts.members = members = xcalloc(w->facts.n_members + 1, sizeof(*members));
	for (uint32_t i = 0; i < w->facts.n_members; i++) {
		members[i] = member_facts(w, i, &status);
		stopping_set_member(&w->facts.etcd, &members[i]);
	}
	for (size_t i = 0, n = planner_moves(planner, &moves); i < n; i++) {
		if (planner_member(planner, moves[i].from)->active)
			continue;
		members[moves[i].from].gives++;
		members[moves[i].to].gets++;
	}
	w->facts.orphaned = nodes_facts(scan, PLANNER_ORPHANED, &status);
	w->facts.fixed = nodes_facts(scan, PLANNER_FIXED, &status);
	w->facts.stranded = nodes_facts(scan, PLANNER_STRANDED, &status);
	if (w->deployers)
		unserved_facts(w, members, &status);
	move_advice_add(w->env, scan, warnings);
	move_advice_add_moved_names(w->env, w->names, scan, SIZE_MAX, warnings);
	can_stop_answer(w, warnings);
}

/* ---- the poll ---- */

static void ready_on_answer(int rc, const char *why, const struct buf *answer, void *arg)
{
	struct fanout_question *q = arg;
	struct stop_readiness *r = q->arg;
	const char *error = buf_cstr(answer);

	err_set(&r->error, 0, "%s", error);
	if (strlen(error) < answer->len)
		r->unreached = xstrdup(error + strlen(error) + 1);
	fanout_end(q, rc, why);
	if (rc < 0)
		r->not_ready = q->error;
}

static void ready_on_own_links(void *arg)
{
	struct fanout_question *q = arg;
	struct stop_readiness *r = q->arg;

	r->unreached = links_unreached(q->call);
	links_free(q->call);
	fanout_end(q, 0, NULL);
}

static void ready_ask(struct can_stop *w, struct stop_readiness *r)
{
	const struct member_parts *parts = w->env->parts;
	const char *error = hardware_error(parts->hardware);
	struct fanout_question *q = fanout_add(w->poll, r->name, r);
	CLEANUP(json_freep) json *subject = json_new_object();

	json_set_str(subject, "service", SERVICE_READY);
	if (orders_stop(parts->orders, r->name)) {
		err_set(&r->not_ready, 0, "it held a stop a moment ago");
		fanout_end(q, 0, NULL);
	} else if (text_eq(r->name, member_name(parts->member))) {
		err_set(&r->error, 0, "%s", error ? error : "");
		q->call = links_ask(w->env->rt->loop, parts->member, parts->cluster, parts->health,
			ready_on_own_links, q);
	} else {
		fanout_ask(q, subject, LINK_WINDOW, ready_on_answer);
	}
}

static void voters_on_round(const char *why, void *arg)
{
	struct can_stop *w = arg;
	size_t n;
	const struct etcd_seen *seen = etcd_health_members(health_table(w->env->parts->health), &n);

	w->round = NULL;
	if (*why)
		err_set(&w->unknown, 0, "%s", why);
	for (size_t i = 0; i < n && !*why; i++) {
		if (!seen[i].listed.learner &&
			server_verdict_is_pending(&seen[i].verdict, w->polled_at)) {
			loop_timer_after(w->next_round, ROUND_PAUSE);
			return;
		}
		if (seen[i].answers && etcd_care_remedy(seen[i].status.errors))
			err_set(&w->alarm, 0, "etcd has an alarm (%s)", seen[i].status.errors);
	}
	stop_voters_gather(w->env->rt, w->env->parts, w->without, w->n_named, &w->facts.etcd);
	fanout_end(w->voters, 0, NULL);
}

static void voters_request_round(void *arg)
{
	struct can_stop *w = arg;

	w->round = etcd_health_request(
		health_table(w->env->parts->health), ETCD_ROUND_LISTED, voters_on_round, w);
}

static void poll_on_cancel(struct fanout_question *q)
{
	struct stop_readiness *r = q->arg;

	if (q->call)
		links_free(q->call);
	else if (r)
		err_set(&r->not_ready, 0, "it does not answer");
}

static void poll_on_done(void *arg)
{
	struct can_stop *w = arg;
	struct node_scan_options options = {
		.without = w->without, .n_without = w->n_named, .at_once = true};

	etcd_health_cancel(TAKE(w->round));
	loop_timer_free(TAKE(w->next_round));
	if (w->voters->rc < 0)
		err_set(&w->unknown, 0, "etcd's voters did not answer in time");
	stop_answers_judge_links(&w->facts.etcd, w->others, w->n_others);
	for (size_t i = 0; i < w->n_others; i++) {
		if (*w->others[i].not_ready.text)
			w->without[options.n_without++] = w->others[i].name;
	}
	w->scan = node_scan_new(w->env->failover_env, &options, can_stop_on_scanned, w);
}

/* Sets w->unknown if this member is in no state to decide. */
static void poll_check_self(struct can_stop *w)
{
	struct member *member = w->env->parts->member;
	struct err err = {""};

	if (status_check_ready(w->env->status, &err) < 0)
		err_set(&w->unknown, 0, "%s is not ready: %s", member_name(member), err.text);
	else if (moving_record(member_moving(member), NULL))
		err_set(&w->unknown, 0, "the collective is migrating to another etcd");
	else if (w->env->rt->identity->bundle->own_etcd && !w->env->parts->cluster)
		err_set(&w->unknown, 0, "a rescue is in progress");
	else if (roster_over_limit(member_roster(member)))
		err_set(&w->unknown, 0, FAILOVER_OVER_LIMIT);
}

static void poll_begin(struct can_stop *w)
{
	const struct command_env *env = w->env;
	const struct roster_member *active[ROSTER_MAX];
	const unsigned n = roster_list(
		member_roster(env->parts->member), ROSTER_ACTIVE, NULL, active, ROSTER_MAX);

	poll_check_self(w);
	if (*w->unknown.text) {
		can_stop_answer(w, NULL);
		return;
	}
	w->poll = fanout_new(&(struct fanout_config){
		.loop = env->rt->loop,
		.channel = env->parts->channel,
		.timeout = POLL_LIMIT,
		.cancel = poll_on_cancel,
		.done = poll_on_done,
		.arg = w,
	});
	w->polled_at = loop_now(env->rt->loop);
	w->voters = fanout_add(w->poll, "", NULL);
	w->next_round = loop_timer_new(env->rt->loop, "can stop", voters_request_round, w);
	voters_request_round(w);
	w->others = xcalloc(n + 1, sizeof(*w->others));
	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++) {
		struct stop_readiness *r = &w->others[w->n_others];

		if (is_named(w, active[i]->name))
			continue;
		w->n_others++;
		memcpy(r->name, active[i]->name, sizeof(r->name));
		ready_ask(w, r);
	}
}

/* ---- the slow tests ---- */

static void tests_on_done(void *arg)
{
	struct can_stop *w = arg;

	if (--w->open_tests == 0)
		poll_begin(w);
}

static void tests_on_jobs(const char *busy, void *arg)
{
	struct can_stop *w = arg;

	w->facts.busy = busy;
	tests_on_done(w);
}

/* The findings that members share will not do: they may be many seconds old, and show only that a port is open. */
static void tests_ask_deployers(int rc, const char *why, struct node_scan *scan, void *arg)
{
	struct can_stop *w = arg;
	CLEANUP(json_freep) json *question = json_new_object();
	CLEANUP(bitset_done) struct bitset stopping = {};
	CLEANUP(bitset_done) struct bitset needed = {};
	const struct stop_node *nodes;
	const size_t n = node_scan_deployers(scan, &nodes);
	uint32_t i;

	w->services = check_fanout_new(w->env->check, CHECK_SECONDS, NULL, tests_on_done, w);
	if (rc < 0) {
		err_set(&w->unknown, 0, "%s", why);
		return;
	}
	for (i = 0; i < node_scan_real_members(scan); i++) {
		const struct planner_member *m = planner_member(node_scan_planner(scan), i);

		if (m->active && is_named(w, m->name))
			bitset_add(&stopping, i);
	}
	stop_answers_needed(nodes, n, &stopping, &needed);
	json_set_str(question, "service", SERVICE_CHECK);
	json_set_number(question, "seconds", CHECK_SECONDS);
	json_set_bool(question, "full", true);
	json_set_bool(question, "local", true);
	json_set(question, "folders", json_new_array());
	json_set_number(question, "entries", 0);
	bitset_foreach (i, &needed) {
		const struct planner_member *m = planner_member(node_scan_planner(scan), i);

		/* One that holds a stop counts as gone, and may be rebooting. */
		if (bitset_has(&stopping, i) ||
			(m->active && !orders_stop(w->env->parts->orders, m->name)))
			check_ask(w->env->check, fanout_add(w->services, m->name, NULL), question);
	}
}

static bool site_deploys(const struct command_env *env)
{
	CLEANUP(gather_done) struct gather status = {};

	status_decide(env->status, &status);
	for (size_t i = 0; i < status.facts.n_members; i++) {
		if (facts_site_deploys(status.facts.members[i].site))
			return true;
	}
	return false;
}

static void tests_begin(struct can_stop *w)
{
	static const struct node_scan_options options = {.every_node = true, .deployers = true};

	/* A drain decides several times, so it resolves the names itself. */
	if (!w->facts.drains)
		w->names = move_advice_resolve(
			w->cmd, w->n_named == 1 ? w->without[0] : NULL, tests_on_done, w);
	if (w->names)
		w->open_tests++;
	if (w->force)
		return;
	w->starts = roll_call_new(w->env, w->without, w->n_named, false, tests_on_done, w);
	w->jobs = jobs_new(w->cmd, w->without, w->n_named, JOBS_ALL, tests_on_jobs, w);
	w->open_tests += 2;
	if (site_deploys(w->env)) {
		w->deployers =
			node_scan_new(w->env->failover_env, &options, tests_ask_deployers, w);
		w->open_tests++;
	}
}

/* ---- the command ---- */

static struct can_stop *can_stop_new(
	struct command *cmd, void (*decided)(struct command *cmd, json *answer))
{
	struct can_stop *w = xcalloc(1, sizeof(*w));

	w->cmd = cmd;
	w->env = cmd->env;
	w->decided = decided;
	cmd->ends_with_client = cmd->ends_with_member = true;
	cmd->decision = w;
	return w;
}

static void can_stop_begin(struct command *cmd)
{
	struct can_stop *w = cmd->decision;
	const struct member *member = cmd->env->parts->member;
	struct err err = {""};

	for (size_t i = 0; i < w->n_named && member_quorum(member); i++) {
		const struct roster_member *m = roster_find(member_roster(member), w->without[i]);

		if (!m || !m->present || !m->valid) {
			registry_unknown(&err, w->without[i]);
			command_fail(cmd, err.text);
			return;
		}
	}
	if (member_quorum(member))
		tests_begin(w);
	if (w->open_tests == 0)
		poll_begin(w);
}

static int can_stop_parse(const json *message, struct can_stop *w, struct err *err)
{
	const json *list = json_get(message, "members"), *it;

	if (!json_is_array(list) || json_count(list) == 0 || json_count(list) > ROSTER_MAX)
		return err_set(
			err, -EINVAL, "'members' must be a list of 1 to %d names", ROSTER_MAX);
	json_foreach (it, list) {
		if (!json_text(it))
			return err_set(err, -EINVAL, "'members' must be a list of strings");
		if (name_check(json_text(it), err) < 0)
			return -EINVAL;
		if (!is_named(w, json_text(it)))
			w->without[w->n_named++] = json_text(it);
	}
	return json_bool_or(message, "force", false, &w->force, err);
}

void command_decide_stop(
	struct command *cmd, bool force, void (*decided)(struct command *cmd, json *answer))
{
	struct can_stop *w = can_stop_new(cmd, decided);

	w->without[0] = cmd->name;
	w->n_named = 1;
	w->facts.drains = true;
	w->force = w->facts.force = force;
	can_stop_begin(cmd);
}

void command_can_stop(struct command *cmd, const json *message)
{
	struct can_stop *w = can_stop_new(cmd, command_reply);
	struct err err = {""};

	if (can_stop_parse(message, w, &err) < 0)
		command_fail(cmd, err.text);
	else
		command_when_readable(cmd, can_stop_begin);
}
