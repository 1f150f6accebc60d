#include "config.h"
#include "hardware/unit_user.h"

#include <errno.h>
#include <pwd.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/unit.h"

static int resolve_user(const char *name, uid_t *ret_uid, gid_t *ret_gid)
{
	struct passwd user, *found = NULL;
	char strings[4096];
	uint64_t uid = 0;
	int rc;

	if (!name || !*name || num_u64(name, &uid) == 0)
		rc = getpwuid_r((uid_t)uid, &user, strings, sizeof(strings), &found);
	else
		rc = getpwnam_r(name, &user, strings, sizeof(strings), &found);
	if (rc != 0 || !found)
		return -ENOENT;
	*ret_uid = user.pw_uid;
	*ret_gid = user.pw_gid;
	return 0;
}

int unit_user_find(const char *root, const char *unit, uid_t *ret_uid, gid_t *ret_gid)
{
	CLEANUP(freep) char *user = NULL;
	const int rc = unit_read_setting(root, unit, "User", NULL, &user);

	return rc < 0 ? rc : resolve_user(user, ret_uid, ret_gid);
}
