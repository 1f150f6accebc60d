/*
 * struct recovery_core: the decisions of copy/recovery.h. It is pure: facts and the time in, the next step out.
 *
 * Each attempt reads etcd/fork (record/fork_record.h), and one row of recovery_rules says what follows. The member with the
 * newest cache works. The others wait until the record is closed for the first time. If it does not change for
 * RECOVERY_TAKE_OVER, they take the work over, because that member may be dead.
 *
 * That member may also be just slow. It then takes the work back, and whoever has interrupted it waits twice as long next
 * time. With a fixed time, members that need longer for their listings would interrupt each other forever.
 *
 * The deadline counts from a failure, and not from the start, so it ends no recovery that is only slow.
 */
#ifndef COPY_RECOVERY_CORE_H
#define COPY_RECOVERY_CORE_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"
#include "plan/carryover.h"
#include "record/fork_record.h"

constexpr usec_t RECOVERY_TAKE_OVER = 30 * USEC_PER_SEC;
/* For attempts that fail without a write between them. */
constexpr usec_t RECOVERY_TIMEOUT = 30 * USEC_PER_SEC;
/* For a listing that gets no further. It is longer, because etcd/sync.h tries ever smaller pages meanwhile. */
constexpr usec_t RECOVERY_LIST_TIMEOUT = 60 * USEC_PER_SEC;

enum recovery_step {
	RECOVERY_END,	  /* etcd's data may be used */
	RECOVERY_WAIT,	  /* begin another attempt after a pause */
	RECOVERY_SEARCH,  /* list etcd, and call recovery_core_searched() */
	RECOVERY_OPEN,	  /* write `fork`, call recovery_core_opened(), and correct the data */
	RECOVERY_CORRECT, /* the record is open already */
};

enum recovery_rule {
	RULE_STRANGER,
	RULE_CURRENT,
	RULE_EMPTY,
	RULE_UNRELATED,
	RULE_SUSPECT,
	RULE_NOT_NEWER,
	RULE_DISCOVERED,
	RULE_NEWER,
	RULE_EQUAL,
	RULE_SETTLED,
	RULE_OLDER,
	RULE_TAKE_OVER,
	RULE_RESCUE,
	RULE_RESCUED,
	RECOVERY_RULES
};

struct recovery_row {
	const char *name;
	enum recovery_step step;
	const char *reason;
};

extern const struct recovery_row recovery_rules[RECOVERY_RULES];

/* What an attempt has read. */
struct recovery_facts {
	struct fork_facts etcd, cache;
	/* For a member: */
	uint64_t cluster_id; /* that the cache has followed */
	bool is_member;	     /* of the collective in this etcd */
	bool has_last_write; /* etcd has the cache's last change */
	/* For a rescue: */
	unsigned epoch;	  /* of the new etcd; 0: this is no rescue */
	int64_t restored; /* the revision of its data */
	int64_t cached;	  /* that of the cache; 0: there is none */
	int64_t newest;	  /* that any member has of the former etcd */
};

/* Begins zeroed. Only the functions below write it. */
struct recovery_core {
	struct recovery_facts facts;
	enum recovery_rule rule; /* that was applied last */
	bool forked;		 /* the cache is of another history than etcd */

	/* For the correction. */
	struct fork_record fork; /* as it is to be written */
	int64_t fork_mod;	 /* each write compares the record's revision with this */
	bool uses_cache;
	enum carryover_trust trust;
	int64_t shared; /* as in struct carryover */

	int64_t awaited; /* the revision of the record for which it waits */
	usec_t take_over_at;
	unsigned take_overs;
	usec_t deadline; /* 0: nothing has failed since the last progress */
	size_t listed;	 /* the most keys that this attempt's listing has had */
	usec_t listed_at;
};

enum recovery_step recovery_core_probed(
	struct recovery_core *core, usec_t now, const struct recovery_facts *facts);
/* foreign: the revision of etcd's first entry of history that the cache never had; 0: there is none. */
enum recovery_step recovery_core_searched(struct recovery_core *core, int64_t foreign);
/* The open record was written at this revision. */
void recovery_core_opened(struct recovery_core *core, int64_t revision);
/* A batch of corrections was written. */
void recovery_core_wrote(struct recovery_core *core);
/* All objects are correct: makes `fork` the closed record. The revisions are those of the listing and of the last
 * transaction. */
void recovery_core_close(struct recovery_core *core, int64_t listing, int64_t transaction);

/* A transaction has failed, or its compares have. True: give up; false: begin another attempt. */
[[nodiscard]] bool recovery_core_failed(struct recovery_core *core, usec_t now);
/* Call it regularly during a listing, with the number of keys since that began. True: give up. */
[[nodiscard]] bool recovery_core_is_stalled(struct recovery_core *core, usec_t now, size_t keys);

#endif
