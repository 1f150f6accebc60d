#include "config.h"
#include "local/rescue_obstacle.h"

#include "local/env.h"
#include "base/text.h"
#include "etcd/client.h"
#include "member/member.h"

/* The new etcd has quorum alone, and a reinstalled member takes it for that of its collective. */
static bool obstacle_is_own(const struct local_env *env, const char *own)
{
	struct etcd_status status;

	etcd_status(member_etcd(env->member), &status);
	for (size_t i = 0; i < status.n; i++) {
		if (text_eq(status.endpoints[i].url, own) &&
			status.endpoints[i].state == ENDPOINT_GOOD)
			return true;
	}
	return false;
}

const char *rescue_obstacle(const struct local_env *env, const char *own)
{
	if (member_has_left(env->member))
		return "this server was deleted from the collective";
	/* the majority is back, and may have acknowledged changes since */
	if (member_quorum(env->member) && !(own && obstacle_is_own(env, own)))
		return "the collective has quorum again, so there is nothing to rescue";
	return NULL;
}
