/*
 * collective claim: makes this member the manager of nodes that have none. Nodes that it can't claim are listed on
 * standard error, one a line.
 */
#include "config.h"
#include "cli/frame/commands.h"

#include "base/text.h"
#include "cli/frame/client.h"
#include "cli/frame/rows.h"

struct claim_state {
	struct rows rows;
	bool failed; /* a node is not managed by this member now */
};

/* The text for each result: the answer's "member", if it has one; before; the answer's member called `detail`;
 * after. */
static const struct result {
	const char *word;
	bool ours; /* the node is managed by this member now */
	const char *before, *detail, *after;
} results[] = {
	{"claimed", true, "claimed by ", "manager", ""},
	{"own", true, "managed by ", "manager", " already"},
	{"other", false, "managed by ", "manager", ""},
	{"no-candidate", false, " is not among its candidates (", "candidates", ")"},
	{"gone", false, "the node no longer exists", NULL, ""},
	{"failed", false, "", "why", ""},
};

static const struct result *find_result(const json *row)
{
	static const struct result unknown = {
		"", false, "unexpected answer from collectived", NULL, ""};

	for (size_t i = 0; i < ARRAY_SIZE(results); i++) {
		if (text_eq(json_text(json_at(row, "result")), results[i].word))
			return &results[i];
	}
	return &unknown;
}

static void claim_print(struct claim_state *c, const json *row)
{
	const struct result *result = find_result(row);
	FILE *out = result->ours ? c->rows.call->out : c->rows.call->err;

	if (!result->ours)
		c->failed = true;
	if (c->rows.on)
		return;
	/* keeps the order of lines if standard output and standard error are the same file */
	if (out == c->rows.call->err)
		fflush(c->rows.call->out);
	output_line(out, "%s: %s%s%s%s", answer_shown(row, "node"), answer_text(row, "member"),
		result->before, result->detail ? answer_shown(row, result->detail) : "",
		result->after);
}

static int claim_on_frame(const json *frame, void *arg)
{
	struct claim_state *c = arg;
	const json *row;

	json_foreach (row, json_at(frame, "claims")) {
		claim_print(c, row);
		rows_add(&c->rows, row);
	}
	return 0;
}

int run_claim(struct call *call)
{
	CLEANUP(json_freep) json *end = NULL;
	struct claim_state c = {0};
	json *request = command_request("claim");
	int64_t claimed = 0;
	int rc;

	json_set_str(request, "noderange", call->args[0]);
	rows_begin(&c.rows, call, "claims");
	rc = rows_ask(call, request, CLIENT_WRITE_TIMEOUT, claim_on_frame, &c, &end);
	if (json_i64(end, "claimed", &claimed, NULL) == 0)
		json_set_bool(end, "changed", claimed > 0);
	rows_end(&c.rows, end);
	return rc == CLI_OK && c.failed ? CLI_FAILED : rc;
}
