/*
 * Evaluation of an atom (noderange_lex.h). Brackets are expanded first. Each resulting name is a node, a group, or a
 * range (a-b, a:b, a..b, a+N); within brackets it is a number, a range of numbers, or a text. The first name that is none
 * of these ends the evaluation with an error that quotes it.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "noderange/noderange.h"
#include "noderange/noderange_eval.h"
#include "noderange/noderange_progress.h"
#include "noderange/noderange_walk.h"

/* What all steps of the evaluation of one atom need. */
struct atom {
	struct noderange_eval *eval;
	const struct noderange_text *in;
	size_t at;   /* for errors */
	bool blanks; /* blanks were dropped from the text, so it is no name */
	struct bitset *ret;
	struct err *err;
};

/* ---- ranges of names ---- */

/*
 * Ranges of names: a-b, a:b, a..b and a+N.
 *
 * Both ends are split into numbers and the texts between them. The texts must be equal, and may have letters, '-', '_'
 * and '.'. Each number counts from the one at the left end up to that at the right end.
 */

enum noderange_range_kind {
	NODERANGE_IS_RANGE,
	NODERANGE_IS_NAME,     /* an ordinary name with a separator in it */
	NODERANGE_IS_UNUSABLE, /* a range that counts down, or has too many ends or names */
	NODERANGE_IS_BROKEN,   /* an end or its number is missing */
};

/* The characters besides digits that an end of a range may have. */
static bool range_is_letter(char c)
{
	return text_is_letter(c) || (c && strchr("-_.", c));
}

/* The digits at the beginning of s, or the text up to the first digit. */
static struct noderange_slice first_run(struct noderange_slice s)
{
	struct noderange_slice run = {s.at, 0};

	while (run.len < s.len && text_is_digit(s.at[run.len]) == text_is_digit(*s.at))
		run.len++;
	return run;
}

static void range_drop(struct noderange_slice *s, size_t n)
{
	s->at += n;
	s->len -= n;
}

static bool range_end_valid(struct noderange_slice s)
{
	for (size_t i = 0; i < s.len; i++) {
		if (!text_is_digit(s.at[i]) && !range_is_letter(s.at[i]))
			return false;
	}
	return true;
}

/* Adds the names from a to b to the walk. Returns false if a and b are not the ends of a range. */
static bool range_make_walk(
	struct noderange_walk *walk, struct noderange_slice a, struct noderange_slice b)
{
	if (!range_end_valid(a) || !range_end_valid(b))
		return false;
	while (a.len && b.len) {
		struct noderange_slice of_a = first_run(a), of_b = first_run(b);

		if (of_a.len == of_b.len && memcmp(of_a.at, of_b.at, of_a.len) == 0)
			noderange_walk_text(walk, of_a.at, of_a.len);
		else if (!text_is_digit(*of_a.at) || !text_is_digit(*of_b.at) ||
			 !noderange_walk_count(walk, of_a, of_b))
			return false;
		range_drop(&a, of_a.len);
		range_drop(&b, of_b.len);
	}
	return !a.len && !b.len;
}

/* Do a and b have a number, and differ only in numbers? Then they were meant as a range. */
static bool same_letters(struct noderange_slice a, struct noderange_slice b)
{
	bool numbers = false;

	while (a.len && b.len) {
		struct noderange_slice of_a = first_run(a), of_b = first_run(b);
		bool digits = text_is_digit(*of_a.at);

		if (digits != text_is_digit(*of_b.at) ||
			(!digits && (of_a.len != of_b.len || memcmp(of_a.at, of_b.at, of_a.len))))
			return false;
		numbers |= digits;
		range_drop(&a, of_a.len);
		range_drop(&b, of_b.len);
	}
	return numbers && !a.len && !b.len;
}

static struct noderange_slice piece_at(const char **at, const char *separator)
{
	const char *end = strstr(*at, separator);
	struct noderange_slice piece = {*at, end ? (size_t)(end - *at) : strlen(*at)};

	*at = end ? end + strlen(separator) : NULL;
	return piece;
}

static size_t count_pieces(const char *name, const char *separator, bool *same)
{
	const char *at = name;
	struct noderange_slice first = piece_at(&at, separator);
	size_t n = 1;

	*same = true;
	while (at) {
		*same &= same_letters(first, piece_at(&at, separator));
		n++;
	}
	return n;
}

static bool begins_well(struct noderange_slice end)
{
	return end.len && (text_is_digit(*end.at) || (range_is_letter(*end.at) && *end.at != '.'));
}

