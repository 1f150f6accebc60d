/*
 * The syntax of the whole text is checked first, so that errors in it do not depend on which names exist. The text is
 * then evaluated from left to right: each operand is a bitmap, each operator combines it with the result so far. A dynamic
 * group is evaluated once per request.
 *
 * Errors: bad syntax, names and attributes that do not exist, groups that refer to themselves, and limits of depth, names
 * and work.
 */
#include "config.h"
#include "noderange/noderange.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "noderange/natsort.h"
#include "noderange/noderange_eval.h"
#include "noderange/noderange_progress.h"

/* Some 50 ms: about twenty regular expressions over 20,000 nodes. */
#define WORK_MAX ((uint64_t)1 << 25)

int noderange_not_recognized(
	const struct noderange_text *in, size_t at, const char *what, size_t len, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];

	return noderange_fail(in, at, err, "%s not a recognized node, group, or alias",
		text_printable(what, len, shown));
}

int noderange_too_many(const struct noderange_eval *eval, const struct noderange_text *in,
	size_t at, struct err *err)
{
	return noderange_fail(in, at, err,
		"Noderange stands for too many names (more than %zu, or too long ones)",
		eval->budget->names_max);
}

int noderange_too_deep(const struct noderange_text *in, size_t at, struct err *err)
{
	return noderange_fail(in, at, err,
		"Noderange is nested deeper than %d (parentheses, brackets and groups)",
		NODERANGE_DEPTH_MAX);
}

bool noderange_lacks_operand(const char *text, struct err *err)
{
	const struct noderange_text in = {text, strlen(text), NULL};
	struct noderange_check check = {.in = &in, .complete = true, .filters = true, .err = err};

	return noderange_check_syntax(&check, 0, in.len) < 0 && check.lacks;
}

/* ---- paging ---- */

struct paging {
	size_t skip, limit;
	bool used;
};

/* Reduces the set to the names of the page. The list is made anew in natural order, because the numbers of names give the
 * order of the result. */
static void page_list(struct noderange_eval *eval, const struct paging *paging, struct bitset *set)
{
	struct noderange_list sorted = {NULL};
	size_t n = bitset_count(set), k = 0;
	CLEANUP(freep) const char **names = xcalloc(n + 1, sizeof(*names));
	uint32_t it;

	bitset_foreach (it, set)
		names[k++] = noderange_list_name(eval->list, it);
	natsort_sort(names, n);
	bitset_reset(set);
	for (size_t i = MIN(paging->skip, n); i < n && i - paging->skip < paging->limit; i++) {
		/* cannot fail: the names were in a list with the same limit */
		if (noderange_list_append(&sorted, names[i], strlen(names[i])) < 0)
			abort();
		bitset_add(set, (uint32_t)sorted.n - 1);
	}
	noderange_list_done(eval->list);
	*eval->list = sorted;
}

static void page_nodes(
	const struct noderange_source *source, const struct paging *paging, struct bitset *set)
{
	CLEANUP(freep) uint32_t *nodes = NULL;
	size_t n = bitset_count(set);

	if (!n)
		return;
	nodes = noderange_sorted_nodes(source, set);
	bitset_reset(set);
	for (size_t i = MIN(paging->skip, n); i < n && i - paging->skip < paging->limit; i++)
		bitset_add(set, nodes[i]);
}

/* ---- operators ---- */

struct run {
	struct noderange_eval *eval;
	const struct noderange_text *in;
	struct noderange_lexer lexer;
	struct paging paging;
	struct err *err;
};

static int eval_level(struct run *run, struct bitset *ret);

static int eval_operand(struct run *run, const struct noderange_token *token,
	const struct bitset *within, struct bitset *ret)
{
	int r;

	switch (token->kind) {
	case NODERANGE_OPEN:
		if (run->eval->budget->depth >= NODERANGE_DEPTH_MAX)
			return noderange_too_deep(run->in, token->at, run->err);
		run->eval->budget->depth++;
		r = eval_level(run, ret);
		run->eval->budget->depth--;
		return r;
	case NODERANGE_SKIP:
	case NODERANGE_LIMIT:
		run->paging.used = true;
		if (token->kind == NODERANGE_SKIP)
			run->paging.skip = token->number;
		else
			run->paging.limit = token->number;
		return 0;
	default:
		return noderange_eval_atom(run->eval, run->in, token, within, ret, run->err);
	}
}

