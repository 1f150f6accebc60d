/*
 * struct history: who changed what in the collective, as stored in etcd. An entry is written by the
 * transaction that makes the change, so there is an entry for every change, and no entry without one.
 *
 * A key is FOLDER/<time>-<seq>: the UTC time as 20261122T075036.123456Z, and a part that no other
 * writer uses. The kind decides the folder: history/ has leaders, moves and orders, removals/ the
 * removals of nodes, edits/ what commands have changed in the database, moves/ which managers they have
 * changed by that, presence/ when members went
 * and returned, incidents/ when a guard has killed confluent, reports/ the reports of
 * nodes that were lost, and changes/ the rest. A release
 * warns of unknown kinds in the folders that it knows, and ignores the other folders. Each folder keeps its latest HISTORY_MAX entries, so many entries of one
 * do not displace those of another. Entries are shown in the order of their revisions, because
 * clocks differ.
 *
 * `reason` and HISTORY_WHAT are for people. What a program has to know has a field of its own.
 */
#ifndef RECORD_HISTORY_H
#define RECORD_HISTORY_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/err.h"
#include "base/list.h"
#include "base/name.h"
#include "base/usec.h"
#include "wire/json.h"

#define HISTORY_MAX	    1000
#define HISTORY_FROM_TO_MAX 64 /* pairs in one entry */
#define HISTORY_KEY_MAX	    128
#define HISTORY_REASON_MAX  500
#define HISTORY_RANGE_MAX   1000
#define HISTORY_ACTOR_MAX   32
#define HISTORY_TASK_MAX    48
#define HISTORY_USER_MAX    129
#define HISTORY_LIST_MAX    3000 /* bytes of one list of an entry */
/* An actor as history_actor() writes it. */
#define HISTORY_WHO_MAX (HISTORY_USER_MAX + 1 + NAME_MAX_LEN)
/* Entries of one folder in memory. If etcd has more, the oldest are not kept here. */
#define HISTORY_KEPT_MAX (2 * HISTORY_MAX)

struct change_filter;
struct etcd_kv;
struct etcd_txn;
struct history;
struct noderange_list;
struct roster_member;

enum history_kind {
	HISTORY_LEADER,	   /* from: the former leader (may be ""); to: the new one */
	HISTORY_RESIGN,	   /* from: the member that resigned */
	HISTORY_FAILOVER,  /* moves, because the managers were gone */
	HISTORY_DRAIN,	   /* moves, because of a drain */
	HISTORY_REBALANCE, /* moves, because of a rebalancing */
	HISTORY_DRAIN_ORDERED,
	HISTORY_DRAIN_ENDED,
	HISTORY_PAUSED,
	HISTORY_RESUMED,
	HISTORY_REBALANCE_ORDERED,
	HISTORY_INVITED,
	HISTORY_JOINED, /* actor and by: who made the invitation */
	HISTORY_DELETED,
	HISTORY_REKEY_ORDERED,
	HISTORY_REKEYED,
	HISTORY_LEARNER_ADDED,
	HISTORY_LEARNER_REMOVED,
	HISTORY_VOTER_ADDED,
	HISTORY_VOTER_REMOVED,
	HISTORY_RESCUED,
	HISTORY_MIGRATED,
	HISTORY_RESTORED,
	HISTORY_ASSIGNED,
	HISTORY_SHUTDOWN, /* written by the member itself, before it goes */
	HISTORY_OFFLINE,  /* written by the leader, like the next */
	HISTORY_RETURNED,
	HISTORY_KILLED,	     /* the member's confluent, by its guard */
	HISTORY_REPORT_LOST, /* of the nodes in the list HISTORY_NODES */
	HISTORY_REMOVED,     /* nodes */
	HISTORY_CHANGED,     /* nodes, groups or accounts, by one command */
	HISTORY_MOVED,	     /* the managers that a command has changed (write/move_log.h) */
};
#define HISTORY_KINDS (HISTORY_MOVED + 1)
/* The name in etcd and in replies: "leader", "failover", "drain-ordered", … */
const char *history_kind_name(enum history_kind kind);
/* One of the folders above, such as KEY_HISTORY. */
const char *history_kind_folder(enum history_kind kind);

/* The lists of what an entry has changed, with commas between their items. The item "..." stands for those that do not fit. */
enum history_list {
	HISTORY_NODES,	   /* a noderange */
	HISTORY_NEW_NODES, /* a noderange of the names that a rename has given */
	HISTORY_GROUPS,
	HISTORY_NEW_GROUPS,
	HISTORY_USERS,
	HISTORY_USERGROUPS,
	HISTORY_ATTRIBUTES, /* the full names of those that the command sets or clears */
	HISTORY_WHAT,	    /* "created", "location.u", "role=Operator" */
};
#define HISTORY_LISTS (HISTORY_WHAT + 1)

struct history_count {
	char from[NAME_MAX_LEN + 1], to[NAME_MAX_LEN + 1];
	size_t nodes;
	char *noderange; /* all of them; NULL: the entry is older than 0.9.0 */
};

