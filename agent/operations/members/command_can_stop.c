/*
 * can_stop: whether some members may be stopped together (core/stopping.h). Changes nothing.
 *
 *     {"operation":"can_stop","members":[NAME,…],"force":BOOL}
 *     {"can_stop":BOOL,"members":[NAME,…],"reasons":[{"id":WORD,"text":TEXT},…],"notes":[TEXT,…],"warnings":[TEXT,…]}
 *
 * A script asks right after it has stopped or started another server, so nothing that the agent remembers is recent enough.
 * Unless it is forced, the command first asks the named members for their running jobs (command/jobs.h), and has
 * them test their next start (command/roll_call.h). Meanwhile all members resolve the names of the BMCs (command/move_advice.h), and
 * those that share nodes with them test whether they could deploy these (check/service_survey.h).
 * It requests new verdicts on etcd's servers (etcd/health.h), and asks the other members (members/readiness.h). Then it scans
 * the nodes as `plan` does, without the members that are to stop and those that are not ready or hold a stop.
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>
#include <string.h>

#include "channel/fanout.h"
#include "check/name_survey.h"
#include "check/service_survey.h"
#include "command/env.h"
#include "base/mem.h"
#include "base/text.h"
#include "command/move_advice.h"
#include "members/readiness.h"
#include "command/installing.h"
#include "command/jobs.h"
#include "command/roll_call.h"
#include "command/row_stream.h"
#include "etcd/care.h"
#include "etcd/health.h"
#include "failover/executor.h"
#include "failover/node_scan.h"
#include "health/health.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/member.h"
#include "member/moving.h"
#include "member/registry.h"
#include "record/orders.h"
#include "status/gather.h"
#include "status/status.h"
#include "status/stop_voters.h"

#define POLL_LIMIT (8 * USEC_PER_SEC)
/* Between two rounds, while the verdict on a voter is pending. */
#define ROUND_PAUSE (200 * USEC_PER_MSEC)

struct can_stop {
	struct command *cmd;
	void (*decided)(struct command *cmd, json *answer);
	const char *without
		[2 * ROSTER_MAX]; /* the n_named members to stop, then those that are not ready */
	size_t n_named, n_without;
	struct readiness *others; /* the active members that are to stay */
	size_t n_others;
	struct fanout *asking; /* the others */
	bool force;	       /* jobs, deployment and the next start are ignored */
	struct jobs *jobs;     /* owns facts.busy */
	struct etcd_health_request *round;
	struct loop_timer *next_round;
	usec_t asked_at;
	bool judged; /* facts.etcd has the verdicts */
	struct err unknown, alarm;
	struct node_scan *scan;
	struct stopping facts;
	json *warnings;
	struct roll_call *starts;
	struct fanout *names;
	struct service_survey *services;
	unsigned questions; /* of jobs, starts, names and services, those that are open */
};

static void can_stop_end_polls(struct can_stop *w)
{
	fanout_free(TAKE(w->asking));
	etcd_health_cancel(TAKE(w->round));
	loop_timer_free(TAKE(w->next_round));
}

void can_stop_free(struct can_stop *w)
{
	if (!w)
		return;
	can_stop_end_polls(w);
	json_free(w->warnings);
	jobs_free(w->jobs);
	roll_call_free(w->starts);
	fanout_free(w->names);
	service_survey_free(w->services);
	node_scan_free(w->scan);
	for (size_t i = 0; i < w->n_others; i++)
		free(w->others[i].unreached);
	free(w->others);
	for (size_t i = 0; i < w->facts.n_members; i++) {
		free((char *)w->facts.members[i].cut_off.names);
		free((char *)w->facts.members[i].unprobed.names);
	}
	free((void *)w->facts.members);
	free((char *)w->facts.orphaned.names);
	free((char *)w->facts.fixed.names);
	free((char *)w->facts.stranded.names);
	free((char *)w->facts.unserved.names);
	free(w);
}

static struct can_stop *can_stop_new(
	struct command *cmd, void (*decided)(struct command *cmd, json *answer))
{
	struct can_stop *w = xcalloc(1, sizeof(*w));

	w->cmd = cmd;
	w->decided = decided;
	cmd->ends_with_client = cmd->ends_with_member = true;
	cmd->decision = w;
	return w;
}

