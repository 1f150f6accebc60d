#include "config.h"
#include "member/etcd_version.h"

#include <errno.h>

#include "base/text.h"

/* 3004 for "3.4.23"; 0: it is no version. */
static unsigned version_number(const char *version)
{
	unsigned number[2] = {0, 0};

	for (size_t i = 0; i < ARRAY_SIZE(number); i++) {
		if (!text_is_digit(*version))
			return 0;
		for (; text_is_digit(*version) && number[i] < 1000; version++)
			number[i] = number[i] * 10 + (unsigned)(*version - '0');
		if (*version == '.')
			version++;
	}
	return number[0] * 1000 + number[1];
}

bool etcd_version_is_older(const char *version, const char *than)
{
	unsigned a = version_number(version), b = version_number(than);

	return a && b && a < b;
}

int etcd_version_check(
	const char *installed, const char *trouble, const char *cluster, struct err *err)
{
	if (*trouble)
		return err_set(err, -ENOENT, "%s", trouble);
	if (!etcd_version_is_older(installed, cluster))
		return 0;
	return err_set(err, -EPROTONOSUPPORT,
		"its etcd %s is too old for the collective's, which is %s: install that version",
		installed, cluster);
}
