#include "config.h"
#include "plan/plan_mentions.h"

#include "base/text.h"
#include "noderange/noderange.h"

/* The limit on the names in one text. */
#define NAMES_MAX ((size_t)1 << 16)

static void plan_mentions_on_name(const char *name, void *arg)
{
	struct plan_mentions *mentions = arg;
	uint32_t number;

	mentions->named |= text_eq(name, mentions->group) ||
			   (db_node_find(mentions->db, name, &number) &&
				   bitset_has(&mentions->nodes, number)) ||
			   (db_group_find(mentions->db, name, &number) &&
				   bitset_has(&mentions->groups, number));
}

bool plan_mentions_in_text(struct plan_mentions *mentions, const char *text)
{
	for (size_t i = 0; i < mentions->n_seen; i++)
		if (text_eq(mentions->seen[i].text, text))
			return mentions->seen[i].named;
	mentions->named = false;
	noderange_each_name(text, NAMES_MAX, plan_mentions_on_name, mentions);
	if (mentions->n_seen < PLAN_MENTIONS_TEXTS) {
		mentions->seen[mentions->n_seen].text = text;
		mentions->seen[mentions->n_seen++].named = mentions->named;
	}
	return mentions->named;
}

static bool plan_mentions_in_value(struct plan_mentions *mentions, const struct db_value *value)
{
	return value->kind == DB_PLAIN && *value->text &&
	       plan_mentions_in_text(mentions, value->text);
}

bool plan_mentions_by_node(struct plan_mentions *mentions, uint32_t node)
{
	struct db_value value;

	(void)db_node_own(mentions->db, node, DB_CANDIDATES, &value);
	return plan_mentions_in_value(mentions, &value);
}

bool plan_mentions_by_group(struct plan_mentions *mentions, uint32_t group)
{
	struct db_value value;

	(void)db_group_own(mentions->db, group, DB_CANDIDATES, &value);
	return plan_mentions_in_value(mentions, &value);
}
