/*
 * struct orders: the administrators' orders for automatic moves, as stored in etcd
 * (docs/reference/keyspace.md). An order is in force as long as its key exists:
 *
 *     pause            no automatic moves                      {"by","actor","at","reason"}
 *     drains/<member>  move its nodes away, and give it none   {"by","actor","at","reason","force",
 *                      "stop": its server may be stopped        "stop","drained","drain_by",…}
 *     rebalance        distribute all nodes evenly; the leader {"by","actor","at","id","max","left",
 *                      counts the moves, then removes it        "strict_id","noderange"}
 *
 * A member whose program for hardware is out of service (core/outage.h) writes an order itself:
 *
 *     outages/<member> prefer others; "failed": move its nodes {"at","reason","failed","starting"}
 *
 * While another member has an outage, one that has no program at all says so with that key: {"no_program"}.
 * One whose consoles or remote commands fail adds "failing" to that, so that older leaders don't take it for an outage.
 *
 * member/watch_dispatch.h passes the keys of etcd to it. A pause or drain with an invalid value is
 * in force all the same, without a reason, because somebody wanted to stop something. A rebalance
 * with an invalid value is ignored.
 */
#ifndef RECORD_ORDERS_H
#define RECORD_ORDERS_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/list.h"
#include "base/name.h"
#include "base/usec.h"
#include "wire/json.h"

struct etcd_kv;
struct orders;

#define ORDERS_REASON_MAX 500
#define ORDERS_ACTOR_MAX  32
#define ORDERS_ID_MAX	  40
#define ORDERS_RANGE_MAX  4096

struct order {
	struct list link;
	int64_t mod_revision;	       /* 0: there is no such order */
	int64_t lease;		       /* of an outage */
	char member[NAME_MAX_LEN + 1]; /* that a drain or an outage concerns */
	char by[NAME_MAX_LEN + 1];     /* the member on which it was given */
	char actor[ORDERS_ACTOR_MAX];  /* "root", "uid 1000" */
	char reason[ORDERS_REASON_MAX + 1];
	usec_t at; /* wall clock */
	bool force, stop;
	/* A stop shares its key with the member's plain drain, which outlasts it. */
	struct {
		bool exists, force;
		char by[NAME_MAX_LEN + 1], actor[ORDERS_ACTOR_MAX], reason[ORDERS_REASON_MAX + 1];
		usec_t at;
	} drain;
	bool failed, starting, no_program, failing; /* outage */
	/* rebalance */
	char id[ORDERS_ID_MAX];
	/* Releases up to 0.8.0 have stored some ids under this name. */
	char strict_id[ORDERS_ID_MAX];
	char noderange[ORDERS_RANGE_MAX + 1]; /* "": all nodes */
	int64_t max, left;		      /* moves */
	bool listed;			      /* since orders_begin() */
};

struct orders *orders_new(void);
void orders_free(struct orders *orders); /* NULL is fine */

/* ---- input from etcd (member/watch_dispatch.h) ---- */

/* Call these before and after a complete listing. Orders that were not listed are removed at the
 * end. */
void orders_begin(struct orders *orders);
void orders_end(struct orders *orders);
/* Takes a key; path is relative to the prefix. False: it is not the key of an order. *ret_rc:
 * -EINVAL if the key or its value is invalid, else 0. deleted: only key and mod_revision of kv are
 * set. */
[[nodiscard]] bool orders_key(struct orders *orders, const char *path, const struct etcd_kv *kv,
	bool deleted, int *ret_rc, struct err *err);

/* ---- reading ---- */
const struct order *orders_pause(const struct orders *orders);	   /* NULL: not paused */
const struct order *orders_rebalance(const struct orders *orders); /* NULL: none is under way */
const struct order *orders_drain(const struct orders *orders, const char *member);
/* The drain of a member that holds a stop (collective drain --stop); NULL: it holds none. */
const struct order *orders_stop(const struct orders *orders, const char *member);
const struct list *orders_drains(const struct orders *orders); /* struct order, in natural order */
const struct order *orders_outage(const struct orders *orders, const char *member);
const struct order *orders_no_program(const struct orders *orders, const char *member);
bool orders_is_failing(const struct orders *orders, const char *member);
/* These two include all three kinds. */
const struct order *orders_outage_key(const struct orders *orders, const char *member);
const struct list *orders_outages(const struct orders *orders);
/* {"by","actor","at","reason"…} for replies, with `at` in seconds since 1970. */
json *order_to_json(const struct order *order);
/* A text such as "by root on mgt1 at 2026-11-22 07:50:36 UTC: reason"; the caller frees it. Unknown
 * parts are left out. */
char *order_text(const struct order *order);

/* Stores a plain drain in a stop. */
void order_keep_drain(struct order *stop, const struct order *drain);
/* Gets the drain that a stop has kept, or the order itself if it is no stop. False: it is only a stop. */
bool order_plain_drain(const struct order *order, struct order *ret);

/* ---- the value of a key ---- */

/* Returns the value for etcd; the caller frees it. */
char *order_encode(const struct order *order);
/* path tells the kind of order. Even after an error, *ret has the member and the mod_revision. */
[[nodiscard]] int order_decode(
	struct order *ret, const char *path, const struct etcd_kv *kv, struct err *err);

#endif
