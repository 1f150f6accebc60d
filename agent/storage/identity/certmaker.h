/*
 * struct certmaker: makes a certificate for this server, and a key if there is none or a new one is
 * requested. The identity gets them when both are on disk; after a failure it is unchanged. A
 * member never gets a new key, because the registry identifies it by its key.
 *
 * A replaced file may be the site's own, so it is archived, unless the collective has issued it.
 */
#ifndef IDENTITY_CERTMAKER_H
#define IDENTITY_CERTMAKER_H

#include <stddef.h>

#include "base/err.h"
#include "base/usec.h"

/* The archive, below the configuration folder. */
#define CERTMAKER_ARCHIVE "cfg/replaced"

struct address_list;
struct certmaker;
struct identity;
struct runtime;
struct worker;

struct certmaker_config {
	struct worker *worker;
	struct identity *identity; /* updated before done is called */
	const char *config_dir;
	bool new_key; /* replace an existing key; not for a member */
	bool provisional; /* the caller has just had the present certificate made, so it needs no copy */
	const char *const *addresses; /* to be named in the certificate, too */
	size_t address_count;
	usec_t now; /* CLOCK_REALTIME */
};

/* For a certificate of this server that begins now. The result points into both arguments. */
struct certmaker_config certmaker_config_of(
	const struct runtime *rt, const struct address_list *addresses);

/* Called once, from the loop. The certmaker has been freed by then. */
typedef void certmaker_done_fn(int rc, const char *why, void *arg);

/* Uses the config during the call only. Errors are always reported through done. */
struct certmaker *certmaker_new(
	const struct certmaker_config *config, certmaker_done_fn *done, void *arg);
/* done is not called any more, and the identity is not changed; a write under way is completed.
 * NULL is fine. */
void certmaker_free(struct certmaker *maker);

/* Does the same at once, for use before the loop runs; config->worker is not used. */
[[nodiscard]] int certmaker_run(const struct certmaker_config *config, struct err *err);

#endif
