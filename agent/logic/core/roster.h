/*
 * struct roster: what this member knows of the members, of their active keys, and of the leader
 * key.
 *
 * News comes from a listing, from the watch that continues it, and from linearizable reads of
 * single keys. Each piece of news has a revision, and the roster ignores news of a key that is
 * older than what it knows. So the order in which news arrives does not matter. The revision is the
 * mod_revision of a key that exists, the revision of its deletion, or the revision in the header of
 * a read that did not find it.
 *
 * A member is active if its record is valid and its active key hangs on a lease. An active key
 * without a lease or without a valid record makes no member active; it is counted as foreign.
 */
#ifndef CORE_ROSTER_H
#define CORE_ROSTER_H

#include <stdint.h>

#include "base/name.h"
#include "base/usec.h"
#include "core/request.h"

/* The roster keeps ROSTER_MAX names and no further ones; a member replaces a name that is
 * no member's. New members may join while there are fewer than ROSTER_MEMBERS_MAX. The difference
 * is for members that join at the same moment through different members. */
#define ROSTER_MAX	   512
#define ROSTER_MEMBERS_MAX 500
#define ROSTER_ADDRESS_MAX 128
#define ROSTER_VERSION_MAX 32
#define ROSTER_KEY_MAX	   72

struct roster_key {
	bool present;
	int64_t create_rev;
	int64_t mod_rev;
	int64_t lease;
	int64_t rev; /* of the last news, even if the key does not exist */
	int port;    /* see struct key_info */
	char value[ROSTER_ADDRESS_MAX];
	char instance[REQUEST_TEXT_MAX];
};

struct roster_member {
	char name[NAME_MAX_LEN + 1];
	bool present; /* it has a record */
	bool valid;   /* and the record's MAC is right */
	bool voting;
	bool mine;
	int64_t mod_rev;
	int64_t rev;
	char key[ROSTER_KEY_MAX]; /* hash of its public key */
	char address[ROSTER_ADDRESS_MAX];
	int port;
	char version[ROSTER_VERSION_MAX]; /* of the running agent, or else from the record */
	struct roster_key active;
	bool is_active;	     /* see above */
	bool was_seen;	     /* it ceased to be active after the revision of roster_set_start() */
	usec_t since;	     /* when is_active last changed, or when the name was first seen */
	usec_t register_by;  /* if it went in a stall: its nodes stay until then; else 0 */
	int64_t active_rev;  /* the highest revision at which it was certainly active */
	int64_t written_rev; /* at which it last wrote its active key or the leader key */
	int64_t registered_rev; /* at which it last wrote its active key */
	bool listed[2];		/* the current listing has its record, and its active key */
};

struct roster;

enum roster_filter {
	ROSTER_ACTIVE = 1,     /* only active members */
	ROSTER_OFFLINE = 2,    /* only members that are not active */
	ROSTER_VOTING = 4,     /* only voting members */
	ROSTER_NONVOTING = 8,  /* only nonvoting members */
	ROSTER_NO_LEADER = 16, /* without the leader */
};

typedef int roster_compare_fn(const struct roster_member *a, const struct roster_member *b);

struct roster *roster_new(void);
void roster_free(struct roster *r);

/* Take news of a key. Return true if that changed the roster. revision: of the read or transaction
 * that the news comes from, which counts if the key does not exist; 0 for news from the current
 * listing or from the watch. */
bool roster_update_record(struct roster *r, usec_t now, const char *name,
	const struct record_info *info, int64_t revision);
bool roster_update_active(struct roster *r, usec_t now, const char *name,
	const struct key_info *info, int64_t revision);
bool roster_update_leader(struct roster *r, const struct key_info *info, int64_t revision);

/* Call it with the revision of the first reply from etcd; later calls have no effect. News up to
 * this revision is from before this agent's start: a copy of the database on disk, and the watch
 * that continues it, bring such news. See roster_member.was_seen. */
void roster_set_start(struct roster *r, int64_t revision);

/* When this member got quorum after its start or after an outage, and the revision of that read. A
 * lease that ends before `until` may have lost its owner before. */
