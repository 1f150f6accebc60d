/*
 * struct histogram: counts durations by their length, for the metrics. All histograms have the same buckets, from a
 * write to an idle etcd up to a failover that waits for its delay. A zeroed one is empty.
 */
#ifndef BASE_HISTOGRAM_H
#define BASE_HISTOGRAM_H

#include <stddef.h>
#include <stdint.h>

#include "base/usec.h"

#define HISTOGRAM_BUCKETS 16

struct histogram {
	uint64_t at_most[HISTOGRAM_BUCKETS]; /* durations up to and including histogram_bound() */
	uint64_t count;
	usec_t sum;
};

static inline usec_t histogram_bound(size_t bucket)
{
	static const usec_t milliseconds[HISTOGRAM_BUCKETS] = {
		1, 2, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10000, 30000, 60000, 300000};

	return milliseconds[bucket] * USEC_PER_MSEC;
}

static inline void histogram_add(struct histogram *h, usec_t duration)
{
	for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++)
		h->at_most[i] += duration <= histogram_bound(i);
	h->count++;
	h->sum = usec_add(h->sum, usec_max(duration, 0));
}

#endif
