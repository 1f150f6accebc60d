/*
 * Changes of leader and members: the roster compared with what was published last.
 */
#include "config.h"
#include "events/events_private.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "core/roster.h"
#include "member/member.h"

/* A change that is to be published in the order of revisions. */
struct news {
	int64_t revision;
	struct event *event;
};

static struct news news_of(int64_t revision, const struct event *event)
{
	return (struct news){.revision = revision, .event = event_copy(event)};
}

static int compare_news(const void *a, const void *b)
{
	const struct news *x = a, *y = b;

	if (x->revision != y->revision)
		return x->revision < y->revision ? -1 : 1;
	if (x->event->kind != y->event->kind)
		return (int)x->event->kind - (int)y->event->kind;
	return strcmp(x->event->name, y->event->name);
}

/* The copy may not have reached the revision at which a key was deleted. Such an event does not
 * wait for it. */
static int64_t not_after(int64_t revision, int64_t copy)
{
	return revision < copy ? revision : copy;
}

static const struct roster_member *acting_leader(const struct events *e)
{
	const struct member *member = e->member;
	const struct roster_member *leader = roster_leader_member(member_roster(member));

	if (!e->quorum || !leader)
		return NULL;
	if (text_eq(leader->name, member_name(member)) && !member_leads(member))
		return NULL;
	return leader;
}

static bool leader_news(const struct events *e, int64_t copy, struct news *ret)
{
	const struct roster_key *key = roster_leader_key(member_roster(e->member));
	const struct roster_member *leader = acting_leader(e);
	struct event event = {
		.kind = EVENT_LEADER, .from = e->leader, .to = leader ? leader->name : ""};

	if (text_eq(event.from, event.to))
		return false;
	*ret = news_of(leader ? key->mod_rev : e->quorum ? not_after(key->rev, copy) : 0, &event);
	return true;
}

static struct known_member *known_member_find(
	const struct events *e, const char *name, unsigned guess)
{
	if (guess < e->n_members && text_eq(e->members[guess].name, name))
		return &e->members[guess];
	for (unsigned i = 0; i < e->n_members; i++) {
		if (text_eq(e->members[i].name, name))
			return &e->members[i];
	}
	return NULL;
}

static bool member_news(const struct roster_member *member, const struct known_member *known,
	int64_t copy, struct news *ret)
{
	const struct roster_key *key = &member->active;
	int64_t revision = member->is_active ? key->mod_rev : not_after(key->rev, copy);
	struct event event = {
		.kind = EVENT_MEMBER,
		.name = member->name,
		.on = member->is_active,
		.was_on = known && known->active,
	};

	if (known && known->active == member->is_active)
		return false;
	*ret = news_of(revision > member->mod_rev ? revision : member->mod_rev, &event);
	return true;
}

static struct news gone_news(const struct events *e, const struct known_member *known, int64_t copy)
{
	const struct roster_member *rest = roster_find(member_roster(e->member), known->name);
	struct event event = {
		.kind = EVENT_MEMBER, .name = known->name, .was_on = known->active, .gone = true};

	return news_of(rest ? not_after(rest->rev, copy) : 0, &event);
}

/* All changes, including those that are newer than the copy; *ret is new. */
static unsigned collect_news(struct events *e, int64_t copy, struct news **ret)
{
	CLEANUP(freep) const struct roster_member **list = xcalloc(ROSTER_MAX, sizeof(*list));
	unsigned n = roster_list(member_roster(e->member), 0, NULL, list, ROSTER_MAX);
	struct news *news = xcalloc(1 + n + e->n_members, sizeof(*news));
	unsigned found = leader_news(e, copy, &news[0]);

	for (unsigned i = 0; i < e->n_members; i++)
		e->members[i].seen = false;
	for (unsigned i = 0; i < MIN(n, (unsigned)ROSTER_MAX); i++) {
		struct known_member *known = known_member_find(e, list[i]->name, i);

		if (known)
			known->seen = true;
		found += member_news(list[i], known, copy, &news[found]);
	}
	for (unsigned i = 0; i < e->n_members; i++) {
		if (!e->members[i].seen)
			news[found++] = gone_news(e, &e->members[i], copy);
	}
	*ret = news;
	return found;
}

static void events_registry_remember(struct events *e, const struct event *event)
{
	struct known_member *known;

	if (event->kind == EVENT_LEADER) {
		snprintf(e->leader, sizeof(e->leader), "%s", event->to);
		return;
	}
	known = known_member_find(e, event->name, 0);
	if (event->gone) {
		e->n_members--;
		memmove(known, known + 1,
			(size_t)(e->members + e->n_members - known) * sizeof(*known));
		return;
	}
	if (!known) {
		e->members = xrealloc(e->members, e->n_members + 1, sizeof(*e->members));
		known = &e->members[e->n_members++];
		*known = (struct known_member){0};
		snprintf(known->name, sizeof(known->name), "%s", event->name);
	}
	known->active = event->on;
}

void events_publish_registry(struct events *e, int64_t copy)
{
	CLEANUP(freep) struct news *news = NULL;
	uint64_t changes = roster_changes(member_roster(e->member));
	const struct roster_member *leader = acting_leader(e);
	unsigned n;

	if (changes == e->roster_changes && text_eq(e->leader, leader ? leader->name : ""))
		return;
	n = collect_news(e, copy, &news);
	if (n == 0)
		e->roster_changes = changes;
	qsort(news, n, sizeof(*news), compare_news);
	for (unsigned i = 0; i < n; i++) {
		struct event *event = news[i].event;

		if (news[i].revision <= copy) {
			events_registry_remember(e, event);
			events_publish(e, news[i].revision, event);
		}
		event_drop(event);
	}
}
