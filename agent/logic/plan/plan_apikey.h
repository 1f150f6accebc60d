/*
 * Plans for a node that registers its API key. A unit stores the hash, disarms the node, or both. It compares every key
 * that the decision was based on, so that of two members that decide at the same time only one succeeds.
 */
#ifndef PLAN_PLAN_APIKEY_H
#define PLAN_PLAN_APIKEY_H

#include <stdint.h>

#include "model/deployment.h"

struct db;
struct plan;

struct plan_apikey {
	const char *
		hash; /* of the new key, checked by the caller; NULL: none, and the sealed key stays */
	bool disarm;	/* empties APIKEY_ARMED and APIKEY_SEALED */
	bool use_token; /* APIKEY_TOKEN is used up */
};

/* Call it with the database that the decision was based on. The plan fails if one of the four attributes of the node
 * has changed since. */
struct plan *plan_new_apikey(const struct db *db, uint32_t node, const struct plan_apikey *change);
/* Takes back what plan_new_apikey() with the same arguments has written together with change->hash, but for what others
 * have changed since. It does nothing unless the node has that hash. It always writes the hash, so the other plan
 * can't be applied after it. */
struct plan *plan_new_apikey_rollback(
	const struct db *db, uint32_t node, const struct plan_apikey *change);
/* A plan is used up by an attempt to write it: this copies one of the above for each attempt. */
struct plan *plan_apikey_copy(const struct plan *plan);

#endif