struct history_entry {
	struct list link;
	char key[HISTORY_KEY_MAX]; /* relative to the prefix */
	int64_t revision;	   /* of the last write */
	int64_t created;	   /* the revision of the first one */
	enum history_kind kind;
	usec_t at;		   /* wall clock of the member that wrote it */
	char by[NAME_MAX_LEN + 1]; /* that member */
	char actor
		[HISTORY_USER_MAX]; /* that requested it: "leader", "confluent", "root", "uid 1000" */
	char origin[NAME_MAX_LEN + 1]; /* the member where the actor gave the command; "": by */
	char member[NAME_MAX_LEN + 1]; /* that the entry concerns */
	char from[NAME_MAX_LEN + 1], to[NAME_MAX_LEN + 1];
	char *reason;	/* NULL: none */
	char batch[48]; /* shared by the entries of one plan; "": none */
	int64_t fence;	/* create_revision of the writer's leader key; 0: not written by a leader */
	struct history_count *counts; /* moves */
	size_t n_counts;
	int64_t nodes, requested; /* of a removal: removed so far, and in the whole request */
	char *noderange; /* of the request; it has the item "..." if names are left out. NULL: none */
	char *lists[HISTORY_LISTS]; /* NULL: empty */
	struct history_entry *
		with; /* of a removal that is to be written: its HISTORY_CHANGED, held; NULL: none */
	char *objects; /* of a command, in this transaction: "nodes/n1,groups/g". NULL: it is older than 0.7.0 */
	/* Of an entry that `restores`: the keys of accounts in this transaction, each with a line end. NULL: none. */
	char *accounts;
	bool restores;	 /* it is a restore of 0.9.0 or later, or the undo of one */
	int64_t session; /* of the command on its server, see api/peer_login.h; 0: unknown */
	int64_t undoes;	 /* of an undo: the revision of the entry that it takes back */
	/* The same in all runs of one undo or restore: the label that is undone, or a checksum of the backup. "": unknown. */
	char task[HISTORY_TASK_MAX];
	int64_t continues; /* of a repeated one: the revision at which its first run began; 0: it is the first */
	bool unfinished; /* a restore is running, or it or its client was interrupted */
	/* Of HISTORY_MOVED: the key and kind of the command's own entry. */
	char command[HISTORY_KEY_MAX];
	enum history_kind command_kind;
	bool lacks_moves; /* it is a HISTORY_CHANGED of 0.9.0 or earlier, which wrote no HISTORY_MOVED */
	int64_t began; /* of a restore: it has written nothing up to this revision */
	/* Of a failover: all former managers were shut down, or gave up BMCs, so no hold-down begins. Of HISTORY_OFFLINE: the
	 * member was shut down or drained. */
	bool planned;
	bool listed;	/* since history_begin() */
	unsigned users; /* the history, and each history_hold() */
};

struct history *history_new(void);
void history_free(struct history *history); /* NULL is fine */
void history_entry_done(struct history_entry *entry);

/* ---- input from etcd: as in record/orders.h ---- */
void history_begin(struct history *history);
void history_end(struct history *history);
/* now: CLOCK_BOOTTIME, wall: CLOCK_REALTIME, of this machine. */
[[nodiscard]] bool history_key(struct history *history, const char *path, const struct etcd_kv *kv,
	bool deleted, usec_t now, usec_t wall, int *ret_rc, struct err *err);

/* ---- reading ---- */
size_t history_count(const struct history *history);
/* List of struct history_entry by revision, oldest first. */
const struct list *history_list(const struct history *history);
/* Returns when nodes were last moved away from this member because it was gone, on CLOCK_BOOTTIME
 * of this machine. 0: never, as far as is known. An entry that came through the watch counts from
 * its arrival. One from a listing is dated by its age on the wall clock; the result is never in the
 * future, and is negative if the move was before this machine's boot. *ret_revision: revision of
 * the last of these moves; 0: unknown. */
usec_t history_moved_at(const struct history *history, const char *member, int64_t *ret_revision);
/* The revision at which this member has said that its server shuts down. 0: it has not since it registered last, or that
 * registration is not known. */
int64_t history_shutdown(const struct history *history, const struct roster_member *member);
/* Grows whenever history_shutdown() may return something else for a member that has not changed. */
uint64_t history_shutdown_changes(const struct history *history);
/* The revision of the last entry about this member's going or return; 0: none. *ret_offline: it is about its going. */
int64_t history_presence(const struct history *history, const char *member, bool *ret_offline);
/* The latest entry of a kind; NULL: none. */
const struct history_entry *history_last(const struct history *history, enum history_kind kind);
/* The latest entry of a kind about this member; NULL: none. */
const struct history_entry *history_last_about(
	const struct history *history, enum history_kind kind, const char *member);