static bool is_named(const struct can_stop *w, const char *name)
{
	for (size_t i = 0; i < w->n_named; i++) {
		if (text_eq(w->without[i], name))
			return true;
	}
	return false;
}

/* NULL: it was not asked. */
static const struct readiness *readiness_of(const struct can_stop *w, const char *name)
{
	for (size_t i = 0; i < w->n_others; i++) {
		if (text_eq(w->others[i].name, name))
			return &w->others[i];
	}
	return NULL;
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

/* Frees w. */
static void can_stop_answer(struct can_stop *w)
{
	struct lists lists = {json_new_array(), json_new_array()};
	json *answer = json_new_object(), *names;
	CLEANUP(freep) char *finding = status_unwritable(w->cmd->env->status);
	CLEANUP(freep) char *installing = NULL;

	/* A drain waits for installers after its order, since only that keeps further ones away. */
	if (!w->force && !w->facts.drains)
		installing = installing_describe(w->cmd, w->without, w->n_named, lists.notes);
	w->facts.installing = installing;
	w->facts.unwritable = *w->alarm.text ? w->alarm.text : finding;
	w->facts.leaderless = !roster_leader_member(member_roster(w->cmd->env->parts->member));
	w->facts.quorum = member_quorum(w->cmd->env->parts->member);
	w->facts.paused = orders_pause(w->cmd->env->parts->orders) != NULL;
	w->facts.unknown = *w->unknown.text ? w->unknown.text : NULL;
	json_set_bool(answer, "can_stop", stopping_decide(&w->facts, can_stop_on_report, &lists));
	names = json_set(answer, "members", json_new_array());
	for (size_t i = 0; i < w->n_named; i++)
		json_add_str(names, w->without[i]);
	json_set(answer, "reasons", lists.reasons);
	json_set(answer, "notes", lists.notes);
	if (json_first(w->warnings))
		json_set(answer, "warnings", TAKE(w->warnings));
	w->cmd->decision = NULL;
	w->decided(w->cmd, answer);
	can_stop_free(w);
}

/* ---- nodes ---- */

static struct stopping_member member_facts(const struct can_stop *w, const struct planner_member *m)
{
	const struct command_env *env = w->cmd->env;
	const struct readiness *r = readiness_of(w, m->name);
	struct stopping_member facts = stop_voters_member(env->rt, env->parts, m->name);

	facts.stops = is_named(w, m->name);
	facts.unreached = r ? r->unreached : NULL;
	if (r && *r->not_ready.text)
		facts.not_ready = r->not_ready.text;
	if (r && *r->error.text)
		facts.error = r->error.text;
	return facts;
}

/* ret->names is new. Nodes that stay with a drained member are left out. */
static void nodes_facts(
	const struct node_scan *scan, enum planner_verdict verdict, struct stopping_nodes *ret)
{
	const struct planner *planner = node_scan_planner(scan);
	const char *const *names = NULL;
	size_t n_names = 0;

	for (uint32_t i = 0; i < node_scan_members(scan); i++) {
		const struct planner_member *m = planner_member(planner, i);
		size_t n = planner_count(planner, i, verdict);

		if (!n || (m->active && m->outage != OUTAGE_FAILED))
			continue;
		if (!n_names)
			n = n_names = node_scan_nodes(scan, verdict, i, &names);
		ret->n += n;
	}
	ret->names = n_names ? row_names_text_of(names, n_names, ret->n) : NULL;
	free((void *)names);
}

/* The names are new. */
static struct stopping_nodes lacking_facts(
	const struct node_scan *scan, uint32_t member, bool cut_off)
{
	CLEANUP(freep) const char *const *names = NULL;
	const size_t n = node_scan_lacking(scan, member, cut_off, &names);

	return (struct stopping_nodes){n, n ? row_names_text(names, n) : NULL};
}

static void unserved_facts(struct can_stop *w, struct stopping_member *members)
{
	CLEANUP(freep) const char **names = NULL;
	struct stopping_nodes *unserved = &w->facts.unserved;

	if (w->services)
		unserved->n =
			service_survey_judge(w->services, members, w->facts.n_members, &names);
	if (unserved->n)
		unserved->names = row_names_text(names, unserved->n);
}

static void can_stop_on_scanned(int rc, const char *why, struct node_scan *scan, void *arg)
{
	struct can_stop *w = arg;
	struct stopping_member *members;
	CLEANUP(gather_done) struct gather status = {0};
	const struct planner *planner;
	const struct planner_move *moves;

	if (command_refused(w->cmd, rc, why))
		return;
	status_decide(w->cmd->env->status, &status);
	planner = node_scan_planner(scan);
	w->facts.n_members = node_scan_members(scan);
	w->facts.members = members = xcalloc(w->facts.n_members + 1, sizeof(*members));
	for (uint32_t i = 0; i < w->facts.n_members; i++) {
		members[i] = member_facts(w, planner_member(planner, i));
		members[i].cut_off = lacking_facts(scan, i, true);
		members[i].unprobed = lacking_facts(scan, i, false);
		if (members[i].stops && !w->force)
			members[i].no_restart =
				roll_call_restart_error(w->starts, &status, members[i].name);
		stopping_set_member(&w->facts.etcd, &members[i]);
	}
	for (size_t i = 0, n = planner_moves(planner, &moves); i < n; i++) {
		const struct planner_member *from = planner_member(planner, moves[i].from);
		struct stopping_member *to = &members[moves[i].to];

		if (from->active)
			continue;
		members[moves[i].from].gives++;
		to->gets++;
	}
	w->warnings = json_new_array();
	move_advice_add(w->cmd->env, scan, w->warnings);
	move_advice_add_moved_names(w->cmd->env, w->names, scan, SIZE_MAX, w->warnings);
	nodes_facts(scan, PLANNER_ORPHANED, &w->facts.orphaned);
	nodes_facts(scan, PLANNER_FIXED, &w->facts.fixed);
	nodes_facts(scan, PLANNER_STRANDED, &w->facts.stranded);
	unserved_facts(w, members);
	can_stop_answer(w);
}

/* ---- polls ---- */

static void can_stop_take_polls(struct can_stop *w)
{
	struct stopping_etcd *etcd = &w->facts.etcd;

	if (!w->judged)
		err_set(&w->unknown, 0, "etcd's voters did not answer in time");
	can_stop_end_polls(w);
	for (size_t i = 0; i < w->n_others; i++)
		stopping_set_unreached(etcd, w->others[i].name, w->others[i].unreached);
	for (size_t i = 0; i < w->n_others; i++) {
		if (stopping_is_cut_off(etcd, w->others[i].unreached))
			err_set(&w->others[i].not_ready, 0, "it cannot reach etcd on %.200s",
				etcd->external ? "any working server" : w->others[i].unreached);
		if (*w->others[i].not_ready.text)
			w->without[w->n_without++] = w->others[i].name;
	}
}

static void can_stop_polled(struct command *cmd, bool late)
{
	struct can_stop *w = cmd->decision;
	struct node_scan_options options = {.without = w->without, .at_once = true};
	bool pending = !w->judged || fanout_open(w->asking) > 0;

	if (pending && !late)
		return;
	command_waited(cmd);
	can_stop_take_polls(w);
	options.n_without = w->n_without;
	w->scan = node_scan_new(cmd->env->failover_env, &options, can_stop_on_scanned, w);
}

static void can_stop_step(struct command *cmd)
{
	if (cmd->ready == can_stop_polled)
		can_stop_polled(cmd, false);
}

static void can_stop_on_answer(void *arg)
{
	const struct can_stop *w = arg;

	command_later(w->cmd, can_stop_step);
}

static void can_stop_on_round(const char *why, void *arg)
{
	struct can_stop *w = arg;
	const struct command_env *env = w->cmd->env;
	size_t n;
	const struct etcd_seen *seen = etcd_health_members(health_table(env->parts->health), &n);

	w->round = NULL;
	if (*why)
		err_set(&w->unknown, 0, "%s", why);
	for (size_t i = 0; i < n && !*why; i++) {
		if (!seen[i].listed.learner &&
			server_verdict_is_pending(&seen[i].verdict, w->asked_at)) {
			loop_timer_after(w->next_round, ROUND_PAUSE);
			return;
		}
		if (seen[i].answers && etcd_care_remedy(seen[i].status.errors))
			err_set(&w->alarm, 0, "etcd has an alarm (%s)", seen[i].status.errors);
	}
	stop_voters_gather(env->rt, env->parts, w->without, w->n_named, &w->facts.etcd);
	w->judged = true;
	can_stop_on_answer(w);
}

static void can_stop_request_round(void *arg)
{
	struct can_stop *w = arg;

	w->round = etcd_health_request(
		health_table(w->cmd->env->parts->health), ETCD_ROUND_LISTED, can_stop_on_round, w);
}

static void can_stop_poll(struct can_stop *w)
{
	const struct command_env *env = w->cmd->env;
	const struct roster_member *active[ROSTER_MAX];
	unsigned n = roster_list(
		member_roster(env->parts->member), ROSTER_ACTIVE, NULL, active, ROSTER_MAX);

	w->asked_at = loop_now(env->rt->loop);
	w->next_round = loop_timer_new(env->rt->loop, "can stop", can_stop_request_round, w);
	can_stop_request_round(w);
	w->others = xcalloc(n + 1, sizeof(*w->others));
	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++) {
		struct readiness *r = &w->others[w->n_others];

		if (is_named(w, active[i]->name))
			continue;
		memcpy(r->name, active[i]->name, sizeof(r->name));
		if (orders_stop(env->parts->orders, r->name))
			err_set(&r->not_ready, 0, "it held a stop a moment ago");
		w->n_others++;
	}
	w->asking =
		readiness_ask(w->others, w->n_others, env->rt, env->parts, can_stop_on_answer, w);
	command_wait(w->cmd, can_stop_polled, POLL_LIMIT);
}

