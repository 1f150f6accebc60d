#include "config.h"
#include "wire/fields.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/num.h"

/* Year 9999. */
#define SECONDS_MAX 253402300799.0

/* ---- writing ---- */

static bool field_is_empty(const struct field *f, const char *value)
{
	size_t n = f->type == FIELD_STRING || f->type == FIELD_NAME ? 1 : f->size;

	while (n && !value[n - 1])
		n--;
	return n == 0;
}

static void field_write(json *object, const struct field *f, const void *value)
{
	char id[17];

	switch (f->type) {
	case FIELD_BOOL:
		json_set_bool(object, f->name, *(const bool *)value);
		break;
	case FIELD_STRING:
	case FIELD_NAME:
		json_set_str(object, f->name, value);
		break;
	case FIELD_POINTER:
		json_set_str(object, f->name, *(const char *const *)value);
		break;
	case FIELD_I64:
	case FIELD_COUNT64:
		json_set_i64(object, f->name, *(const int64_t *)value);
		break;
	case FIELD_U64:
		json_set_u64(object, f->name, *(const uint64_t *)value);
		break;
	case FIELD_NUMBER:
	case FIELD_COUNT:
		json_set_number(object, f->name, *(const int64_t *)value);
		break;
	case FIELD_INT:
	case FIELD_PORT:
		json_set_number(object, f->name, *(const int *)value);
		break;
	case FIELD_TIME:
		json_set_seconds(object, f->name, *(const usec_t *)value);
		break;
	case FIELD_SECONDS:
		json_set_number(object, f->name, *(const usec_t *)value / USEC_PER_SEC);
		break;
	case FIELD_ETCD_ID:
		snprintf(id, sizeof(id), "%" PRIx64, *(const uint64_t *)value);
		json_set_str(object, f->name, id);
		break;
	case FIELD_CUSTOM:
		f->write(object, f->name, value);
		break;
	}
}

json *fields_write(json *object, const struct field *fields, const void *record)
{
	for (const struct field *f = fields; f->name; f++) {
		const char *value = (const char *)record + f->offset;

		if (f->presence != FIELD_SPARSE || !field_is_empty(f, value))
			field_write(object, f, value);
	}
	return object;
}

char *fields_print(json *object, size_t max)
{
	struct buf b = BUF_INIT(max);

	if (json_print(object, &b) < 0)
		abort();
	json_free(object);
	return buf_take(&b);
}

char *fields_encode(const struct field *fields, const void *record, size_t max)
{
	return fields_print(fields_write(json_new_object(), fields, record), max);
}

/* ---- reading ---- */

static int field_read_string(
	const json *object, const struct field *f, void *value, struct err *err)
{
	const char *text = "";
	int rc = json_str(object, f->name, &text, err);

	if (rc < 0)
		return rc;
	if (f->type == FIELD_ETCD_ID) {
		if (num_hex(text, value) < 0)
			return err_set(err, -EINVAL, "'%s' is not an etcd id", f->name);
		return 0;
	}
	if (strlen(text) >= f->size)
		return err_set(err, -EINVAL, "'%s' is longer than %zu bytes", f->name, f->size - 1);
	if (f->type == FIELD_NAME && *text && !name_valid(text))
		return err_set(err, -EINVAL, "'%s' is not a member name", f->name);
	memcpy(value, text, strlen(text) + 1);
	return 0;
}

static int field_read_integer(
	const json *object, const struct field *f, void *value, struct err *err)
{
	int64_t n = 0;
	int rc = json_i64(object, f->name, &n, err);

	if (rc < 0)
		return rc;
	if ((f->type == FIELD_COUNT || f->type == FIELD_COUNT64) && n < 0)
		return err_set(err, -EINVAL, "'%s' is negative", f->name);
	if (f->type == FIELD_PORT && (n < 1 || n > 65535))
		return err_set(err, -EINVAL, "'%s' is not a port", f->name);
	if (f->type == FIELD_SECONDS && (n < 0 || n > USEC_NEVER / USEC_PER_SEC))
		return err_set(err, -EINVAL, "'%s' is not a time", f->name);
	if (f->type == FIELD_INT || f->type == FIELD_PORT)
		*(int *)value = n >= 0 && n <= INT32_MAX ? (int)n : -1;
	else
		*(int64_t *)value = f->type == FIELD_SECONDS ? n * USEC_PER_SEC : n;
	return 0;
}

static int field_read_time(const json *object, const char *name, usec_t *ret, struct err *err)
{
	double seconds = 0;
	int rc = json_number(object, name, &seconds, err);

	if (rc < 0)
		return rc;
	if (!(seconds >= 0 && seconds <= SECONDS_MAX))
		return err_set(err, -EINVAL, "'%s' is not a time", name);
	*ret = (usec_t)(seconds * (double)USEC_PER_SEC + 0.5);
	return 0;
}

static int field_read(const json *object, const struct field *f, void *value, struct err *err)
{
	if (f->presence != FIELD_REQUIRED && !json_at(object, f->name))
		return 0;
	switch (f->type) {
	case FIELD_BOOL:
		return json_bool(object, f->name, value, err);
	case FIELD_STRING:
	case FIELD_NAME:
	case FIELD_ETCD_ID:
		return field_read_string(object, f, value, err);
	case FIELD_POINTER:
		return json_str(object, f->name, value, err);
	case FIELD_U64:
		return json_u64(object, f->name, value, err);
	case FIELD_TIME:
		return field_read_time(object, f->name, value, err);
	case FIELD_CUSTOM:
		return f->read(object, f->name, value, err);
	default:
		return field_read_integer(object, f, value, err);
	}
}

int fields_read(const json *object, const struct field *fields, void *record, struct err *err)
{
	int rc = 0;

	for (const struct field *f = fields; rc == 0 && f->name; f++)
		rc = field_read(object, f, (char *)record + f->offset, err);
	return rc;
}

int fields_parse(const char *value, size_t len, size_t max, json **ret, struct err *err)
{
	if (len > max)
		return err_set(err, -EINVAL, "the record is larger than %zu bytes", max);
	return json_parse(value, len, ret, err);
}

int fields_decode(const struct field *fields, void *ret, size_t size, const char *value, size_t len,
	size_t max, struct err *err)
{
	CLEANUP(json_freep) json *object = NULL;
	CLEANUP(freep) void *record = xcalloc(1, size);
	int rc = fields_parse(value, len, max, &object, err);

	if (rc == 0)
		rc = fields_read(object, fields, record, err);
	if (rc == 0)
		memcpy(ret, record, size);
	return rc;
}

int field_text(const json *object, const char *name, char *dst, size_t size, struct err *err)
{
	const struct field f = {name, 0, size, FIELD_STRING, FIELD_OPTIONAL};

	*dst = '\0';
	return field_read(object, &f, dst, err);
}

int field_count(const json *object, const char *name, int64_t *ret, struct err *err)
{
	const struct field f = {name, 0, sizeof(*ret), FIELD_COUNT, FIELD_OPTIONAL};

	*ret = 0;
	return field_read(object, &f, ret, err);
}
