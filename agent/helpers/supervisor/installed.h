/*
 * struct installed: the etcd programs that are installed here, their versions, and the one that fits
 * (core/etcd_version.h). The files are checked every INSTALLED_PERIOD, and `etcd --version` is run for one that has changed.
 */
#ifndef SUPERVISOR_INSTALLED_H
#define SUPERVISOR_INSTALLED_H

#include <stdint.h>

#include "base/usec.h"
#include "core/etcd_version.h"

#define INSTALLED_PERIOD (5 * USEC_PER_SEC)

struct installed;
struct loop;

struct installed_config {
	struct loop *loop;
	const char *program;	    /* etcd.program; NULL: those in the folders */
	const char *const *folders; /* NULL-terminated; NULL: the system's */
	/* The caller will not start etcd. A program that only etcd's user may run is then no error, and its version is "unknown". */
	bool advisory;
	bool trusted;		    /* only root can have set etcd.program */
	void (*changed)(void *arg); /* from the loop, after each check */
	void *arg;
};

/* The texts of the config must outlive it. */
struct installed *installed_new(const struct installed_config *config);
/* NULL is fine. */
void installed_free(struct installed *installed);

/* Looks at the file now. True: the version is known, or why there is none. False: `changed` follows. */
bool installed_look(struct installed *installed);
/* What the program has to fit from now on. At first any supported version does. */
void installed_require(struct installed *installed, const struct etcd_versions *versions);
const struct etcd_programs *installed_programs(const struct installed *installed);
/* The path; "": there is none that can be used, and installed_trouble() says why, with the remedy. */
const char *installed_program(const struct installed *installed);
const char *installed_version(const struct installed *installed); /* "3.4.23"; "": there is none */
const char *installed_trouble(const struct installed *installed); /* "": none */

/* What a process without a struct installed can find out about the programs: it runs none of them. */
struct installed_files {
	uint64_t stamp; /* changes when one is installed, replaced or removed */
	bool some;	/* at least one is there */
	bool none;	/* all are known to be absent */
};
/* program: as in the config. Blocks if the file system does; may be called on any thread. */
struct installed_files installed_stat(const char *program);

/* The test of ownership for etcd.program and the tools beside it. Root runs only what no other user can change. etcd's own
 * user also runs the files of a release archive, which keep the uid of their builder, but none of confluent's user.
 * Without that option every program passes: nobody but root has chosen the system's folders. So does a trusted one,
 * unless the caller is advisory and need not run it. */
[[nodiscard]] int installed_check_owner(
	const struct installed *installed, const char *path, struct err *err);

/* The path of the program that restores snapshots for this etcd, beside it or in the system's folders; new. NULL: err names
 * the remedy. etcd: its path, or NULL. version: "" if it is not known. */
char *installed_find_restorer(const char *etcd, const char *version, struct err *err);

#endif
