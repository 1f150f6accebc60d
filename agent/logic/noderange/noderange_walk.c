#include "config.h"
#include "noderange/noderange_walk.h"

#include <stdckdint.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"

/* Differences are exact below this. Larger ones are more names than any limit allows. */
#define COUNT_MAX ((int64_t)1 << 50)

void noderange_walk_done(struct noderange_walk *walk)
{
	for (size_t i = 0; i < walk->n; i++) {
		free(walk->parts[i].runs);
		noderange_list_done(&walk->parts[i].list);
	}
	free(walk->parts);
	free(walk->name);
	*walk = (struct noderange_walk){NULL};
}

/* ---- decimal numbers of any length ---- */

/* b - a, limited to ±COUNT_MAX. Digits are read from the left, so a difference that is large stays large. */
static int64_t decimal_difference(struct noderange_slice a, struct noderange_slice b)
{
	int64_t diff = 0;

	for (size_t i = MAX(a.len, b.len); i-- > 0;) {
		int of_a = i < a.len ? a.at[a.len - 1 - i] - '0' : 0;
		int of_b = i < b.len ? b.at[b.len - 1 - i] - '0' : 0;

		diff = diff * 10 + of_b - of_a;
		diff = MIN(MAX(diff, -COUNT_MAX), COUNT_MAX);
	}
	return diff;
}

size_t noderange_separator(const char *p)
{
	if (*p == '-' || *p == ':')
		return 1;
	return p[0] == '.' && p[1] == '.' ? 2 : 0;
}

uint64_t noderange_raise(char *p, size_t len, uint64_t by)
{
	while (len > 0 && by > 0) {
		uint64_t digit = (uint64_t)(p[--len] - '0') + by % 10;

		by = by / 10 + digit / 10;
		p[len] = (char)('0' + digit % 10);
	}
	return by;
}

/* ---- building ---- */

static struct noderange_part *walk_add(struct noderange_walk *walk)
{
	walk->parts = xgrow(walk->parts, walk->n, sizeof(*walk->parts));
	walk->parts[walk->n] = (struct noderange_part){.count = 1};
	return &walk->parts[walk->n++];
}

void noderange_walk_text(struct noderange_walk *walk, const char *text, size_t len)
{
	struct noderange_part *part;

	if (!len)
		return;
	part = walk_add(walk);
	part->kind = PART_TEXT;
	part->text = text;
	part->len = part->longest = len;
}

/* The numbers a, a + step, and so on up to b. */
static bool run_init(struct noderange_run *run, struct noderange_slice a, struct noderange_slice b,
	uint64_t step)
{
	int64_t diff = decimal_difference(a, b);
	bool same = a.len == b.len && memcmp(a.at, b.at, a.len) == 0;

	*run = (struct noderange_run){a, (size_t)((uint64_t)diff / step) + 1, step};
	return same || diff > 0;
}

static void walk_add_runs(
	struct noderange_walk *walk, struct noderange_run *runs, size_t n, size_t longest)
{
	struct noderange_part *part = walk_add(walk);

	part->kind = PART_RUNS;
	part->runs = runs;
	part->n_runs = n;
	part->count = 0;
	for (size_t i = 0; i < n; i++)
		part->count = MIN(part->count + runs[i].count, (size_t)COUNT_MAX);
	part->longest = longest;
}

bool noderange_walk_count(
	struct noderange_walk *walk, struct noderange_slice a, struct noderange_slice b)
{
	struct noderange_run run;

	if (!run_init(&run, a, b, 1))
		return false;
	walk_add_runs(walk, xmemdup(&run, sizeof(run)), 1, MAX(a.len, b.len));
	return true;
}

/* The number at *at, and moves behind it. False: there is none. */
static bool walk_take_number(const char **at, const char *end, struct noderange_slice *ret)
{
	*ret = (struct noderange_slice){*at, 0};
	while (*at < end && text_is_digit(**at))
		(*at)++;
	ret->len = (size_t)(*at - ret->at);
	return ret->len > 0;
}

static bool take_separator(const char **at, const char *end)
{
	size_t len = *at < end ? noderange_separator(*at) : 0;

	*at += len;
	return len > 0;
}

static bool take_step(const char **at, const char *end, uint64_t *ret)
{
	struct noderange_slice number;

	*ret = 1;
	if (!take_separator(at, end))
		return true;
	if (!walk_take_number(at, end, &number))
		return false;
	*ret = 0;
	for (size_t i = 0; i < number.len; i++)
		*ret = MIN(*ret * 10 + (uint64_t)(number.at[i] - '0'), (uint64_t)COUNT_MAX);
	return *ret > 0;
}

static bool take_run(
	const char **at, const char *end, struct noderange_run *ret, struct noderange_slice *last)
{
	struct noderange_slice a;
	uint64_t step = 1;

	if (!walk_take_number(at, end, &a))
		return false;
	*last = a;
	if (take_separator(at, end) &&
		(!walk_take_number(at, end, last) || !take_step(at, end, &step)))
		return false;
	return run_init(ret, a, *last, step);
}