/* ---- the command ---- */

static void can_stop_go(struct command *cmd)
{
	struct can_stop *w = cmd->decision;
	const struct member_parts *parts = cmd->env->parts;
	const struct roster *roster = member_roster(parts->member);
	struct err err = {""};

	for (size_t i = 0; i < w->n_named && member_quorum(parts->member); i++) {
		const struct roster_member *m = roster_find(roster, w->without[i]);

		if (!m || !m->present || !m->valid) {
			registry_unknown(&err, w->without[i]);
			command_fail(cmd, err.text);
			return;
		}
	}
	if (readiness_check(cmd->env->rt, parts, &err) < 0)
		err_set(&w->unknown, 0, "%s is not ready: %s", member_name(parts->member),
			err.text);
	else if (moving_record(member_moving(parts->member), NULL))
		err_set(&w->unknown, 0, "the collective is migrating to another etcd");
	else if (cmd->env->rt->identity->bundle->own_etcd && !parts->cluster)
		err_set(&w->unknown, 0, "a rescue is in progress");
	else if (roster_over_limit(roster))
		err_set(&w->unknown, 0, FAILOVER_OVER_LIMIT);
	if (*w->unknown.text)
		can_stop_answer(w);
	else
		can_stop_poll(w);
}

static void can_stop_on_named_answered(void *arg)
{
	struct can_stop *w = arg;

	if (--w->questions == 0)
		can_stop_go(w->cmd);
}

