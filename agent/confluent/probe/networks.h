/*
 * struct networks: the BMCs that this member probes, divided into networks.
 *
 * A member probes for the nodes that it manages or may manage, if another member does so too. A network is a set of BMCs that a
 * member reaches or loses together: they have the same subnet (probe/bmc.h), protocol, location.rack and candidates.
 *
 * It is built in three steps: networks_collect() on the loop, networks_divide() on a worker, networks_inherit() on the loop.
 */
#ifndef PROBE_NETWORKS_H
#define PROBE_NETWORKS_H

#include "base/bitset.h"
#include "base/name.h"
#include "core/reach_verdict.h"
#include "noderange/noderange_list.h"
#include "probe/bmc.h"

/* Further ones are not probed. */
#define NETWORKS_MAX 2048

struct db;

struct bmc {
	char *node;
	struct bmc_endpoint endpoint;
	struct host addresses;	 /* the last ones that it had; `late`: it has to be resolved */
	uint32_t group;		 /* of the BMCs with the same members and rack */
	struct network *network; /* NULL: beyond NETWORKS_MAX */
	uint32_t number;	 /* in that network */
};

struct network {
	char subnet[BMC_SUBNET_MAX], usual_subnet[BMC_SUBNET_MAX];
	struct bmc **bmcs; /* in the order that all members share */
	uint32_t n;
	const struct bitset *members; /* the candidates and the manager */
	struct reach_verdict verdict;
	usec_t returned_at; /* when it last answered after a silent round; 0: never */
	/* The last witness; NULL: there has been none. */
	const struct bmc *example;
	char example_member[NAME_MAX_LEN + 1];
	/* What other members are told about the last round, and the BMC that it names. */
	enum reach_report report;
	uint32_t reported;
};

struct networks {
	char **members; /* the names that the sets refer to */
	size_t n_members;
	uint32_t self;
	struct bmc *bmcs; /* by the number in `nodes` */
	struct noderange_list nodes, groups;
	struct bitset *group_members;
	uint32_t next_node;
	uint64_t checksum; /* of all that was collected */
	struct bmc **sorted;
	struct network *at;
	size_t n;
	bool is_incomplete; /* some names were not resolved in time */
	bool is_cut;	    /* at NETWORKS_MAX */
};

/* Copies the names. self: this member's index in them. */
struct networks *networks_new(const char *const *members, size_t n, uint32_t self);
void networks_free(struct networks *networks); /* NULL is fine */

/* Reads some nodes. True: all were read. The addresses are taken from `former`, which may be NULL; with `refresh` only for names
 * that don't resolve any more. */
bool networks_collect(
	struct networks *networks, const struct db *db, struct networks *former, bool refresh);
/* Resolves the names, which blocks for some seconds, and forms the networks. They have no verdicts yet. */
void networks_divide(struct networks *networks);
/* Gives each network the verdict that its BMCs had in `former`, which may be NULL, or else a copy of `fresh`. */
void networks_inherit(
	struct networks *networks, struct networks *former, const struct reach_verdict *fresh);

/* NULL: the node is in no network. networks may be NULL. */
struct bmc *networks_find(struct networks *networks, const char *node);
/* REACH_NO_BMC: the node is not in this network. */
uint32_t networks_number_in(
	struct networks *networks, const struct network *network, const char *node);
/* UINT32_MAX: there is no such member. */
uint32_t networks_find_member(const struct networks *networks, const char *name);

#endif
