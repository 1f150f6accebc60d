/*
 * A plan for single keys outside the database of nodes, such as users. Its owner knows the keys: it is asked for the
 * new value of each, and again after somebody else has changed that key meanwhile.
 */
#ifndef PLAN_PLAN_RECORD_H
#define PLAN_PLAN_RECORD_H

#include "plan/plan.h"

struct plan_record {
	int64_t revision; /* mod_revision of the key that the decision is based on; 0: there is none */
	const char
		*value; /* NULL: delete the key. Must stay valid until the next call for this key */
	enum plan_protection protection;
};

struct plan_record_ops {
	/* i: the index of the key. 1: write *ret. 0: there is nothing to write. An error fails this key only. */
	int (*decide)(size_t i, struct plan_record *ret, struct err *err, void *arg);
	void (*release)(void *arg); /* the plan is being freed */
};

/* ops must outlive the plan. */
struct plan *plan_new_records(const struct plan_record_ops *ops, void *arg);
/* key: relative to the prefix; it is copied. */
void plan_add_record(struct plan *plan, const char *key);

#endif
