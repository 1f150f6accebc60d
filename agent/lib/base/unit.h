/*
 * What systemd's files say about a unit. Running systemctl for each poll would cost more than the idle agent does.
 *
 * `root` is put before systemd's folders, and is "" except in tests. All functions block on the disk.
 */
#ifndef BASE_UNIT_H
#define BASE_UNIT_H

#define UNIT_LOCAL_FOLDER "/etc/systemd/system"

bool unit_is_running(const char *root, const char *name);
/* These two are about the next boot. A unit can be both. */
bool unit_is_enabled(const char *root, const char *name);
bool unit_is_masked(const char *root, const char *name);
/* True: it is installed, but neither runs nor starts at boot. Its program and its configuration then show nothing. */
bool unit_is_unused(const char *root, const char *name);

#endif
