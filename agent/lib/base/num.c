#include "config.h"
#include "base/num.h"

#include <errno.h>
#include <inttypes.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/mem.h"
#include "base/text.h"

int num_u64(const char *s, uint64_t *ret)
{
	uint64_t v = 0;

	if (!*s)
		return -EINVAL;
	for (const char *p = s; *p; p++) {
		if (*p < '0' || *p > '9')
			return -EINVAL;
		if (ckd_mul(&v, v, 10) || ckd_add(&v, v, *p - '0'))
			return -ERANGE;
	}
	*ret = v;
	return 0;
}

int num_i64(const char *s, int64_t *ret)
{
	bool negative = *s == '-';
	uint64_t v;
	int rc = num_u64(negative ? s + 1 : s, &v);

	if (rc < 0)
		return rc;
	if (v > (uint64_t)INT64_MAX + (negative ? 1 : 0))
		return -ERANGE;
	*ret = negative ? (int64_t)(0 - v) : (int64_t)v;
	return 0;
}

int num_hex(const char *s, uint64_t *ret)
{
	size_t len = strlen(s);
	uint64_t value = 0;

	if (len < 1 || len > 16)
		return -EINVAL;
	for (size_t i = 0; i < len; i++) {
		if (!text_is_digit(s[i]) && (s[i] < 'a' || s[i] > 'f'))
			return -EINVAL;
		value = value << 4 | (uint64_t)(text_is_digit(s[i]) ? s[i] - '0' : s[i] - 'a' + 10);
	}
	*ret = value;
	return 0;
}

int num_i64_range(const char *s, int64_t min, int64_t max, int64_t *ret)
{
	int64_t v;
	int rc = num_i64(s, &v);

	if (rc < 0)
		return rc;
	if (v < min || v > max)
		return -ERANGE;
	*ret = v;
	return 0;
}

static const struct {
	const char *name;
	usec_t unit;
} units[] = {
	{"ms", USEC_PER_MSEC},
	{"d", 86400 * USEC_PER_SEC},
	{"h", 3600 * USEC_PER_SEC},
	{"m", 60 * USEC_PER_SEC},
	{"s", USEC_PER_SEC},
};

int num_duration(const char *s, usec_t *ret)
{
	usec_t total = 0;

	if (!*s)
		return -EINVAL;
	while (*s) {
		size_t digits = strspn(s, "0123456789");
		CLEANUP(freep) char *number = xstrndup(s, digits);
		usec_t unit = 0;
		int64_t v;
		int rc = num_i64(number, &v);

		if (rc < 0)
			return rc;
		s += digits;
		if (!*s)
			unit = USEC_PER_SEC;
		for (size_t i = 0; i < ARRAY_SIZE(units) && !unit; i++) {
			if (text_starts(s, units[i].name)) {
				unit = units[i].unit;
				s += strlen(units[i].name);
			}
		}
		if (!unit)
			return -EINVAL;
		if (v > (USEC_NEVER - total) / unit)
			return -ERANGE;
		total += v * unit;
	}
	*ret = total;
	return 0;
}

const char *num_format_duration(usec_t d, char dst[NUM_DURATION_MAX])
{
	int64_t s = d / USEC_PER_SEC;

	if (d < 0 || d == USEC_NEVER)
		snprintf(dst, NUM_DURATION_MAX, "never");
	else if (d < USEC_PER_SEC)
		snprintf(dst, NUM_DURATION_MAX, "%" PRId64 "ms", d / USEC_PER_MSEC);
	else if (d < 10 * USEC_PER_SEC)
		snprintf(dst, NUM_DURATION_MAX, "%" PRId64 ".%" PRId64 "s", s,
			d % USEC_PER_SEC / (100 * USEC_PER_MSEC));
	else if (s < 60)
		snprintf(dst, NUM_DURATION_MAX, "%" PRId64 "s", s);
	else if (s < 3600)
		snprintf(dst, NUM_DURATION_MAX, "%" PRId64 "m %" PRId64 "s", s / 60, s % 60);
	else if (s < 86400)
		snprintf(dst, NUM_DURATION_MAX, "%" PRId64 "h %" PRId64 "m", s / 3600,
			s % 3600 / 60);
	else
		snprintf(dst, NUM_DURATION_MAX, "%" PRId64 "d %" PRId64 "h", s / 86400,
			s % 86400 / 3600);
	return dst;
}

const char *num_format_local(usec_t time, char dst[NUM_UTC_MAX])
{
	time_t seconds = (time_t)(time / USEC_PER_SEC);
	struct tm tm;

	if (!localtime_r(&seconds, &tm) || !strftime(dst, NUM_UTC_MAX, "%F %T %Z", &tm))
		return num_format_utc(time, dst);
	return dst;
}

const char *num_format_utc(usec_t time, char dst[NUM_UTC_MAX])
{
	time_t seconds = (time_t)(time / USEC_PER_SEC);
	struct tm tm;

	if (!gmtime_r(&seconds, &tm) || !strftime(dst, NUM_UTC_MAX, "%Y-%m-%d %H:%M:%S UTC", &tm))
		snprintf(dst, NUM_UTC_MAX, "an unknown time");
	return dst;
}

const char *num_format_stamp(usec_t time, char dst[NUM_STAMP_MAX])
{
	time_t seconds = (time_t)(time / USEC_PER_SEC);
	struct tm tm;

	if (!gmtime_r(&seconds, &tm) || !strftime(dst, NUM_STAMP_MAX, "%Y%m%d-%H%M%S", &tm))
		*dst = '\0';
	return dst;
}
