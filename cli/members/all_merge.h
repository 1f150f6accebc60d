/*
 * Makes one answer of those that several members give below /discovery and /networking. An answer is an array of frames,
 * and is one of these:
 *
 *     an error     {"errorcode":404,"error":…}
 *     a listing    {"item":{"href":…}} for each entry
 *     a record     fields in any number of frames: a device, a switch port, the state of a scan
 *     a table      one frame with a record for each MAC address, at the paths that end in "alldata"
 *
 * `answers` is an object that has the answer of each member. The caller frees what is returned, unless it is const.
 */
#ifndef CLI_ALL_MERGE_H
#define CLI_ALL_MERGE_H

#include "wire/json.h"

struct all_index;

enum { ALL_BAD_REQUEST = 400, ALL_NOT_FOUND = 404, ALL_UNSUPPORTED = 501, ALL_UNAVAILABLE = 503 };

/* Returns the frame that has the error of an answer, or NULL. */
const json *all_error(const json *answer);
bool all_error_is(const json *answer, int code);
json *all_new_error(int code, const char *text);

/* The result is an error only if no member has anything else. */
json *all_merge(const json *answers, bool tables);
/* Returns the entries of a listing that the other listing lacks. */
json *all_subtract(const json *listing, const json *other);
/* Returns the ID of the device with this name in a path or a listing. As in confluent, each dash stands for a colon. */
char *all_device_id(const char *name);
/* Returns a listing of by-mac with the names that by-id has. An error stays as it is. */
json *all_listing_by_id(const json *listing);
/* The names in a listing, for searching. They are copied. */
struct all_index *all_index_new(const json *listing);
void all_index_free(struct all_index *index); /* index may be NULL */
bool all_index_has(const struct all_index *index, const char *name);
/* Convert between an answer and one object that has all its fields. */
json *all_join(const json *answer);
json *all_split(const json *record);

#endif