/* For a name that has the separator in it. Adds the range to the walk, which keeps pointers into the name. */
static enum noderange_range_kind noderange_range(
	const char *name, const char *separator, struct noderange_walk *walk)
{
	const char *at = name;
	struct noderange_slice a, b;
	bool same;
	size_t n = count_pieces(name, separator, &same);

	if (n % 2 || (n > 2 && *separator != '-'))
		return same ? NODERANGE_IS_UNUSABLE : NODERANGE_IS_NAME;
	a = piece_at(&at, separator);
	for (size_t i = 1; i < n / 2; i++) {
		b = piece_at(&at, separator);
		a.len = (size_t)(b.at + b.len - a.at);
	}
	b = (struct noderange_slice){at, strlen(at)};
	if (!begins_well(a) || !begins_well(b))
		return NODERANGE_IS_BROKEN;
	if (range_make_walk(walk, a, b))
		return NODERANGE_IS_RANGE;
	return same_letters(a, b) ? NODERANGE_IS_UNUSABLE : NODERANGE_IS_NAME;
}

/* The last number of the name; of the part before the first dot if the name does not end in a digit. */
static struct noderange_slice last_number(struct noderange_slice name)
{
	const char *dot = memchr(name.at, '.', name.len);
	size_t end = name.len;
	struct noderange_slice number;

	if (end && !text_is_digit(name.at[end - 1]) && dot)
		end = (size_t)(dot - name.at);
	number = (struct noderange_slice){name.at + end, 0};
	while (number.at > name.at && text_is_digit(number.at[-1])) {
		number.at--;
		number.len++;
	}
	return number;
}

/* For a name that has a '+' in it. The caller frees *upto, which may be NULL, after the walk. */
static enum noderange_range_kind noderange_range_plus(
	const char *name, struct noderange_walk *walk, char **upto)
{
	const char *plus = strchr(name, '+');
	struct noderange_slice from = {name, (size_t)(plus - name)};
	struct noderange_slice number = last_number(from);
	const char *behind = number.at + number.len, *more = plus + 1;
	size_t wide = number.len + 8; /* NODERANGE_NAMES_MAX has seven digits */
	uint64_t count = 0;

	if (!number.len || !*more || !range_end_valid(from))
		return NODERANGE_IS_BROKEN;
	for (; *more; more++) {
		if (!text_is_digit(*more))
			return NODERANGE_IS_BROKEN;
		count = MIN(count * 10 + (uint64_t)(*more - '0'), NODERANGE_NAMES_MAX + 1);
	}
	if (count > NODERANGE_NAMES_MAX)
		return NODERANGE_IS_UNUSABLE;
	*upto = xmalloc(wide);
	memset(*upto, '0', wide - number.len);
	memcpy(*upto + wide - number.len, number.at, number.len);
	(void)noderange_raise(*upto, wide, count);
	noderange_walk_text(walk, name, (size_t)(number.at - name));
	if (!count)
		noderange_walk_text(walk, number.at, number.len);
	else
		(void)noderange_walk_count(walk, number, (struct noderange_slice){*upto, wide});
	noderange_walk_text(walk, behind, (size_t)(plus - behind));
	return NODERANGE_IS_RANGE;
}

/* ---- atoms ---- */

static bool all_digits(struct noderange_slice s)
{
	for (size_t i = 0; i < s.len; i++) {
		if (!text_is_digit(s.at[i]))
			return false;
	}
	return s.len > 0;
}

static int atom_not_valid(const struct atom *atom, const char *name, const char *why)
{
	char shown[TEXT_PRINTABLE_MAX];

	return noderange_fail(atom->in, atom->at, atom->err, "%s not valid%s%s",
		text_printable(name, strlen(name), shown), *why ? ": " : "", why);
}

/* Records the text before the first digit of names. Returns whether no earlier name had it. */
static bool atom_new_prefix(struct noderange_eval *eval, const char *prefix, size_t len)
{
	size_t n = eval->prefixes.n;
	uint32_t number;

	if (noderange_list_add(&eval->prefixes, prefix, len, &number) < 0)
		eval->other_prefixes = true;
	return !eval->other_prefixes && eval->prefixes.n > n;
}

/* Without a source: adds the name as it is. */
static int atom_take_name(const struct atom *atom, const char *name, size_t len)
{
	struct noderange_eval *eval = atom->eval;
	uint32_t number;

	if (len > NODERANGE_NAME_MAX)
		return atom_not_valid(atom, name, "a name has at most 255 characters");
	if (!eval->numeric && strpbrk(name, "[]\"'"))
		return atom_not_valid(atom, name, "brackets and quotes can't be part of a name");
	if (!*eval->names || noderange_list_add(eval->list, name, len, &number) < 0)
		return noderange_too_many(atom->eval, atom->in, atom->at, atom->err);
	--*eval->names;
	(void)atom_new_prefix(eval, name, strcspn(name, "0123456789"));
	bitset_add(atom->ret, number);
	return 0;
}

