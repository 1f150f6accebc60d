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
/* A list of more names needs noderange_progress_reserve(). */
#define SHORT_LIST 32768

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
		"Noderange expands to too many names (more than %zu, or too long in total)",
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

/* The names that one piece sorts. The sorted runs are then merged in pairs. */
#define PAGE_RUN 16384

struct page_frame {
	struct paging paging;
	const char **names, **merged;
	size_t n;
	size_t sorted; /* names that are in sorted runs */
	size_t width;  /* of a run */
	size_t from, left,
		right; /* the start of the two runs that are being merged, and the names taken from each */
	struct noderange_list page;
};

static void page_frame_done(void *arg)
{
	struct page_frame *f = arg;

	free(f->names);
	free(f->merged);
	noderange_list_done(&f->page);
}

/* Merges one more name, and returns it. */
static const char *page_merge(struct page_frame *f)
{
	size_t middle = MIN(f->from + f->width, f->n), end = MIN(middle + f->width, f->n);
	size_t a = f->from + f->left, b = middle + f->right, to = a + f->right;
	const char **merged = f->merged;

	if (b == end || (a < middle && natsort_compare(f->names[a], f->names[b]) <= 0)) {
		merged[to] = f->names[a];
		f->left++;
	} else {
		merged[to] = f->names[b];
		f->right++;
	}
	if (to + 1 == end) {
		f->from = end;
		f->left = f->right = 0;
	}
	if (f->from == f->n) {
		f->merged = f->names;
		f->names = merged;
		f->from = 0;
		f->width *= 2;
	}
	return merged[to];
}

/* Sorts the names and copies those of the page. */
static int page_fill(struct noderange_eval *eval, struct page_frame *f)
{
	while (!noderange_piece_is_over(eval)) {
		size_t next = MIN(f->paging.skip, f->n) + f->page.n;

		if (f->sorted < f->n) {
			size_t n = MIN(f->width, f->n - f->sorted);

			natsort_sort(f->names + f->sorted, n);
			f->sorted += n;
			noderange_charge(eval, n * (NODERANGE_PIECE / PAGE_RUN));
		} else if (f->width < f->n) {
			noderange_charge(eval, NODERANGE_WORK_OF_A_NAME + strlen(page_merge(f)));
		} else if (next < f->n && f->page.n < f->paging.limit) {
			/* cannot fail: the names were in a list with the same limit */
			if (noderange_list_append(
				    &f->page, f->names[next], strlen(f->names[next])) < 0)
				abort();
			noderange_charge(eval, NODERANGE_WORK_OF_A_NAME);
		} else {
			return 0;
		}
	}
	return -EAGAIN;
}

/* Adds the page of the set to ret. The list is made anew in natural order, because the numbers of names give the order of
 * the result. When it resumes, paging and set are not used. */
