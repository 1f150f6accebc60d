/*
 * struct relay: carries out requests for the hardware of nodes (api/hardware.h). Each request goes to the programs of
 * the members that manage its nodes, all at the same time. Their answers are passed on unchanged as they come, without
 * their ends; then the client gets one end.
 *
 * A manager that can't be reached, or is lost before it has answered, is an error for each of its nodes that were not
 * answered. The others are not held up. An outlet that an answer leaves out gets an error of its own (api/outlets.h).
 *
 * A client's connection has one connection to each program that it needs, and its next requests use the same ones. If one
 * of them turns out to be dead, a `retrieve` is sent again over a new one. A change is not, because it may have been
 * carried out.
 */
#ifndef HARDWARE_RELAY_H
#define HARDWARE_RELAY_H

#include "api/hardware.h"
#include "base/histogram.h"
#include "base/name.h"
#include "base/usec.h"
#include "hardware/backend.h"

struct relay;
struct videos;

struct relay_config {
	struct backend_env backend;
	struct videos *videos;
	bool follows; /* see struct api_hardware */
	/* How long a console is waited for while its node may be getting another manager. */
	usec_t patience;
	/* The present manager of a node. False: it has none, or there is no such node. */
	bool (*manager)(const char *node, char ret[NAME_MAX_LEN + 1], void *arg);
	/* Whether this member has quorum; NULL: always. */
	bool (*quorum)(void *arg);
	/* See struct api_hardware. */
	bool (*is_active)(const char *member, void *arg);
	bool (*is_followed)(const char *member, void *arg);
	/* See struct supply. A client keeps what it has borrowed until its next request, or until its connection ends. */
	void (*borrow)(const json *nodes, void *arg);
	void *arg;
};

struct relay *relay_new(const struct relay_config *config);
/* Ends all requests. NULL is fine. */
void relay_free(struct relay *relay);
const struct api_hardware *relay_api(const struct relay *relay);

/* Requests that have ended; without consoles, and without those that their client has cancelled. */
struct relay_totals {
	struct histogram durations;
	uint64_t failed; /* a manager has not answered for its nodes */
};
const struct relay_totals *relay_totals(const struct relay *relay);

#endif
