/*
 * The keys in etcd of a migration: the collective moves to another etcd cluster (migration/migration.h).
 *
 *     etcd/migration   in the etcd that is left: who carries the migration out; on the lease of that member
 *     etcd/moved       in the etcd that was left: the bundle for the next one, sealed with the collective key
 *     etcd/origin      in the next etcd: which migration has filled it
 */
#ifndef RECORD_MIGRATION_RECORD_H
#define RECORD_MIGRATION_RECORD_H

#include <stddef.h>

#include "base/err.h"
#include "base/name.h"
#include "trust/bundle.h"

#define MIGRATION_ID_LEN 16

/* {"id":"9f3c…","by":"mgt1","own":true,"fence":true} */
struct migration_record {
	char id[MIGRATION_ID_LEN + 1];
	char by[NAME_MAX_LEN + 1];
	bool own;   /* the next etcd is the collective's own */
	bool fence; /* nothing may be changed now, except by the migration */
};

/* {"id":"9f3c…","collective":"6851…","epoch":2} */
struct migration_origin {
	char id[MIGRATION_ID_LEN + 1];
	char collective[BUNDLE_ID_MAX + 1];
	unsigned epoch; /* of the bundle for this etcd */
};

/* The caller frees the texts. */
char *migration_record_encode(const struct migration_record *record);
[[nodiscard]] int migration_record_decode(
	struct migration_record *ret, const char *value, size_t len, struct err *err);
char *migration_origin_encode(const struct migration_origin *origin);
[[nodiscard]] int migration_origin_decode(
	struct migration_origin *ret, const char *value, size_t len, struct err *err);

#endif