static int page_list(struct noderange_eval *eval, const struct paging *paging,
	const struct bitset *set, struct bitset *ret)
{
	struct page_frame f = {.paging = *paging};
	uint32_t it;
	int r;

	if (!noderange_frame_resume(eval->progress, &f, sizeof(f), page_frame_done)) {
		f.names = xcalloc(bitset_count(set) + 1, sizeof(*f.names));
		bitset_foreach (it, set)
			f.names[f.n++] = noderange_list_name(eval->list, it);
		f.merged = xcalloc(f.n + 1, sizeof(*f.merged));
		f.width = eval->progress ? PAGE_RUN : f.n;
	}
	r = page_fill(eval, &f);
	if (r == 0) {
		for (uint32_t i = 0; i < f.page.n; i++)
			bitset_add(ret, i);
		noderange_list_done(eval->list);
		*eval->list = f.page;
		f.page = (struct noderange_list){NULL};
	}
	return noderange_frame_leave(eval->progress, r, &f, sizeof(f), page_frame_done);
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

struct level_frame {
	struct bitset set, operand;
	enum noderange_token_kind op;
	size_t at; /* of the current token */
	struct paging paging;
};

static void level_frame_done(void *arg)
{
	struct level_frame *f = arg;

	bitset_done(&f->set);
	bitset_done(&f->operand);
}

static int eval_tokens(struct run *run, struct level_frame *f)
{
	struct noderange_token token;
	int r;

	for (;;) {
		f->at = run->lexer.at;
		if (noderange_piece_is_over(run->eval))
			return -EAGAIN;
		r = noderange_lex(&run->lexer, &token, run->err);
		if (r < 0)
			return r;
		switch (token.kind) {
		case NODERANGE_END:
		case NODERANGE_CLOSE:
			return 0;
		case NODERANGE_UNITE:
		case NODERANGE_REMOVE:
		case NODERANGE_INTERSECT:
			f->op = token.kind;
			continue;
		default:
			break;
		}
		if (f->op == NODERANGE_UNITE && token.kind == NODERANGE_ATOM) {
			r = eval_operand(run, &token, NULL, &f->set);
			if (r < 0)
				return r;
		} else {
			r = eval_operand(run, &token, f->op == NODERANGE_UNITE ? NULL : &f->set,
				&f->operand);
			if (r < 0)
				return r;
			eval_combine(f->op, &f->set, &f->operand);
			bitset_reset(&f->operand);
			noderange_charge_set(run->eval);
		}
		noderange_charge(run->eval, NODERANGE_WORK_OF_A_NAME * (token.end - token.at));
	}
}

/* Evaluates up to the closing parenthesis or the end. The syntax has been checked. */
static int eval_level(struct run *run, struct bitset *ret)
{
	struct noderange_progress *progress = run->eval->progress;
	struct level_frame f = {.op = NODERANGE_UNITE};
	int r;

	if (noderange_frame_resume(progress, &f, sizeof(f), level_frame_done)) {
		run->lexer.at = f.at;
		run->paging = f.paging;
	}
	r = eval_tokens(run, &f);
	if (r == 0)
		bitset_unite(ret, &f.set);
	f.paging = run->paging;
	return noderange_frame_leave(progress, r, &f, sizeof(f), level_frame_done);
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
	if (noderange_frame_next(eval->progress) == page_frame_done)
		return page_list(eval, &run.paging, &set, ret);
	r = noderange_frame_next(eval->progress) ? 0 : noderange_check_syntax(&check, from, end);
	if (r < 0)
		return r;
	eval->budget->depth++;
	r = eval_level(&run, &set);
	if (r == 0)
		r = eval_all(&run, from, &set);
	eval->budget->depth--;
	if (r < 0)
		return r;
	if (run.paging.used && !eval->source)
		return page_list(eval, &run.paging, &set, ret);
	if (run.paging.used) {
		noderange_charge(eval, NODERANGE_WORK_OF_A_NAME * bitset_count(&set));
		noderange_progress_drop_stale(eval->source, &set);
		page_nodes(eval->source, &run.paging, &set);
	}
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
	for (size_t i = from - 1; fits && i < groups->depth; i++)
		fits = buf_printf(&chain, "%s -> ",
			       noderange_list_name(&groups->names, groups->chain[i])) == 0;
	return noderange_fail(in, at, err, "circular reference: %s%s%s", buf_cstr(&chain),
		fits ? "" : "... -> ", name);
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

struct group_frame {
	uint32_t number;
	char *text; /* a copy, because the group may change between two pieces */
};

static void group_frame_done(void *arg)
{
	struct group_frame *f = arg;

	free(f->text);
}

/* Takes the frame. Returns 1 when the members have been added to ret. */
static int eval_group_frame(
	struct noderange_eval *eval, struct group_frame *f, struct bitset *ret, struct err *err)
{
	CLEANUP(bitset_done) struct bitset members = BITSET_INIT;
	int r = eval_dynamic(eval, f->number, f->text, &members, err);

	if (r == 0) {
		bitset_unite(&eval->groups->at[f->number].members, &members);
		eval->groups->at[f->number].done = true;
		bitset_unite(ret, &members);
		r = 1;
	}
	return noderange_frame_leave(eval->progress, r, f, sizeof(*f), group_frame_done);
}

int noderange_eval_group(struct noderange_eval *eval, const struct noderange_text *in, size_t at,
	const char *name, struct bitset *ret, struct err *err)
{
	const struct noderange_source *source = eval->source;
	struct noderange_groups *groups = eval->groups;
	CLEANUP(bitset_done) struct bitset members = BITSET_INIT;
	const char *text = "";
	uint32_t number;
	struct group_frame f;

	if (noderange_frame_resume(eval->progress, &f, sizeof(f), group_frame_done))
		return eval_group_frame(eval, &f, ret, err);
	if (!source->group(source->arg, name, &members, &text))
		return 0;
	noderange_charge_set(eval);
	bitset_unite(ret, &members);
	if (!*text)
		return 1;
	if (noderange_list_add(&groups->names, name, strlen(name), &number) < 0)
		return noderange_too_many(eval, in, at, err);
	if (number == groups->n) {
		groups->at = xgrow(groups->at, groups->n, sizeof(*groups->at));
		groups->at[groups->n++] = (struct dynamic){BITSET_INIT, false};
		f = (struct group_frame){number, xstrdup(text)};
		return eval_group_frame(eval, &f, ret, err);
	}
	if (!groups->at[number].done)
		return refers_to_itself(groups, number, in, at, err);
	bitset_unite(ret, &groups->at[number].members);
	return 1;
}

/* ---- public functions ---- */

/* The state of the evaluation of a whole text, or of a bracket. A bracket uses the budget of its text. */
struct text_frame {
	struct noderange_eval eval;
	struct noderange_list list;
	struct noderange_groups groups;
	struct noderange_budget budget;
};

static void text_frame_done(void *arg)
{
	struct text_frame *f = arg;

	noderange_list_done(&f->eval.prefixes);
	noderange_list_done(&f->list);
	groups_done(&f->groups);
}

int noderange_eval_list(struct noderange_eval *eval, const struct noderange_text *in, size_t from,
	size_t end, struct noderange_list *ret, struct err *err)
{
	struct text_frame f = {.eval = {.numeric = true, .progress = eval->progress}};
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	uint32_t it;
	int r;

	(void)noderange_frame_resume(eval->progress, &f, sizeof(f), text_frame_done);
	f.eval.list = &f.list;
	f.eval.budget = eval->budget;
	f.eval.names = &eval->budget->bracketed;
	r = noderange_eval_part(&f.eval, in, from, end, &set, err);
	bitset_foreach (it, &set) {
		const char *name = noderange_list_name(&f.list, it);

		if (r == 0 && noderange_list_append(ret, name, strlen(name)) < 0)
			r = noderange_too_many(eval, in, from, err);
	}
	return noderange_frame_leave(eval->progress, r, &f, sizeof(f), text_frame_done);
}

static int check_length(const struct noderange_text *in, struct err *err)
{
	if (in->len > NODERANGE_TEXT_MAX)
		return err_set(err, -EINVAL, "Noderange is too long (%zu bytes, at most %zu)",
			in->len, NODERANGE_TEXT_MAX);
	return 0;
}

static bool text_frame_is_large(const struct text_frame *f)
{
	return f->list.n + (f->budget.names_max - f->budget.bracketed) > SHORT_LIST;
}

/* Evaluates a whole text, or the next piece of it. The caller leaves the frame. */
static int eval_text(struct text_frame *f, const char *text, struct bitset *ret, struct err *err)
{
	const struct noderange_source *source = f->eval.source;
	struct noderange_progress *progress = f->eval.progress;
	struct noderange_text in = {text, strlen(text), NULL};
	int r = check_length(&in, err);

	if (r < 0)
		return r;
	if (progress) {
		in.text = noderange_progress_begin(progress, text, source);
		(void)noderange_frame_resume(progress, f, sizeof(*f), text_frame_done);
		if (text_frame_is_large(f) && !noderange_progress_reserve(progress))
			return -EAGAIN;
		f->budget.work = NODERANGE_PIECE;
	}
	f->eval.source = source;
	f->eval.list = source ? NULL : &f->list;
	f->eval.groups = source ? &f->groups : NULL;
	f->eval.budget = &f->budget;
	f->eval.names = &f->budget.names;
	r = noderange_eval_part(&f->eval, &in, 0, in.len, ret, err);
	if (r != -EAGAIN)
		noderange_progress_release(progress);
	return r;
}

int noderange_evaluate(const struct noderange_source *source, const char *text, struct bitset *ret,
	struct err *err)
{
	size_t names = source->names_max ? source->names_max : NODERANGE_NAMES_MAX;
	struct text_frame f = {
		.eval = {.source = source,
			.complete = source->complete,
			.progress = source->progress},
		.budget = {names, names, names, source->work_max ? source->work_max : WORK_MAX, 0},
	};
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	int r = eval_text(&f, text, &set, err);

	if (r == 0) {
		noderange_progress_drop_stale(source, &set);
		bitset_copy(ret, &set);
	}
	return noderange_frame_leave(source->progress, r, &f, sizeof(f), text_frame_done);
}

void noderange_names_done(struct noderange_names *names)
{
	free(names->at);
	free(names->pool);
	*names = (struct noderange_names){NULL, 0, NULL};
}

int noderange_expand_piece(struct noderange_progress *progress, const char *text,
	struct noderange_names *ret, struct err *err)
{
	struct text_frame f = {
		.eval = {.complete = true, .progress = progress},
		.budget = {NODERANGE_NAMES_MAX, NODERANGE_NAMES_MAX, NODERANGE_NAMES_MAX, WORK_MAX,
			0},
	};
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	size_t n = 0;
	uint32_t it;
	int r = eval_text(&f, text, &set, err);

	if (r == 0) {
		ret->at = xcalloc(bitset_count(&set) + 1, sizeof(*ret->at));
		bitset_foreach (it, &set)
			ret->at[n++] = f.list.pool + f.list.at[it];
		ret->n = n;
		ret->pool = TAKE(f.list.pool);
	}
	return noderange_frame_leave(progress, r, &f, sizeof(f), text_frame_done);
}

int noderange_expand(const char *text, struct noderange_names *ret, struct err *err)
{
	return noderange_expand_piece(NULL, text, ret, err);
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

static int names_evaluate(struct noderange_progress *progress, const char *text, size_t max,
	noderange_name_fn *fn, void *arg)
{
	const struct asked asked = {.fn = fn, .arg = arg};
	const struct bitset none = BITSET_INIT;
	const struct noderange_source source = {.node = names_find_node,
		.group = names_find_group,
		.all = &none,
		.may_filter = names_may_filter,
		.missing = names_missing,
		.names_max = max,
		.progress = progress,
		.arg = &asked};
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;

	/* errors in the text are reported where the noderange is used */
	return noderange_evaluate(&source, text, &set, NULL);
}

bool noderange_each_name_piece(struct noderange_progress *progress, const char *text, size_t max,
	noderange_name_fn *fn, void *arg)
{
	return names_evaluate(progress, text, max, fn, arg) == -EAGAIN;
}

bool noderange_each_name(const char *text, size_t max, noderange_name_fn *fn, void *arg)
{
	return names_evaluate(NULL, text, max, fn, arg) == 0;
}
