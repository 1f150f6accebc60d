#include "config.h"
#include "core/etcd_version.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"

#define MINORS 1000

/* 3004 for "3.4.23"; 0: it is no version. */
static unsigned version_number(const char *version)
{
	unsigned number[2] = {0, 0};

	for (size_t i = 0; i < ARRAY_SIZE(number); i++) {
		if (!text_is_digit(*version))
			return 0;
		for (; text_is_digit(*version) && number[i] < MINORS; version++)
			number[i] = number[i] * 10 + (unsigned)(*version - '0');
		if (*version == '.')
			version++;
	}
	return number[0] * MINORS + number[1];
}

bool etcd_version_is_older(const char *version, const char *than)
{
	unsigned a = version_number(version), b = version_number(than);

	return a && b && a < b;
}

bool etcd_version_loses_members(const char *version)
{
	return text_starts(version, "3.5.") && strverscmp(version, ETCD_VERSION_BEFORE_3_6) < 0;
}

void etcd_versions_add(struct etcd_versions *versions, const char *running)
{
	if (!version_number(running))
		return;
	if (!*versions->oldest || strverscmp(running, versions->oldest) < 0)
		snprintf(versions->oldest, sizeof(versions->oldest), "%s", running);
	if (!*versions->newest || etcd_version_is_older(versions->newest, running))
		snprintf(versions->newest, sizeof(versions->newest), "%s", running);
}

static int version_check_data(const char *version, unsigned data, bool old_log, struct err *err)
{
	unsigned own = version_number(version), major = data / MINORS, minor = data % MINORS;

	if (own < data)
		return err_set(err, -EPROTONOSUPPORT,
			"etcd %s is too old for the data, which was written by etcd %u.%u: install "
			"that version",
			version, major, minor);
	if (own > data + 1)
		return err_set(err, -EPROTONOSUPPORT,
			"etcd %s is too new for the data, which was written by etcd %u.%u: install "
			"etcd %u.%u, and the next minor version only after all servers run it",
			version, major, minor, major, minor + 1);
	if (old_log && etcd_version_is_older(ETCD_VERSION_NEW_LOG, version))
		return err_set(err, -EPROTONOSUPPORT,
			"etcd %s can't read the log entries of etcd 3.5 and earlier: etcd %s must "
			"run for a few minutes first; reinstall it if it has stopped",
			version, ETCD_VERSION_NEW_LOG);
	return 0;
}

static int version_check_running(
	const char *version, const struct etcd_versions *versions, struct err *err)
{
	unsigned own = version_number(version), oldest = version_number(versions->oldest);

	if (own < oldest || own + 1 < version_number(versions->newest))
		return err_set(err, -EPROTONOSUPPORT,
			"its etcd %s is too old for a cluster that runs %s: install that version",
			version, own < oldest ? versions->oldest : versions->newest);
	if (oldest && own > oldest + 1)
		return err_set(err, -EPROTONOSUPPORT,
			"its etcd %s is too new for a cluster that runs %s: install etcd %u.%u or "
			"%u.%u, or upgrade the other servers first, one minor version at a time",
			version, versions->oldest, oldest / MINORS, oldest % MINORS,
			oldest / MINORS, oldest % MINORS + 1);
	return 0;
}

static int version_check_minor(
	const char *version, const struct etcd_versions *versions, struct err *err)
{
	unsigned supported = version_number(ETCD_VERSION_OLDEST);
	unsigned data = version_number(versions->data);

	/* a new cluster begins as 3.0, until its leader has asked the members */
	if (data >= supported)
		return version_check_data(version, data, versions->old_log, err);
	if (version_number(version) < supported && !*versions->oldest)
		return err_set(
			err, -EPROTONOSUPPORT, "etcd %s is too old: " ETCD_VERSION_REMEDY, version);
	return version_check_running(version, versions, err);
}

static int version_check_members(
	const char *version, const struct etcd_versions *versions, struct err *err)
{
	/* Once the data are of 3.6, no other program could start on them. */
	if (!etcd_version_is_older("3.5", version) || etcd_version_is_older("3.5", versions->data))
		return 0;
	if (etcd_version_loses_members(versions->oldest))
		return err_set(err, -EPROTONOSUPPORT,
			"etcd %s can't follow etcd %s, which does not store its members correctly: "
			"first run etcd " ETCD_VERSION_BEFORE_3_6 " or a later 3.5 on all servers",
			version, versions->oldest);
	if (versions->stale_members)
		return err_set(err, -EPROTONOSUPPORT,
			"etcd %s would read outdated members from the data: "
			"first run etcd " ETCD_VERSION_BEFORE_3_6
			" or a later 3.5 on all servers, for a minute",
			version);
	return 0;
}

int etcd_version_check(const char *version, const struct etcd_versions *versions, struct err *err)
{
	int rc = version_check_minor(version, versions, err);

	return rc < 0 ? rc : version_check_members(version, versions, err);
}

int etcd_version_pick(const struct etcd_programs *programs, const struct etcd_versions *versions,
	size_t *ret, struct err *err)
{
	size_t newest = 0;

	for (size_t i = 0; i < programs->n; i++) {
		if (etcd_version_check(programs->at[i], versions, NULL) == 0) {
			*ret = i;
			return 0;
		}
		if (etcd_version_is_older(programs->at[newest], programs->at[i]))
			newest = i;
	}
	/* the one that the administrator has most likely just installed */
	*ret = newest;
	return etcd_version_check(programs->at[newest], versions, err);
}
