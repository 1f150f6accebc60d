/*
 * A plan that gives confluent's names to the values that have former ones (expression/former_name.h).
 *
 * One unit renames all values of a node or group, so no reader finds a value missing. A secret is sealed again, because its key
 * in etcd is authenticated with it.
 */
#ifndef PLAN_PLAN_FORMER_H
#define PLAN_PLAN_FORMER_H

struct db;
struct plan;

/* Has a job for each node and group of the database. */
struct plan *plan_new_former(const struct db *db);

#endif