static void eval_combine(
	enum noderange_token_kind op, struct bitset *set, const struct bitset *with)
{
	if (op == NODERANGE_UNITE)
		bitset_unite(set, with);
	else if (op == NODERANGE_REMOVE)
		bitset_subtract(set, with);
	else
		bitset_intersect(set, with);
}

/* Evaluates up to the closing parenthesis or the end. The syntax has been checked. */
static int eval_level(struct run *run, struct bitset *ret)
{
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT, operand = BITSET_INIT;
	enum noderange_token_kind op = NODERANGE_UNITE;
	struct noderange_token token;
	int r;

	for (;;) {
		r = noderange_lex(&run->lexer, &token, run->err);
		if (r < 0)
			return r;
		switch (token.kind) {
		case NODERANGE_END:
		case NODERANGE_CLOSE:
			bitset_unite(ret, &set);
			return 0;
		case NODERANGE_UNITE:
		case NODERANGE_REMOVE:
		case NODERANGE_INTERSECT:
			op = token.kind;
			continue;
		default:
			break;
		}
		if (op == NODERANGE_UNITE && token.kind == NODERANGE_ATOM) {
			r = eval_operand(run, &token, NULL, &set);
		} else {
			bitset_reset(&operand);
			r = eval_operand(
				run, &token, op == NODERANGE_UNITE ? NULL : &set, &operand);
			eval_combine(op, &set, &operand);
		}
		if (r < 0)
			return r;
	}
}

/* A text that begins with a page shows that page of all nodes; other operands in it are ignored, as upstream does. */
static int eval_all(struct run *run, size_t from, struct bitset *ret)
{
	struct noderange_lexer lexer = {run->in, from, run->lexer.end};
	const struct noderange_source *source = run->eval->source;
	struct noderange_token first;
	int r = noderange_lex(&lexer, &first, run->err);

	if (r < 0 || (first.kind != NODERANGE_SKIP && first.kind != NODERANGE_LIMIT))
		return r;
	if (!source)
		return noderange_fail(run->in, first.at, run->err, NODERANGE_NO_NODES);
	bitset_copy(ret, source->all);
	return 0;
}

/* Evaluates [from, end) of the text as a noderange of its own, and adds the result to ret. */
static int noderange_eval_part(struct noderange_eval *eval, const struct noderange_text *in,
	size_t from, size_t end, struct bitset *ret, struct err *err)
{
	struct run run = {eval, in, {in, from, end}, {0, SIZE_MAX, false}, err};
	/* the noderange of a group may lack operands: it was stored like that */
	struct noderange_check check = {.in = in,
		.complete = eval->complete && !in->group,
		.filters = eval->source != NULL,
		.err = err};
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	int r;

	if (eval->budget->depth >= NODERANGE_DEPTH_MAX)
		return noderange_too_deep(in, from, err);
	r = noderange_check_syntax(&check, from, end);
	if (r < 0)
		return r;
	eval->budget->depth++;
	r = eval_level(&run, &set);
	if (r == 0)
		r = eval_all(&run, from, &set);
	eval->budget->depth--;
	if (r < 0)
		return r;
	if (run.paging.used && eval->source)
		page_nodes(eval->source, &run.paging, &set);
	else if (run.paging.used)
		page_list(eval, &run.paging, &set);
	bitset_unite(ret, &set);
	return 0;
}

/* ---- dynamic groups ---- */

struct dynamic {
	struct bitset members;
	bool done;
};

struct noderange_groups {
	struct noderange_list names;
	struct dynamic *at; /* by number of the name */
	size_t n;
	uint32_t *chain; /* the groups being evaluated, the outermost first */
	size_t depth;
};