static void can_stop_on_jobs(const char *busy, void *arg)
{
	struct can_stop *w = arg;

	w->facts.busy = busy;
	can_stop_on_named_answered(w);
}

/* The jobs come first, because a slow confluent would let the results of the polls grow old. */
static void can_stop_begin(struct command *cmd)
{
	struct can_stop *w = cmd->decision;

	if (!member_quorum(cmd->env->parts->member)) {
		can_stop_go(cmd);
		return;
	}
	/* A drain decides several times, so it resolves the names itself. */
	if (!w->facts.drains)
		w->names = move_advice_resolve(
			cmd, w->n_named == 1 ? w->without[0] : NULL, can_stop_on_named_answered, w);
	if (w->names)
		w->questions++;
	if (w->force) {
		if (!w->names)
			can_stop_go(cmd);
		return;
	}
	w->services = service_survey_new(
		cmd->env->check, w->without, w->n_named, can_stop_on_named_answered, w);
	w->questions += w->services ? 3 : 2;
	w->starts = roll_call_new(
		cmd->env, w->without, w->n_named, false, can_stop_on_named_answered, w);
	w->jobs = jobs_new(cmd, w->without, w->n_named, JOBS_ALL, can_stop_on_jobs, w);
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
	w->n_without = w->n_named;
	return json_bool_or(message, "force", false, &w->force, err);
}

void command_decide_stop(
	struct command *cmd, bool force, void (*decided)(struct command *cmd, json *answer))
{
	struct can_stop *w = can_stop_new(cmd, decided);

	w->without[0] = cmd->name;
	w->n_named = w->n_without = 1;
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
