/*
 * Reserves numbers (id.index) for new nodes. The key `nodeindex` has the next free number. A reservation increases
 * it in a transaction that compares what was read, so no number is given out twice. Reserved numbers that are not
 * used after all, because a command failed or the answer was lost, remain gaps.
 *
 * The first attempt relies on this member's cache of the key, so a reservation normally takes one transaction.
 * If the key is missing or is no number, counting starts behind the highest id.index in the database.
 */
#ifndef WRITE_NUMBERS_H
#define WRITE_NUMBERS_H

#include <stddef.h>
#include <stdint.h>

struct db;
struct etcd;
struct loop;
struct numbers;
struct store_kv;

/* The highest number that is given out. */
#define NUMBERS_MAX INT64_C(1000000000000)

/* Called once, from the loop. 0: the numbers from first to first + count - 1 are reserved. */
typedef void numbers_done_fn(int rc, const char *why, int64_t first, void *arg);

struct numbers_request {
	struct loop *loop;
	struct etcd *etcd;
	const char *prefix;
	const char *record_key; /* of this member's record, with the prefix */
	int64_t record_rev;	/* its mod_revision: a deleted member reserves nothing */
	const struct db *db;	/* NULL: none yet; not used after numbers_reserve() has returned */
	const struct store_kv
		*cached; /* the key in the cache; NULL: it is not there. Used like db */
	size_t count;
	int64_t above; /* reserve only numbers greater than this one */
};

/* Copies the request. The result is freed before done is called. */
struct numbers *numbers_reserve(
	const struct numbers_request *request, numbers_done_fn *done, void *arg);
/* done is not called any more. NULL is fine. */
void numbers_cancel(struct numbers *numbers);

#endif
