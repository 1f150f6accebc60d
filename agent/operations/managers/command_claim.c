/*
 * claim: makes this member the manager of those nodes in a noderange that have none.
 *
 *     {"operation":"claim","noderange":TEXT}
 *     {"claims":[{"node":NAME,"result":WORD,"manager":NAME or "candidates":TEXT or "why":TEXT},…]}
 *       (a row with "candidates" also has "member", which is not one of them)
 *     {"end":{"nodes":N,"claimed":N,"own":N,"member":NAME}}
 *
 * The happy path: a plan (plan/plan.h) is written like any change. Each node has its own transaction, which
 * compares that the node has no manager and the same candidates as in the plan. Then the result of each node is
 * sent, in natural order.
 *
 * Failures: an invalid noderange or a lost quorum fails the command. Any other reason why a node can't be claimed is
 * the result of that node. If the client goes away, the nodes are claimed all the same.
 */
#include "config.h"
#include "command/command.h"

#include <errno.h>
#include <string.h>

#include "api/audit.h"
#include "command/env.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "command/row_stream.h"
#include "core/roster.h"
#include "database/database.h"
#include "member/member.h"
#include "member/registry.h"
#include "model/db.h"
#include "plan/plan.h"
#include "write/admission.h"

static const struct {
	const char *word;
	const char *detail; /* the name of row.detail in the answer; NULL: there is none */
} results[] = {
	[PLAN_CLAIMED] = {"claimed", "manager"},
	[PLAN_CLAIM_OWN] = {"own", "manager"},
	[PLAN_CLAIM_OTHER] = {"other", "manager"},
	[PLAN_CLAIM_NO_CANDIDATE] = {"no-candidate", "candidates"},
	[PLAN_CLAIM_GONE] = {"gone", NULL},
	[PLAN_CLAIM_FAILED] = {"failed", "why"},
};

/* An estimate of the memory of a row with its texts. */
#define ROW_BYTES 128

struct claim_row {
	char *node, *detail;
	enum plan_claim claim;
};

struct claim {
	struct command *cmd;
	const char *noderange; /* in the message */
	struct plan_pieces
		*pieces; /* evaluating the noderange may take several turns of the loop */
	struct admission_ticket ticket;
	struct claim_row *rows;
	size_t n, at;
	size_t counts[ARRAY_SIZE(results)];
};

static void claim_done(void *work)
{
	struct claim *claim = work;

	for (size_t i = 0; i < claim->n; i++) {
		free(claim->rows[i].node);
		free(claim->rows[i].detail);
	}
	free(claim->rows);
	plan_pieces_free(claim->pieces);
	admission_leave(&claim->ticket);
}

/* ---- the answer ---- */

static int claim_next_row(json **ret, struct err *err UNUSED, void *arg)
{
	struct claim *claim = arg;
	const struct claim_row *row = &claim->rows[claim->at];
	const char *detail;

	if (claim->at == claim->n)
		return 0;
	detail = results[row->claim].detail;
	*ret = json_new_object();
	json_set_str(*ret, "node", row->node);
	json_set_str(*ret, "result", results[row->claim].word);
	if (row->claim == PLAN_CLAIMED || row->claim == PLAN_CLAIM_OWN)
		json_set_str(*ret, detail, member_name(claim->cmd->env->parts->member));
	else if (detail && row->detail)
		json_set_str(*ret, detail, row->detail);
	if (row->claim == PLAN_CLAIM_NO_CANDIDATE)
		json_set_str(*ret, "member", member_name(claim->cmd->env->parts->member));
	claim->at++;
	return 1;
}

static void claim_end(struct command *cmd)
{
	const struct claim *claim = cmd->work;
	json *end, *frame = command_end(cmd, &end);

	json_set_number(end, "nodes", (int64_t)claim->n);
	json_set_number(end, "claimed", (int64_t)claim->counts[PLAN_CLAIMED]);
	json_set_number(end, "own", (int64_t)claim->counts[PLAN_CLAIM_OWN]);
	json_set_str(end, "member", member_name(cmd->env->parts->member));
	command_reply(cmd, frame);
}

