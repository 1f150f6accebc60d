/*
 * A pool of connections for http.c: one multi handle of libcurl, driven by the loop. libcurl shares
 * connections within one multi handle only. For http*.c only.
 *
 * Call http_pool_get() for the pool of a request and http_pool_add() to start the transfer.
 * Whenever a transfer may have finished, the pool schedules `collect`, which should take the
 * finished transfers with http_pool_next_done().
 */
#ifndef IO_HTTP_POOL_H
#define IO_HTTP_POOL_H

#include <curl/curl.h>

#include "base/err.h"
#include "base/list.h"
#include "io/loop.h"

struct http_pool {
	struct list link;
	unsigned requests; /* added and not yet removed */
	bool retired;	   /* accepts no new requests */
	char *name;
	struct loop *loop;
	CURLM *multi;
	struct loop_timer *timer;
	struct list sockets;
	struct loop_defer *collect;
};

/* Returns the pool of that name that still accepts requests, or creates one. Names are constants
 * of the program, so their number needs no limit. */
[[nodiscard]] int http_pool_get(struct http_pool **ret, struct list *pools, struct loop *loop,
	const char *name, struct loop_defer *collect, struct err *err);
/* Makes new requests use new pools and connections. Requests under way keep their connection. */
void http_pools_retire(struct list *pools);
/* Closes the connections. The pool must have no requests; a retired pool is to be freed when its
 * last request is removed. */
void http_pool_free(struct http_pool *pool);
/* Starts the transfer; sets the handle's socket options. */
[[nodiscard]] int http_pool_add(struct http_pool *pool, CURL *easy, struct err *err);
void http_pool_remove(struct http_pool *pool, CURL *easy);
/* The next finished handle, which is still to be removed; NULL: none. */
CURL *http_pool_next_done(struct http_pool *pool, CURLcode *ret_code);
#endif
