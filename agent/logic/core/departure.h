/*
 * Decides whether a server may leave a collective with built-in etcd, by joining another one or by being deleted.
 * It may not while the others need its etcd, or while that is unknown.
 */
#ifndef CORE_DEPARTURE_H
#define CORE_DEPARTURE_H

#include "base/err.h"
#include "base/usec.h"

/* How long etcd or the other members must be away to count as lost. An election, a change of etcd's members and the
 * news of a deletion take less. */
#define DEPARTURE_LOST_AFTER (30 * USEC_PER_SEC)

/* etcd's members, relative to the server that leaves. */
struct departure_etcd {
	const char *server;
	bool known;	 /* the leader has published the list */
	bool votes;	 /* the server is a voter */
	unsigned voters; /* including the server */
	unsigned active; /* voters on other members that are active */
	unsigned
		replicas; /* members of etcd that have the data, on other servers that are not deleted */
	const char *keeper; /* the server of one of them, an active one if possible */
	bool keeper_active;
};

/* What the server that leaves knows of itself. */
struct departure {
	struct departure_etcd etcd;
	bool alone; /* it has never invited anybody */
	bool removed, starting, settled, quorum, etcd_runs;
	usec_t quorum_at;    /* when it last had quorum; 0: never */
	usec_t silent_since; /* since when etcd does not answer; 0: unknown */
	const char *other;   /* another active member; NULL: none */
	bool any_offline;    /* another member is offline */
	usec_t offline_at;   /* when the last of them went offline */
};

/* True: the verdict may still change, so a join that began `waited` ago should wait. */
bool departure_is_pending(const struct departure *d, usec_t waited, usec_t now);
/* -EBUSY: the server may not join another collective. */
[[nodiscard]] int departure_check_join(const struct departure *d, usec_t now, struct err *err);
/* True: the server is a voter that counts on others to keep the majority. */
bool departure_needs_claim(const struct departure *d);
/* The last check of a voter that leaves; etcd->active counts only those that stay. leaver: a voter that is leaving at the
 * same time; NULL: none. -EBUSY: the others have no majority without this one. */
[[nodiscard]] int departure_check_claim(
	const struct departure_etcd *etcd, const char *leaver, struct err *err);
/* -EBUSY: no other server could keep the database if this one was deleted, or that is unknown. */
[[nodiscard]] int departure_check_deletion(const struct departure_etcd *etcd, struct err *err);
/* True: the server is a voter, and the others have no majority without it. */
bool departure_breaks_quorum(const struct departure_etcd *etcd);

#endif
