/*
 * The nodes in etcd, for sim_keys: a log of their states, from which each member's cache is fed.
 */
#ifndef TESTS_SIM_KEYS_ETCD_H
#define TESTS_SIM_KEYS_ETCD_H

#include <stddef.h>
#include <stdint.h>

#define NODES	6
#define NO_RACK (-1)

struct db;

struct version {
	int64_t revision;
	int node;
	int rack;      /* its candidates are this member and the first; NO_RACK: it has none */
	int64_t key;   /* the revision at which the hash was stored; 0: there is none */
	int64_t order; /* the revision of the last nodedeploy */
	bool armed, pending;
};

struct node_log {
	struct version *versions;
	size_t n;
};

/* A database that has the first `fed` versions. */
struct cache {
	struct db *db;
	size_t fed;
};

extern const char *const node_names[NODES];

void node_log_add(struct node_log *log, struct version version);
/* The node as of this revision; zeroed, with NO_RACK, if it was not defined yet. */
struct version node_log_at(const struct node_log *log, int node, int64_t revision);
void cache_feed(struct cache *cache, const struct node_log *log, int64_t revision);
uint32_t cache_node(const struct cache *cache, int node);

#endif
