/*
 * The addresses of host names (probe/resolver.h), as `collectived --inspect` reports them.
 */
#ifndef CHECK_RESOLVER_H
#define CHECK_RESOLVER_H

#include "base/usec.h"
#include "wire/json.h"

/* names: {KEY:NAME,…}. Returns {KEY:ADDRESS,…}, with "" for a name that has none, and null for one that was not resolved until
 * that time of clock_boot(). Of several addresses it is always the same one, and IPv4 if there is one, because servers differ
 * in whether they ask for IPv6.
 *
 * Threads may still be waiting afterwards, so the process has to end with _exit(). */
json *resolver_run(const json *names, usec_t until);

#endif
