/*
 * struct trail: what one command has changed so far, for its entry in the history.
 *
 * A command is a connection whose changes follow each other closely. Each of its plans carries the entry with all that
 * the command has asked for until then, under the same key. So a command has one entry, however many requests and
 * transactions it takes, and the entry needs no transaction of its own.
 *
 * The bridge has a connection for each call of confluent, and confluent divides some changes into a call for each node.
 * So the server keeps the trail of the latest call, and the next one continues it if it is more of the same.
 */
#include "config.h"
#include "api/audit.h"

#include <string.h>

#include "api/conn.h"
#include "api/database.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/loop.h"
#include "noderange/noderange_list.h"
#include "plan/plan.h"
#include "plan/plan_objects.h"

/* The longest pause between two changes of a command, and between two calls of confluent that belong together. */
#define COMMAND_GAP (10 * USEC_PER_SEC)
#define CALL_GAP    (USEC_PER_SEC / 2)

struct trail {
	struct history_entry *first; /* has the key and the time */
	struct noderange_list lists[HISTORY_LISTS];
	size_t earlier[HISTORY_LISTS]; /* items that the requests before the latest have added */
	enum history_list objects;     /* that the first request has named */
	usec_t ended;		       /* when its connection was closed */
	struct loop_timer *gap;	       /* frees it; NULL: it is in use, or has no connection */
	bool confluent;
	bool has_verb;
	bool only_clears;
};

void trail_free(struct trail *t)
{
	if (!t)
		return;
	for (size_t i = 0; i < HISTORY_LISTS; i++)
		noderange_list_done(&t->lists[i]);
	loop_timer_free(t->gap);
	history_release(t->first);
	free(t);
}

static void trail_note(struct trail *t, enum history_list list, const char *item)
{
	uint32_t number;

	/* One more than is ever shown, so that the text says that some are left out. */
	if (item && t->lists[list].n <= PLAN_FOLDED_MAX)
		(void)noderange_list_add(&t->lists[list], item, strlen(item), &number);
}

/* Returns NULL for an empty list. The caller frees the text. */
static char *trail_print(const struct trail *t, enum history_list which)
{
	const struct noderange_list *list = &t->lists[which];
	CLEANUP(buf_done) struct buf b = BUF_INIT(HISTORY_LIST_MAX - sizeof(", ..."));
	const char *comma = which == HISTORY_WHAT ? ", " : ",";

	if (!list->n)
		return NULL;
	if (which == HISTORY_NODES || which == HISTORY_NEW_NODES)
		return history_fold(list);
	for (size_t i = 0; i < list->n; i++) {
		if (buf_printf(&b, "%s%s", i ? comma : "", noderange_list_name(list, i)) < 0)
			return xasprintf("%s%s...", buf_cstr(&b), comma);
	}
	return xstrdup(buf_cstr(&b));
}

static void trail_note_nodes(struct trail *t, const struct plan *plan)
{
	const char *node, *new_name;

	for (size_t at = 0; plan_next_node(plan, &at, &node, &new_name);) {
		trail_note(t, HISTORY_NODES, node);
		trail_note(t, HISTORY_NEW_NODES, new_name);
	}
}

static void trail_note_attributes(struct trail *t, const struct plan *plan)
{
	CLEANUP(freep) char **names = NULL;
	const size_t n = plan_changed_names(plan, &names);

	for (size_t i = 0; i < n; i++) {
		trail_note(t, HISTORY_ATTRIBUTES, names[i]);
		free(names[i]);
	}
}

static struct history_entry *trail_entry(const struct trail *t)
{
	struct history_entry *entry = xmemdup(t->first, sizeof(*entry));

	for (size_t i = 0; i < HISTORY_LISTS; i++)
		entry->lists[i] = trail_print(t, (enum history_list)i);
	return entry;
}

/* The trail of this request alone. */
static struct trail *trail_new(
	const struct api_request *req, const struct plan *plan, const struct trail_change *change)
{
	struct trail *t = xcalloc(1, sizeof(*t));
	char actor[HISTORY_WHO_MAX];
	struct history_spec spec = {.kind = HISTORY_CHANGED, .by = "", .actor = "confluent"};
	const json *it;

	t->confluent = audit_is_confluent(&req->peer, req->message);
	if (!t->confluent)
		spec.actor = history_actor(api_peer_person(&req->peer), req->peer.origin, actor);
	t->first = history_entry_new(&spec);
	t->first->session = t->confluent ? 0 : req->peer.session;
	t->objects = change->name ? change->list : HISTORY_NODES;
	t->has_verb = change->verb != NULL;
	t->only_clears = !t->has_verb;
	trail_note(t, HISTORY_WHAT, change->verb);
	json_foreach (it, change->parameters) {
		CLEANUP(freep) char *text = audit_parameter(it);

		t->only_clears &= json_is_null(it);
		if (!text_eq(json_name(it), "name"))
			trail_note(t, HISTORY_WHAT, text);
	}
	if (change->name) {
		char name[TEXT_PRINTABLE_MAX];

		text_printable(change->name, strlen(change->name), name);
		trail_note(t, change->list, name);
	}
	trail_note(t, HISTORY_NEW_GROUPS, change->new_name);
	for (size_t i = 0; i < change->n_members; i++)
		trail_note(t, HISTORY_NODES, change->members[i]);
	trail_note_nodes(t, plan);
	trail_note_attributes(t, plan);
	return t;
}

