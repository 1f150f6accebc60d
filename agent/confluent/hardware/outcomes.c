#include "config.h"
#include "hardware/outcomes.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/num.h"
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
	bool inherited_console;	 /* no poll of this run has confirmed it */
	bool has_worked;	 /* on this member */
	uint64_t failed_login;	 /* that of the error */
	usec_t answered_at;	 /* the BMC first has, while the console is down; 0: it has not */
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
	one->failed_login = 0;
	one->request_expires = 0;
	one->down_after_request = false;
}

static void outcome_remove(struct outcomes *o, struct outcome *one)
{
	list_del(&one->order);
	table_remove(&o->table, &one->link);
	free(one->error);
	free(one);
}

static void outcome_note_answer(struct outcome *one, usec_t at)
{
	if (one->console == OUTCOME_CONSOLE_DOWN && one->console_since <= at && !one->answered_at)
		one->answered_at = at;
}

/* Confluent takes minutes to try a console again. If its BMC has answered meanwhile, the node does not fail for that time. */
static bool outcome_fails(const struct outcome *one, usec_t now)
{
	if (one->error)
		return true;
	return one->down && (!one->answered_at || now >= one->answered_at + OUTCOMES_WINDOW);
}

void outcomes_note_request(
	struct outcomes *o, const char *node, const char *error, uint64_t login, usec_t now)
{
	struct outcome *one = outcome_get(o, node);

	outcome_forget_request(one);
	one->request_expires = now + OUTCOMES_WINDOW;
	if (!error) {
		one->has_worked = true;
		outcome_note_answer(one, now);
		return;
	}
	one->answered_at = 0;
	one->failed_login = login;
	one->error = xasprintf("%.*s", OUTCOMES_ERROR_MAX, error);
	text_drop_partial_char(one->error);
}

uint64_t outcomes_failed_login(const struct outcomes *o, const char *node)
{
	const struct outcome *one = outcome_find(o, node);

	return one ? one->failed_login : 0;
}

void outcomes_forget_request(struct outcomes *o, const char *node)
{
	struct outcome *one = outcome_find(o, node);

	if (one)
		outcome_forget_request(one);
}

void outcomes_note_return(struct outcomes *o, const char *node, usec_t at)
{
	struct outcome *one = outcome_find(o, node);

	if (!one)
		return;
	if (one->error && one->request_expires <= at + OUTCOMES_WINDOW)
		outcome_forget_request(one);
	if (!one->error)
		outcome_note_answer(one, at);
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
	if (console != OUTCOME_CONSOLE_DOWN)
		one->answered_at = 0;
	if (console == OUTCOME_CONSOLE_CONNECTED)
		one->has_worked = true;
	one->inherited_console = false;
	one->console = console;
	one->console_expires = now + OUTCOMES_WINDOW;
	one->down = console == OUTCOME_CONSOLE_DOWN && now >= one->console_since + OUTCOMES_CONNECT;
}

bool outcomes_find(const struct outcomes *o, const char *node, enum outcome_console *ret)
{
	const struct outcome *one = outcome_find(o, node);

	if (!one || !ret)
		return one;
	*ret = one->console;
	/* Confluent may have been restarted together with the agent. */
	if (one->inherited_console && one->console == OUTCOME_CONSOLE_CONNECTED)
		*ret = OUTCOME_CONSOLE_UNKNOWN;
	return true;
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
		if (!one->request_expires)
			outcome_remove(o, one);
	}
}

void outcomes_prune(struct outcomes *o, outcomes_node_fn *is_own, void *arg)
{
	struct outcome *one, *next;

	list_foreach_safe (one, next, &o->all, order) {
		if (!is_own(one->node, arg))
			outcome_remove(o, one);
	}
}

