/*
 * Whether there still is something to rescue (rescue/rescue.h).
 */
#ifndef LOCAL_RESCUE_OBSTACLE_H
#define LOCAL_RESCUE_OBSTACLE_H

struct local_env;

/* Why a rescue must not go on; NULL: it may. own: the URL at which the new etcd runs; NULL: it does not yet. */
const char *rescue_obstacle(const struct local_env *env, const char *own);

#endif
