#include "config.h"
#include "backup/restore_summary.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/db.h"
#include "noderange/noderange_list.h"
#include "plan/plan_objects.h"
#include "record/history.h"

#define TOPICS_MAX 1000
/* The most bytes for the names in a line, and for its changes. Together they fit into a line of the log. */
#define PART_MAX 800

/* One change, and the nodes or groups that it applies to. */
struct topic {
	bool node;
	char *what; /* NULL: a line has it */
	struct noderange_list names;
};

struct restore_summary {
	struct noderange_list keys; /* gives the topics their numbers */
	struct topic *topics;
	struct noderange_list nodes, groups; /* of all topics, also of those that were too many */
	size_t folded;
	bool overflow;
	json *lines;
};

struct restore_summary *restore_summary_new(void)
{
	struct restore_summary *s = xcalloc(1, sizeof(*s));

	s->lines = json_new_array();
	return s;
}

void restore_summary_free(struct restore_summary *s)
{
	if (!s)
		return;
	for (size_t i = 0; i < s->keys.n; i++) {
		free(s->topics[i].what);
		noderange_list_done(&s->topics[i].names);
	}
	noderange_list_done(&s->keys);
	noderange_list_done(&s->nodes);
	noderange_list_done(&s->groups);
	json_free(s->lines);
	free(s->topics);
	free(s);
}

static bool summary_is_folded(const char *kind)
{
	return text_eq(kind, "node") || text_eq(kind, "group");
}

/* Finds or adds the topic. NULL: there are too many. */
static struct topic *summary_topic(struct restore_summary *s, const char *kind, const char *what)
{
	CLEANUP(freep) char *key = xasprintf("%s %s", kind, what);
	uint32_t number;

	if (noderange_list_find(&s->keys, key, strlen(key), &number))
		return &s->topics[number];
	if (s->keys.n == TOPICS_MAX || noderange_list_add(&s->keys, key, strlen(key), &number) < 0)
		return NULL;
	s->topics = xgrow(s->topics, number, sizeof(*s->topics));
	s->topics[number] = (struct topic){.node = text_eq(kind, "node"), .what = xstrdup(what)};
	return &s->topics[number];
}

/* Beyond PLAN_FOLDED_MAX names, the history's list is cut anyway. */
static void summary_note(struct noderange_list *list, const char *name)
{
	uint32_t number;

	if (list->n <= PLAN_FOLDED_MAX)
		(void)noderange_list_add(list, name, strlen(name), &number);
}

void restore_summary_add(
	struct restore_summary *s, const char *kind, const char *name, const char *what)
{
	if (summary_is_folded(kind)) {
		struct topic *topic = summary_topic(s, kind, what);

		summary_note(text_eq(kind, "node") ? &s->nodes : &s->groups, name);
		if (!topic || noderange_list_append(&topic->names, name, strlen(name)) < 0)
			s->overflow = true;
	} else {
		char shown[TEXT_PRINTABLE_MAX];
		CLEANUP(freep)
		char *line = xasprintf(
			"%s %s: %s", kind, name, text_printable(what, strlen(what), shown));

		json_add_str(s->lines, line);
	}
}

void restore_summary_add_change(
	struct restore_summary *s, const char *kind, const char *name, const char *change)
{
	bool cleared = text_eq(strrchr(change, '>'), "> (unset)");
	CLEANUP(freep)
	char *attribute =
		xasprintf("%.*s%s", (int)strcspn(change, ":"), change, cleared ? " cleared" : "");

	restore_summary_add(s, kind, name, summary_is_folded(kind) ? attribute : change);
}

static bool topic_has_same_objects(const struct topic *a, const struct topic *b)
{
	return a->node == b->node && a->names.len == b->names.len &&
	       memcmp(a->names.pool, b->names.pool, a->names.len) == 0;
}

/* Makes the line for this topic and for the later ones that have the same objects. */
static void summary_add_line(struct restore_summary *s, struct topic *first)
{
	CLEANUP(freep) const char **names = xcalloc(first->names.n, sizeof(*names));
	CLEANUP(buf_done) struct buf what = BUF_INIT(PART_MAX);
	CLEANUP(freep) char *range = NULL;
	CLEANUP(freep) char *line = NULL;

	for (struct topic *topic = first; topic < s->topics + s->keys.n; topic++) {
		if (!topic->what || !topic_has_same_objects(first, topic))
			continue;
		if (buf_printf(&what, "%s%s", what.len ? ", " : "", topic->what) < 0)
			break;
		free(TAKE(topic->what));
	}
	for (size_t i = 0; i < first->names.n; i++)
		names[i] = noderange_list_name(&first->names, i);
	range = plan_fold(names, first->names.n, PART_MAX);
	line = xasprintf("%s%s: %s", first->node ? "" : "group ", range, buf_cstr(&what));
	json_add_str(s->lines, line);
}

bool restore_summary_fold(struct restore_summary *s)
{
	if (s->folded < s->keys.n) {
		struct topic *topic = &s->topics[s->folded++];

		if (topic->what)
			summary_add_line(s, topic);
		return true;
	}
	if (s->overflow)
		json_add_str(s->lines, "...");
	s->overflow = false;
	return false;
}

const json *restore_summary_lines(const struct restore_summary *s)
{
	return s->lines;
}

char *restore_summary_nodes(struct restore_summary *s, const struct db *db)
{
	CLEANUP(bitset_done) struct bitset members = BITSET_INIT;
	uint32_t group, node;

	for (size_t i = 0; i < s->groups.n; i++) {
		if (db_group_find(db, noderange_list_name(&s->groups, i), &group))
			bitset_unite(&members, db_group_members(db, group));
	}
	bitset_foreach (node, &members)
		summary_note(&s->nodes, db_node_name(db, node));
	return history_fold(&s->nodes);
}

char *restore_summary_groups(const struct restore_summary *s)
{
	return history_fold(&s->groups);
}

char *restore_summary_join(const struct restore_summary *s, size_t max)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(max - sizeof("; ..."));
	const json *it;

	json_foreach (it, s->lines) {
		if (buf_printf(&text, "%s%s", text.len ? "; " : "", json_text(it)) < 0)
			return xasprintf("%s; ...", buf_cstr(&text));
	}
	return text.len ? xstrdup(buf_cstr(&text)) : NULL;
}
