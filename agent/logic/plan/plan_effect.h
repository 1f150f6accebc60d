/*
 * What a plan has really changed. Its results (plan/plan.h) also count a node or group that was as wanted before.
 */
#ifndef PLAN_PLAN_EFFECT_H
#define PLAN_PLAN_EFFECT_H

#include "plan/plan.h"

struct plan_effect {
	bool created;
	const char *const *attributes; /* that a change of attributes has written or cleared */
	size_t n;		       /* 0: nothing was changed */
};

/* True: the encrypted value that the key has is this secret. */
typedef bool plan_same_secret_fn(
	const char *key, const struct db_value *stored, const char *value, size_t len, void *arg);

/* Makes the plan note its effects, which takes memory for each key. Call it before plan_next(). */
void plan_track(struct plan *plan);
/* A plan that notes its effects will not write a secret that is there already. Other plans ignore this. */
void plan_compare_secrets(struct plan *plan, plan_same_secret_fn *same, void *arg);
/* As plan_next_result(), and in its order. The effect on a group includes that on its members. */
bool plan_next_effect(const struct plan *plan, size_t *at, struct plan_effect *ret);

#endif
