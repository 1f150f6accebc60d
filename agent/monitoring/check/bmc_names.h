/*
 * The host names of BMCs: which ones a member has to resolve, and how the members' results differ. Pure.
 *
 * A name that no candidate resolves is no difference, because sites define nodes long before they are cabled.
 */
#ifndef CHECK_BMC_NAMES_H
#define CHECK_BMC_NAMES_H

#include <stdint.h>

#include "wire/json.h"

struct db;
struct findings;

struct bmc_names_query {
	const char *const *members;
	size_t n_members;
	const char *member;  /* the nodes that it manages, or may manage */
	const char *manager; /* only those that this one has now; NULL: all */
};

/* Adds NODE:NAME to `names` for some nodes; begin with *next = 0. True: all were visited. */
bool bmc_names_collect(
	const struct db *db, const struct bmc_names_query *query, uint32_t *next, json *names);
/* False: no node of this manager (NULL: of any) has a BMC with a name. It is quick, and says true in doubt. */
bool bmc_names_may_exist(const struct db *db, const char *manager);

struct bmc_names;

struct bmc_names *bmc_names_new(void);
void bmc_names_free(struct bmc_names *names);
/* addresses: the member's result of resolver_run(). */
void bmc_names_add(struct bmc_names *names, const char *member, const json *addresses);
void bmc_names_add_findings(const struct bmc_names *names, struct findings *list);

#endif
