/*
 * What systemd's files say about a unit. Running systemctl for each poll would cost more than the idle agent does.
 *
 * `root` is put before systemd's folders, and is "" except in tests. All functions block on the disk.
 */
#ifndef BASE_UNIT_H
#define BASE_UNIT_H

#include "base/macros.h"
#include "base/usec.h"

#define UNIT_LOCAL_FOLDER "/etc/systemd/system"

bool unit_is_running(const char *root, const char *name);
/* These two are about the next boot. A unit can be both. */
bool unit_is_enabled(const char *root, const char *name);
bool unit_is_masked(const char *root, const char *name);
/* True: it is installed, but neither runs nor starts at boot. Its program and its configuration then show nothing. */
bool unit_is_unused(const char *root, const char *name);

/* Reads the value that the unit and its drop-ins give a key, without the drop-in named `skipped`, which may be NULL. *ret is NULL if
 * none has the key; the caller frees it. -ENOENT: there is no such unit. */
[[nodiscard]] int unit_read_setting(
	const char *root, const char *name, const char *key, const char *skipped, char **ret);
/* The same for WatchdogSec=. *ret is 0 if the unit has no watchdog, or a value that is no time span. */
[[nodiscard]] int unit_read_watchdog(
	const char *root, const char *name, const char *skipped, usec_t *ret);

#endif
