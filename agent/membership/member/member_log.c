#include "config.h"
#include "member/member_log.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "core/roster.h"
#include "log/report.h"

struct known {
	struct list link;
	char name[NAME_MAX_LEN + 1];
	bool active;
	bool seen; /* the current member_log_update() has found it */
	struct report *report;
};

struct member_log {
	struct loop *loop;
	char *self;
	bool begun;
	uint64_t changes; /* of the roster, at the last update */
	struct list members;
	char leader[NAME_MAX_LEN + 1];
};

struct member_log *member_log_new(struct loop *loop, const char *self)
{
	struct member_log *log = xcalloc(1, sizeof(*log));

	log->loop = loop;
	log->self = xstrdup(self);
	list_init(&log->members);
	return log;
}

static void known_free(struct known *k)
{
	list_del(&k->link);
	report_free(k->report);
	free(k);
}

void member_log_free(struct member_log *log)
{
	struct known *k, *tmp;

	if (!log)
		return;
	list_foreach_safe (k, tmp, &log->members, link)
		known_free(k);
	free(log->self);
	free(log);
}

static struct known *member_log_find(struct member_log *log, const char *name)
{
	struct known *k;

	list_foreach (k, &log->members, link) {
		if (text_eq(k->name, name))
			return k;
	}
	return NULL;
}

static struct known *member_log_add(struct member_log *log, const char *name)
{
	struct known *k = xcalloc(1, sizeof(*k));

	snprintf(k->name, sizeof(k->name), "%s", name);
	k->report = report_new(log->loop, "registry", 0);
	list_add_tail(&log->members, &k->link);
	return k;
}

static void member_log_report(struct known *k, bool bad, const char *what, const char *more)
{
	CLEANUP(freep) char *text = xasprintf("%s %s%s", k->name, what, more);

	report_change(k->report, bad, text);
}

static void member_log_check(struct member_log *log, const struct roster_member *m)
{
	struct known *k = member_log_find(log, m->name);
	bool is_new = !k;

	if (is_new)
		k = member_log_add(log, m->name);
	k->seen = true;
	if (log->begun && is_new)
		member_log_report(k, false, "is now a member", m->voting ? "" : " (nonvoting)");
	if (log->begun && m->is_active != k->active) {
		if (m->is_active)
			member_log_report(k, false, "is active, at ", m->active.value);
		else
			member_log_report(k, true, "is offline", "");
	}
	k->active = m->is_active;
}

static void member_log_check_leader(struct member_log *log, const struct roster *roster)
{
	const struct roster_member *leader = roster_leader_member(roster);
	const struct roster_member *self = roster_find(roster, log->self);
	const char *name = leader ? leader->name : "";

	if (text_eq(log->leader, name))
		return;
	snprintf(log->leader, sizeof(log->leader), "%s", name);
	if (!log->begun || text_eq(name, log->self))
		return;
	/* a voting member logs the lack of a leader as part of the election */
	if (leader)
		log_info("registry", "%s is the leader", name);
	else if (!self || !self->voting)
		log_info("registry", "there is no leader");
}

void member_log_update(struct member_log *log, const struct roster *roster)
{
	CLEANUP(freep) const struct roster_member **list = NULL;
	unsigned active = 0;
	struct known *k, *tmp;
	unsigned n;

	if (!roster_complete(roster) || log->changes == roster_changes(roster))
		return;
	log->changes = roster_changes(roster);
	list = xcalloc(ROSTER_MAX, sizeof(*list));
	n = roster_list(roster, 0, NULL, list, ROSTER_MAX);
	list_foreach (k, &log->members, link)
		k->seen = false;
	for (unsigned i = 0; i < n && i < ROSTER_MAX; i++) {
		active += list[i]->is_active;
		if (!text_eq(list[i]->name, log->self))
			member_log_check(log, list[i]);
	}
	list_foreach_safe (k, tmp, &log->members, link) {
		if (k->seen)
			continue;
		log_info("registry", "%s is no longer a member", k->name);
		known_free(k);
	}
	member_log_check_leader(log, roster);
	if (!log->begun)
		log_info("registry", "%u %s, %u active; %s%s", n, n == 1 ? "member" : "members",
			active, *log->leader ? "the leader is " : "there is no leader",
			log->leader);
	log->begun = true;
}
