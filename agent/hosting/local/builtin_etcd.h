/*
 * struct builtin_etcd: connects the agent and the collective's own etcd (agent/hosting/cluster/). It exists from the start of the
 * agent, because a standalone server may found a collective; where an etcd is configured it does nothing.
 */
#ifndef LOCAL_BUILTIN_ETCD_H
#define LOCAL_BUILTIN_ETCD_H

#include <stdbool.h>

#include "base/err.h"
#include "member/own_etcd.h"

struct local_env;
struct builtin_etcd;
struct cluster;

/* *published is kept equal to builtin_etcd_cluster(). */
struct builtin_etcd *builtin_etcd_new(const struct local_env *env, struct cluster **published);
/* etcd goes on. NULL is fine. */
void builtin_etcd_free(struct builtin_etcd *etcd);

/* The operations for founding and joining. */
const struct own_etcd *builtin_etcd_operations(const struct builtin_etcd *etcd);

/* This server's etcd is not, or not any more, that of its collective: ends it, and sets its data aside. done is called once,
 * from the loop; builtin_etcd_operations()->forget prevents that. */
void builtin_etcd_discard(struct builtin_etcd *etcd, own_etcd_done_fn *done, void *done_arg);
/* It has data of such an etcd. */
bool builtin_etcd_has_data(const struct builtin_etcd *etcd);

/* Call it when this server has become a member, and before it ceases to be one. */
int builtin_etcd_attach(struct builtin_etcd *etcd, struct err *err) MUST_CHECK;
void builtin_etcd_detach(struct builtin_etcd *etcd);
/* Call it after any change of the member's state. */
void builtin_etcd_changed(struct builtin_etcd *etcd);
/* NULL: this server is no member of a collective that runs its own etcd, or is being rescued. */
struct cluster *builtin_etcd_cluster(const struct builtin_etcd *etcd);

/* Another etcd has taken the place of this server's, whose members must not go on together: ends it at once. Until the
 * membership is started again with the later bundle, nothing starts it. */
void builtin_etcd_give_up(struct builtin_etcd *etcd);
/* The later bundle can't be used: as before. */
void builtin_etcd_go_on(struct builtin_etcd *etcd);

/* Replaces etcd by a new one with this server alone (rescue/rescue.h), and starts the membership again with it. file: a
 * snapshot in paths.etcd_dir; NULL: what this server's etcd has, or what an interrupted rescue has begun with. done is
 * called once, from the loop; -EINPROGRESS: it goes on by itself, and why says what is in the way. */
typedef void builtin_etcd_rescued_fn(int rc, const char *why, void *arg);
int builtin_etcd_rescue(struct builtin_etcd *etcd, const char *file, builtin_etcd_rescued_fn *done,
	void *arg, struct err *err) MUST_CHECK;
/* done is not called any more; the rescue goes on. */
void builtin_etcd_forget_rescue(struct builtin_etcd *etcd, const void *arg);
bool builtin_etcd_is_rescuing(const struct builtin_etcd *etcd);
/* What is in the way of the restored etcd; "": nothing. */
const char *builtin_etcd_rescue_waits(const struct builtin_etcd *etcd);
/* Another member's rescue has been completed: this one is given up. Remove its plan (rescue/rescue_plan.h). */
void builtin_etcd_end_rescue(struct builtin_etcd *etcd);

#endif
