/*
 * Makes the bundle with which a collective goes on after a migration to another etcd: the present one, with the next epoch and
 * the settings for that etcd.
 */
#ifndef CLUSTER_NEXT_BUNDLE_H
#define CLUSTER_NEXT_BUNDLE_H

#include "base/err.h"

struct bundle;
struct conf;

/* An etcd of the collective's own, which begins on this server, at url. prefix: of the keys, as now. */
[[nodiscard]] int next_bundle_own(struct bundle **ret, const struct bundle *present,
	const char *url, const char *prefix, struct err *err);
/* The etcd that conf names in etcd.*. Reads small files. */
[[nodiscard]] int next_bundle_external(struct bundle **ret, const struct bundle *present,
	const struct conf *conf, struct err *err);

/* Stands for the endpoints in a collective.conf; "": it has none. A member uses those instead of the ones in the bundle, so
 * they must be the same, unless the collective runs its own etcd. */
#define NEXT_BUNDLE_CONFIGURED_MAX 20
void next_bundle_configured(const struct conf *conf, char ret[NEXT_BUNDLE_CONFIGURED_MAX]);

#endif
