#include "config.h"
#include "wire/history_sentence.h"

#include <stdlib.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"

/* More than the largest entry of a reply needs. What does not fit is left out. */
#define SENTENCE_MAX ((size_t)1 << 20)

/* What is said of the member or the nodes of an entry. Leaders, moves and orders have no phrase: their kind says it. */
static const struct {
	const char *kind, *phrase;
} phrases[] = {
	{"invited", "was invited"},
	{"joined", "joined with an invitation made"},
	{"deleted", "was deleted"},
	{"rekey-ordered", "a change of the collective key was ordered"},
	{"rekeyed", "the change of the collective key was completed"},
	{"learner-added", "was made a learner"},
	{"learner-removed", "was removed as a learner"},
	{"voter-added", "was made a voter"},
	{"voter-removed", "was removed as a voter"},
	{"rescued", "the collective was rescued"},
	{"migrated", "the collective was migrated"},
	{"restored", "a restore was run"},
	{"assigned", "nodes without a manager were assigned"},
	{"shutdown", "was shut down"},
	{"offline", "went offline"},
	{"returned", "is back"},
	{"killed", "killed its confluent"},
	{"report-lost", "lost a report"},
	{"removed", "removed"},
};

static const char *sentence_phrase(const char *kind)
{
	for (size_t i = 0; i < ARRAY_SIZE(phrases); i++) {
		if (text_eq(kind, phrases[i].kind))
			return phrases[i].phrase;
	}
	return NULL;
}

static const char *sentence_field(const json *entry, const char *name)
{
	const char *text = json_text(json_get(entry, name));

	return text ? text : "";
}

/* Appends word and text, unless text is empty; after the separator, unless they are the first. */
static void sentence_add(struct buf *b, const char *separator, const char *word, const char *text)
{
	if (*text)
		(void)buf_printf(b, "%s%s%s", b->len ? separator : "", word, text);
}

static void sentence_add_from_to(struct buf *b, const char *separator, const json *row)
{
	const char *from = sentence_field(row, "from");

	sentence_add(b, separator, "", from);
	sentence_add(b, *from ? " -> " : separator, "", sentence_field(row, "to"));
}

static const char *sentence_manager(const json *move, const char *name)
{
	const char *manager = sentence_field(move, name);

	return *manager ? manager : "(none)";
}

/* "n[1,3]: mgt2 -> mgt1; n2: (none) -> mgt3" */
static void sentence_add_named_moves(struct buf *b, const json *moves)
{
	const json *it;

	json_foreach (it, moves) {
		sentence_add(b, "; ", "", sentence_field(it, "noderange"));
		sentence_add(b, ": ", "", sentence_manager(it, "from"));
		sentence_add(b, " -> ", "", sentence_manager(it, "to"));
	}
}

/* "mgt2 -> mgt1 32, mgt3 31; mgt4 -> mgt1 5 nodes" */
static void sentence_add_moves(struct buf *b, const json *moves)
{
	const char *last = NULL;
	double nodes = 0;
	const json *it;

	json_foreach (it, moves) {
		const char *from = sentence_field(it, "from");

		if (text_eq(from, last))
			sentence_add(b, ", ", "", sentence_field(it, "to"));
		else
			sentence_add_from_to(b, "; ", it);
		last = from;
		if (json_number(it, "nodes", &nodes, NULL) == 0)
			(void)buf_printf(b, " %.0f", nodes);
	}
	if (last)
		sentence_add(b, " ", "", json_count(moves) == 1 && nodes == 1 ? "node" : "nodes");
}

/* "40 nodes (n[1:40]) were", "12 of 40 nodes (n[1:40]) were" */
static void sentence_add_nodes(struct buf *b, const json *entry, double nodes)
{
	double requested = nodes;

	(void)buf_printf(b, "%.0f", nodes);
	if (json_as_number(json_get(entry, "requested"), &requested) && requested > nodes)
		(void)buf_printf(b, " of %.0f", requested);
	(void)buf_printf(b, " %s (%s) %s", MAX(nodes, requested) == 1 ? "node" : "nodes",
		sentence_field(entry, "noderange"), nodes == 1 ? "was" : "were");
}

/* "n[1:4]", "n1 -> m1", "group compute (n[1:40])", "user alice" */
static void sentence_add_objects(struct buf *b, const json *entry)
{
	const char *nodes = sentence_field(entry, "noderange");

	sentence_add(b, "", "group ", sentence_field(entry, "groups"));
	sentence_add(b, " -> ", "", sentence_field(entry, "new_groups"));
	if (b->len && *nodes)
		(void)buf_printf(b, " (%s)", nodes);
	else
		sentence_add(b, "", "", nodes);
	sentence_add(b, " -> ", "", sentence_field(entry, "new_noderange"));
	sentence_add(b, ", ", "user ", sentence_field(entry, "users"));
	sentence_add(b, ", ", "user group ", sentence_field(entry, "usergroups"));
}

/* The "what" of a restore names its objects itself. */
static bool sentence_begins_with_objects(const json *entry)
{
	const char *kind = sentence_field(entry, "kind");

	return text_eq(kind, "report-lost") ||
	       (json_at(entry, "what") && !text_eq(kind, "restored"));
}

char *history_sentence(const json *entry)
{
	static const char *const of_leader[] = {"failover", "drain", "rebalance", NULL};
	const json *moves = json_at(entry, "moves");
	const char *kind = sentence_field(entry, "kind"), *actor = sentence_field(entry, "actor");
	const char *phrase = moves ? NULL : sentence_phrase(kind);
	CLEANUP(buf_done) struct buf b = BUF_INIT(SENTENCE_MAX);
	double nodes;

	if (json_at(json_first(moves), "noderange"))
		sentence_add_named_moves(&b, moves);
	else if (moves)
		sentence_add_moves(&b, moves);
	else if (sentence_begins_with_objects(entry))
		sentence_add_objects(&b, entry);
	else if (json_at(entry, "nodes") && json_number(entry, "nodes", &nodes, NULL) == 0)
		sentence_add_nodes(&b, entry, nodes);
	else
		sentence_add_from_to(&b, "", entry);
	if (!b.len)
		sentence_add(&b, "", "", sentence_field(entry, "member"));
	if (phrase)
		sentence_add(&b, " ", "", phrase);
	/* the leader moves the nodes, whoever has ordered it; the reason names that user */
	sentence_add(&b, " ", "by ", *actor && text_is_among(kind, of_leader) ? "leader" : actor);
	if (*actor || (phrase && !text_eq(kind, "shutdown") && !text_eq(kind, "offline") &&
			      !text_eq(kind, "returned") && !text_eq(kind, "killed")))
		sentence_add(&b, " ", "on ", sentence_field(entry, "by"));
	sentence_add(&b, ": ", "", sentence_field(entry, "reason"));
	if (moves && text_eq(kind, "changed"))
		sentence_add(&b, ": ", "group ", sentence_field(entry, "groups"));
	sentence_add(&b, ": ", "", sentence_field(entry, "what"));
	return xstrdup(buf_cstr(&b));
}
