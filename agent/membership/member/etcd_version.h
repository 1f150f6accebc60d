/*
 * Which versions of etcd can be members of one cluster: an older one can't join a newer one.
 */
#ifndef MEMBER_ETCD_VERSION_H
#define MEMBER_ETCD_VERSION_H

#include <stdbool.h>

#include "base/err.h"
#include "base/macros.h"

/* True: "3.4.23" is older than "3.5.16". Versions that differ only in the last number are the same. An empty or unknown
 * version is not older. */
bool etcd_version_is_older(const char *version, const char *than);

/* May an etcd that is installed join the collective's, which has the version `cluster` ("": not known)? trouble: why none can
 * be used here; "": one can. -ENOENT, -EPROTONOSUPPORT: err has the remedy. */
int etcd_version_check(const char *installed, const char *trouble, const char *cluster,
	struct err *err) MUST_CHECK;

#endif
