/*
 * The user that a service runs as, read from its unit and its drop-ins. Running systemctl for each poll would cost more than the idle
 * agent does.
 */
#ifndef HARDWARE_UNIT_USER_H
#define HARDWARE_UNIT_USER_H

#include <sys/types.h>

#include "base/macros.h"

/* root is put before systemd's folders, and is "" except in tests. -ENOENT: there is no such unit, or its user is unknown. Blocks
 * on the disk and on the name service. */
[[nodiscard]] int unit_user_find(
	const char *root, const char *unit, uid_t *ret_uid, gid_t *ret_gid);

#endif
