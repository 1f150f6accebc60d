/*
 * struct dependencies: facts about what one member depends on (findings/facts.h).
 *
 * All zero: nothing is wrong. A string is NULL if there is nothing to report. Texts of findings are shared through etcd, so
 * they have no value that changes all the time.
 */
#ifndef FINDINGS_DEPENDENCIES_H
#define FINDINGS_DEPENDENCIES_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/usec.h"

/* A port of another active member to which new connections fail. */
struct port_facts {
	const char *member;
	int port;
	const char *error;
	const char *
		command; /* opens it in a firewall like this server's; NULL: nothing points to a firewall */
	const char *unrouted; /* the member's address, if this server has no route to it */
};

enum { PORT_NEXT, PORT_OTHER, PORT_ETCD, PORTS };

/* The next active member by name. */
struct neighbour_facts {
	const char *member;
	usec_t ahead; /* its clock is, at least; negative: behind */
	/* The first option that has to be the same on all members, and differs. */
	const char *option;
	int64_t here, there;
};

/* A member whose agent answers, although it is offline or this member has no quorum. */
struct absent_facts {
	const char *member;
	usec_t ahead; /* as above */
	const char *
		join_at; /* this member as the argument of a join, if the other does not know it; else NULL */
};

/* From this difference of two clocks on, the built-in etcd refuses new certificates (trust/etcd_ca.c). */
#define CLOCK_SKEW_FATAL (86400 * USEC_PER_SEC)

struct disk_facts {
	uint64_t size, free; /* bytes; size 0: unknown */
	bool no_inodes, read_only;
	const char *folder;
};

enum { DISK_ETCD, DISK_STATE, DISK_CONFIG, DISKS };

struct certificate_facts {
	usec_t not_before, not_after; /* since 1970; not_after 0: there is no such certificate */
};

enum { CERTIFICATE_MEMBER, CERTIFICATE_CA, CERTIFICATE_ETCD, CERTIFICATE_ETCD_CA, CERTIFICATES };

/* The server certificate of an endpoint of an external etcd. */
struct endpoint_facts {
	const char *url;
	struct certificate_facts certificate;
};

#define ENDPOINT_FACTS_MAX 16

struct dependencies {
	usec_t wall; /* now, since 1970 */

	struct port_facts ports[PORTS];
	const char *listen_error;
	const char *lost_address; /* that it announces until its next start */
	const char *socket_taken; /* the path, if another program listens there */
	struct neighbour_facts neighbour;
	struct absent_facts absent;

	const char *write_error; /* etcd has refused this member's last put */
	const char *refusal;	 /* etcd keeps refusing some requests of this member */
	const char *watch_error; /* why its last watch has failed */
	/* For how long this member has had quorum and a leader, but has seen no pulse. */
	usec_t pulse_age;
	uint64_t etcd_size, etcd_quota; /* bytes; quota 0: unknown */
	const char *
		etcd_error; /* of this server's etcd or its supervisor, unless etcd/hosts/ has it */
	usec_t etcd_error_age;
	const char *snapshot_error;

	struct disk_facts disks[DISKS];
	usec_t disk_wait; /* for how long the present poll of the disks has been running */
	const struct err *file_error;		/* of a file that the next start needs */
	const char *file_remedy;		/* NULL: that of the row */
	const char *start_error, *start_remedy; /* a cause outside of the agent's files */
	const char *units_disabled, *units_masked;
	const char *restored; /* identity_find_restored() */
	bool key_missing;
	const char *prefix; /* of the keys in etcd */

	struct certificate_facts certificates[CERTIFICATES];
	struct endpoint_facts endpoints[ENDPOINT_FACTS_MAX];
	const char *renewal_error;

	const char *hook_refused;
	size_t hooks_refused;
	const char *hook_error, *hook_program;
	size_t hooks_failed;
	usec_t hook_delay;
	size_t hooks_missing;
	const char *hook_missing, *hook_owner; /* one of them, and a member that has it */

	const char *keepalived_peer; /* a member like this one that runs it */
	const char *keepalived_mark; /* the file which shows that it has run here */

	const char *hardware_error; /* unless an outage has it */
	usec_t hardware_error_age;
	const char *failing_node,
		*failing_error; /* an example, if most nodes have stopped working */
	const char *consoles_down, *requests_failed; /* with the counts and the noderange */
	const char *logs_stopped;		     /* their folder */
	struct disk_facts log_disk;		     /* of confluent */
	const char *setup_error, *setup_remedy;	     /* struct setup_rehearsal */
	const char *unfinished; /* the `collective hardware` command that has to be repeated */
	bool confluent_down;	/* only with setup_error */
	int closed_port;	/* confluent runs, but nothing listens at this port of it */
	bool confluent_unused;	/* it is installed, but not set up for the agent */
	bool bridge_outdated;
	size_t managed; /* nodes; only if confluent is unused */

	const char *reload_error, *needs_restart, *unsafe_path;
	const char *roles_error, *roles_mistake; /* of authorization.yaml */
	size_t invalid_keys;
	const char *invalid_key, *invalid_why; /* one of them; NULL: only the log names them */
};

#endif
