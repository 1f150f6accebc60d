/*
 * Decides which version of etcd may start on a server.
 *
 * etcd supports a difference of one minor version, but does not enforce it: a member that is two ahead writes entries to
 * the log at which the others panic at every start. The cluster has a version of its own, that of its oldest member; it
 * never goes back, and is stored in the data. So a program fits if it has the minor version of the cluster or the next.
 *
 * Patch levels matter only on the way to 3.6, the first version that reads the members from the database file. Releases of 3.5
 * before 3.5.20 wrote no promotion and no new address there, and those before 3.5.26 left removed members in it. A leader
 * sends its file to other members, so none may run such a release any more.
 */
#ifndef CORE_ETCD_VERSION_H
#define CORE_ETCD_VERSION_H

#include <stddef.h>

#include "base/err.h"
#include "base/macros.h"

#define ETCD_VERSION_MAX    32
#define ETCD_VERSION_OLDEST "3.4"
/* This version still reads the log entries of earlier ones, and writes none in their format. The next one panics at them. */
#define ETCD_VERSION_NEW_LOG "3.6"
/* The first release of 3.5 from which the upgrade to 3.6 is safe. */
#define ETCD_VERSION_BEFORE_3_6 "3.5.26"
/* The beginning of the founder's URLs until the first join. */
#define ETCD_PRIVATE_URL  "https://127.0.0.1:"
#define ETCD_PROGRAMS_MAX 8
/* The packages of a release bring etcd in this folder, whatever the prefix of this build is. */
#define ETCD_BUNDLED "/usr/libexec/collective"

#define ETCD_VERSION_REMEDY                                                                        \
	"install etcd 3.4 or later (Debian's package etcd-server), or set etcd.program to its "    \
	"path"

/* What a program has to fit. An empty string: not known. */
struct etcd_versions {
	char oldest[ETCD_VERSION_MAX], newest[ETCD_VERSION_MAX]; /* of the members that run */
	/* The cluster's version in this server's data. It overrides their minor versions, which may be outdated. */
	char data[ETCD_VERSION_MAX];
	bool old_log;	    /* a start replays entries from before ETCD_VERSION_NEW_LOG */
	bool stale_members; /* the database file has missed a change of a member */
};

/* The versions of the programs that are installed on a server, in the order of preference. */
struct etcd_programs {
	char at[ETCD_PROGRAMS_MAX][ETCD_VERSION_MAX];
	size_t n;
};

/* True: "3.4.23" is older than "3.5.16". Versions that differ only in the last number are the same. An empty or unknown
 * version is not older. */
bool etcd_version_is_older(const char *version, const char *than);
/* True: a release of 3.5 before ETCD_VERSION_BEFORE_3_6. */
bool etcd_version_loses_members(const char *version);
/* Adds the version of a member that runs. No effect if it is no version. */
void etcd_versions_add(struct etcd_versions *versions, const char *running);

/* -EPROTONOSUPPORT: this version must not start; err names both versions and the remedy, in less than 256 bytes. */
[[nodiscard]] int etcd_version_check(
	const char *version, const struct etcd_versions *versions, struct err *err);
/* *ret is the first program that fits. If none does, it is the one that err is about. programs->n must not be 0. */
[[nodiscard]] int etcd_version_pick(const struct etcd_programs *programs,
	const struct etcd_versions *versions, size_t *ret, struct err *err);

#endif
