/*
 * What builtin_etcd.c shares with builtin_etcd_rescue.c.
 */
#ifndef LOCAL_BUILTIN_ETCD_PRIVATE_H
#define LOCAL_BUILTIN_ETCD_PRIVATE_H

#include "base/list.h"
#include "local/builtin_etcd.h"
#include "record/history.h"

enum request_kind { REQUEST_START, REQUEST_OPEN, REQUEST_DISCARD, REQUEST_RESCUE };

struct builtin_request {
	struct list link;
	enum request_kind kind;
	const struct bundle *bundle; /* START */
	const char *address;	     /* OPEN */
	own_etcd_done_fn *done;
	void *arg;
};

struct builtin_etcd {
	const struct local_env *env;
	struct own_etcd operations;
	struct sm sm;
	bool attached;
	struct list queue;		 /* requests that have not begun */
	struct builtin_request *current; /* NULL: nobody waits for what is being done */
	struct loop_defer *next;	 /* begins the first one of the queue */
	struct local_etcd *local;	 /* NULL: not needed yet */
	struct cluster **cluster;	 /* RUNNING, OPENING */
	struct first_etcd *first;	 /* STARTING */
	/* RESCUING */
	struct rescue *rescue;
	struct err rescue_waits; /* what is in its way; "": nothing */
	bool ordered;		 /* with a snapshot, in place of another one that waits */
	bool resumes;		 /* it was interrupted */
	usec_t online_at;
	char *rescue_address;
	char rescue_actor[HISTORY_ACTOR_MAX];
};

struct builtin_request *builtin_request_new(
	enum request_kind kind, own_etcd_done_fn *done, void *arg);
/* Frees it. NULL is fine. */
void builtin_request_complete(struct builtin_request *request, int rc, const char *why);
/* Ends what belongs to the present state, so that none of its callbacks arrives in the next. */
void builtin_etcd_move(struct builtin_etcd *e, enum builtin_etcd_state to);
/* These go to RUNNING and to RESCUING. */
void builtin_etcd_run(struct builtin_etcd *e);
void builtin_etcd_begin_rescue(struct builtin_etcd *e, const char *file, bool resumes);

#endif
