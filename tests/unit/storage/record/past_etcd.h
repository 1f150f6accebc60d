/*
 * An etcd in memory that keeps its former revisions, for the modules that read them. It takes the place of the client's
 * functions through the linker (PAST_ETCD_WRAPS), and has one call at a time.
 */
#ifndef TESTS_UNIT_RECORD_PAST_ETCD_H
#define TESTS_UNIT_RECORD_PAST_ETCD_H

#include <stddef.h>
#include <stdint.h>

#define PAST_PREFIX "/site/"

struct etcd_kv;

struct past_etcd {
	int64_t compacted; /* earlier revisions are refused */
	size_t answer_max; /* an answer with more keys is refused as too large; 0: no limit */
	unsigned calls;
};

extern struct past_etcd past_etcd;

/* Revisions must not decrease. The path lacks the prefix; value NULL: a deletion. The result is valid until the next write. */
const struct etcd_kv *past_write(int64_t revision, const char *path, const char *value);
/* Answers the call that is under way. False: there is none. */
bool past_answer(void);
void past_reset(void);

#endif
