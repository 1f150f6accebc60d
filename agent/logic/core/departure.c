#include "config.h"
#include "core/departure.h"

#include <errno.h>

static bool is_recent(usec_t at, usec_t now)
{
	return now - at < DEPARTURE_LOST_AFTER;
}

/* The collective looks lost, but may only be interrupted. When etcd returns, the leases of all members may have ended. */
static bool is_in_doubt(const struct departure *d, usec_t now)
{
	if (d->alone || d->removed)
		return false;
	if (d->quorum)
		return !d->other && d->any_offline && is_recent(d->offline_at, now);
	return !d->silent_since || is_recent(d->silent_since, now);
}

/* With an empty list no server would seem to be needed. */
static int check_known(const struct departure_etcd *etcd, struct err *err)
{
	if (etcd->known)
		return 0;
	return err_set(err, -EBUSY,
		"the leader has not reported yet which servers host the database: try again when "
		"collective show -v lists etcd members");
}

bool departure_breaks_quorum(const struct departure_etcd *etcd)
{
	return etcd->votes && 2 * etcd->active <= etcd->voters;
}

bool departure_is_pending(const struct departure *d, usec_t waited, usec_t now)
{
	if (d->removed)
		return d->etcd_runs;
	if (d->starting || is_in_doubt(d, now))
		return true;
	if (!d->quorum)
		return false;
	if (!d->settled || !d->etcd.known)
		return true;
	/* the majority of the others may include one that has just left and still has its lease */
	return waited < DEPARTURE_LOST_AFTER && d->etcd.votes && !departure_breaks_quorum(&d->etcd);
}

static int check_replicated(const struct departure_etcd *etcd, struct err *err)
{
	if (!etcd->votes || etcd->replicas)
		return 0;
	return err_set(err, -EBUSY,
		"only %s hosts the database of this collective: collective show says why no other "
		"server has a replica; fix that first",
		etcd->server);
}

int departure_check_deletion(const struct departure_etcd *etcd, struct err *err)
{
	if (check_known(etcd, err) < 0 || check_replicated(etcd, err) < 0)
		return -EBUSY;
	if (!etcd->votes || etcd->replicas > 1 || etcd->keeper_active)
		return 0;
	/* The leader reduces two voters to one, and may be removing the keeper's at this moment. Only an active server
	 * gets a new replica afterwards. */
	return err_set(err, -EBUSY,
		"only %s and %s host the database of this collective, and %s is offline: start "
		"collectived there, and try again",
		etcd->server, etcd->keeper, etcd->keeper);
}

bool departure_needs_claim(const struct departure *d)
{
	return !d->removed && d->quorum && d->other && d->etcd.votes;
}

int departure_check_claim(const struct departure_etcd *etcd, const char *leaver, struct err *err)
{
	if (!departure_breaks_quorum(etcd))
		return 0;
	if (!leaver)
		return err_set(err, -EBUSY,
			"the collective needs the etcd voter on this server, because another voter "
			"has just gone offline: collective show names it");
	return err_set(err, -EBUSY,
		"%s is leaving the collective at the same time, and the others need the etcd voter "
		"on this server; if %s stays after all, restart collectived there",
		leaver, leaver);
}

static int check_removed(const struct departure *d, usec_t now, struct err *err)
{
	bool alive = d->quorum || (d->quorum_at && is_recent(d->quorum_at, now));

	if (!alive || !d->etcd_runs)
		return 0;
	return err_set(err, -EBUSY,
		"the former collective of this server still needs its etcd: try again when "
		"collective show there lists other servers with the database");
}

int departure_check_join(const struct departure *d, usec_t now, struct err *err)
{
	if (is_in_doubt(d, now))
		return err_set(err, -EBUSY,
			"the current collective keeps losing its quorum, and may still need this "
			"server: collective show lists which servers are missing; fix that, or "
			"switch them off, and join again");
	if (d->removed)
		return check_removed(d, now, err);
	if (!d->quorum)
		return 0;
	if (check_known(&d->etcd, err) < 0)
		return -EBUSY;
	if (!d->other || !departure_breaks_quorum(&d->etcd))
		return 0;
	if (check_replicated(&d->etcd, err) < 0)
		return -EBUSY;
	if (d->etcd.voters > 1)
		return err_set(err, -EBUSY,
			"%s needs the etcd voter on this server, because another voter is offline: "
			"collective show names it",
			d->other);
	return err_set(err, -EBUSY,
		"%s needs the database on this server: to leave the collective, stop collectived "
		"here, run 'collective delete %s' on %s, start collectived, and join again",
		d->other, d->etcd.server, d->other);
}
