/*
 * pcre2_dfa_match() reads the text once for each place where a match can begin. That is fast for names,
 * but a text of n bytes may cost n * n steps. Longer texts are therefore searched with a second form of
 * the expression, which begins with ".*" and needs one pass. So are all texts if the expression repeats a
 * class such as [\w]: with Unicode's properties PCRE2 needs ten times as long for each step.
 *
 * PCRE2's JIT compiler is not used: the agent may not have memory that is writable and executable.
 */
#include "config.h"
#include "noderange/regex.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <errno.h>
#include <pcre2.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"

#define SHORT_MAX 16 /* bytes of a text that is searched from each place */

/* How many ways to match are followed at a time. Few are enough for what people write, and keep the
 * longest text cheap; where they are not enough, many are tried on a text that is not too long. */
#define WAYS_FEW      16
#define WAYS_MANY     64
#define MANY_TEXT_MAX 1024 /* bytes */

/* The workspace of pcre2_dfa_match() has two numbers, and two blocks of three for each way. */
#define WORKSPACE(ways) (2 + 6 * (ways))

/* What is charged; measured, in units of one or two nanoseconds. */
#define WORK_OF_COMPILING 500
#define WORK_OF_A_CHAR	  50 /* of the expression, while it is compiled */
#define WORK_OF_A_SEARCH  24
#define WORK_OF_A_BYTE	  4 /* of the text, for each repeated item of the expression and one more */
#define WORK_OF_MANY	  512 /* for each byte of the text */
/* The least for each byte of a text longer than MANY_TEXT_MAX: a few such texts in one piece of work would
 * hold up the event loop where an expression has many ways to match. */
#define WORK_OF_A_LONG_BYTE 32

#define ANYWHERE "(?s).*(?-s)"

struct regex {
	pcre2_code *from_each; /* finds a match that begins where the search does */
	pcre2_code *one_pass;  /* the same behind ANYWHERE */
	pcre2_match_data *match;
	unsigned repeated;
	bool slow; /* a class with Unicode's properties is repeated */
};

/* Bytes of the item that begins at p: a character, or a class with its brackets. */
static size_t regex_item(const char *p, const char *end)
{
	const char *at = p + 1;

	if (*p != '[') {
		while (at < end && (*at & 0xc0) == 0x80)
			at++;
		return (size_t)(at - p);
	}
	at += at < end && *at == '^';
	/* a ']' that comes first is a member */
	for (const char *first = at; at < end && (*at != ']' || at == first); at++)
		at += *at == '\\' && at + 1 < end;
	return (size_t)(MIN(at + 1, end) - p);
}

/* Python has no classes within a class: there a '[' stands for itself. */
static int regex_copy_item(const char *item, size_t len, struct buf *out)
{
	int rc = buf_add(out, item, 1);
	bool escaped = false;

	for (size_t i = 1; i < len && rc == 0; i++) {
		if (item[i] == '[' && !escaped)
			rc = buf_str(out, "\\");
		if (rc == 0)
			rc = buf_add(out, item + i, 1);
		escaped = item[i] == '\\' && !escaped;
	}
	return rc;
}

/* PCRE2 counts how often an item with '+' has matched, and takes each number for another way. It does not
 * count with '*', so "x+" becomes "xx*". */
static int regex_translate(
	struct regex *regex, const char *expression, size_t len, struct buf *out, struct err *err)
{
	const char *end = expression + len;
	int rc = buf_str(out, ANYWHERE);

	for (const char *p = expression; p < end && rc == 0;) {
		size_t item = regex_item(p, end);

		if (strchr("?|(){}\\", *p))
			return err_set(err, -EINVAL,
				"not supported in a regular expression here: ?|(){}\\");
		regex->repeated += *p == '*';
		rc = regex_copy_item(p, item, out);
		if (rc == 0 && p + item < end && p[item] == '+' && *p != '*') {
			regex->repeated++;
			rc = regex_copy_item(p, item++, out);
			if (rc == 0)
				rc = buf_str(out, "*");
		}
		p += item;
	}
	return rc;
}

static int regex_compile(pcre2_code **ret, const char *expression, struct err *err)
{
	PCRE2_SIZE at = 0;
	int code = 0;
	char why[128] = "";

	*ret = pcre2_compile((PCRE2_SPTR)expression, PCRE2_ZERO_TERMINATED, PCRE2_UTF | PCRE2_UCP,
		&code, &at, NULL);
	if (*ret)
		return 0;
	(void)pcre2_get_error_message(code, (PCRE2_UCHAR *)why, sizeof(why));
	return err_set(err, -EINVAL, "%s", why);
}

int regex_new(
	struct regex **ret, const char *expression, size_t len, uint64_t *spent, struct err *err)
{
	CLEANUP(regex_freep) struct regex *regex = xcalloc(1, sizeof(*regex));
	/* each byte at most twice, escaped */
	CLEANUP(buf_done) struct buf translated = BUF_INIT(sizeof(ANYWHERE) + 4 * REGEX_MAX);

	if (len > REGEX_MAX)
		return err_set(err, -EINVAL,
			"a regular expression of %zu bytes is too long (at most %d)", len,
			REGEX_MAX);
	*spent += WORK_OF_COMPILING + len * WORK_OF_A_CHAR;
	if (regex_translate(regex, expression, len, &translated, err) < 0 ||
		regex_compile(&regex->from_each, translated.data + strlen(ANYWHERE), err) < 0 ||
		regex_compile(&regex->one_pass, translated.data, err) < 0)
		return -EINVAL;
	regex->match = pcre2_match_data_create(1, NULL);
	if (!regex->match)
		abort(); /* no memory, as in base/mem.h */
	regex->slow = regex->repeated && memchr(expression, '\\', len);
	*ret = TAKE(regex);
	return 0;
}

void regex_free(struct regex *regex)
{
	if (!regex)
		return;
	pcre2_code_free(regex->from_each);
	pcre2_code_free(regex->one_pass);
	pcre2_match_data_free(regex->match);
	free(regex);
}

static int regex_run(const struct regex *regex, const char *text, size_t len, size_t ways)
{
	int workspace[WORKSPACE(WAYS_MANY)];
	bool is_short = len <= SHORT_MAX && !regex->slow;

	return pcre2_dfa_match(is_short ? regex->from_each : regex->one_pass, (PCRE2_SPTR)text, len,
		0, PCRE2_DFA_SHORTEST | (is_short ? 0 : PCRE2_ANCHORED), regex->match, NULL,
		workspace, WORKSPACE(ways));
}

int regex_search(const struct regex *regex, const char *text, size_t len, uint64_t *spent)
{
	int rc = regex_run(regex, text, len, WAYS_FEW);

	*spent += WORK_OF_A_SEARCH + len * MAX(WORK_OF_A_BYTE * (1 + regex->repeated),
						   len > MANY_TEXT_MAX ? WORK_OF_A_LONG_BYTE : 0u);
	if (rc == PCRE2_ERROR_DFA_WSSIZE && len <= MANY_TEXT_MAX) {
		*spent += len * WORK_OF_MANY;
		rc = regex_run(regex, text, len, WAYS_MANY);
	}
	if (rc >= 0)
		return 1;
	return rc == PCRE2_ERROR_DFA_WSSIZE ? -E2BIG : 0;
}
