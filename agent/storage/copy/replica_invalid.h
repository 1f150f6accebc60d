/*
 * struct replica_invalid: logs the keys of the database that are invalid. Each key is logged once until it changes
 * (copy/invalid_keys.h), REPLICA_INVALID_BURST keys a minute at most; the number of the others is logged, too.
 */
#ifndef COPY_REPLICA_INVALID_H
#define COPY_REPLICA_INVALID_H

struct db;
struct loop;
struct replica_invalid;

#define REPLICA_INVALID_BURST 10

struct replica_invalid *replica_invalid_new(struct loop *loop);
void replica_invalid_free(struct replica_invalid *invalid);
/* Call it when db is new, and after a batch that has made a key invalid. */
void replica_invalid_log(struct replica_invalid *invalid, const struct db *db);

#endif
