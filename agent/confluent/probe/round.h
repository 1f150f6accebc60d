/*
 * struct round: one round of probes in all networks. It probes their samples on a worker, asks other candidates for the witnesses
 * of those that were silent, and updates the verdicts (core/reach_verdict.h).
 *
 *     {"service":"probes"}
 *     {"n17":"answered","n53":"unsure"}
 *
 * The answer has a node and an enum reach_report for each network, except those that were silent in that member's last round. A
 * member without such a round refuses.
 */
#ifndef PROBE_ROUND_H
#define PROBE_ROUND_H

#include "identity/runtime.h"
#include "io/loop.h"

struct channel;
struct link_stream;
struct member;
struct networks;
struct round;
struct worker;

/* All must outlive the round. */
struct round_config {
	const struct runtime *rt;
	struct member *member;
	struct channel *channel;
	struct worker *worker;
	struct networks *networks;
	loop_fn *probed; /* the networks' `report` has been renewed */
	loop_fn *done;	 /* called once, from the loop; it may free the round */
	void *arg;
};

struct round *round_new(const struct round_config *config);
void round_free(struct round *round); /* at any time; NULL is fine */
/* True: a name has resolved to another subnet than that of its network. */
bool round_found_stray(const struct round *round);

/* Answers the question of another member. */
void round_answer(const struct networks *networks, struct link_stream *stream);

#endif
