/*
 * struct etcd: a client of an etcd cluster, over etcd's HTTP/JSON gateway.
 *
 * Create the client with the endpoints and start calls; each call's result arrives from the loop,
 * once. Before the first call to an endpoint the client reads its version (which determines the
 * path prefix), logs in if there is a user (a token is valid at one member only), and compares the
 * cluster id. Calls go to the first endpoint. One that fails or times out is left for the next one
 * until it works again, and its host name is looked up again. (For keepalives over a network that
 * loses packets see hedge.h.)
 *
 * Failures. Every result has an outcome that says what may have happened, and a text that names the
 * endpoint, the failure and the remedy. If the request may have been applied, the outcome is
 * UNKNOWN and the caller must read again. Every write of the agent is conditional, so one that is
 * applied late does no harm.
 * - An answer with a raft term below the highest one seen comes from a member that does not know
 *   yet that it was deposed: ETCD_ERROR_STALE, UNKNOWN. If linearizable reads keep returning the
 *   lower term, at least 3 times over 5 s, the cluster itself was restored: that is reported and
 *   then accepted.
 * - An endpoint of another cluster than the first one seen, or the configured one, is reported and
 *   not used any more; its id is checked every 30 s: ETCD_ERROR_FOREIGN.
 * - A linearizable answer with a revision below one that was known before the request means that
 *   the store was restored from a backup: that is reported, the result is delivered, and readers
 *   must list again.
 *
 * All calls carry "hasleader", so that a member cut off with a minority answers at once, and curl's
 * Accept header, without which the gateway may act as the user of its own certificate.
 */
#ifndef ETCD_CLIENT_H
#define ETCD_CLIENT_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/usec.h"
#include "etcd/codec.h"
#include "etcd/txn.h"

struct loop;
struct http;
struct etcd;
struct etcd_call;

#define ETCD_ENDPOINTS_MAX 16
#define ETCD_CALLS_MAX	   512 /* under way at the same time; further ones are refused */

/* Events that an administrator should know of, whichever call met them. */
enum etcd_notice_kind {
	ETCD_NOTICE_FOREIGN,	   /* an endpoint belongs to another cluster */
	ETCD_NOTICE_REVISION_BACK, /* the revision decreased: restored from a backup */
	ETCD_NOTICE_TERM_BACK,	   /* the raft term decreased: recreated from a backup */
	ETCD_NOTICE_BAD,	   /* an endpoint stopped working */
	ETCD_NOTICE_GOOD,	   /* an endpoint works again */
};

struct etcd_notice {
	enum etcd_notice_kind kind;
	size_t endpoint; /* below ETCD_ENDPOINTS_MAX: the same for as long as it is an endpoint */
	const char *text;
	int64_t from, to; /* REVISION_BACK */
};

typedef void etcd_notice_fn(const struct etcd_notice *notice, void *arg);

/* Everything is copied; secrets are wiped with the client. */
struct etcd_config {
	const char *const *endpoints; /* http://host:port or https://host:port */
	size_t n_endpoints;
	const char *user; /* NULL: no log-in */
	const char *password;
	const char *ca;		 /* file; NULL: the system's */
	const char *certificate; /* file; NULL: none */
	const char *key;
	bool builtin; /* TLS 1.2 is always allowed: older versions of etcd have nothing newer */
	uint64_t cluster_id; /* 0: that of the first endpoint that answers */
	uint64_t raft_term;  /* the highest one known; 0: none */
	const char
		*identity_key;	/* a key that the user may read; reading it shows the cluster id */
	usec_t connect_timeout; /* 0: 1 s */
	etcd_notice_fn *notice; /* may be NULL */
	void *arg;
};

/* Sends nothing yet. -EINVAL: the text names the endpoint that is not a URL. */
[[nodiscard]] int etcd_new(struct etcd **ret, struct loop *loop, struct http *http,
	const struct etcd_config *config, struct err *err);
/* Replaces the endpoints, the certificate files and `builtin`; all else in config is ignored. The old files are
 * not needed any more.
 *
 * An endpoint that stays keeps its state, its calls and its watches. At one that is left out,
 * requests under way still get their answers; one that fails is treated like any failure, but does
 * not count as the only attempt of a call that has just one. Calls that wait, and watches, go on
 * elsewhere at once. Calls stay with the current endpoint until an earlier one has answered.
 * -EINVAL: an endpoint is not a URL; nothing has changed. */
[[nodiscard]] int etcd_reconfigure(
	struct etcd *etcd, const struct etcd_config *config, struct err *err);
/* Uses this password from the next log-in on. False: it is the same, or the client has no user. */
bool etcd_set_password(struct etcd *etcd, const char *password);
/* Spares a client that has made no call yet the log-in at the current endpoint of `from`, if the
 * token there was issued for the same user and password. */
void etcd_copy_token(struct etcd *etcd, const struct etcd *from);
/* Completes the calls under way (UNKNOWN if sent, else REFUSED); calls that their callbacks start
 * are dropped. Free watches and syncs before, and the http after. */
void etcd_free(struct etcd *etcd);
DEFINE_CLEANUP(struct etcd *, etcd_free)

enum etcd_outcome {
	ETCD_OK,
	ETCD_COMPARE_FAILED, /* txn: a compare failed; reply has the reads of the other branch */
	ETCD_NOT_FOUND,	     /* lease: it does not exist any more */
	ETCD_REFUSED,	     /* certainly not applied */
	ETCD_UNKNOWN,	     /* may have been applied, or be applied later */
};
const char *etcd_outcome_name(enum etcd_outcome outcome);

