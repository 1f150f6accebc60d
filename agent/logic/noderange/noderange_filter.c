/*
 * Regular expressions over names (~r, /r) and attribute filters (a=v, a==v, a!=v, a=~r, a!~r). Each node
 * is tested; the work is counted, and a noderange with too much of it is refused.
 *
 * An attribute filter tests all values of the attributes that match its name, which may hold '*'. A node
 * without any value is tested as if the value were empty. '=' and '=~' select a node when one value
 * matches, '!=' and '!~' when none does.
 *
 * A site may have a group for each value of an attribute, such as location.rack=r7. So that naming them all does not evaluate the
 * attribute of every node for each, a comparison notes a digest of the node's value. The next ones skip nodes whose digest differs.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "noderange/noderange_eval.h"
#include "noderange/noderange_progress.h"
#include "noderange/regex.h"

#define WORK_OF_A_VALUE	 16 /* to find it; the unit is that of struct noderange_source.some_value */
#define WORK_OF_A_DIGEST 8

struct filter {
	const struct noderange_text *in; /* for errors, with the offset of the filter in it */
	size_t at;
	char *name;    /* NULL: the name of the node is tested */
	char *value;   /* a regular expression, or the text to compare with */
	bool is_regex; /* which of them */
	struct regex *regex;
	bool negated;
	bool seen;     /* while a node is tested: there was a value that is not empty */
	bool too_many; /* the regular expression has too many ways to match a value */
	uint64_t spent;
	uint8_t *digests; /* by node; NULL: this filter has no use for them */
	uint8_t digest;	  /* of `value` */
	/* While a node is tested: how many of its values were compared, and the digest of the last one. */
	unsigned compared;
	uint8_t last;
};

static void filter_done(struct filter *filter)
{
	free(filter->name);
	free(filter->value);
	regex_free(filter->regex);
}

static bool is_regex(const struct noderange_text *in, const struct noderange_token *token)
{
	return in->text[token->at] == '~' || in->text[token->at] == '/';
}

bool noderange_is_filter(const struct noderange_text *in, const struct noderange_token *token)
{
	const char *word = in->text + token->at;
	size_t len = token->word_end - token->at;

	return is_regex(in, token) || memchr(word, '=', len) || memmem(word, len, "!~", 2);
}

/* ---- reading ---- */

static int filter_compile(struct filter *filter, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];
	struct err why = {""};

	if (regex_new(&filter->regex, filter->value, strlen(filter->value), &filter->spent, &why) <
		0)
		return noderange_fail(filter->in, filter->at, err,
			"Invalid regular expression '%s': %s",
			text_printable(filter->value, strlen(filter->value), shown), why.text);
	return 0;
}

/* The operator of an attribute filter; *ret points to it in the text. */
static const char *find_operator(const char *text, const char **ret)
{
	static const char *const operators[] = {"==", "!=", "=~", "!~", "="};

	for (size_t i = 0;; i++) {
		*ret = strstr(text, operators[i]);
		if (*ret)
			return operators[i];
	}
}

/* Does the expression match every text, because no character is left in it? */
static bool finds_all(const char *expression)
{
	return expression[strspn(expression, "^$")] == '\0' && !text_eq(expression, "^$");
}

int noderange_check_filter(
	const struct noderange_text *in, const struct noderange_token *token, struct err *err)
{
	CLEANUP(freep) char *text = xstrndup(in->text + token->at, token->end - token->at);
	char shown[TEXT_PRINTABLE_MAX];
	const char *sign, *found;

	text_printable(text, token->end - token->at, shown);
	if (is_regex(in, token)) {
		if (!finds_all(text + 1))
			return 0;
		return noderange_fail(in, token->at, err,
			"%s has an empty pattern and would select every node, which is not allowed "
			"when making changes" NODERANGE_EMPTY_VARIABLE,
			shown);
	}
	sign = find_operator(text, &found);
	found += strlen(sign);
	if (strchr(sign, '~') ? !finds_all(found) : *found != '\0')
		return 0;
	return noderange_fail(in, token->at, err,
		"%s has no value to compare with, which is not allowed when making "
		"changes" NODERANGE_EMPTY_VARIABLE
		"; ATTRIBUTE=~^$ selects the nodes without a value, ATTRIBUTE!~^$ the others",
		shown);
}

static int read_filter(struct filter *filter, const struct noderange_source *source,
	const char *text, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];
	const char *found;
	const char *sign = find_operator(text, &found);
	struct err why = {""};

	filter->name = xstrndup(text, (size_t)(found - text));
	filter->value = xstrdup(found + strlen(sign));
	filter->negated = *found == '!';
	if (strstr(filter->value, sign))
		return noderange_fail(filter->in, filter->at, err,
			"Invalid syntax: a second '%s' in %s (write NAME==VALUE if the value "
			"contains '=')",
			sign, text_printable(text, strlen(text), shown));
	if (source->may_filter(source->arg, filter->name, &why) < 0)
		return noderange_fail(filter->in, filter->at, err, "%s", why.text);
	filter->is_regex = strchr(sign, '~') != NULL;
	return 0;
}

/* ---- testing ---- */

/* It is never 0. A collision only costs a test. */
static uint8_t digest_of(const char *value)
{
	return (uint8_t)(1 + hash_bytes(&(struct hash_key){}, value, strlen(value)) % UINT8_MAX);
}

static bool filter_passes(struct filter *filter, const char *value)
{
	int rc;

	filter->compared++;
	if (filter->digests)
		filter->last = digest_of(value);
	if (!filter->is_regex)
		return strcmp(value, filter->value) == 0;
	rc = regex_search(filter->regex, value, strlen(value), &filter->spent);
	filter->too_many |= rc < 0;
	return rc > 0;
}

