#include "config.h"
#include "cli/nodes/target.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "base/textfile.h"
#include "cli/nodes/typed.h"
#include "noderange/noderange.h"
#include "wire/frame.h"

/* What fits into a request beside its other members. */
#define TARGET_MAX ((size_t)FRAME_REQUEST_MAX - 4096)

static int read_input(FILE *in, struct buf *text, struct err *err)
{
	int rc = textfile_read_stream(in, TEXTFILE_ALL, "standard input", text, err);

	if (rc != -EMSGSIZE)
		return rc;
	return err_set(err, -E2BIG,
		"standard input: too large for one request (at most %zu bytes): use ranges such as "
		"n[1-20000], or run the command several times",
		TARGET_MAX);
}

/* Appends a line to the noderange, in parentheses if it has operators that would affect the other lines. */
static int target_add_line(struct buf *to, const char *line, size_t len)
{
	bool more = to->len > 0 && to->data[to->len - 1] != ',';
	bool operators = memchr(line, '@', len) || memmem(line, len, ",-", 2);

	if (buf_add(to, ",", more) < 0 || buf_add(to, "(", operators) < 0 ||
		buf_add(to, line, len) < 0 || buf_add(to, ")", operators) < 0)
		return -E2BIG;
	return 0;
}

static int join_lines(const struct buf *text, const char *name, char **ret, struct err *err)
{
	CLEANUP(buf_done) struct buf joined = BUF_INIT(TARGET_MAX);
	const char *at = text->data, *end = at + text->len;
	int rc = 0;

	while (rc == 0 && at < end) {
		const char *next = memchr(at, '\n', (size_t)(end - at));
		size_t len = (size_t)((next ? next : end) - at);

		for (; len && strchr(" \t", at[len - 1]); len--)
			;
		for (; len && strchr(" \t", *at); at++, len--)
			;
		if (len)
			rc = target_add_line(&joined, at, len);
		at = next ? next + 1 : end;
	}
	if (rc < 0)
		return err_set(err, rc,
			"%s: too large for one request (at most %zu bytes): use ranges such as "
			"n[1-20000], or run the command several times",
			name, TARGET_MAX);
	if (joined.len == 0)
		return err_set(err, -EINVAL, "%s: empty input, expected a noderange", name);
	*ret = buf_take(&joined);
	return 0;
}

static int read_target(struct call *call, const char *word, char **ret, struct err *err)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(TARGET_MAX);
	const char *name = *word == '@' ? word + 1 : "standard input";
	int rc = *word == '@' ? textfile_read(name, &text, err) : read_input(call->in, &text, err);

	return rc == 0 ? join_lines(&text, name, ret, err) : rc;
}

int target_read(struct call *call, struct err *err)
{
	const char *program = call->verb->program ? call->verb->name : "collective";
	const char *word = call->args[0];
	struct stat unused;
	int rc;

	if (text_eq(word, "-") || (word[0] == '@' && word[1])) {
		rc = read_target(call, word, &call->target, err);
		if (rc == 0)
			call->args[0] = call->target;
		return rc;
	}
	if (lstat(word, &unused) < 0)
		return 0;
	return typed_check(getenv(TYPED_LINE), getenv(TYPED_COMMAND), program, word, err);
}

/* ---- groups ---- */

/* Each group takes a request of its own, so these take minutes. */
#define GROUPS_MAX 65536

static void target_add_group(struct group_names *names, const char *name, size_t len)
{
	names->at = xgrow(names->at, names->n, sizeof(*names->at));
	names->at[names->n++] = xstrndup(name, len);
}

static int target_add_groups(struct group_names *ret, const char *text, size_t len, struct err *err)
{
	CLEANUP(freep) char *piece = xstrndup(text, len);
	struct noderange_names names = {NULL};
	bool expands = strchr(piece, '[') != NULL;
	int rc = expands ? noderange_expand(piece, &names, err) : 0;

	if (rc == 0 && ret->n + (expands ? names.n : 1) > GROUPS_MAX)
		rc = err_set(err, -E2BIG,
			"more than %d groups in one command: name the rest in another command",
			GROUPS_MAX);
	if (rc == 0 && !expands)
		target_add_group(ret, text, len);
	for (size_t i = 0; rc == 0 && i < names.n; i++)
		target_add_group(ret, names.at[i], strlen(names.at[i]));
	noderange_names_done(&names);
	return rc;
}

int target_groups(const char *text, struct group_names *ret, struct err *err)
{
	const char *from = text;
	bool within = false;
	int rc = 0;

	*ret = (struct group_names){NULL, 0};
	for (const char *at = text; rc == 0; at++) {
		within = *at == '[' || (within && *at != ']');
		if (*at && (*at != ',' || within))
			continue;
		rc = target_add_groups(ret, from, (size_t)(at - from), err);
		if (!*at)
			break;
		from = at + 1;
	}
	if (rc < 0)
		group_names_done(ret);
	return rc;
}

int group_names_check(const struct group_names *names, struct err *err)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < names->n; i++)
		rc = name_object_check(names->at[i], "group", err);
	return rc;
}

void group_names_done(struct group_names *names)
{
	for (size_t i = 0; i < names->n; i++)
		free(names->at[i]);
	free(names->at);
	*names = (struct group_names){NULL, 0};
}
