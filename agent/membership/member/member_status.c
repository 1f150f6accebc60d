#include "config.h"
#include "member/member_private.h"

#include <string.h>

#include "base/mem.h"
#include "core/membership.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/core_io.h"
#include "member/etcdconf.h"
#include "member/moving.h"
#include "member/watch_session.h"

const char *member_name(const struct member *m)
{
	return m->identity->name;
}

const char *member_prefix(const struct member *m)
{
	return m->ec->prefix;
}

struct etcd *member_etcd(struct member *m)
{
	return m->etcd;
}

const struct roster *member_roster(const struct member *m)
{
	return coord_roster(m->coord);
}

bool member_quorum(const struct member *m)
{
	return !member_held(m) && coord_quorum(m->coord, loop_now(m->loop));
}

usec_t member_quorum_at(const struct member *m)
{
	return coord_last_read(m->coord);
}

bool member_leads(const struct member *m)
{
	return !member_held(m) && coord_acting(m->coord, loop_now(m->loop));
}

usec_t member_lease_end(const struct member *m)
{
	return member_held(m) ? 0 : coord_lease_end(m->coord, loop_now(m->loop));
}

void member_fence(const struct member *m, struct coord_fence *ret)
{
	coord_fence(m->coord, loop_now(m->loop), ret);
	if (member_held(m)) {
		ret->may_write = ret->acting = ret->no_quorum = false;
		ret->why_not = cluster_identity_why_held(m->cluster);
	} else if (ret->may_write) {
		const char *why = moving_why(member_moving(m));

		/* the core may have read a newer one, see member/moving.h */
		ret->record_rev = moving_own_revision(member_moving(m));
		ret->moving = why && !moving_moved(member_moving(m));
		if (why) {
			ret->may_write = ret->acting = false;
			ret->why_not = why;
		}
	}
}

const struct moving *member_moving(const struct member *m)
{
	return watch_session_moving(m->session);
}

bool member_info(const struct member *m, unsigned machine, struct sm_info *ret)
{
	return coord_info(m->coord, machine, ret);
}

bool member_held(const struct member *m)
{
	return cluster_identity_why_held(m->cluster) != NULL;
}

const char *member_state(const struct member *m)
{
	return member_held(m) ? "held" : sm_name(coord_membership(m->coord));
}

bool member_active(const struct member *m)
{
	return !member_held(m) && coord_membership(m->coord)->state == MEMBERSHIP_ACTIVE;
}

bool member_refused(const struct member *m)
{
	return coord_refused(m->coord);
}

bool member_starting(const struct member *m)
{
	return !member_held(m) && !m->failure && !coord_last_read(m->coord);
}

bool member_settled(const struct member *m)
{
	return member_active(m) ||
	       (!member_held(m) && (coord_refused(m->coord) || coord_removed(m->coord)));
}

const char *member_removed(const struct member *m)
{
	return coord_removed(m->coord) ? coord_membership(m->coord)->reason : NULL;
}

bool member_has_left(const struct member *m)
{
	return m->left && coord_removed(m->coord);
}

bool member_foreign(const struct member *m)
{
	struct etcd_status etcd;

	etcd_status(m->etcd, &etcd);
	for (size_t i = 0; i < etcd.n; i++) {
		if (etcd.endpoints[i].state == ENDPOINT_FOREIGN)
			return true;
	}
	return false;
}

const char *member_trouble(struct member *m)
{
	char *text = NULL;

	if (member_held(m))
		text = xasprintf("%s; if that is intended, run: collective adopt",
			cluster_identity_why_held(m->cluster));
	else if (coord_removed(m->coord) || coord_refused(m->coord))
		text = xstrdup(coord_membership(m->coord)->reason);
	else if (moving_moved(member_moving(m)))
		text = xstrdup("the collective has left the etcd that this member uses; if that "
			       "lasts, collective.conf names the former one: remove etcd.endpoints "
			       "there, and restart collectived");
	/* a member that does not lead makes no further write of its own that would end the error */
	else if (m->core_io && core_io_nospace(m->core_io) && etcd_write_error(m->etcd))
		text = xstrdup(core_io_nospace(m->core_io));
	else if (m->failure && !(member_quorum(m) && member_settled(m)))
		text = xasprintf("%s%s", m->failure,
			member_foreign(m) ? "; if that is intended, run: collective adopt" : "");
	free(m->trouble);
	m->trouble = text;
	return text;
}

usec_t member_view_age(const struct member *m)
{
	return watch_session_age(m->session);
}

struct replica *member_replica(struct member *m)
{
	return watch_session_replica(m->session);
}

void member_expect(struct member *m, int64_t revision)
{
	watch_session_expect(m->session, revision);
}

void member_sync_status(const struct member *m, struct etcd_sync_status *ret)
{
	watch_session_status(m->session, ret);
	if (member_held(m))
		ret->revision = roster_revision(coord_roster(m->coord));
}

size_t member_invalid_keys(const struct member *m)
{
	return watch_session_invalid_keys(m->session);
}
