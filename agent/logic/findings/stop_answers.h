/*
 * Turns what the members have answered before a stop (members/command_can_stop.c) into facts for core/stopping.h.
 *
 * A node is deployed by its candidates, or by any member if it has none. It is unserved if a member that stops can deploy it, or
 * may be able to, and none that stays is known to. A fault that is silenced does not count.
 *
 * Pure: no I/O, no clock.
 */
#ifndef FINDINGS_STOP_ANSWERS_H
#define FINDINGS_STOP_ANSWERS_H

#include "base/bitset.h"
#include "core/stopping.h"
#include "findings/findings.h"

/* Whether a member that stays could take over. */
struct stop_readiness {
	char name[NAME_MAX_LEN + 1];
	struct err not_ready; /* "": it is ready */
	struct err error;     /* of its program for hardware; "": none */
	char *unreached;      /* as in struct stopping_member */
};

/* Notes the members' broken links in etcd, and sets `not_ready` of those that these cut off from its majority. */
void stop_answers_judge_links(struct stopping_etcd *etcd, struct stop_readiness *members, size_t n);

struct stop_node {
	const char *name;
	const struct bitset *candidates; /* indexes of struct stop_server */
	bool pxe;			 /* it may boot by PXE, which needs TFTP */
};

/* What a member has found when it made a node's requests to its own server. The flags are those of check/inspect.h. */
struct stop_server {
	struct stopping_member *member; /* NULL: it has been deleted since */
	bool offline;			/* when the others were asked */
	bool asked;
	const char *error; /* why it has not answered; NULL: it has */
	bool timed_out, followed, floats, unheld, rejected;
	const char *silence;		   /* its status.silence; may be NULL */
	const char *details[FINDING_ROWS]; /* of its findings; NULL: it does not have that one */
	char *fault; /* a result: the sentence on why it serves no nodes, or NULL. The caller frees it. */
};

struct stop_site {
	struct stop_server *servers;
	size_t n_servers;
	const struct stop_node *nodes;
	size_t n_nodes;
	const char *silence; /* this member's status.silence; may be NULL */
};

/* Adds the members whose answers matter: the candidates of all nodes that have a candidate in `stopping`. */
void stop_answers_needed(
	const struct stop_node *nodes, size_t n, const struct bitset *stopping, struct bitset *ret);
/* Returns the number of unserved nodes, and stores their names in `ret`, which has room for all nodes. Points `no_service` of
 * their other candidates at `fault`. */
size_t stop_answers_judge_service(const struct stop_site *site, const char **ret);

#endif
