/*
 * struct rekeyer: carries out a change of the collective key (core/rekey.h), for this member and,
 * while it leads, for the collective. It gives the core a view of the keyring, the roster and the
 * copy of the database, and executes the steps that the core requests.
 *
 * Each step is a transaction whose conditions are the facts that it is based on. After an unknown
 * outcome the next step is decided from the current data, so nothing has to be repeated or undone.
 * If this member can't write the new key to disk, it does not confirm that it has the key: the
 * change waits, and the problem is logged.
 */
#ifndef REKEY_REKEYER_H
#define REKEY_REKEYER_H

#include <stddef.h>

#include "base/err.h"
#include "core/rekey.h"
#include "wire/json.h"

struct rekey_env;
struct rekeyer;

/* env must have a member and a keyring, and outlive the rekeyer. */
struct rekeyer *rekeyer_new(const struct rekey_env *env);
/* Call before the member is freed. NULL is fine. */
void rekeyer_free(struct rekeyer *rekeyer);
/* Call after each change that the member reports (member/member.h). */
void rekeyer_changed(struct rekeyer *rekeyer);

/* For `show -v`. */
void rekeyer_info(const struct rekeyer *rekeyer, struct sm_info *ret);
/* For `rekey --status`: "key" (the current one's id), "stage" (the machine's state), "from", "to",
 * "by" and "at" (seconds since 1970) of the last change, "waiting": [NAME], "members": [{"name",
 * "active", "held", "signed"}], "note". */
void rekeyer_to_json(const struct rekeyer *rekeyer, json *answer);
/* Returns a text such as "distributing; waiting for mgt2" or "idle"; the caller frees it. */
char *rekeyer_text(const struct rekeyer *rekeyer);

#endif
