/*
 * struct leader_view: what core/leader.c decides on, that is the leader key and the members as the
 * roster has them, and this member's lease. It only borrows these; make it anew for each call.
 */
#ifndef CORE_LEADER_VIEW_H
#define CORE_LEADER_VIEW_H

#include <stdbool.h>
#include <stdint.h>

#include "core/lease.h"
#include "core/roster.h"

struct leader_view {
	const char *name; /* this member's */
	struct roster *roster;
	struct lease *lease;
	bool membership_known; /* the state of membership is not "waiting" */
	bool may_lead;	       /* membership_may_lead() */
	bool registered;       /* the state of membership is "active" */
	bool abstains;	       /* see COORD_ABSTAIN */
};

/* The leader key as last seen. Never NULL. */
const struct roster_key *leader_view_key(const struct leader_view *v);
/* This member; NULL while the roster does not know it. */
const struct roster_member *leader_view_self(const struct leader_view *v);
/* The key names this member and hangs on its lease. */
bool leader_view_is_ours(const struct leader_view *v);
/* The key that was created at this revision still exists, whatever its value is now. */
bool leader_view_was_created_at(const struct leader_view *v, int64_t create_rev);
/* The key hangs on no lease, or on the lease of a member that it does not name. */
bool leader_view_is_orphan(const struct leader_view *v);
/* Other voting members are active. */
bool leader_view_has_others(const struct leader_view *v);

/* Note in the roster what an applied transaction of this member did to the key. */
void leader_view_key_put(
	const struct leader_view *v, int64_t create_rev, int64_t mod_rev, int64_t lease);
void leader_view_key_deleted(const struct leader_view *v, int64_t revision);

#endif
