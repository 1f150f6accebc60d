/*
 * The control group of the program that drives hardware, with all processes that it has started.
 *
 * A unit is the name of a systemd unit, or an absolute path: that of a control group, or of any folder with a file
 * `cgroup.procs` that lists processes, one number a line.
 *
 * Nothing here allocates memory or reads a disk.
 */
#ifndef GUARD_GROUP_H
#define GUARD_GROUP_H

#include "base/macros.h"

/* The number of processes of the unit. -ENOENT: the unit is not running. -EPERM: the group has this process or the
 * first one of the system in it, and must not be ended. -EINVAL: the list of processes has something else in it than numbers. */
[[nodiscard]] int group_count(const char *unit);
/* Kills the processes of the unit, and returns how many are still there. Call it again until there are none. Errors are
 * those of group_count(). */
[[nodiscard]] int group_kill(const char *unit);
/* What such an error means, with the remedy. */
const char *group_error(int rc);

#endif