static bool test_value(const char *value, void *arg)
{
	struct filter *filter = arg;

	filter->spent += WORK_OF_A_VALUE;
	filter->seen |= *value != '\0';
	return *value && filter_passes(filter, value);
}

static bool filter_test(struct filter *filter, const struct noderange_source *source, uint32_t node)
{
	bool found;

	if (!filter->name)
		return filter_passes(filter, source->name(source->arg, node));
	if (filter->digests && filter->digests[node] && filter->digests[node] != filter->digest) {
		filter->spent += WORK_OF_A_DIGEST;
		return filter->negated;
	}
	filter->seen = false;
	filter->compared = 0;
	filter->spent += WORK_OF_A_VALUE;
	found = source->some_value(
		source->arg, node, filter->name, test_value, filter, &filter->spent);
	if (!found && !filter->seen)
		found = filter_passes(filter, "");
	/* The search ends at a match, so only without one is it known that the node has no other value. */
	if (filter->digests && !found && filter->compared == 1)
		filter->digests[node] = filter->last;
	return found != filter->negated;
}

static int filter_has_too_many_ways(const struct filter *filter, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];

	return noderange_fail(filter->in, filter->at, err,
		"Regular expression '%s' needs too much backtracking on a long string: use fewer "
		"'*' and '+'",
		text_printable(filter->value, strlen(filter->value), shown));
}

/* Fails when the filter has spent more than is left. -EAGAIN: this piece of the evaluation is over. */
static int filter_check_work(
	const struct noderange_eval *eval, const struct filter *filter, struct err *err)
{
	if (filter->spent <= eval->budget->work)
		return 0;
	if (eval->source->progress &&
		noderange_progress_spend(eval->source->progress, filter->spent))
		return -EAGAIN;
	return noderange_fail(filter->in, filter->at, err,
		"Noderange takes too long to evaluate: use fewer expressions and filters, or "
		"narrow the set with '@' first");
}

/* Tests the nodes and adds the results to `tested`. */
static int filter_test_nodes(struct noderange_eval *eval, struct filter *filter,
	struct noderange_tested *tested, const struct bitset *nodes, struct err *err)
{
	uint32_t node;
	int rc = filter->is_regex ? filter_compile(filter, err) : 0;

	if (rc == 0)
		rc = filter_check_work(eval, filter, err);
	if (rc < 0)
		return rc;
	tested->valid = true;
	if (eval->source->progress && !filter->is_regex) {
		filter->digests = noderange_progress_digests(
			eval->source->progress, filter->name, eval->source->all->n * 64);
		filter->digest = digest_of(filter->value);
	}
	bitset_foreach (node, nodes) {
		bool passed = filter_test(filter, eval->source, node);

		if (filter->too_many)
			return filter_has_too_many_ways(filter, err);
		bitset_add(&tested->all, node);
		if (passed)
			bitset_add(&tested->passed, node);
		rc = filter_check_work(eval, filter, err);
		if (rc < 0)
			return rc;
	}
	eval->budget->work -= filter->spent;
	return 0;
}

/* Tests the nodes of `within` that earlier pieces of the evaluation have not tested. Adds those that pass to ret. */
static int filter_select(struct noderange_eval *eval, struct filter *filter, const char *text,
	const struct bitset *within, struct bitset *ret, struct err *err)
{
	const struct noderange_source *source = eval->source;
	CLEANUP(bitset_done) struct bitset nodes = BITSET_INIT;
	struct noderange_tested once = {.valid = false}, *tested = &once;
	int rc = 0;

	within = within ? within : source->all;
	if (source->progress)
		tested = noderange_progress_of(source->progress, text);
	if (!tested)
		return noderange_too_many(eval, filter->in, filter->at, err);
	bitset_copy(&nodes, within);
	bitset_subtract(&nodes, &tested->all);
	/* An earlier piece may have selected nodes that have been removed since. */
	bitset_intersect(&nodes, source->all);
	if (!tested->valid || !bitset_empty(&nodes))
		rc = filter_test_nodes(eval, filter, tested, &nodes, err);
	if (rc == 0) {
		bitset_copy(&nodes, within);
		bitset_intersect(&nodes, &tested->passed);
		bitset_unite(ret, &nodes);
		noderange_charge_set(eval);
	}
	bitset_done(&once.all);
	bitset_done(&once.passed);
	return rc;
}

int noderange_eval_filter(struct noderange_eval *eval, const struct noderange_text *in,
	const struct noderange_token *token, const struct bitset *within, struct bitset *ret,
	struct err *err)
{
	CLEANUP(filter_done) struct filter filter = {.in = in, .at = token->at};
	CLEANUP(freep) char *text = xstrndup(in->text + token->at, token->end - token->at);
	int rc = 0;

	if (eval->numeric)
		return noderange_fail(in, token->at, err, "%s",
			is_regex(in, token)
				? "Regular expression not supported within \"[]\""
				: "Equality/Inequality operators (=, !=, =~, !~) are invalid "
				  "within \"[]\"");
	if (!eval->source)
		return noderange_fail(in, token->at, err, NODERANGE_NO_NODES);
	if (token->blanks)
		return noderange_fail(in, token->at, err,
			"Invalid syntax: white space in a regular expression or attribute filter");
	if (is_regex(in, token) && token->end < in->len && in->text[token->end] == '(')
		return noderange_fail(in, token->end, err,
			"Invalid syntax: unexpected '(' in a regular expression");
	if (is_regex(in, token)) {
		filter.value = xstrdup(text + 1);
		filter.is_regex = true;
	} else {
		rc = read_filter(&filter, eval->source, text, err);
	}
	return rc == 0 ? filter_select(eval, &filter, text, within, ret, err) : rc;
}