struct etcd_result {
	enum etcd_outcome outcome;
	enum etcd_error_kind error; /* NONE for OK and COMPARE_FAILED */
	const char *text;	    /* "" for OK; else "https://e1:2379: txn: …" */
	const char *cause;	    /* the same without the request's name */
	/* Never NULL; zeroed but for OK, COMPARE_FAILED and NOT_FOUND. Lives until the callback
	 * returns. */
	const struct etcd_reply *reply;
	const char *endpoint; /* the endpoint that answered; "": none */
	/* CLOCK_BOOTTIME just before the last request was sent, or of the call if none was: a lease
	 * counts from here. */
	usec_t sent_at;
	/* A transaction from etcd_new_batch() was refused for its size, and the limit is lower now: build it again. */
	bool rebuild;
};

typedef void etcd_done_fn(const struct etcd_result *result, void *arg);

enum etcd_retry {
	ETCD_RETRY_ELSEWHERE, /* reads: until the deadline; writes: while certainly not applied */
	/* One endpoint, one attempt. A second one only after a new log-in, or if that endpoint was
	 * the wrong one to ask: a learner, a member that was removed, or no endpoint any more. */
	ETCD_RETRY_NEVER,
};

struct etcd_call_options {
	usec_t timeout; /* for the whole call; 0: 2 s for writes and leases, 10 s for ranges */
	usec_t attempt; /* for one attempt; 0: 1 s for writes and leases, 3 s for ranges */
	enum etcd_retry retry;
	const char *pool; /* the connection pool (io/http.h); NULL: "main" */
	/* For hedge.c, which runs several equivalent calls at the same time. An endpoint that was
	 * ready once and has answered lately is used without a check, because the answer shows
	 * which cluster gave it; connecting may take the whole timeout; and other calls move to
	 * this endpoint only when it has answered. */
	bool hedged;
	unsigned avoid; /* bit set of endpoints that are not to be tried */
};

/* Each function starts a call and never fails itself: an error in the request becomes its
 * result. options NULL: defaults. done is called once, from the loop, unless the call is
 * cancelled before. */
struct etcd_call *etcd_commit(struct etcd *etcd, const struct etcd_txn *txn,
	const struct etcd_call_options *options, etcd_done_fn *done, void *arg);
struct etcd_call *etcd_range(struct etcd *etcd, const struct etcd_range_request *range,
	const struct etcd_call_options *options, etcd_done_fn *done, void *arg);
/* lease: chosen by the caller, 63 random bits, not 0. ttl: seconds. */
struct etcd_call *etcd_grant(struct etcd *etcd, int64_t lease, int64_t ttl,
	const struct etcd_call_options *options, etcd_done_fn *done, void *arg);
struct etcd_call *etcd_keepalive(struct etcd *etcd, int64_t lease,
	const struct etcd_call_options *options, etcd_done_fn *done, void *arg);
struct etcd_call *etcd_revoke(struct etcd *etcd, int64_t lease,
	const struct etcd_call_options *options, etcd_done_fn *done, void *arg);
/* done is not called any more; a request that was sent may still be applied. NULL is fine. */
void etcd_cancel(struct etcd_call *call);

/* ---- batches ---- */

/* etcd does not publish its limits, so the client lowers its own whenever a transaction is refused for its size. */

/* Returns an empty transaction with these limits, to be filled as long as etcd_txn_fits(). */
struct etcd_txn *etcd_new_batch(const struct etcd *etcd);
/* Returns how many items of one compare and one operation fit beside a fence, at most `wanted`. */
size_t etcd_items_max(const struct etcd *etcd, size_t wanted);

/* ---- status ---- */

enum endpoint_state { ENDPOINT_NEW, ENDPOINT_GOOD, ENDPOINT_BAD, ENDPOINT_FOREIGN };

struct etcd_endpoint_status {
	const char *url;
	enum endpoint_state state;
	const char *state_name; /* "not used yet", "works", "fails", "another cluster" */
	bool current;		/* the next call goes to it */
	const char *version;	/* "": not known */
	const char *error;	/* the last one; "": none */
	usec_t error_at;
	uint64_t raft_term;
	int64_t revision;
	uint64_t requests, failures;
	usec_t not_before, not_after; /* of its certificate, since 1970; 0: not known */
};

struct etcd_status {
	size_t n;
	struct etcd_endpoint_status endpoints[ETCD_ENDPOINTS_MAX];
	uint64_t cluster_id; /* 0: no endpoint has answered yet */
	uint64_t raft_term;
	int64_t revision; /* the highest seen */
	size_t calls;	  /* under way */
};

/* The texts live until the current callback of the loop returns. */
void etcd_status(const struct etcd *etcd, struct etcd_status *ret);
/* Why etcd has refused the last put, if the cause needs an administrator: no space, no permission, or corrupt data. NULL once a
 * later one was accepted. */
const char *etcd_write_error(const struct etcd *etcd);
/* Returns the error of calls that keep being refused, even if others succeed; NULL: there are none. */
const char *etcd_repeated_refusal(const struct etcd *etcd);
/* Returns why the last watch has failed; NULL: none has, or a later one was created. */
const char *etcd_watch_error(const struct etcd *etcd);
/* Fetches the server certificates that are due, for etcd_status(). Call it every few seconds. */
void etcd_poll_certificates(struct etcd *etcd);

#endif
