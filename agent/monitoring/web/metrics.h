/*
 * The metrics in Prometheus's text format, made from one table. metrics.md lists them; a test compares both.
 * A value that is not known has no sample.
 */
#ifndef WEB_METRICS_H
#define WEB_METRICS_H

#include <stdint.h>

#include "base/buf.h"
#include "base/histogram.h"
#include "wire/json.h"

#define METRICS_TYPE "text/plain; version=0.0.4; charset=utf-8"

struct gather;

struct metrics_facts {
	/* The name of a member, for each time that it failed in the last hour. */
	const json *failures;
	const struct gather *status; /* status_decide() */
	uint64_t serving, leading;   /* 0 or 1 */
	struct histogram failovers, writes, relays;
	uint64_t unplanned_failovers, moved_nodes, failed_writes, failed_relays;
	uint64_t requested_nodes, failed_nodes, consoles, consoles_down; /* hardware/outcomes.h */
	usec_t certificate_start, certificate_end, snapshot; /* wall clock; 0: there is none */
};

/* -EMSGSIZE: out is full. */
[[nodiscard]] int metrics_print(const struct metrics_facts *facts, struct buf *out);

#endif
