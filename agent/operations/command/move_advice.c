#include "config.h"
#include "command/move_advice.h"

#include "base/mem.h"
#include "base/text.h"
#include "command/env.h"
#include "core/planner.h"
#include "failover/node_scan.h"
#include "status/gather.h"

static void advice_add(
	const struct command_env *env, const char *member, size_t nodes, json *warnings)
{
	CLEANUP(gather_done) struct gather status = {0};
	CLEANUP(buf_done) struct buf text = BUF_INIT(4096);

	(void)!buf_printf(&text,
		"%s gets %zu node%s, although most nodes that it has recently tried are failing",
		member, nodes, nodes == 1 ? "" : "s");
	status_decide(env->status, &status);
	for (size_t i = 0; i < status.findings.n; i++) {
		const struct finding *f = &status.findings.at[i];
		const enum finding_id id = finding_find(f->id);

		if (text_eq(f->member, member) &&
			(id == FINDING_CONSOLES_DOWN || id == FINDING_REQUESTS_FAILED))
			(void)!buf_printf(&text, "; %s", f->text);
	}
	json_add_str(warnings, buf_cstr(&text));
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
}