static bool outcome_has_console(const struct outcome *one)
{
	return one->down || one->console == OUTCOME_CONSOLE_CONNECTED;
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

static bool outcomes_mostly_fail(const struct outcomes *o, usec_t now)
{
	struct tally either = {0}, unexplained = {0};
	const struct outcome *one;

	list_foreach (one, &o->all, order) {
		if (!one->has_worked)
			continue;
		if (one->request_expires || outcome_has_console(one))
			tally_add(&either, outcome_fails(one, now));
		if (one->request_expires && one->console != OUTCOME_CONSOLE_DOWN)
			tally_add(&unexplained, one->error);
	}
	return tally_fails(&either, o->table.count) || tally_fails(&unexplained, o->table.count);
}

/* Prefers a request, because confluent does not log why a console is down. */
static void outcomes_choose_example(struct outcomes *o, usec_t now, struct outcome_verdict *verdict)
{
	struct outcome *one, *example = NULL;

	list_foreach (one, &o->all, order) {
		if (!one->has_worked)
			continue;
		if (one->error || (outcome_fails(one, now) && !example))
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
	struct tally requests = {0}, consoles = {0};
	const struct outcome *one;

	outcomes_expire(o, now);
	list_foreach (one, &o->all, order) {
		if (one->request_expires)
			tally_add(&requests, one->error);
		if (outcome_has_console(one))
			tally_add(&consoles, one->down);
	}
	*ret = (struct outcome_verdict){
		.requested = requests.tried,
		.failed = requests.failed,
		.consoles = consoles.tried,
		.consoles_down = consoles.failed,
		.failing = outcomes_mostly_fail(o, now),
	};
	if (ret->failing)
		outcomes_choose_example(o, now, ret);
	if (ret->failed)
		outcomes_fold(o, false, ret->failed_nodes);
	if (ret->consoles_down)
		outcomes_fold(o, true, ret->down_nodes);
}

/* ---- across a restart of the agent ---- */

/* A line has these numbers, a tab, the node, a tab, and the error. */
enum {
	SAVED_REQUESTED,
	SAVED_FAILED,
	SAVED_CONNECTED,
	SAVED_DOWN,
	SAVED_FAILED_LOGIN,
	SAVED_STORED,
	SAVED_CLEAR,
	SAVED_CHANGED_AFTER,
	SAVED_CHANGED_BEFORE,
	SAVED_NEVER_WORKED, /* releases 0.8.0 and 0.9.0 lack it */
	SAVED_NUMBERS
};

static void outcome_numbers(const struct outcome *one, uint64_t ret[SAVED_NUMBERS])
{
	ret[SAVED_REQUESTED] = one->request_expires != 0;
	ret[SAVED_FAILED] = one->error != NULL;
	ret[SAVED_CONNECTED] = one->console == OUTCOME_CONSOLE_CONNECTED;
	ret[SAVED_DOWN] = one->down && !one->answered_at;
	ret[SAVED_FAILED_LOGIN] = one->failed_login;
	ret[SAVED_STORED] = one->login.stored;
	ret[SAVED_CLEAR] = one->login.clear;
	ret[SAVED_CHANGED_AFTER] = (uint64_t)one->login.changed_after;
	ret[SAVED_CHANGED_BEFORE] = (uint64_t)one->login.changed_before;
	ret[SAVED_NEVER_WORKED] = !one->has_worked;
}

uint64_t outcomes_digest(const struct outcomes *o)
{
	const struct outcome *one;
	uint64_t digest = 0;

	list_foreach (one, &o->all, order) {
		struct hash_key key = {hash_bytes(&o->key, one->node, strlen(one->node))};
		uint64_t numbers[SAVED_NUMBERS];

		if (one->error)
			key.k1 = hash_bytes(&o->key, one->error, strlen(one->error));
		outcome_numbers(one, numbers);
		digest += hash_bytes(&key, numbers, sizeof(numbers));
	}
	return digest;
}

int64_t outcomes_logins_seen_at(const struct outcomes *o)
{
	const struct outcome *one;
	int64_t latest = 0;

	list_foreach (one, &o->all, order) {
		latest = MAX(latest, one->login.seen_at);
	}
	return latest;
}

static int outcome_print(const struct outcome *one, struct buf *b)
{
	const char *error = one->error ? one->error : "";
	uint64_t numbers[SAVED_NUMBERS];
	int rc = 0;

	if (strpbrk(one->node, "\t\n"))
		return 0;
	outcome_numbers(one, numbers);
	for (size_t i = 0; i < SAVED_NUMBERS && rc == 0; i++)
		rc = buf_printf(b, " %" PRIx64, numbers[i]);
	if (rc < 0)
		return rc;
	return buf_printf(b, "\t%s\t%.*s\n", one->node, (int)strcspn(error, "\n"), error);
}

int outcomes_print(const struct outcomes *o, struct buf *b)
{
	const struct outcome *one;

	list_foreach (one, &o->all, order) {
		const int rc = outcome_print(one, b);

		if (rc < 0)
			return rc;
	}
	return 0;
}

/* Further numbers, of a later release, are ignored. */
static bool outcome_parse_numbers(char *text, uint64_t ret[SAVED_NUMBERS])
{
	for (size_t i = 0; i < SAVED_NUMBERS; i++) {
		const char *word = text_take_word(&text, " ");

		if (!word && i == SAVED_NEVER_WORKED)
			break;
		if (!word || num_hex(word, &ret[i]) < 0)
			return false;
	}
	return ret[SAVED_CHANGED_AFTER] <= UINT32_MAX && ret[SAVED_CHANGED_BEFORE] <= UINT32_MAX;
}

static void outcomes_parse_line(struct outcomes *o, char *line, int64_t seen_at, usec_t now)
{
	char *numbers = strsep(&line, "\t");
	const char *node = strsep(&line, "\t");
	enum outcome_console console = OUTCOME_CONSOLE_UNKNOWN;
	uint64_t saved[SAVED_NUMBERS] = {};
	struct outcome *one;

	if (!line || !outcome_parse_numbers(numbers, saved))
		return;
	if (saved[SAVED_CONNECTED])
		console = OUTCOME_CONSOLE_CONNECTED;
	if (saved[SAVED_DOWN])
		console = OUTCOME_CONSOLE_DOWN;
	if (saved[SAVED_REQUESTED])
		outcomes_note_request(
			o, node, saved[SAVED_FAILED] ? line : NULL, saved[SAVED_FAILED_LOGIN], now);
	outcomes_note_console(o, node, console, now);
	one = outcome_get(o, node);
	one->inherited_console = true;
	one->down = saved[SAVED_DOWN];
	one->console_since = now - OUTCOMES_CONNECT;
	one->has_worked = !saved[SAVED_NEVER_WORKED];
	one->login = (struct outcome_login){
		.stored = saved[SAVED_STORED],
		.clear = saved[SAVED_CLEAR],
		.seen_at = saved[SAVED_CLEAR] ? seen_at : 0,
		.changed_after = (int64_t)saved[SAVED_CHANGED_AFTER],
		.changed_before = (int64_t)saved[SAVED_CHANGED_BEFORE],
	};
}

void outcomes_parse(struct outcomes *o, char *text, int64_t logins_seen_at, usec_t now)
{
	while (text)
		outcomes_parse_line(o, strsep(&text, "\n"), logins_seen_at, now);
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
