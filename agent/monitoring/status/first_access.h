/*
 * struct first_access: whether a server that is no member yet could use the external etcd of its configuration. A test sends
 * each endpoint a transaction that needs the permission to write, but changes nothing. Tests run only on request.
 */
#ifndef STATUS_FIRST_ACCESS_H
#define STATUS_FIRST_ACCESS_H

#include "base/usec.h"

struct etcd_facts;
struct first_access;
struct runtime;

struct first_access *first_access_new(const struct runtime *rt);
/* NULL is fine. */
void first_access_free(struct first_access *access);
/* True: a test has ended at `since` or later. Otherwise one is under way now, for at most 3 s. */
bool first_access_refresh(struct first_access *access, usec_t since);
/* Fills in the results of the last test. Its strings are valid in this turn of the loop. */
void first_access_facts(const struct first_access *access, struct etcd_facts *ret);

#endif