static void groups_done(struct noderange_groups *groups)
{
	for (size_t i = 0; i < groups->n; i++)
		bitset_done(&groups->at[i].members);
	free(groups->at);
	free(groups->chain);
	noderange_list_done(&groups->names);
}

/* Fails with the chain of groups, "a -> b -> a"; a long one ends in "...". */
static int refers_to_itself(const struct noderange_groups *groups, uint32_t group,
	const struct noderange_text *in, size_t at, struct err *err)
{
	const char *name = noderange_list_name(&groups->names, group);
	CLEANUP(buf_done) struct buf chain = BUF_INIT(ERR_TEXT_MAX / 4);
	size_t from = groups->depth;
	bool fits = true;

	while (groups->chain[from - 1] != group)
		from--;
	if (from == groups->depth)
		return noderange_fail(in, at, err, "group %s refers to itself", name);
	for (size_t i = from - 1; fits && i < groups->depth; i++)
		fits = buf_printf(&chain, "%s -> ",
			       noderange_list_name(&groups->names, groups->chain[i])) == 0;
	return noderange_fail(in, at, err, "group %s refers to itself: %s%s%s", name,
		buf_cstr(&chain), fits ? "" : "... -> ", name);
}

static int eval_dynamic(struct noderange_eval *eval, uint32_t number, const char *text,
	struct bitset *members, struct err *err)
{
	struct noderange_groups *groups = eval->groups;
	CLEANUP(freep) char *name = xstrdup(noderange_list_name(&groups->names, number));
	struct noderange_text in = {text, strlen(text), name};
	int r;

	if (in.len > NODERANGE_TEXT_MAX)
		return noderange_fail(&in, 0, err, "Noderange is too long (at most %zu bytes)",
			NODERANGE_TEXT_MAX);
	groups->chain = xrealloc(groups->chain, groups->depth + 1, sizeof(*groups->chain));
	groups->chain[groups->depth++] = number;
	r = noderange_eval_part(eval, &in, 0, in.len, members, err);
	groups->depth--;
	return r;
}

int noderange_eval_group(struct noderange_eval *eval, const struct noderange_text *in, size_t at,
	const char *name, struct bitset *ret, struct err *err)
{
	const struct noderange_source *source = eval->source;
	struct noderange_groups *groups = eval->groups;
	CLEANUP(bitset_done) struct bitset members = BITSET_INIT;
	const char *text = "";
	uint32_t number;
	int r;

	if (!source->group(source->arg, name, &members, &text))
		return 0;
	bitset_unite(ret, &members);
	if (!*text)
		return 1;
	if (noderange_list_add(&groups->names, name, strlen(name), &number) < 0)
		return noderange_too_many(eval, in, at, err);
	if (number == groups->n) {
		groups->at = xgrow(groups->at, groups->n, sizeof(*groups->at));
		groups->at[groups->n++] = (struct dynamic){BITSET_INIT, false};
		r = eval_dynamic(eval, number, text, &members, err);
		if (r < 0)
			return r;
		bitset_unite(&groups->at[number].members, &members);
		groups->at[number].done = true;
	} else if (!groups->at[number].done) {
		return refers_to_itself(groups, number, in, at, err);
	}
	bitset_unite(ret, &groups->at[number].members);
	return 1;
}

/* ---- public functions ---- */

int noderange_eval_list(struct noderange_eval *eval, const struct noderange_text *in, size_t from,
	size_t end, struct noderange_list *ret, struct err *err)
{
	CLEANUP(noderange_list_done) struct noderange_list list = {NULL};
	struct noderange_eval inner = {.list = &list,
		.numeric = true,
		.budget = eval->budget,
		.names = &eval->budget->bracketed};
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	uint32_t it;
	int r = noderange_eval_part(&inner, in, from, end, &set, err);

	bitset_foreach (it, &set) {
		const char *name = noderange_list_name(&list, it);

		if (r == 0 && noderange_list_append(ret, name, strlen(name)) < 0)
			r = noderange_too_many(eval, in, from, err);
	}
	noderange_list_done(&inner.prefixes);
	return r;
}

