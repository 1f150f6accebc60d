/*
 * Which of two bundles of the same collective is the later one.
 *
 * The epoch decides first: it is raised when another etcd takes the place of the present one. Then the revision of the
 * database decides that each bundle is known to agree with. Two bundles with the same contents need not replace each
 * other, whatever their revisions are. So of two members at most one has a later bundle, and never do both, in turn.
 */
#ifndef PEERS_BUNDLE_ORDER_H
#define PEERS_BUNDLE_ORDER_H

#include <stdint.h>

struct bundle;

/* revision: that of the database with which `than` agrees by now, which may be higher than the one in it. */
bool bundle_is_later(const struct bundle *bundle, const struct bundle *than, int64_t revision);

/* True if the collective keys are the same, held ones included. */
bool bundle_same_keys(const struct bundle *a, const struct bundle *b);

#endif
