/*
 * The keys below etcd/ in a collective that runs its own etcd. They exist only there.
 *
 *     etcd/members          written by the leader after each change of etcd's members: a copy of etcd's own list, which
 *                           wakes the members up, and tells them the endpoints also when etcd does not answer
 *     etcd/hosts/NAME       written by each member about its server
 *     etcd/revoked/HASH     a deleted member's public key, whose certificates etcd refuses
 *     etcd/snapshot         the last snapshot, written by the member that has made it
 *     etcd/rescued          what the last rescue has restored, written by the rescued member
 */
#ifndef RECORD_ETCD_RECORDS_H
#define RECORD_ETCD_RECORDS_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/macros.h"
#include "base/name.h"
#include "base/text.h"
#include "record/history.h"
#include "trust/bundle.h"
#include "trust/seal.h"

#define ETCD_RECORD_MEMBERS_MAX 16
#define ETCD_RECORD_URL_MAX	256
#define ETCD_RECORD_RUN_MAX	64
#define ETCD_RECORD_KEYS_MAX	(1 + BUNDLE_HELD_MAX)

/* The id of a collective key; "": none. */
typedef char etcd_record_key[SEAL_KEY_ID_LEN + 1];

/* {"cluster":"hex","members":[{"id":"hex","name":"mgt1","peer":"https://…","client":"https://…","learner":true}],
 *  "restart":{"name":"mgt2","since":…}} */
struct etcd_members_record {
	uint64_t cluster_id;
	size_t n;
	struct etcd_record_member {
		uint64_t id;
		char host[NAME_MAX_LEN + 1]; /* the collective's member; "": unknown */
		char peer[ETCD_RECORD_URL_MAX];
		char client[ETCD_RECORD_URL_MAX]; /* "": it has not started yet */
		bool learner;
	} at[ETCD_RECORD_MEMBERS_MAX];
	char restart[NAME_MAX_LEN +
		     1]; /* this member is to restart its etcd, if it still runs as `run`; "": none */
	char run[ETCD_RECORD_RUN_MAX];
};

/* {"address":"10.0.0.2","client":13002,"peer":13003,"installed":"3.4.23","running":"3.4.23","run":"…","trust":["keyid"],
 *  "lost":"hex","unable":"etcd is not installed","trouble":"etcd can't start …",
 *  "disk_ms":3} */
struct etcd_host_record {
	char address[ETCD_RECORD_URL_MAX];
	int client_port, peer_port;
	char installed[32];	       /* version of the program; "": there is none */
	char running[32];	       /* "": it does not run */
	char run[ETCD_RECORD_RUN_MAX]; /* identifies the running process; another one after each restart */
	/* The running etcd trusts the authorities of these keys; the first "" ends the list. */
	etcd_record_key trust[ETCD_RECORD_KEYS_MAX];
	etcd_record_key issued; /* the authority of this key has issued this member's certificate */
	bool restart; /* the running etcd should be restarted: it has another version or trusts others than it should */
	/* The etcd member whose data were here, and are gone or can't be used; 0: none. */
	uint64_t lost;
	char configured
		[20]; /* next_bundle_configured() of its collective.conf, which has no effect now */
	char unable[256];  /* why this server can't run etcd; "": it can */
	char trouble[256]; /* what keeps ending its etcd; "": nothing */
	int64_t disk_ms;   /* how long its disk takes for a write; 0: not measured */
	int64_t epoch;	   /* of its bundle: after a rescue the restored records have another one */
};

/* {"name":"mgt3","keys":["1f2e3d4c"]} */
struct etcd_revoked_record {
	char name[NAME_MAX_LEN + 1];
	/* The collective keys that the member may have had. Once nobody trusts their authorities any more, its certificates
	 * are refused anyway. */
	etcd_record_key keys[ETCD_RECORD_KEYS_MAX];
};

/* {"name":"20261223-034512-r4711","by":"mgt1","copy":"mgt2","at":1797997512,"revision":"4711","size":"2097184",
 *  "most_nodes":200} */
struct etcd_snapshot_record {
	char name[NAME_MAX_LEN + 1]; /* the file is BY@NAME in the folder of snapshots */
	char by[NAME_MAX_LEN + 1];   /* the member that has made it, and keeps it */
	char copy[NAME_MAX_LEN + 1]; /* another one that keeps it; "": none yet */
	int64_t at;		     /* seconds since 1970 */
	int64_t revision;	     /* it has at least this one */
	uint64_t size;
	int64_t most_nodes; /* in this daily snapshot or an earlier one */
};

/* {"cluster":"hex","revision":"4711","epoch":412,"at":1797997512.25,"actor":"root","file":"snapshots/…"} */
struct etcd_rescued_record {
	uint64_t cluster_id; /* the database has all changes of this former cluster */
	int64_t revision;    /* up to this one */
	int64_t epoch;	     /* of the bundle that the rescue has made */
	/* For the history: */
	usec_t at; /* 0: the release that has made the rescue wrote no entry */
	char actor[HISTORY_ACTOR_MAX];
	char file[TEXT_PRINTABLE_MAX]; /* that was restored; "": the data of that server's etcd */
};
/* In paths.state_dir: the value waits there until the new etcd takes writes. */
#define ETCD_RESCUED_FILE "rescued"

/* The caller frees the text. */
char *etcd_members_encode(const struct etcd_members_record *record);
[[nodiscard]] int etcd_members_decode(
	struct etcd_members_record *ret, const char *value, size_t len, struct err *err);
char *etcd_host_encode(const struct etcd_host_record *record);
[[nodiscard]] int etcd_host_decode(
	struct etcd_host_record *ret, const char *value, size_t len, struct err *err);
char *etcd_revoked_encode(const struct etcd_revoked_record *record);
[[nodiscard]] int etcd_revoked_decode(
	struct etcd_revoked_record *ret, const char *value, size_t len, struct err *err);
char *etcd_snapshot_encode(const struct etcd_snapshot_record *record);
[[nodiscard]] int etcd_snapshot_decode(
	struct etcd_snapshot_record *ret, const char *value, size_t len, struct err *err);
char *etcd_rescued_encode(const struct etcd_rescued_record *record);
[[nodiscard]] int etcd_rescued_decode(
	struct etcd_rescued_record *ret, const char *value, size_t len, struct err *err);

#endif