bool noderange_walk_numbers(struct noderange_walk *walk, const char *text, size_t len)
{
	const char *at = text, *end = text + len;
	struct noderange_run *runs = NULL;
	struct noderange_slice last = {NULL, 0};
	size_t n = 0, longest = 0;

	for (;;) {
		struct noderange_slice upto;

		runs = xgrow(runs, n, sizeof(*runs));
		if (!take_run(&at, end, &runs[n], &upto) ||
			(n && decimal_difference(last, runs[n].first) <= 0) ||
			(at < end && *at != ',')) {
			free(runs);
			return false;
		}
		last = upto;
		longest = MAX(longest, MAX(runs[n].first.len, upto.len));
		n++;
		if (at++ == end)
			break;
	}
	walk_add_runs(walk, runs, n, longest);
	return true;
}

void noderange_walk_list(struct noderange_walk *walk, struct noderange_list *list)
{
	struct noderange_part *part = walk_add(walk);

	part->kind = PART_LIST;
	part->list = *list;
	*list = (struct noderange_list){NULL};
	part->count = part->list.n;
	for (size_t i = 0; i < part->list.n; i++)
		part->longest = MAX(part->longest, strlen(noderange_list_name(&part->list, i)));
}

/* ---- walking ---- */

size_t noderange_walk_total(const struct noderange_walk *walk)
{
	size_t total = 1;

	for (size_t i = 0; i < walk->n; i++) {
		if (!walk->parts[i].count)
			return 0;
		if (ckd_mul(&total, total, walk->parts[i].count))
			total = NODERANGE_MANY;
	}
	return total;
}

size_t noderange_walk_longest(const struct noderange_walk *walk)
{
	size_t longest = 0;

	for (size_t i = 0; i < walk->n; i++)
		longest += walk->parts[i].longest;
	return longest;
}

/* With one varying part, each of its values gives another name. With several, names differ if a text that does not begin
 * with a digit follows each number, because then it is clear where the number ends. */
bool noderange_walk_distinct(const struct noderange_walk *walk)
{
	size_t varying = 0;
	bool apart = true;

	for (size_t i = 0; i < walk->n; i++) {
		const struct noderange_part *part = &walk->parts[i];

		if (part->kind == PART_TEXT)
			continue;
		varying += part->count > 1;
		if (part->kind == PART_LIST)
			apart = false;
		else if (i + 1 < walk->n)
			apart &= part[1].kind == PART_TEXT && !text_is_digit(*part[1].text);
	}
	return varying <= 1 || apart;
}

bool noderange_walk_prefix(const struct noderange_walk *walk, const char **ret, size_t *ret_len)
{
	const struct noderange_part *first = walk->parts, *next = first + 1;

	*ret = "";
	*ret_len = 0;
	if (!walk->n || first->kind != PART_TEXT)
		return walk->n && first->kind == PART_RUNS;
	*ret = first->text;
	while (*ret_len < first->len && !text_is_digit(first->text[*ret_len]))
		++*ret_len;
	if (*ret_len < first->len || walk->n == 1)
		return true;
	return next->kind == PART_RUNS || (next->kind == PART_TEXT && text_is_digit(*next->text));
}

/* Appends the current value of the part to the name. */
static void write_part(struct noderange_walk *walk, struct noderange_part *part)
{
	const char *text = part->text;
	size_t len = part->len;

	if (part->kind == PART_RUNS) {
		text = part->runs[part->run].first.at;
		len = part->runs[part->run].first.len;
	} else if (part->kind == PART_LIST) {
		text = noderange_list_name(&part->list, part->nth);
		len = strlen(text);
	}
	part->start = walk->len;
	memcpy(walk->name + walk->len, text, len);
	walk->len += len;
}

/* Appends the parts from i on, each with its first value. */
static void walk_restart(struct noderange_walk *walk, size_t i)
{
	for (; i < walk->n; i++) {
		walk->parts[i].run = walk->parts[i].nth = 0;
		write_part(walk, &walk->parts[i]);
	}
	walk->name[walk->len] = '\0';
}

void noderange_walk_start(struct noderange_walk *walk)
{
	free(walk->name);
	walk->name = xmalloc(noderange_walk_longest(walk) + 1);
	walk->len = 0;
	walk->done = noderange_walk_total(walk) == 0;
	if (!walk->done)
		walk_restart(walk, 0);
}

/* Raises the current number of the part, which is at the end of the name, by its step. */
static void raise_run(struct noderange_walk *walk, struct noderange_part *part)
{
	char *p = walk->name + part->start;
	uint64_t carry = noderange_raise(p, walk->len - part->start, part->runs[part->run].step);

	for (; carry > 0; carry /= 10) {
		memmove(p + 1, p, walk->len - part->start);
		*p = (char)('0' + carry % 10);
		walk->len++;
	}
}

/* Replaces the current value of the part, which is at the end of the name, by the next. False: there is none. */
static bool walk_advance(struct noderange_walk *walk, struct noderange_part *part)
{
	if (part->kind == PART_TEXT)
		return false;
	if (part->kind == PART_LIST) {
		if (++part->nth == part->count)
			return false;
	} else if (++part->nth < part->runs[part->run].count) {
		raise_run(walk, part);
		return true;
	} else {
		if (++part->run == part->n_runs)
			return false;
		part->nth = 0;
	}
	walk->len = part->start;
	write_part(walk, part);
	return true;
}

void noderange_walk_next(struct noderange_walk *walk)
{
	for (size_t i = walk->n; i-- > 0;) {
		struct noderange_part *part = &walk->parts[i];

		if (walk_advance(walk, part)) {
			walk_restart(walk, i + 1);
			return;
		}
		walk->len = part->start;
	}
	walk->done = true;
}