struct roster_return {
	usec_t at, until;
	int64_t revision;
};
void roster_set_return(struct roster *r, const struct roster_return *back);
/* What was written at this revision is newer than that return. */
bool roster_is_after_return(const struct roster *r, int64_t revision);
/* If m is not active, and nothing shows that it was alive after that return: since when it is missed,
 * but not before the return. Otherwise 0. */
usec_t roster_awaited_since(const struct roster *r, const struct roster_member *m);

/* A time in which this member can't renew its lease. Other members may lose theirs for the same reason. */
struct roster_stall {
	usec_t since, now;
	usec_t window_end;  /* a member that becomes inactive before this time ... */
	usec_t register_by; /* ... has until this one to register again */
};
/* Call it before each piece of news while the stall lasts, and at its end. Waits that are running are extended by the
 * duration of the stall. They do not begin anew, so an etcd that is always slow can't prevent a failover. */
void roster_note_stall(struct roster *r, const struct roster_stall *stall);

/* A complete listing at a revision: call roster_listing_begin(), then roster_update_...() for each
 * key that exists, then roster_listing_end(). Keys that were not mentioned do not exist at that
 * revision. */
void roster_listing_begin(struct roster *r);
bool roster_listing_end(struct roster *r, usec_t now, int64_t revision);
/* There has been a complete listing. */
bool roster_complete(const struct roster *r);

/* NULL if the name is unknown. */
const struct roster_member *roster_find(const struct roster *r, const char *name);
/* False, too, if there is no such member. */
bool roster_is_nonvoting(const struct roster *r, const char *name);
/* The member whose valid record has this member's public key, whatever its name is; NULL: there is
 * none. */
const struct roster_member *roster_find_own(const struct roster *r);
/* Another member with a valid record and the public key of m; NULL: there is none. */
const struct roster_member *roster_find_twin(const struct roster *r, const struct roster_member *m);
const struct roster_key *roster_leader_key(const struct roster *r);
/* Returns when an inactive member went away. moved_at and moved_rev are when its nodes were last
 * moved away because it was gone (0 and 0: never). If it was active before that move, and not
 * since, it had gone by then, even if a listing has shown that only later. */
usec_t roster_gone_since(const struct roster_member *m, usec_t moved_at, int64_t moved_rev);
/* The leader: the member that the leader key names. NULL if the key does not exist or has no lease,
 * or if the member has no valid record. */
const struct roster_member *roster_leader_member(const struct roster *r);
/* The leader that the member `self` reports, or NULL. It names itself only while it leads: its
 * lease can end, and another member can be elected, before this roster shows that. */
const struct roster_member *roster_reported_leader(
	const struct roster *r, const char *self, bool self_leads);
/* The member whose active key hangs on this lease, preferably the one with this name; NULL: there
 * is none. */
const struct roster_member *roster_lease_owner(
	const struct roster *r, int64_t lease, const char *name);
/* Stores members with a valid record that pass the filter (a sum of enum roster_filter), at most
 * max. They are sorted if compare is not NULL. Returns how many pass the filter. */
unsigned roster_list(const struct roster *r, unsigned filter, roster_compare_fn *compare,
	const struct roster_member **ret, unsigned max);
/* Count active keys that make no member active; invalid records. */
unsigned roster_count_foreign(const struct roster *r);
unsigned roster_count_invalid(const struct roster *r);
/* No new member with this name may join: there are ROSTER_MEMBERS_MAX members, and it is none of
 * them. */
bool roster_full(const struct roster *r, const char *name);
/* In the last listing or since, a member was left out because there are too many names. So a name
 * that is not in the roster may be a member's all the same. */
bool roster_over_limit(const struct roster *r);
/* The highest revision of any news. */
int64_t roster_revision(const struct roster *r);
/* Grows with each change of a member or of the leader key; never 0. Work that walks all members compares it, so that
 * renewals and pulses cost the same with any number of members. */
uint64_t roster_changes(const struct roster *r);

#endif