static bool claim_add_row(const char *node, enum plan_claim what, const char *detail, void *arg)
{
	struct claim *claim = arg;

	claim->rows = xgrow(claim->rows, claim->n, sizeof(*claim->rows));
	claim->rows[claim->n++] = (struct claim_row){xstrdup(node), xstrdup_null(detail), what};
	claim->counts[what]++;
	return true;
}

static void claim_on_written(struct command *cmd, int rc, const char *why, struct plan *plan)
{
	static const struct row_stream_ops ops = {"claims", "claim", claim_next_row, claim_end};
	struct claim *claim = cmd->work;
	struct plan_outcome outcome;

	admission_answering(&claim->ticket);
	trail_written(cmd->req, database_api(cmd->env->database), plan);
	plan_outcome(plan, &outcome);
	plan_each_claim(plan, claim_add_row, claim);
	if (claim->counts[PLAN_CLAIMED] > 0)
		log_info("claim", "claimed %zu node%s for this member (revision %lld)",
			claim->counts[PLAN_CLAIMED], PLURAL(claim->counts[PLAN_CLAIMED]),
			(long long)outcome.revision);
	if (rc < 0 && outcome.applied == 0 && outcome.unknown == 0 &&
		claim->counts[PLAN_CLAIM_FAILED] > 0)
		command_fail(cmd, why);
	else
		command_rows(cmd, &ops);
}

/* ---- the command ---- */

static bool claim_admit(size_t nodes, void *arg)
{
	struct claim *claim = arg;

	return admission_ask(
		database_api(claim->cmd->env->database)->admission, &claim->ticket, nodes);
}

static int claim_make_plan(struct claim *claim, struct plan **ret, struct err *err)
{
	const char *names[ROSTER_MAX];
	const struct db *db = command_db(claim->cmd, err);
	const struct member *m = claim->cmd->env->parts->member;

	if (!db || registry_may_write(m, err) < 0)
		return -EACCES;
	if (!claim->pieces) {
		claim->pieces = plan_pieces_new();
		plan_pieces_set_admit(claim->pieces, claim_admit, claim);
	}
	return plan_new_claim(ret, db, claim->pieces, claim->noderange, member_name(m), names,
		command_members(claim->cmd, names), err);
}

static void claim_write(struct command *cmd)
{
	struct claim *claim = cmd->work;
	struct plan *plan = NULL;
	struct err err = {""};
	int rc = claim_make_plan(claim, &plan, &err);

	if (rc == -EAGAIN) {
		command_later(cmd, claim_write);
	} else if (rc == -EBUSY) {
		plan_pieces_free(TAKE(claim->pieces));
		if (admission_wait(&claim->ticket, &err) < 0)
			command_fail(cmd, err.text);
	} else if (!command_refused(cmd, rc, err.text)) {
		trail_add(cmd->req, plan, &(struct trail_change){.verb = "claimed"});
		command_write(cmd, plan, claim_on_written);
	}
}

static void claim_on_admitted(void *arg)
{
	command_later(arg, claim_write);
}

static void claim_on_refused(const char *why, void *arg)
{
	command_fail(arg, why);
}

void command_claim(struct command *cmd, const json *message)
{
	const char *noderange = command_argument(cmd, message, "noderange");
	struct claim *claim;

	if (!noderange)
		return;
	claim = command_work(cmd, sizeof(*claim), claim_done);
	claim->cmd = cmd;
	claim->noderange = noderange;
	claim->ticket = (struct admission_ticket){.request_bytes = strlen(noderange),
		.node_bytes = ROW_BYTES,
		.admitted = claim_on_admitted,
		.refused = claim_on_refused,
		.arg = cmd};
	command_when_writable(cmd, claim_write);
}
