/*
 * struct facts: what findings are decided from, as plain values. monitoring/status fills it for one evaluation; it owns
 * nothing. Strings are NULL, and numbers 0, where there is nothing to report.
 */
#ifndef FINDINGS_FACTS_H
#define FINDINGS_FACTS_H

#include <stddef.h>
#include <stdint.h>

#include "core/server_verdict.h"
#include "core/stopping.h"
#include "findings/dependencies.h"
#include "findings/legacy.h"

enum etcd_role { ETCD_ROLE_NONE, ETCD_ROLE_LEARNER, ETCD_ROLE_VOTER, ETCD_ROLE_EXTERNAL };

/* member_facts.site of a member whose confluent could deploy, but has no keys; and its `roles` without the file. */
#define SITE_NONE "none"

/* True: a member with that member_facts.site has the keys that nodes trust. */
bool facts_site_deploys(const char *site);

struct member_facts {
	const char *name, *address, *version, *confluent;
	const char *listen;	   /* its status.listen */
	const char *pyghmi, *site; /* its version; a checksum of the keys that nodes trust */
	const char *roles;	   /* a checksum of authorization.yaml */
	bool active;		   /* without quorum: as last known */
	bool eligible;		   /* to lead, and to be a voter */
	bool draining, holds_stop;
	/* Who has ordered each, and why: "by root on mgt1: bad DIMM". NULL: nobody, or not known. */
	const char *drained_by, *stop_by;
	usec_t stop_at;		/* since when it holds the stop, on the wall clock; 0: not known */
	bool shut_down;		/* it has said so before it went */
	int64_t since;		/* when `active` changed, in seconds since 1970; 0: not known */
	const char *since_text; /* of one that is offline: "09:14" */
	size_t nodes;
	const char *twin; /* a later member with the same key */
	/* As in struct own_facts, if it has said so directly, because etcd can't pass it on. */
	const char *address_missing;
	const char *too_old;	/* its release, if that does not work beside this one */
	const char *unreported; /* why its findings are not known */
	const char *outage;	/* why it can't drive hardware */
	bool outage_failed;	/* hardware.delay has passed */
	bool outage_starting;	/* confluent starts, or works again */
	bool unprobed; /* it has just started, and does not know yet which BMCs it reaches */
	/* As struct reach_loss. */
	struct {
		size_t nodes;
		const char *node, *networks;
	} out_of_reach;
	enum etcd_role etcd_role;
	enum etcd_state etcd_state;
	const char *unreached;	  /* as in struct stopping_member */
	bool behind;		  /* it has quorum, but gets no data from etcd */
	const char *etcd_address; /* at which its built-in etcd listens */
	const char *etcd_unable, *etcd_error;
	size_t etcd_slow_ms; /* of a write to its disk, if that is too slow */
};

/* One of the nodes that a finding counts, with its attributes. node NULL: none is known. */
struct node_example {
	const char *node, *manager, *candidates;
	bool no_member; /* its manager is none */
};

struct node_facts {
	bool known;
	size_t all;
	/* as in struct failover_executor_counts */
	size_t orphaned, left_alone, stranded, waiting, kept;
	int64_t waiting_until; /* seconds since 1970 */
	/* as in struct failover_executor_outlook */
	size_t unmanaged, no_other, no_candidates, unusable, unknown;
	const char *first_unmanaged, *why_unusable, *first_unknown, *most_affected;
	size_t broken;
	const char *first_broken, *why_broken;
	size_t to_rebalance, ignored;
	const char *why_rebalance, *first_ignored;
	struct {
		size_t n;
		const char *noderange;
	} legacy[LEGACY_SETTINGS];
	struct {
		struct node_example orphaned, left_alone, stranded, waiting, kept, no_other,
			no_candidates;
	} example;
};

/* As the sets of struct casualties. */
enum casualty_kind { CASUALTY_CUT_OFF, CASUALTY_MOVED, CASUALTY_INTERRUPTED, CASUALTY_OVERDUE };

/* Nodes that have not finished their installation since its server, or the confluent there, was lost. */
struct casualty_facts {
	const char *server, *noderange;
	size_t n;
	enum casualty_kind kind;
};

/* As struct holders_fault. address NULL: there is no such fault. */
struct floating_facts {
	const char *address, *members;
};

/* A server of an external etcd, in the words of the operation `status`. */
struct etcd_server_facts {
	const char *name, *url, *role, *state;
};

struct etcd_facts {
	bool external;
	struct etcd_server_facts servers[ENDPOINT_FACTS_MAX];
	size_t n_servers;
	/* What a standalone server knows about its external etcd. */
	bool untested, has_collective;
	const char *access_error;
	unsigned wanted; /* etcd.voters */
	/* of the voters, some work, and of some that is not known yet */
	unsigned voters, working, unknown;
	const char *
		misplaced; /* a server whose voter does not listen where etcd lists it; NULL: none */
	const char *error; /* members that do not answer, and alarms */
	bool alarm;
	bool fault;		      /* the error names a server that answers, but does not work */
	size_t revoked;		      /* deleted members, if they are too many */
	const char *snapshot_overdue; /* why; "": not known */
	size_t clear_secrets;
};

/* For the rows of the scope OWN. */
struct own_facts {
	const char *error; /* of the member */
	const char *etcd_options, *saved_cache, *disk_error, *guard_error;
	const char *confluent;			    /* its version */
	const char *listen, *pyghmi, *site, *roles; /* as in struct member_facts */
	const char *unreached;
	const char *floating,
		*floating_held;	     /* the addresses that it expects, and holds, with commas */
	const char *address_missing; /* with the substitute, if it uses one */
	const char *hooks; /* their paths in hooks.d, with commas; NULL: not known, or too many */
	bool hardware;	   /* it is set up to drive hardware */
	bool keepalived;   /* it runs, with this package's health script */
	bool behind;
};

struct facts {
	const char *name;    /* of this member */
	const char *silence; /* status.silence */
	/* For each row with findings_reported, by enum finding_id: the detail. May be NULL. */
	const char *const *reported;
	bool standalone; /* it has no database; it is the only member */
	bool quorum;
	const char *removed;
	bool erased;	       /* it is removed, and so are all other members */
	bool held;	       /* etcd was rolled back, and that was not accepted yet */
	const char *waits_for; /* without quorum: which servers have to be started */
	struct own_facts own;
	struct dependencies depends;

	/* The rest is not filled when only the rows of the scope OWN are decided. */
	bool behind; /* the cache lacks changes, although there is quorum */
	bool paused;
	const char *leader;
	struct member_facts *members; /* in natural order */
	size_t n_members;
	struct node_facts nodes;
	struct casualty_facts *casualties;
	size_t n_casualties;
	struct floating_facts unheld, shared;
	struct etcd_facts etcd;
	struct stopping_tolerance tolerance;
};

#endif