/* The number of items that both have in this list. */
static size_t trail_shares(struct trail *t, const struct trail *next, enum history_list which)
{
	const struct noderange_list *list = &next->lists[which];
	size_t shared = 0;
	uint32_t number;

	for (size_t i = 0; i < list->n; i++) {
		const char *item = noderange_list_name(list, i);

		shared += noderange_list_find(&t->lists[which], item, strlen(item), &number);
	}
	return shared;
}

static bool trail_covers(struct trail *t, const struct trail *next, enum history_list which)
{
	return trail_shares(t, next, which) == next->lists[which].n;
}

/* Confluent makes the same change for further objects, or sets attributes after it has cleared others. */
static bool trail_is_continued_by(struct trail *t, const struct trail *next)
{
	if (t->objects != next->objects)
		return false;
	if (t->lists[HISTORY_WHAT].n == next->lists[HISTORY_WHAT].n &&
		trail_covers(t, next, HISTORY_WHAT))
		return trail_shares(t, next, t->objects) == 0;
	return t->only_clears && !next->has_verb && trail_covers(t, next, t->objects);
}

/* Takes next. Returns the trail of the connection, which has it now. */
static struct trail *trail_continue(struct api_conn *conn, struct trail *next)
{
	struct trail **latest = &conn->server->confluent_trail, *t;
	usec_t now = loop_now(conn->server->loop);

	if (!conn->trail && next->confluent && *latest && now - (*latest)->ended <= CALL_GAP &&
		trail_is_continued_by(*latest, next))
		conn->trail = TAKE(*latest);
	t = conn->trail;
	if (!t)
		return conn->trail = next;
	loop_timer_free(TAKE(t->gap));
	for (size_t i = 0; i < HISTORY_LISTS; i++) {
		t->earlier[i] = t->lists[i].n;
		for (size_t k = 0; k < next->lists[i].n; k++)
			trail_note(
				t, (enum history_list)i, noderange_list_name(&next->lists[i], k));
	}
	t->only_clears &= next->only_clears;
	trail_free(next);
	return t;
}

void trail_add(struct api_request *req, struct plan *plan, const struct trail_change *change)
{
	struct history_entry *entry;
	struct trail *t;

	if (audit_is_report(&req->peer, req->message))
		return;
	t = trail_new(req, plan, change);
	if (req->conn)
		t = trail_continue(req->conn, t);
	entry = trail_entry(t);
	if (change->removes_nodes) {
		struct history_entry *with = entry;
		char actor[HISTORY_WHO_MAX];
		const struct history_spec spec = {.kind = HISTORY_REMOVED,
			.by = "",
			.actor = history_actor(with->actor, with->origin, actor)};

		entry = history_entry_new(&spec);
		entry->with = with;
	}
	plan_set_history(plan, entry, history_release);
	if (!req->conn)
		trail_free(t);
}

static void trail_take_back(struct trail *t, enum history_list which)
{
	CLEANUP(noderange_list_done) struct noderange_list all = t->lists[which];

	t->lists[which] = (struct noderange_list){0};
	for (size_t i = 0; i < t->earlier[which]; i++)
		trail_note(t, which, noderange_list_name(&all, i));
}

static void trail_on_corrected(int rc, const char *why, struct plan *plan UNUSED, void *arg UNUSED)
{
	if (rc < 0)
		log_warning(
			"history", "a history entry may list nodes that were not changed: %s", why);
}

/* A trail may have the names of thousands of nodes, and a client may stay connected for ever. */
static void trail_on_gap(void *arg)
{
	struct api_conn *conn = arg;

	trail_free(TAKE(conn->trail));
}

void trail_written(
	struct api_request *req, const struct api_database *database, const struct plan *plan)
{
	struct trail *t = req->conn ? req->conn->trail : NULL;
	struct plan_outcome outcome;

	if (!t)
		return;
	if (!t->gap)
		t->gap = loop_timer_new(req->server->loop, "trail", trail_on_gap, req->conn);
	loop_timer_after(t->gap, COMMAND_GAP);
	plan_outcome(plan, &outcome);
	if (!outcome.why)
		return;
	if (outcome.revision) {
		struct plan *correction = plan_new_empty();

		/* The members of a group inherit what was written, even if their own changes have failed. */
		if (t->lists[HISTORY_GROUPS].n || outcome.unknown)
			trail_note(t, HISTORY_WHAT, "incomplete");
		if (!t->lists[HISTORY_GROUPS].n) {
			trail_take_back(t, HISTORY_NODES);
			trail_take_back(t, HISTORY_NEW_NODES);
			trail_note_nodes(t, plan);
		}
		plan_set_history(correction, trail_entry(t), history_release);
		(void)database->write(correction, trail_on_corrected, NULL, database->arg);
	}
	trail_free(TAKE(req->conn->trail));
}

void trail_close(struct api_conn *conn)
{
	struct trail *t = TAKE(conn->trail);

	/* While a request is open, its plan may still write the entry. */
	if (!t || !t->confluent || conn->current) {
		trail_free(t);
		return;
	}
	trail_free(conn->server->confluent_trail);
	conn->server->confluent_trail = t;
	loop_timer_free(TAKE(t->gap));
	t->ended = loop_now(conn->server->loop);
}
