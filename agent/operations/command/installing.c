#include "config.h"
#include "command/installing.h"

#include "base/mem.h"
#include "base/text.h"
#include "command/command.h"
#include "command/env.h"
#include "command/row_stream.h"
#include "installers/recorder.h"
#include "io/clock.h"
#include "member/member.h"
#include "model/candidates.h"
#include "model/deployment.h"
#include "status/gather.h"

#define MINUTE (60 * USEC_PER_SEC)

char *installing_describe(
	const struct command *cmd, const char *const *members, size_t n, json *notes)
{
	struct member *self = cmd->env->parts->member;
	const struct db *db = command_db(cmd, NULL);
	CLEANUP(bitset_done) struct bitset nodes = BITSET_INIT;
	CLEANUP(row_names_done) struct row_names names = {0};
	CLEANUP(freep) uint32_t *sorted = NULL;
	CLEANUP(freep) char *servers = NULL;
	CLEANUP(freep) char *range = NULL;
	usec_t longest = 0;
	size_t count;

	for (size_t i = 0; i < n && db; i++) {
		const struct roster_member *m = roster_find(member_roster(self), members[i]);
		CLEANUP(installers_done) struct installers list = {0};
		usec_t left;

		if (m && m->is_active)
			recorder_read(self, m->name, &list);
		left = installers_find_running(&list, db, clock_wall(), &nodes);
		if (left > 0)
			stopping_add_name(&servers, members[i]);
		longest = usec_max(longest, left);
	}
	if (!servers)
		return NULL;
	count = db_sorted(db, &nodes, &sorted);
	row_names_of_nodes(&names, db, sorted, count);
	range = row_names_text(names.at, count);
	installers_advise_giving_up(notes, names.at, count);
	return xasprintf("%zu %s installing from %s: %s (wait up to %d min, or use --force)", count,
		count == 1 ? "node is" : "nodes are", servers, range,
		(int)((longest + MINUTE - 1) / MINUTE));
}

static bool member_deploys(const struct command *cmd, const char *member)
{
	CLEANUP(gather_done) struct gather status = {0};
	const struct member_facts *m;

	status_decide(cmd->env->status, &status);
	m = gather_find(&status, member);
	return m && m->active && m->site && !text_eq(m->site, SITE_NONE);
}

bool installing_may_begin(const struct command *cmd, const char *member)
{
	const struct db *db = command_db(cmd, NULL);
	CLEANUP(candidates_freep) struct candidates *candidates = NULL;
	CLEANUP(bitset_done) struct bitset set = BITSET_INIT;
	const char *names[ROSTER_MAX];
	const size_t n = command_members(cmd, names);
	uint32_t node;

	if (!db || !member_deploys(cmd, member))
		return false;
	for (uint32_t i = 0; i < n; i++) {
		if (text_eq(names[i], member))
			bitset_add(&set, i);
	}
	candidates = candidates_new(db, names, n);
	bitset_foreach (node, db_nodes(db)) {
		if (deployment_is_offered(db, node, candidates, &set))
			return true;
	}
	return false;
}