/* With a source: adds the node or group of that name. Returns 1, or 0 if there is none. */
static int atom_take_known(const struct atom *atom, const char *name)
{
	const struct noderange_source *source = atom->eval->source;
	uint32_t node;

	/* A name whose evaluation is being resumed was no node when it began. */
	if (!noderange_frame_next(atom->eval->progress) && source->node(source->arg, name, &node)) {
		bitset_add(atom->ret, node);
		return 1;
	}
	return noderange_eval_group(atom->eval, atom->in, atom->at, name, atom->ret, atom->err);
}

/* With a source: may this name, which is neither node nor group, be ignored? */
static bool atom_may_ignore(const struct atom *atom, const char *name)
{
	const struct noderange_source *source = atom->eval->source;

	return source->missing && source->missing(source->arg, name);
}

/* ---- several names ---- */

typedef int name_fn(const struct atom *atom, const char *name, size_t len);

struct walk_frame {
	struct noderange_walk walk;
	char *text;   /* the walk points into it; NULL: into the noderange */
	size_t split; /* the position up to which an atom with brackets has been added to the walk */
};

static void walk_frame_done(void *arg)
{
	struct walk_frame *f = arg;

	noderange_walk_done(&f->walk);
	free(f->text);
}

static bool atom_resume(const struct atom *atom, struct walk_frame *f)
{
	return noderange_frame_resume(atom->eval->progress, f, sizeof(*f), walk_frame_done);
}

static int atom_leave(const struct atom *atom, struct walk_frame *f, int rc)
{
	return noderange_frame_leave(atom->eval->progress, rc, f, sizeof(*f), walk_frame_done);
}

/* Calls fn with each name, from where an earlier piece has stopped. charge: fn does not count the names itself. */
static int atom_each_name(
	const struct atom *atom, struct noderange_walk *walk, name_fn *fn, bool charge)
{
	if (!walk->name) {
		size_t total = noderange_walk_total(walk);

		if (total > *atom->eval->names || noderange_walk_longest(walk) > NODERANGE_NAME_MAX)
			return noderange_too_many(atom->eval, atom->in, atom->at, atom->err);
		if (charge)
			*atom->eval->names -= total;
		noderange_walk_start(walk);
	}
	for (; !walk->done; noderange_walk_next(walk)) {
		int r;

		if (noderange_piece_is_over(atom->eval))
			return -EAGAIN;
		r = fn(atom, walk->name, walk->len);
		if (r < 0)
			return r;
		noderange_charge(atom->eval, NODERANGE_WORK_OF_A_NAME + 16 * walk->len);
	}
	return 0;
}

/* Are all names of the walk known to differ from each other and from those in the list? */
static bool atom_all_new(struct noderange_eval *eval, const struct noderange_walk *walk)
{
	bool first = eval->list->n == 0, other = false;
	const char *prefix;
	size_t len;

	if (noderange_walk_prefix(walk, &prefix, &len))
		other = atom_new_prefix(eval, prefix, len);
	else
		eval->other_prefixes = true;
	return (first || other) && noderange_walk_distinct(walk);
}

static int atom_list_new(const struct atom *atom, const char *name, size_t len)
{
	if (noderange_list_append(atom->eval->list, name, len) < 0)
		return noderange_too_many(atom->eval, atom->in, atom->at, atom->err);
	bitset_add(atom->ret, (uint32_t)atom->eval->list->n - 1);
	return 0;
}

static int atom_list_any(const struct atom *atom, const char *name, size_t len)
{
	uint32_t number;

	if (noderange_list_add(atom->eval->list, name, len, &number) < 0)
		return noderange_too_many(atom->eval, atom->in, atom->at, atom->err);
	bitset_add(atom->ret, number);
	return 0;
}

/* Without a source: adds all names of the walk. */
static int atom_list_names(const struct atom *atom, struct noderange_walk *walk)
{
	/* Appended names are indexed all at once by the next search, which would be too much for one piece. */
	if (!atom->eval->progress && atom_all_new(atom->eval, walk))
		return atom_each_name(atom, walk, atom_list_new, true);
	return atom_each_name(atom, walk, atom_list_any, true);
}

static int known_in_range(const struct atom *atom, const char *name, size_t len)
{
	char shown[TEXT_PRINTABLE_MAX];
	int r = atom_take_known(atom, name);

	if (r == 0 && !atom_may_ignore(atom, name))
		return noderange_fail(atom->in, atom->at, atom->err, "Unknown node %s",
			text_printable(name, len, shown));
	return r < 0 ? r : 0;
}

