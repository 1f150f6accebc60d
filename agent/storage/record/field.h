/*
 * Reads the members of JSON objects in etcd: of records, orders and history entries. Members of
 * orders and history may be missing, because people also write such keys by hand. An existing
 * member must have the right type and length.
 */
#ifndef RECORD_FIELD_H
#define RECORD_FIELD_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/usec.h"
#include "wire/json.h"

/* size: of dst. -EINVAL: the member is missing or invalid. */
int field_required(
	const json *object, const char *name, char *dst, size_t size, struct err *err) MUST_CHECK;
/* The same, but "" if it is missing. */
int field_text(
	const json *object, const char *name, char *dst, size_t size, struct err *err) MUST_CHECK;
/* As field_text(), but the text must be "" or the name of a member. */
int field_name(
	const json *object, const char *name, char *dst, size_t size, struct err *err) MUST_CHECK;
/* Seconds since 1970, with fractions; 0 if it is missing. */
int field_time(const json *object, const char *name, usec_t *ret, struct err *err) MUST_CHECK;
/* A number of 0 or greater; 0 if it is missing. */
int field_count(const json *object, const char *name, int64_t *ret, struct err *err) MUST_CHECK;

#endif
