/*
 * struct builtin_etcd: the owner of this server's etcd. Whoever wants it started, opened, rescued or discarded asks here,
 * and the state says who works on it: this module, cluster/cluster.h or rescue/rescue.h, never two of them. It exists
 * from the start of the agent, because a standalone server may found a collective.
 *
 * Requests follow the rules of member/own_etcd.h: they wait for their turn, and each completes exactly once.
 */
#ifndef LOCAL_BUILTIN_ETCD_H
#define LOCAL_BUILTIN_ETCD_H

#include "base/err.h"
#include "core/sm.h"
#include "member/own_etcd.h"
#include "wire/json.h"

struct local_env;
struct peers_state;

enum builtin_etcd_state {
	BUILTIN_ETCD_IDLE,
	BUILTIN_ETCD_STARTING,
	BUILTIN_ETCD_RUNNING,
	BUILTIN_ETCD_OPENING,
	BUILTIN_ETCD_RESCUING,
	BUILTIN_ETCD_GIVEN_UP,
	BUILTIN_ETCD_MIGRATING,
	BUILTIN_ETCD_DISCARDING,
};

extern const struct sm_machine builtin_etcd_machine;

/* It keeps its cluster in *env->cluster, which is NULL unless it is running or opening. */
struct builtin_etcd *builtin_etcd_new(const struct local_env *env);
/* etcd goes on. NULL is fine. */
void builtin_etcd_free(struct builtin_etcd *etcd);
const struct sm *builtin_etcd_state(const struct builtin_etcd *etcd);

/* Call it when this server has become a member, and before it ceases to be one. */
[[nodiscard]] int builtin_etcd_attach(struct builtin_etcd *etcd, struct err *err);
void builtin_etcd_detach(struct builtin_etcd *etcd);

/* See member/own_etcd.h; the operations are for the modules that may not include this header. */
own_etcd_start_fn builtin_etcd_start;
own_etcd_open_fn builtin_etcd_open;
own_etcd_cancel_fn builtin_etcd_cancel;
const struct own_etcd *builtin_etcd_operations(const struct builtin_etcd *etcd);

/* A request to stop an etcd that the collective does not use, and to archive its data. Once it is cancelled, the data
 * stay in place, unless their folder is being renamed already. */
void builtin_etcd_discard(struct builtin_etcd *etcd, own_etcd_done_fn *done, void *arg);
/* This server has a data folder of etcd. */
bool builtin_etcd_has_data(const struct builtin_etcd *etcd);

/* Another etcd has taken the place of this server's, whose members must not go on together: ends it at once. Until the
 * membership is started again with the later bundle, nothing starts it. */
void builtin_etcd_give_up(struct builtin_etcd *etcd);
/* The later bundle can't be used: as before. */
void builtin_etcd_go_on(struct builtin_etcd *etcd);

/* Fills in what is known of this server's etcd without reading its files. */
void builtin_etcd_describe(const struct builtin_etcd *etcd, struct peers_state *ret);
/* -ENOENT: the program that a rescue needs is not installed. Only for a member. */
[[nodiscard]] int builtin_etcd_can_restore(const struct builtin_etcd *etcd, struct err *err);
/* A request to replace etcd by a new one with this server alone (rescue/rescue.h), and to start the membership again
 * with it. It never waits for its turn, because the administrator has decided on the present facts: after an error
 * there is no request. Once it is cancelled, the rescue goes on.
 * file: a snapshot in paths.etcd_dir; NULL: what this server's etcd has, or what an interrupted rescue has begun with.
 * actor: for the history. newest: see survey_known().
 * done gets -EINPROGRESS: the rescue goes on by itself, and why says what is in the way. -ERESTART: the new etcd is in
 * place, but the member could not be started. -ESTALE: another server was rescued. Except with -ESHUTDOWN, why says
 * what was changed. */
[[nodiscard]] int builtin_etcd_rescue(struct builtin_etcd *etcd, const char *file,
	const char *actor, int64_t newest, own_etcd_done_fn *done, void *arg, struct err *err);
bool builtin_etcd_is_rescuing(const struct builtin_etcd *etcd);
/* What the rescue does or waits for; NULL: there is none. */
const char *builtin_etcd_rescue_step(const struct builtin_etcd *etcd);
/* What the last rescue has carried over or held back, as an array of sentences. */
const json *builtin_etcd_rescue_notes(const struct builtin_etcd *etcd);
/* What is in the way of the restored etcd; "": nothing. */
const char *builtin_etcd_rescue_waits(const struct builtin_etcd *etcd);
/* Another member's rescue has been completed: this one is given up. Remove its plan (rescue/rescue_plan.h). */
void builtin_etcd_end_rescue(struct builtin_etcd *etcd);

#endif
