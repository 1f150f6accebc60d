#include "config.h"
#include "hardware/outcomes.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/text.h"
#include "model/db_table.h"
#include "plan/plan_objects.h"

struct outcome {
	struct table_link link;
	struct list order;
	usec_t request_expires, console_expires; /* 0: there is no such outcome */
	char *error;				 /* of the request; NULL: none */
	enum outcome_console console;
	usec_t console_since;
	bool down;		 /* the console was seen to be, for OUTCOMES_CONNECT */
	bool down_after_request; /* the console was seen to be, however briefly */
	struct outcome_login login;
	char node[];
};

struct outcomes {
	struct hash_key key;
	struct table table;
	struct list all; /* the last example comes first */
};

struct tally {
	size_t tried, failed;
};

static struct outcome *outcome_find(const struct outcomes *o, const char *node)
{
	struct table_link *link = table_first(&o->table, hash_bytes(&o->key, node, strlen(node)));

	while (link && !text_eq(table_entry(link, struct outcome, link)->node, node))
		link = table_next(link);
	return link ? table_entry(link, struct outcome, link) : NULL;
}

static struct outcome *outcome_get(struct outcomes *o, const char *node)
{
	struct outcome *one = outcome_find(o, node);
	const size_t len = strlen(node);

	if (one)
		return one;
	one = xcalloc(1, sizeof(*one) + len + 1);
	memcpy(one->node, node, len);
	table_add(&o->table, &one->link, hash_bytes(&o->key, node, len));
	list_add_tail(&o->all, &one->order);
	return one;
}

static void outcome_forget_request(struct outcome *one)
{
	free(TAKE(one->error));
	one->request_expires = 0;
	one->down_after_request = false;
}

void outcomes_note_request(struct outcomes *o, const char *node, const char *error, usec_t now)
{
	struct outcome *one = outcome_get(o, node);

	outcome_forget_request(one);
	one->request_expires = now + OUTCOMES_WINDOW;
	if (error) {
		one->error = xasprintf("%.*s", OUTCOMES_ERROR_MAX, error);
		text_drop_partial_char(one->error);
	}
}

/* Consoles are polled, so one that is now found connected may have logged in before the request failed. If the order is not
 * known, only the end of a long disconnection counts as a recovery. */
static bool outcome_has_recovered(const struct outcome *one, usec_t now)
{
	return one->console == OUTCOME_CONSOLE_DOWN &&
	       (one->down_after_request || now >= one->console_since + OUTCOMES_CONNECT);
}

void outcomes_note_console(
	struct outcomes *o, const char *node, enum outcome_console console, usec_t now)
{
	struct outcome *one = outcome_get(o, node);

	if (one->error && console == OUTCOME_CONSOLE_CONNECTED && outcome_has_recovered(one, now))
		outcome_forget_request(one);
	one->down_after_request = console == OUTCOME_CONSOLE_DOWN;
	if (console != one->console)
		one->console_since = now;
	one->console = console;
	one->console_expires = now + OUTCOMES_WINDOW;
	one->down = console == OUTCOME_CONSOLE_DOWN && now >= one->console_since + OUTCOMES_CONNECT;
}

bool outcomes_find(const struct outcomes *o, const char *node, enum outcome_console *ret)
{
	const struct outcome *one = outcome_find(o, node);

	if (one && ret)
		*ret = one->console;
	return one;
}

struct outcome_login *outcomes_login(struct outcomes *o, const char *node)
{
	return &outcome_get(o, node)->login;
}

void outcome_login_note(struct outcome_login *login, uint64_t clear, int64_t now)
{
	/* After the clock was set back, no new record would count. */
	if (now < login->seen_at)
		*login = (struct outcome_login){0};
	if (clear != login->clear) {
		login->changed_after = login->seen_at;
		login->changed_before = now;
	}
	login->clear = clear;
	login->seen_at = now;
}

/* ---- the verdict ---- */

static void outcomes_expire(struct outcomes *o, usec_t now)
{
	struct outcome *one, *next;

	list_foreach_safe (one, next, &o->all, order) {
		if (now >= one->request_expires)
			outcome_forget_request(one);
		if (now < one->console_expires)
			continue;
		one->console = OUTCOME_NO_CONSOLE;
		one->down = false;
		if (one->request_expires)
			continue;
		list_del(&one->order);
		table_remove(&o->table, &one->link);
		free(one);
	}
}

static void tally_add(struct tally *tally, bool failed)
{
	tally->tried++;
	if (failed)
		tally->failed++;
}

static bool tally_fails(const struct tally *tally, size_t nodes)
{
	if (tally->failed < 2 || 2 * tally->failed <= tally->tried)
		return false;
	return tally->failed >= OUTCOMES_MANY || 2 * tally->failed > nodes;
}

/* Prefers a request, because confluent does not log why a console is down. */
static void outcomes_choose_example(struct outcomes *o, struct outcome_verdict *verdict)
{
	struct outcome *one, *example = NULL;

	list_foreach (one, &o->all, order) {
		if (one->error || (one->down && !example))
			example = one;
		if (one->error)
			break;
	}
	assert(example);
	list_del(&example->order);
	list_add(&o->all, &example->order);
	snprintf(verdict->node, sizeof(verdict->node), "%s", example->node);
	snprintf(verdict->error, sizeof(verdict->error), "%s",
		example->error ? example->error : "console disconnected");
}

static void outcomes_fold(const struct outcomes *o, bool consoles, char ret[OUTCOMES_RANGE_MAX + 1])
{
	CLEANUP(freep) const char **names = xcalloc(o->table.count + 1, sizeof(*names));
	CLEANUP(freep) char *range = NULL;
	const struct outcome *one;
	size_t n = 0;

	list_foreach (one, &o->all, order) {
		if (consoles ? one->down : one->error != NULL)
			names[n++] = one->node;
	}
	range = plan_fold(names, n, OUTCOMES_RANGE_MAX);
	snprintf(ret, OUTCOMES_RANGE_MAX + 1, "%s", range);
}

void outcomes_judge(struct outcomes *o, usec_t now, struct outcome_verdict *ret)
{
	struct tally requests = {0}, consoles = {0}, either = {0}, unexplained = {0};
	const struct outcome *one;

	outcomes_expire(o, now);
	list_foreach (one, &o->all, order) {
		const bool has_console = one->down || one->console == OUTCOME_CONSOLE_CONNECTED;

		if (one->request_expires)
			tally_add(&requests, one->error);
		if (has_console)
			tally_add(&consoles, one->down);
		if (one->request_expires || has_console)
			tally_add(&either, one->error || one->down);
		if (one->request_expires && one->console != OUTCOME_CONSOLE_DOWN)
			tally_add(&unexplained, one->error);
	}
	*ret = (struct outcome_verdict){
		.requested = requests.tried,
		.failed = requests.failed,
		.consoles = consoles.tried,
		.consoles_down = consoles.failed,
		.failing = tally_fails(&either, o->table.count) ||
			   tally_fails(&unexplained, o->table.count),
	};
	if (ret->failing)
		outcomes_choose_example(o, ret);
	if (ret->failed)
		outcomes_fold(o, false, ret->failed_nodes);
	if (ret->consoles_down)
		outcomes_fold(o, true, ret->down_nodes);
}

/* ---- life ---- */

struct outcomes *outcomes_new(const struct hash_key *key)
{
	struct outcomes *o = xcalloc(1, sizeof(*o));

	o->key = *key;
	list_init(&o->all);
	return o;
}

void outcomes_free(struct outcomes *o)
{
	outcomes_expire(o, USEC_NEVER);
	table_done(&o->table);
	free(o);
}
