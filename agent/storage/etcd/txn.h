/*
 * struct etcd_txn: builds a transaction.
 *
 * If all compares are true, the operations of ETCD_THEN are applied in order, otherwise those of
 * ETCD_ELSE, in one revision. A text key is a key without NUL, as all of the agent's are; a prefix
 * stands for every key that begins with it. Keys and values are copied at once. An addition that
 * would exceed a limit is reported by etcd_txn_encode(), so callers check for errors only once.
 *
 * The limits leave room below etcd's defaults (128 entries in each of compare, then and else; 1.5
 * MiB). A put without a lease detaches the key from its lease, so the lease always has to be given
 * (0: none). A branch may write a key only once; etcd refuses more.
 *
 * After etcd_txn_widen() a transaction may have more entries. If it does, all compares and operations of
 * ETCD_THEN but the last of each are sent in nested transactions, which etcd applies in the same revision.
 * If one of those compares is false, etcd applies neither branch and refuses the request with
 * ETCD_ERROR_FUTURE_REVISION. The answer has no results for the nested operations.
 *
 * An external etcd may accept less than the defaults. After etcd_txn_limit(), etcd_txn_fits() ends a batch at those
 * limits. Its first item is exempt, because it can't be divided, and is nested if that helps.
 */
#ifndef ETCD_TXN_H
#define ETCD_TXN_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"

#define ETCD_TXN_OPS_MAX   126
#define ETCD_TXN_WIDE_MAX  1920
#define ETCD_TXN_BYTES_MAX ((size_t)1 << 20)

struct etcd_txn;

struct etcd_txn_size {
	size_t entries; /* as etcd counts them for --max-txn-ops */
	size_t bytes;
};

enum etcd_relation { ETCD_EQUAL, ETCD_GREATER, ETCD_LESS };
enum etcd_branch { ETCD_THEN, ETCD_ELSE };

struct etcd_txn *etcd_txn_new(void);
void etcd_txn_free(struct etcd_txn *txn); /* NULL is fine */
DEFINE_CLEANUP(struct etcd_txn *, etcd_txn_free)
/* Raises the limit of entries to ETCD_TXN_WIDE_MAX. ETCD_ELSE must stay short, because it is never nested. */
void etcd_txn_widen(struct etcd_txn *txn);
void etcd_txn_limit(struct etcd_txn *txn, struct etcd_txn_size limit);
/* Returns what etcd_txn_limit() has set, or zeros. */
struct etcd_txn_size etcd_txn_limit_of(const struct etcd_txn *txn);
struct etcd_txn_size etcd_txn_size_of(const struct etcd_txn *txn);

/* A key that does not exist has create, mod and lease 0. */
void etcd_txn_if_create(
	struct etcd_txn *txn, const char *key, enum etcd_relation relation, int64_t revision);
void etcd_txn_if_mod(
	struct etcd_txn *txn, const char *key, enum etcd_relation relation, int64_t revision);
void etcd_txn_if_lease(
	struct etcd_txn *txn, const char *key, enum etcd_relation relation, int64_t lease);
/* Compares: true if no key exists below prefix. */
void etcd_txn_if_empty(struct etcd_txn *txn, const char *prefix);
/* Compares: true if no key exists below first, below last, or between them in the order of bytes. */
void etcd_txn_if_empty_range(struct etcd_txn *txn, const char *first, const char *last);
/* Compares: true if no key below prefix was written after this revision. Does not notice
 * deletions. */
void etcd_txn_if_unchanged(struct etcd_txn *txn, const char *prefix, int64_t revision);
/* Compares: true if there are keys below prefix and all of them have this mod_revision; 0: if there
 * are none. */
void etcd_txn_if_all_mod(struct etcd_txn *txn, const char *prefix, int64_t revision);

void etcd_txn_put(struct etcd_txn *txn, enum etcd_branch branch, const char *key, const void *value,
	size_t len, int64_t lease);
void etcd_txn_delete(struct etcd_txn *txn, enum etcd_branch branch, const char *key);
void etcd_txn_delete_prefix(struct etcd_txn *txn, enum etcd_branch branch, const char *prefix);
void etcd_txn_get(struct etcd_txn *txn, enum etcd_branch branch, const char *key);
void etcd_txn_get_prefix(struct etcd_txn *txn, enum etcd_branch branch, const char *prefix);
/* Reads up to `limit` keys below prefix, from `first` on, as they were at that revision. It is an operation of ETCD_THEN. */
void etcd_txn_get_page(struct etcd_txn *txn, const char *prefix, const char *first,
	int64_t revision, int64_t limit);
/* Reads the number of keys below prefix at that revision (0: now), without the keys. */
void etcd_txn_count(
	struct etcd_txn *txn, enum etcd_branch branch, const char *prefix, int64_t revision);

/* True if there is room for so many more compares, operations in one branch, and bytes of keys and
 * values. */
bool etcd_txn_fits(const struct etcd_txn *txn, size_t compares, size_t ops, size_t bytes);
bool etcd_txn_is_nested(const struct etcd_txn *txn);
bool etcd_txn_writes(const struct etcd_txn *txn); /* either branch has a put or delete */
bool etcd_txn_puts(const struct etcd_txn *txn);

/* Appends the gateway's JSON. -E2BIG or -EMSGSIZE: a limit was exceeded; -EINVAL: a key is
 * empty. */
[[nodiscard]] int etcd_txn_encode(const struct etcd_txn *txn, struct buf *b, struct err *err);

#endif
