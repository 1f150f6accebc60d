/*
 * struct prober: finds out which networks of BMCs are out of this member's reach, and keeps that in its record reach/NAME.
 *
 * It divides the BMCs into networks (probe/networks.h), and does so again when the database or a name has changed. Every
 * REACH_ROUND it runs a round (probe/round.h). Names are resolved and probes are sent on a thread of its own.
 *
 * The record is written only when it differs from the cache; a write that fails is repeated. While status.silence has the finding
 * bmcs_out_of_reach, there are no probes and no record.
 */
#ifndef PROBE_PROBER_H
#define PROBE_PROBER_H

#include "base/err.h"
#include "base/macros.h"
#include "base/usec.h"
#include "identity/runtime.h"

struct channel;
struct link_stream;
struct member;
struct prober;
struct prober_test;

/* All must outlive the prober. */
struct prober *prober_new(const struct runtime *rt, struct member *member, struct channel *channel);
/* Tests that are under way end with no result. NULL is fine. */
void prober_free(struct prober *prober);
/* Call it after each change of the member. */
void prober_member_changed(struct prober *prober);
/* True from the start of the agent until its first result, or until it has found that of its last run. NULL is fine. */
bool prober_is_starting(const struct prober *prober);
/* Returns when the network of the node's BMC last answered this member after a silent round; 0: never. prober may be NULL. */
usec_t prober_returned_at(const struct prober *prober, const char *node);
/* Takes the question of another member; as channel_ops.open. */
[[nodiscard]] int prober_accept(struct prober *prober, struct link_stream *stream, struct err *err);

/* record: as in record/reach_record.h, valid during the call. NULL: this member does not probe. */
typedef void prober_test_fn(const char *record, void *arg);
/* Probes now, for `collective check`. done is called once, within that time and not inside this call; the test is gone then. */
struct prober_test *prober_test(
	struct prober *prober, usec_t time, prober_test_fn *done, void *arg);
/* done is not called any more. NULL is fine. */
void prober_test_cancel(struct prober_test *test);

#endif