/* The name of the last leader, "" if unknown. *ret_resigned: it has resigned since. */
const char *history_last_leader(const struct history *history, bool *ret_resigned);
/* A held entry stays valid until it is released, even if it is removed from the history. Its link
 * does not. */
void history_hold(struct history_entry *entry);
void history_release(struct history_entry *entry);

/* ---- replies (history_reader.c) ---- */

/* Reads the latest max entries (0: all) for a reply, oldest first. The reader sees the history as
 * it was when the reader was made. It merges the entries of one batch: the result has the sum of
 * their moves, the latest revision and the earliest time. Empty members are left out:
 * {"kind":"failover","at":1795333837.25,"revision":"9812","by":"mgt1","actor":"leader",
 * "member":NAME,"from":NAME,"to":NAME,"reason":TEXT,"fence":"812","nodes":63,
 * "moves":[{"from":"mgt2","to":"mgt1","nodes":32},{"from":"mgt2","to":"mgt3","nodes":31}]} */
struct history_reader;
struct history_reader *history_reader_new(const struct history *history, size_t max);
/* The same for the entries that the filter accepts; the reader above leaves out HISTORY_CHANGED and HISTORY_MOVED. Moves have only the nodes that
 * the filter selects, and name them: {"from":"mgt2","to":"mgt1","nodes":2,"noderange":"n[1,3]"}. */
struct history_reader *history_reader_new_filtered(
	const struct history *history, size_t max, struct change_filter *filter);
void history_reader_free(struct history_reader *reader); /* NULL is fine */
/* 1: *ret is the next entry; the caller frees it. 0: there are no more. -EAGAIN: call again; the
 * work is divided so that each call takes a millisecond or two at most. */
[[nodiscard]] int history_reader_next(struct history_reader *reader, json **ret);
/* The entry that history_reader_next() has returned last; of merged ones, the newest. It is valid as long as the reader. */
struct history_entry *history_reader_current(const struct history_reader *reader);
/* The latest max entries as an array, oldest first, each with its sentence as "text"
 * (wire/history_sentence.h). It works in one go, so max is meant to be a screenful. */
json *history_latest(const struct history *history, size_t max);
/* The sentence without the reason, as a reason for what follows from the entry. New. */
char *history_cause(const struct history_entry *entry);

/* ---- the value of a key (history_entry.c) ---- */

/* Returns the names as a noderange for one of an entry's lists; the caller frees it. NULL: there are none. */
char *history_fold(const struct noderange_list *names);
/* Returns the value for etcd; the caller frees it. Replaces invalid characters and cuts texts that
 * are too long. */
char *history_encode(const struct history_entry *entry);
/* Sets all members of *ret but key and revision. Release it with history_entry_done(). */
[[nodiscard]] int history_decode(
	struct history_entry *ret, const char *value, size_t len, struct err *err);
/* The whole entry at this path, for history_release(). */
[[nodiscard]] int history_entry_read(
	struct history_entry **ret, const char *path, const struct etcd_kv *kv, struct err *err);
/* Returns an entry, or several merged ones, as JSON for a reply. It has the numbers of moved nodes, not their names. */
json *history_to_json(const struct history_entry *entry);

/* ---- writing ---- */
/* Makes a key that no other writer uses. by: this member. Use each key for one change only: a
 * transaction that may be sent twice compares that the key does not exist, and is thus applied once
 * only. */
void history_make_key(char ret[HISTORY_KEY_MAX], usec_t wall, const char *by);
/* Adds the entry to the transaction, under the prefix and the entry's key. */
void history_put(struct etcd_txn *txn, const char *prefix, const struct history_entry *entry);

struct history_spec {
	enum history_kind kind;
	const char *by;			     /* this member */
	const char *actor, *member, *reason; /* NULL: none */
};
/* An entry of the present time with a key of its own, for history_release(). */
struct history_entry *history_entry_new(const struct history_spec *spec);
/* Adds such an entry to the transaction, whose compares must let it be applied once only. */
void history_add(struct etcd_txn *txn, const char *prefix, const struct history_spec *spec);
/* The actor for a history_spec: "USER", or "USER:ORIGIN" if the command was given on another member. No login name
 * has a colon. */
const char *history_actor(const char *user, const char *origin, char ret[HISTORY_WHO_MAX]);
/* Sets actor and origin from such a text. */
void history_set_actor(struct history_entry *entry, const char *actor);

/* True if a folder has more than HISTORY_MAX entries. The leader deletes the excess. */
bool history_overflows(const struct history *history);
/* True if a folder has half as many again. The leader may not know that folder, so every member deletes the excess then. */
bool history_is_neglected(const struct history *history);
/* Adds the deletion of the oldest of those entries, at most max of them, and returns their number.
 * The transaction needs no conditions for them, because an old entry is never written again. edits/ and moves/ may
 * exceed HISTORY_MAX by a tenth, so that only one command in a hundred causes a deletion. */
size_t history_prune(
	const struct history *history, struct etcd_txn *txn, const char *prefix, size_t max);

#endif
