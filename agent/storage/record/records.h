/*
 * The JSON records of members in etcd: members/<name> (the registry), active/<name> (bound to the
 * member's lease) and collective (the collective that this prefix belongs to).
 *
 * Anybody who can write to etcd may have written a record. Only the registry's records are
 * authenticated (trust/record.h); the contents of the others must not be trusted.
 *
 * The authentication code does not cover two members of a registry record. "under" is the id of the
 * collective key (trust/seal.h) that the code was made with; without it all keys of the bundle are
 * tried. "public" is the member's public key, which is accepted only if it has the hash that the
 * code covers.
 */
#ifndef RECORD_RECORDS_H
#define RECORD_RECORDS_H

#include <stddef.h>

#include "base/err.h"
#include "base/name.h"
#include "base/usec.h"
#include "trust/bundle.h"
#include "trust/privkey.h"
#include "trust/seal.h"
#include "wire/json.h"

#define RECORD_VALUE_MAX 4096 /* bytes of a record's JSON */

/* Parses the JSON of a record of at most RECORD_VALUE_MAX bytes. */
[[nodiscard]] int record_parse(const char *value, size_t len, json **ret, struct err *err);

struct member_record {
	char name[NAME_MAX_LEN + 1];
	char address[256];
	int port;
	bool nonvoting;
	char key[PRIVKEY_HASH_LEN + 1]; /* hash of the member's public key */
	usec_t joined;			/* wall time, whole seconds */
	char invited_by[NAME_MAX_LEN + 1];
	char version[64];
	char under[SEAL_KEY_ID_LEN + 1];	 /* set by decoding, else "" */
	char public_key[PRIVKEY_PUBLIC_MAX + 1]; /* privkey_public(); "": unknown */
};

/* Authenticates the record with the bundle's current key. The caller frees *ret_json. */
[[nodiscard]] int member_record_encode(const struct member_record *record,
	const struct bundle *bundle, char **ret_json, struct err *err);
/* name: in the record's key. -EINVAL: the record is invalid. -EBADMSG: it was not written by a
 * member, or is another member's. -ENOKEY: it is under a collective key that is not in the
 * bundle. */
[[nodiscard]] int member_record_decode(struct member_record *ret, const char *name,
	const char *value, size_t len, const struct bundle *bundle, struct err *err);

/* The field by which a member announces that it reads attributes under confluent's names (model/db_catalog.h). */
#define ACTIVE_READS_NAMES "reads_names"

struct active_record {
	char address[256];
	int port; /* on which other members reach it; 0: that in its member_record, as release 0.1.0 has it */
	char version[64];
	char boot[64];
	usec_t since;				 /* wall time, whole seconds */
	char public_key[PRIVKEY_PUBLIC_MAX + 1]; /* not authenticated; "": none */
};

char *active_record_encode(const struct active_record *record);
[[nodiscard]] int active_record_decode(
	struct active_record *ret, const char *value, size_t len, struct err *err);

struct collective_record {
	char id[BUNDLE_ID_MAX + 1];
	char by[NAME_MAX_LEN + 1];
	usec_t founded; /* wall time, whole seconds */
};

char *collective_record_encode(const struct collective_record *record);
/* -EPROTONOSUPPORT: a newer format. */
[[nodiscard]] int collective_record_decode(
	struct collective_record *ret, const char *value, size_t len, struct err *err);

#endif
