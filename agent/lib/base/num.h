/*
 * Strict numbers in base 10: the whole text must be the number, without blanks, and unsigned values
 * without a sign. -EINVAL: no number; -ERANGE: out of range. *ret is unchanged after an error.
 */
#ifndef BASE_NUM_H
#define BASE_NUM_H

#include <stdint.h>

#include "base/macros.h"
#include "base/usec.h"

[[nodiscard]] int num_i64(const char *s, int64_t *ret);
[[nodiscard]] int num_u64(const char *s, uint64_t *ret);
[[nodiscard]] int num_i64_range(const char *s, int64_t min, int64_t max, int64_t *ret);

/* 1 to 16 lower-case hexadecimal digits, as ids of etcd are printed. */
[[nodiscard]] int num_hex(const char *s, uint64_t *ret);

/* A duration as people write it: "90" (seconds), "500ms", "30s", "15m", "24h", "7d", "1h30m". */
[[nodiscard]] int num_duration(const char *s, usec_t *ret);

/* The reverse, shortened: "2d 3h", "1h 5m", "42s", "3.2s", "15ms". */
#define NUM_DURATION_MAX 32
const char *num_format_duration(usec_t d, char dst[NUM_DURATION_MAX]);

/* A time since 1970 as "2026-11-22 09:14:31 UTC", in dst. */
#define NUM_UTC_MAX 64
const char *num_format_utc(usec_t time, char dst[NUM_UTC_MAX]);
/* The same in this server's time zone, as "2026-11-22 10:14:31 CET". */
const char *num_format_local(usec_t time, char dst[NUM_UTC_MAX]);
/* The same as "20261122-091431", for the name of a file. */
#define NUM_STAMP_MAX 32
const char *num_format_stamp(usec_t time, char dst[NUM_STAMP_MAX]);

#endif