static int atom_take_walk(const struct atom *atom, struct noderange_walk *walk)
{
	return atom->eval->source ? atom_each_name(atom, walk, known_in_range, true)
				  : atom_list_names(atom, walk);
}

/* ---- ranges of names ---- */

/* Takes a name that has a separator but is not a range. meant: it looks as if a range was meant. */
static int atom_take_non_range(const struct atom *atom, const char *name, bool meant)
{
	if (atom->eval->source)
		return !meant && atom_may_ignore(atom, name) ? 0 : atom_not_valid(atom, name, "");
	if (meant || atom->blanks || strchr(name, '+'))
		return atom_not_valid(atom, name, "a range must ascend from one name to another");
	return atom_take_name(atom, name, strlen(name));
}

static int atom_take_range(const struct atom *atom, const char *name, const char *separator)
{
	struct walk_frame f = {.text = xstrdup(name)};
	enum noderange_range_kind kind = noderange_range(f.text, separator, &f.walk);

	if (kind == NODERANGE_IS_RANGE)
		return atom_leave(atom, &f, atom_take_walk(atom, &f.walk));
	walk_frame_done(&f);
	if (kind == NODERANGE_IS_BROKEN)
		return atom_not_valid(atom, name, "one end of the range is missing");
	return atom_take_non_range(atom, name, kind == NODERANGE_IS_UNUSABLE);
}

static int atom_take_plus(const struct atom *atom, const char *name)
{
	struct walk_frame f = {.text = xstrdup(name)};
	CLEANUP(freep) char *upto = NULL;
	enum noderange_range_kind kind = noderange_range_plus(f.text, &f.walk, &upto);

	if (kind == NODERANGE_IS_RANGE)
		return atom_leave(atom, &f, atom_take_walk(atom, &f.walk));
	walk_frame_done(&f);
	if (kind == NODERANGE_IS_UNUSABLE)
		return noderange_too_many(atom->eval, atom->in, atom->at, atom->err);
	return atom_not_valid(
		atom, name, "in NAME+N, NAME must end in a number and N must be a number");
}

/* ---- between brackets ---- */

static bool has_separator(const char *name)
{
	while (*name && !noderange_separator(name))
		name++;
	return *name != '\0';
}

/* Reads a-b or a-b-step, with any separators. A range of texts, or one that counts down, is added as it is: together with
 * the text around the brackets it may be a name. */
static int atom_take_sequence(const struct atom *atom, const char *name, size_t len)
{
	struct walk_frame f = {.text = xstrdup(name)};
	struct noderange_slice pieces[3] = {{name, 0}};
	size_t n = 0;

	if (noderange_walk_numbers(&f.walk, f.text, len))
		return atom_leave(atom, &f, atom_take_walk(atom, &f.walk));
	walk_frame_done(&f);
	for (const char *p = name;; p++) {
		size_t width = noderange_separator(p);

		if (!width && *p)
			continue;
		pieces[n].len = (size_t)(p - pieces[n].at);
		if (!pieces[n++].len || (*p && n == 3))
			return noderange_fail(
				atom->in, atom->at, atom->err, "Invalid numeric sequence");
		if (!*p)
			break;
		p += width - 1;
		pieces[n].at = p + 1;
	}
	if ((n == 3 && !all_digits(pieces[2])) ||
		(all_digits(pieces[0]) && text_is_digit(*pieces[1].at) && !all_digits(pieces[1])))
		return noderange_fail(atom->in, atom->at, atom->err, "Invalid numeric sequence");
	if (n == 3 && all_digits(pieces[0]) && all_digits(pieces[1]) &&
		strspn(pieces[2].at, "0") == pieces[2].len)
		return noderange_fail(atom->in, atom->at, atom->err,
			"Invalid numeric sequence: the step cannot be 0");
	return atom_take_name(atom, name, len);
}

/* ---- one name ---- */

static int atom_take_one(const struct atom *atom, const char *name, size_t len)
{
	struct walk_frame f;
	int r;

	if (noderange_frame_next(atom->eval->progress) == walk_frame_done && atom_resume(atom, &f))
		return atom_leave(atom, &f, atom_take_walk(atom, &f.walk));
	if (atom->eval->numeric && has_separator(name))
		return atom_take_sequence(atom, name, len);
	if (atom->eval->source) {
		r = atom_take_known(atom, name);
		if (r != 0)
			return r < 0 ? r : 0;
	}
	if (strchr(name, ':'))
		return atom_take_range(atom, name, ":");
	if (strstr(name, ".."))
		return atom_take_range(atom, name, "..");
	if (strchr(name, '-'))
		return atom_take_range(atom, name, "-");
	if (strchr(name, '+'))
		return atom_take_plus(atom, name);
	if (!atom->eval->source)
		return atom_take_name(atom, name, len);
	if (atom_may_ignore(atom, name))
		return 0;
	return noderange_not_recognized(atom->in, atom->at, name, len, atom->err);
}

