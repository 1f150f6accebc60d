/*
 * Finds out whether one server reaches TCP ports of another, before that one joins the collective.
 *
 * struct reach connects to some addresses at once. struct reach_doors listens for a moment on ports of this server where
 * nothing listens yet, so that the other side has something to connect to.
 */
#ifndef MEMBER_REACH_H
#define MEMBER_REACH_H

#include <stddef.h>

#include "base/usec.h"

#define REACH_MAX     8
#define REACH_TIMEOUT (4 * USEC_PER_SEC)

struct loop;
struct reach;
struct reach_doors;

/* rc 0: enough were reached. Otherwise why and port are about the first one that was not. */
typedef void reach_done_fn(int rc, const char *why, int port, void *arg);

/* addresses: up to REACH_MAX texts like "10.0.0.1:13002"; so many of them are enough. done is called once, from the loop,
 * unless it is freed before. The caller has to free it, and may do so within done. */
struct reach *reach_new(struct loop *loop, const char *const *addresses, size_t n, size_t enough,
	reach_done_fn *done, void *arg);
void reach_free(struct reach *reach);

/* A port that another program has is left out: that program answers there. */
struct reach_doors *reach_doors_new(
	struct loop *loop, const char *address, const int *ports, size_t n);
void reach_doors_free(struct reach_doors *doors);

/* "10.0.0.1:13002" or "[fd00::1]:13002", new. */
char *reach_address(const char *host, int port);

#endif