static int check_length(const struct noderange_text *in, struct err *err)
{
	if (in->len > NODERANGE_TEXT_MAX)
		return err_set(err, -EINVAL, "Noderange is too long (%zu bytes, at most %zu)",
			in->len, NODERANGE_TEXT_MAX);
	return 0;
}

int noderange_evaluate(const struct noderange_source *source, const char *text, struct bitset *ret,
	struct err *err)
{
	const struct noderange_text in = {text, strlen(text), NULL};
	size_t names = source->names_max ? source->names_max : NODERANGE_NAMES_MAX;
	struct noderange_budget budget = {
		names, names, names, source->work_max ? source->work_max : WORK_MAX, 0};
	CLEANUP(groups_done) struct noderange_groups groups = {.n = 0};
	struct noderange_eval eval = {.source = source,
		.complete = source->complete,
		.budget = &budget,
		.names = &budget.names,
		.groups = &groups};
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	int r = check_length(&in, err);

	if (source->progress)
		budget.work = NODERANGE_PIECE;
	if (r == 0)
		r = noderange_eval_part(&eval, &in, 0, in.len, &set, err);
	if (r == 0)
		bitset_copy(ret, &set);
	return r;
}

void noderange_names_done(struct noderange_names *names)
{
	free(names->at);
	free(names->pool);
	*names = (struct noderange_names){NULL, 0, NULL};
}

int noderange_expand(const char *text, struct noderange_names *ret, struct err *err)
{
	const struct noderange_text in = {text, strlen(text), NULL};
	struct noderange_budget budget = {
		NODERANGE_NAMES_MAX, NODERANGE_NAMES_MAX, NODERANGE_NAMES_MAX, WORK_MAX, 0};
	CLEANUP(noderange_list_done) struct noderange_list list = {NULL};
	struct noderange_eval eval = {
		.list = &list, .complete = true, .budget = &budget, .names = &budget.names};
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	size_t n = 0;
	uint32_t it;
	int r = check_length(&in, err);

	if (r == 0)
		r = noderange_eval_part(&eval, &in, 0, in.len, &set, err);
	if (r == 0) {
		ret->at = xcalloc(bitset_count(&set) + 1, sizeof(*ret->at));
		bitset_foreach (it, &set)
			ret->at[n++] = list.pool + list.at[it];
		ret->n = n;
		ret->pool = TAKE(list.pool);
	}
	noderange_list_done(&eval.prefixes);
	return r;
}

/* ---- the names on which it depends ---- */

/* The names on which a noderange depends: it is evaluated with a source that has no nodes and records each name that
 * it is asked for. */

struct asked {
	noderange_name_fn *fn;
	void *arg;
};

static bool names_find_node(const void *arg, const char *name, uint32_t *ret UNUSED)
{
	const struct asked *asked = arg;

	asked->fn(name, asked->arg);
	return false;
}

static bool names_find_group(const void *arg UNUSED, const char *name UNUSED,
	struct bitset *members UNUSED, const char **noderange UNUSED)
{
	return false;
}

static int names_may_filter(const void *arg UNUSED, const char *name UNUSED, struct err *err UNUSED)
{
	return 0;
}

static bool names_missing(const void *arg UNUSED, const char *name UNUSED)
{
	return true;
}

void noderange_each_name(const char *text, size_t max, noderange_name_fn *fn, void *arg)
{
	const struct asked asked = {.fn = fn, .arg = arg};
	const struct bitset none = BITSET_INIT;
	const struct noderange_source source = {.node = names_find_node,
		.group = names_find_group,
		.all = &none,
		.may_filter = names_may_filter,
		.missing = names_missing,
		.names_max = max,
		.arg = &asked};
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;

	/* errors in the text are reported where the noderange is used */
	(void)!noderange_evaluate(&source, text, &set, NULL);
}
