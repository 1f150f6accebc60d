/*
 * Records as JSON objects. A table of fields describes a struct once, for writing and for reading:
 *
 *     static const struct field host_fields[] = {
 *             FIELD(struct host, address, "address", FIELD_STRING, FIELD_REQUIRED),
 *             FIELD(struct host, lost, "lost", FIELD_ETCD_ID, FIELD_SPARSE),
 *             {NULL},
 *     };
 *
 * Members are written and read in the order of the table. Unknown members are ignored, so that a
 * later version can add some. The first invalid member ends the reading, with an error of the
 * getters in wire/json.h, or -EINVAL and a text that names it.
 */
#ifndef WIRE_FIELDS_H
#define WIRE_FIELDS_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "wire/json.h"

enum field_type {
	FIELD_BOOL,
	FIELD_STRING,  /* char[] */
	FIELD_NAME,    /* char[]: "" or the name of a member */
	FIELD_POINTER, /* const char *; after reading it points into the object */
	FIELD_I64,     /* int64_t, written as a string */
	FIELD_U64,     /* uint64_t, written as a string */
	FIELD_NUMBER,  /* int64_t */
	FIELD_COUNT,   /* int64_t, not negative */
	FIELD_COUNT64, /* the same, written as a string */
	FIELD_INT, /* int or unsigned; outside 0 to INT32_MAX it is read as -1, for the caller to refuse */
	FIELD_PORT,    /* int, 1 to 65535 */
	FIELD_TIME,    /* usec_t, as seconds since 1970 with a fraction */
	FIELD_SECONDS, /* usec_t, as whole seconds */
	FIELD_ETCD_ID, /* uint64_t, in hexadecimal as etcdctl prints it */
	FIELD_CUSTOM,  /* see read and write in struct field */
};

enum field_presence {
	FIELD_REQUIRED,
	FIELD_OPTIONAL, /* if the member is absent, the struct keeps its value */
	FIELD_SPARSE,	/* optional, and not written if it is 0, false, "" or NULL */
};

struct field {
	const char *name; /* NULL ends the table */
	size_t offset, size;
	enum field_type type;
	enum field_presence presence;
	int (*read)(const json *object, const char *name, void *value, struct err *err);
	void (*write)(json *object, const char *name, const void *value);
};

/* After the name come the type, the presence and, for FIELD_CUSTOM, the two functions. */
#define FIELD(record, member, name, ...)                                                           \
	{                                                                                          \
		name, offsetof(record, member), sizeof(((record *)NULL)->member), __VA_ARGS__      \
	}

/* Appends the fields to the object, and returns it. */
json *fields_write(json *object, const struct field *fields, const void *record);
/* After an error the record may be partly changed. */
[[nodiscard]] int fields_read(
	const json *object, const struct field *fields, void *record, struct err *err);

/* Prints and frees an object that is known to fit into max bytes, because the lengths of all its
 * strings are limited. The caller frees the result. */
char *fields_print(json *object, size_t max);
/* Parses the JSON of a record. -EINVAL: it is invalid, or larger than max bytes. */
[[nodiscard]] int fields_parse(
	const char *value, size_t len, size_t max, json **ret, struct err *err);

/* Prints a whole record. The caller frees the result. */
char *fields_encode(const struct field *fields, const void *record, size_t max);
/* Parses and reads a whole record of `size` bytes, which must have no FIELD_POINTER. What is absent
 * becomes 0. After an error *ret is unchanged. */
[[nodiscard]] int fields_decode(const struct field *fields, void *ret, size_t size,
	const char *value, size_t len, size_t max, struct err *err);

/* Read single members as FIELD_STRING and FIELD_COUNT. An absent one becomes "" or 0. */
[[nodiscard]] int field_text(
	const json *object, const char *name, char *dst, size_t size, struct err *err);
[[nodiscard]] int field_count(const json *object, const char *name, int64_t *ret, struct err *err);

#endif