/* Refuses ranges of numbers that could not be expanded. Without a source they would become part of a new name. */
static int atom_check_elements(const struct atom *atom, const struct noderange_list *list)
{
	for (size_t i = 0; !atom->eval->source && i < list->n; i++) {
		const char *name = noderange_list_name(list, i);

		if (has_separator(name) && name[strspn(name, "0123456789-:.")] == '\0')
			return atom_not_valid(atom, name, "a range must be ascending");
	}
	return 0;
}

/* Adds the content of a bracket, [from, end) of the text, to the walk. */
static int atom_add_bracket(
	const struct atom *atom, size_t from, size_t end, struct noderange_walk *walk)
{
	const char *text = atom->in->text;
	CLEANUP(noderange_list_done) struct noderange_list list = {NULL};
	struct atom inner = *atom;
	int r;

	inner.at = from;
	if (noderange_walk_numbers(walk, text + from, end - from))
		return 0;
	r = noderange_eval_list(atom->eval, atom->in, from, end, &list, atom->err);
	if (r == 0)
		r = atom_check_elements(&inner, &list);
	if (r == 0)
		noderange_walk_list(walk, &list);
	return r;
}

/* Splits the atom into texts and brackets, which become the parts of the walk. Blanks between them are dropped. */
static int atom_split(
	const struct atom *atom, const struct noderange_token *token, struct walk_frame *f)
{
	struct noderange_walk *walk = &f->walk;
	const char *text = atom->in->text;

	for (size_t at = f->split; at < token->end; f->split = at) {
		size_t from = at;
		int r;

		if (text[at] == '[') {
			at = (size_t)((const char *)memchr(text + at, ']', token->end - at) - text);
			r = atom_add_bracket(atom, from + 1, at++, walk);
			if (r < 0)
				return r;
			continue;
		}
		while (at < token->end && !strchr(" \t\r\n[", text[at]))
			at++;
		noderange_walk_text(walk, text + from, at - from);
		while (at < token->end && strchr(" \t\r\n", text[at]))
			at++;
	}
	return 0;
}

/* Are all names of the walk certain to be plain names, with no range among them? */
static bool no_range_in(const struct noderange_walk *walk)
{
	for (size_t i = 0; i < walk->n; i++) {
		const struct noderange_part *part = &walk->parts[i];

		if (part->kind == PART_LIST)
			return false;
		for (size_t k = 0; part->kind == PART_TEXT && k < part->len; k++) {
			if (strchr("-:+.[]\"'", part->text[k]))
				return false;
		}
	}
	return true;
}

static int atom_take_brackets(const struct atom *atom, const struct noderange_token *token)
{
	const struct noderange_eval *eval = atom->eval;
	struct walk_frame f = {.split = token->at};
	int r;

	(void)atom_resume(atom, &f);
	r = atom_split(atom, token, &f);
	if (r == 0 && !eval->source && !eval->numeric && no_range_in(&f.walk))
		r = atom_list_names(atom, &f.walk);
	else if (r == 0)
		r = atom_each_name(atom, &f.walk, atom_take_one, eval->source != NULL);
	return atom_leave(atom, &f, r);
}

int noderange_eval_atom(struct noderange_eval *eval, const struct noderange_text *in,
	const struct noderange_token *token, const struct bitset *within, struct bitset *ret,
	struct err *err)
{
	struct atom atom = {eval, in, token->at, token->blanks, ret, err};
	const char *from = in->text + token->at;
	size_t len = token->end - token->at;
	CLEANUP(freep) char *name = NULL;

	if (token->kind == NODERANGE_ATOM && noderange_is_filter(in, token))
		return noderange_eval_filter(eval, in, token, within, ret, err);
	if (token->kind == NODERANGE_ATOM && (token->brackets || token->blanks))
		return atom_take_brackets(&atom, token);
	if (token->kind == NODERANGE_QUOTED && eval->source)
		return noderange_not_recognized(in, token->at, from, len, err);
	name = xstrndup(from, len);
	return token->kind == NODERANGE_QUOTED ? atom_take_name(&atom, name, len)
					       : atom_take_one(&atom, name, len);
}
