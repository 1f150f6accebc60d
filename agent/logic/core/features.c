#include "config.h"
#include "core/features.h"

#include <assert.h>
#include <string.h>

#include "core/roster.h"

static const char *const first_release[FEATURES] = {
	[FEATURE_CHANNEL] = "0.2",
	[FEATURE_BUILT_IN_ETCD] = "0.2",
	[FEATURE_FOLLOWING] = "0.3",
	[FEATURE_FINDINGS] = "0.3",
	[FEATURE_FORWARDING] = "0.4",
	[FEATURE_PLAIN_PROBES] = "0.4",
	[FEATURE_CIPHER_SUITES] = "0.5",
	[FEATURE_PREFERENCES] = "0.5",
	[FEATURE_FLOATING] = "0.8",
	[FEATURE_REJOIN] = "0.8",
};

bool release_can(const char *version, enum feature feature)
{
	assert(first_release[feature]);
	return !*version || strverscmp(version, first_release[feature]) >= 0;
}

bool member_can(const struct roster_member *member, enum feature feature)
{
	return release_can(member->version, feature);
}
