/*
 * struct boot_units: the units of systemd that this server needs, but that would not start at the next boot.
 *
 * An agent that does not run as collectived.service is started in some other way, and has nothing to report.
 */
#ifndef STATUS_BOOT_UNITS_H
#define STATUS_BOOT_UNITS_H

#define BOOT_UNITS_MAX 512

/* Each is a list of names with blanks between them, or "". */
struct boot_units {
	char disabled[BOOT_UNITS_MAX], masked[BOOT_UNITS_MAX];
};

/* Blocks on the disk. Any thread may call it. */
void boot_units_check(const char *config_dir, bool builtin_etcd, struct boot_units *ret);

#endif
