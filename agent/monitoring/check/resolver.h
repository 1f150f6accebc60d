/*
 * Resolves many host names within a time, for `collectived --inspect`.
 *
 * getaddrinfo() reads /etc/hosts anew for each name, which takes half a minute for the names of a large site. So that file is read
 * once, and only the other names are looked up, on several threads.
 */
#ifndef CHECK_RESOLVER_H
#define CHECK_RESOLVER_H

#include "base/usec.h"
#include "wire/json.h"

/* names: {KEY:NAME,…}. Returns {KEY:ADDRESS,…}, with "" for a name that has none, and null for one that was not resolved until
 * that time of clock_boot(). Of several addresses it is always the same one.
 *
 * Call it once. Threads may still be waiting afterwards, so the process has to end with _exit(). */
json *resolver_run(const json *names, usec_t until);

#endif
