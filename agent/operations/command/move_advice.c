#include "config.h"
#include "command/move_advice.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "check/bmc_names.h"
#include "check/check.h"
#include "check/name_survey.h"
#include "command/command.h"
#include "command/env.h"
#include "command/row_stream.h"
#include "conf/conf.h"
#include "core/roster.h"
#include "failover/node_scan.h"
#include "failover/reach_loss.h"
#include "member/member.h"
#include "noderange/noderange_list.h"
#include "status/gather.h"

static void advice_add(
	const struct command_env *env, const char *member, size_t nodes, json *warnings)
{
	CLEANUP(gather_done) struct gather status = {0};
	CLEANUP(freep) char *text = NULL;
	const char *reason = "collective status has a warning about it";

	status_decide(env->status, &status);
	for (size_t i = 0; i < status.findings.n; i++) {
		const struct finding *f = &status.findings.at[i];
		const enum finding_id id = finding_find(f->id);

		if (!text_eq(f->member, member))
			continue;
		if (id == FINDING_CONFLUENT_SETUP || id == FINDING_CONFLUENT_PORT ||
			id == FINDING_GUARD)
			reason = f->text;
	}
	text = xasprintf("%s gets %zu node%s, although %s", member, nodes, PLURAL(nodes), reason);
	json_add_str(warnings, text);
}

static void advice_add_incapable(const struct node_scan *scan, json *warnings)
{
	const struct planner_move *moves;
	const size_t n_moves = planner_moves(node_scan_planner(scan), &moves);
	CLEANUP(freep) const char **names = xcalloc(n_moves + 1, sizeof(*names));
	CLEANUP(freep) char *some = NULL;
	size_t n = 0;

	for (size_t i = 0; i < n_moves; i++) {
		if (moves[i].incapable)
			names[n++] = node_scan_node_name(scan, moves[i].node);
	}
	if (n == 0)
		return;
	some = row_names_text(names, n);
	command_note(warnings,
		"%s need%s confluent 3, but no other available candidate runs that; collective "
		"status has the remedy",
		some, n == 1 ? "s" : "");
}

void move_advice_add(const struct command_env *env, const struct node_scan *scan, json *warnings)
{
	const struct planner *planner = node_scan_planner(scan);
	CLEANUP(freep) size_t *gets = xcalloc(node_scan_members(scan) + 1, sizeof(*gets));
	const struct planner_move *moves;

	for (size_t i = 0, n = planner_moves(planner, &moves); i < n; i++)
		gets[moves[i].to]++;
	for (uint32_t i = 0; i < node_scan_members(scan); i++) {
		const struct planner_member *m = planner_member(planner, i);

		if (gets[i] && m->failing)
			advice_add(env, m->name, gets[i], warnings);
	}
	advice_add_incapable(scan, warnings);
}

char *move_advice_reach(const struct node_scan *scan, const char *except)
{
	struct buf text = BUF_INIT(1024);

	for (uint32_t i = 0; i < node_scan_real_members(scan); i++) {
		const char *name = planner_member(node_scan_planner(scan), i)->name;
		CLEANUP(freep) char *loss = reach_loss_describe(name, node_scan_reach(scan, i));

		if (loss && !text_eq(name, except) &&
			buf_printf(&text, "%s%s", text.len ? "; " : "", loss) < 0)
			break;
	}
	return text.len ? buf_take(&text) : NULL;
}

/* ---- names of BMCs ---- */

struct fanout *move_advice_resolve(
	struct command *cmd, const char *manager, loop_fn *done, void *arg)
{
	const struct roster *roster = member_roster(cmd->env->parts->member);
	const struct roster_member *m = manager ? roster_find(roster, manager) : NULL;
	const struct db *db = command_db(cmd, NULL);

	/* The nodes of a member that is gone should not wait for that. */
	if (manager && (!m || !m->is_active))
		return NULL;
	if (!db || !bmc_names_may_exist(db, manager))
		return NULL;
	return name_survey_new(cmd->env->check, manager, CHECK_SECONDS_MIN, done, arg);
}

static void names_find(const struct command_env *env, struct fanout *survey,
	struct noderange_list *only, struct findings *ret)
{
	name_survey_add_findings(survey, only, ret);
	findings_finish(ret, env->rt->conf->status.silence);
}

/* gets_nodes: the member of the finding may. If another one is late, the answers may have nothing to be compared with. */
static void names_warn(const struct finding *f, bool gets_nodes, json *warnings)
{
	CLEANUP(freep) char *text = xasprintf("%s. %s", f->text, f->remedy);

	if (!f->silenced && (gets_nodes || finding_find(f->id) != FINDING_NAMES_UNKNOWN))
		json_add_str(warnings, text);
}

void move_advice_add_names(
	const struct command_env *env, struct fanout *survey, const char *manager, json *warnings)
{
	CLEANUP(findings_done) struct findings list = {0};

	if (!survey)
		return;
	names_find(env, survey, NULL, &list);
	for (size_t i = 0; i < list.n; i++)
		names_warn(&list.at[i], !text_eq(list.at[i].member, manager), warnings);
}

void move_advice_add_moved_names(const struct command_env *env, struct fanout *survey,
	const struct node_scan *scan, size_t max, json *warnings)
{
	const struct planner *planner = node_scan_planner(scan);
	CLEANUP(findings_done) struct findings list = {0};
	CLEANUP(noderange_list_done) struct noderange_list nodes = {0};
	CLEANUP(bitset_done) struct bitset receivers = BITSET_INIT;
	const struct planner_move *moves;
	uint32_t number;

	if (!survey)
		return;
	for (size_t i = 0, n = planner_moves(planner, &moves); i < MIN(n, max); i++) {
		const char *node = node_scan_node_name(scan, moves[i].node);

		if (noderange_list_add(&nodes, node, strlen(node), &number) >= 0)
			bitset_add(&receivers, moves[i].to);
	}
	names_find(env, survey, &nodes, &list);
	for (size_t i = 0; i < list.n; i++) {
		const uint32_t member = node_scan_member(scan, list.at[i].member);

		names_warn(&list.at[i], member != PLANNER_NOBODY && bitset_has(&receivers, member),
			warnings);
	}
}
