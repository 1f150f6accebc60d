/*
 * Authentication codes of the registry's records (members/NAME in etcd). The code is an HMAC-SHA256
 * of the collective id, the record's key in etcd and its fields, with a key that only members can
 * derive (KDF_RECORD_KEY). A program that can write to etcd but is not a member therefore can't add
 * or change a record, or copy it to another name or collective.
 *
 * The code covers a list of named texts, not their JSON form. The order of the fields does not
 * matter; a name must not occur twice. A value of NULL is the same as a missing field, and differs
 * from an empty value. The code itself must not be among the fields.
 */
#ifndef TRUST_RECORD_H
#define TRUST_RECORD_H

#include <stddef.h>

#include "base/err.h"
#include "trust/kdf.h"

#define RECORD_MAC_LEN	  64 /* hex digits */
#define RECORD_FIELDS_MAX 64
#define RECORD_BYTES_MAX  65536 /* all names and values */

struct record_field {
	const char *name;
	const char *value;
};

/* Returns the code in lower-case hexadecimal. -EINVAL: a name occurs twice. -EMSGSIZE: a limit
 * above is exceeded. */
[[nodiscard]] int record_mac(const unsigned char key[KDF_KEY_LEN], const char *collective_id,
	const char *path, const struct record_field *fields, size_t count,
	char ret[RECORD_MAC_LEN + 1], struct err *err);

/* -EBADMSG: mac is not the record's code, or is NULL. Compares in constant time. */
[[nodiscard]] int record_verify(const unsigned char key[KDF_KEY_LEN], const char *collective_id,
	const char *path, const struct record_field *fields, size_t count, const char *mac,
	struct err *err);

#endif
