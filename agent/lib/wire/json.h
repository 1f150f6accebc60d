/*
 * JSON. No other module knows cJSON.
 *
 * Input is parsed strictly (RFC 8259, UTF-8, one value and nothing after it, at most JSON_DEPTH_MAX
 * levels, no NUL in a text, which would cut it short) and read with getters that check the type and
 * name the path in their error text. Output is built with json_new_*(), json_set_*() and
 * json_add_*() (or cJSON's own functions, since json is its struct) and printed into a buf with a
 * limit.
 *
 * A path is a list of member names separated by '/': "header/revision". Names are compared exactly;
 * of several members with the same name the first counts. A member that is null counts as absent. A
 * NULL object has no members. 64-bit numbers are sent as decimal texts, as etcd's gateway sends
 * them, because other JSON readers keep numbers as doubles. json_i64() and json_u64() read both
 * forms; a number must be an integer within 2^53, where doubles are exact.
 *
 * Getters return 0, -ENOENT for an absent member ("'a/b' is missing"), or -EINVAL or -ERANGE
 * ("'a/b': expected a text, found a number"), and leave *ret unchanged on errors. The *_or()
 * getters return 0 and the default for an absent member, but still -EINVAL for one of the wrong
 * type. Returned texts and children belong to the object.
 */
#ifndef WIRE_JSON_H
#define WIRE_JSON_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/macros.h"
#include "base/usec.h"

typedef struct cJSON json;

#define JSON_DEPTH_MAX 64
#define JSON_EXACT_MAX 9007199254740992.0 /* a double holds integers up to 2^53 exactly */

/* text[0..len) must be exactly one value; free *ret with json_free(). -EINVAL with the byte offset
 * in the error text, which does not quote the input, because that may hold a secret. -ENOMEM: the value
 * does not fit into memory. */
[[nodiscard]] int json_parse(const char *text, size_t len, json **ret, struct err *err);
/* Appends the value without blanks, members in the order in which they were added, non-ASCII
 * characters unescaped. -EMSGSIZE: b is full and unchanged. */
[[nodiscard]] int json_print(const json *value, struct buf *b);
/* NULL is fine. */
void json_free(json *value);
/* Like json_free(), but overwrites every text first. */
void json_wipe(json *value);
json *json_clone(const json *value);

bool json_is_object(const json *value);
bool json_is_array(const json *value);
bool json_is_null(const json *value); /* true for NULL, too */
/* The value's text; NULL: the value is no text. */
const char *json_text(const json *value);
/* False: the value has another type. */
bool json_as_bool(const json *value, bool *ret);
bool json_as_number(const json *value, double *ret);
/* The order of members does not count. NULL equals nothing. */
bool json_equal(const json *a, const json *b);
/* The member's name inside an object; NULL in an array. */
const char *json_name(const json *value);
/* "an object", "a text", …: for error texts. */
const char *json_type_name(const json *value);

/* The member called name, which may contain any character; the member may be null. NULL: no such
 * member. */
const json *json_get(const json *object, const char *name);
/* The same by path. NULL: absent or null. */
const json *json_at(const json *object, const char *path);

/* Number of members or elements; 0 for NULL and for anything but an object or array. */
size_t json_count(const json *value);
const json *json_first(const json *value);
const json *json_next(const json *child);
#define json_foreach(it, value) for ((it) = json_first(value); (it); (it) = json_next(it))

[[nodiscard]] int json_str(const json *object, const char *path, const char **ret, struct err *err);
[[nodiscard]] int json_bool(const json *object, const char *path, bool *ret, struct err *err);
[[nodiscard]] int json_i64(const json *object, const char *path, int64_t *ret, struct err *err);
[[nodiscard]] int json_u64(const json *object, const char *path, uint64_t *ret, struct err *err);
/* A JSON number, which may have a fraction: for durations and the like. */
[[nodiscard]] int json_number(const json *object, const char *path, double *ret, struct err *err);
[[nodiscard]] int json_object(
	const json *object, const char *path, const json **ret, struct err *err);
[[nodiscard]] int json_array(
	const json *object, const char *path, const json **ret, struct err *err);
/* Decodes a base64 text and appends the bytes to b; -EMSGSIZE above its limit. */
[[nodiscard]] int json_b64(const json *object, const char *path, struct buf *b, struct err *err);

[[nodiscard]] int json_str_or(
	const json *object, const char *path, const char *dflt, const char **ret, struct err *err);
[[nodiscard]] int json_bool_or(
	const json *object, const char *path, bool dflt, bool *ret, struct err *err);
[[nodiscard]] int json_i64_or(
	const json *object, const char *path, int64_t dflt, int64_t *ret, struct err *err);
[[nodiscard]] int json_u64_or(
	const json *object, const char *path, uint64_t dflt, uint64_t *ret, struct err *err);

json *json_new_object(void);
/* An object with this one member. Takes the child. */
json *json_new_object_with(const char *name, json *child);
json *json_new_array(void);
json *json_new_str(const char *text);
json *json_new_null(void);
json *json_new_bool(bool v);
json *json_new_number(double v);
/* An array of texts that can only be printed and freed. For 100,000 texts it takes a tenth of the
 * time and memory. */
json *json_new_texts(const char *const *texts, size_t n);

/* These append a member without checking whether there is one of the same name. */
void json_set_str(json *object, const char *name, const char *text); /* NULL: null */
void json_set_bool(json *object, const char *name, bool v);
/* A JSON number; v must be within 2^53 (asserted): for seconds and counts. */
void json_set_number(json *object, const char *name, int64_t v);
/* A time or interval in seconds, with milliseconds if there are any: 1795314328.25. USEC_NEVER, which stands for
 * an unknown age, becomes null. */
void json_set_seconds(json *object, const char *name, usec_t t);
/* A decimal text: for revisions, lease ids and everything else of 64 bits. */
void json_set_i64(json *object, const char *name, int64_t v);
void json_set_u64(json *object, const char *name, uint64_t v);
void json_set_null(json *object, const char *name);
/* Replaces the text of a member that exists. */
void json_replace_str(json *object, const char *name, const char *text);
/* Wipes the member. A missing one is fine. */
void json_remove(json *object, const char *name);
/* Takes the child. Returns it, for building further. */
json *json_set(json *object, const char *name, json *child);

/* The same for arrays. */
void json_add_str(json *array, const char *text);
json *json_add(json *array, json *child);

DEFINE_CLEANUP(json *, json_free)
DEFINE_CLEANUP(json *, json_wipe)

#endif
