/*
 * Stores the transaction as the JSON that will be sent, in three parts, so that nothing is copied
 * twice. An error while adding is stored in `rc` and returned by etcd_txn_encode().
 */
#include "config.h"
#include "etcd/txn.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/b64.h"
#include "base/mem.h"
#include "etcd/codec.h"

/* Base64 of the largest transaction, with names and braces around each entry. */
#define JSON_MAX (ETCD_TXN_BYTES_MAX / 3 * 4 + (size_t)ETCD_TXN_WIDE_MAX * 128)
/* Size of an entry besides its key and value, in etcd's own encoding; rounded up. */
#define ENTRY_BYTES 48
/* Entries of one nested transaction. etcd's limit of 128 applies to their sum with the entries of the outer one. */
#define NESTED_ENTRIES 64
#define NESTED_MAX     (ETCD_TXN_WIDE_MAX / NESTED_ENTRIES)
static_assert(2 * NESTED_MAX + 1 + NESTED_ENTRIES <= ETCD_TXN_OPS_MAX, "etcd would refuse it");
/* The result of a nested compare does not reach the outer transaction. But etcd checks all operations that it has
 * chosen before it applies any, so a read of a revision that can't exist aborts the whole request. */
#define ABORT "{\"request_range\":{\"key\":\"%s\",\"revision\":\"9223372036854775807\"}}"

struct part {
	struct buf json;
	size_t n;
	size_t *starts; /* the offset of each entry in json */
	size_t last;	/* that of the last entry */
};

struct etcd_txn {
	struct part compare;
	struct part branch[2];
	size_t entries_max;	    /* in each part */
	struct etcd_txn_size limit; /* zeros: none */
	size_t bytes;
	char *abort_key; /* base64 of the first compared key, which etcd's user may read */
	bool writes, puts;
	int rc;
};

static const char *const relations[] = {
	[ETCD_EQUAL] = "EQUAL",
	[ETCD_GREATER] = "GREATER",
	[ETCD_LESS] = "LESS",
};

struct etcd_txn *etcd_txn_new(void)
{
	struct etcd_txn *txn = xcalloc(1, sizeof(*txn));

	txn->entries_max = ETCD_TXN_OPS_MAX;
	buf_init(&txn->compare.json, JSON_MAX);
	buf_init(&txn->branch[ETCD_THEN].json, JSON_MAX);
	buf_init(&txn->branch[ETCD_ELSE].json, JSON_MAX);
	return txn;
}

void etcd_txn_free(struct etcd_txn *txn)
{
	if (!txn)
		return;
	buf_done(&txn->compare.json);
	buf_done(&txn->branch[ETCD_THEN].json);
	buf_done(&txn->branch[ETCD_ELSE].json);
	free(txn->compare.starts);
	free(txn->branch[ETCD_THEN].starts);
	free(txn->branch[ETCD_ELSE].starts);
	free(txn->abort_key);
	free(txn);
}

void etcd_txn_widen(struct etcd_txn *txn)
{
	txn->entries_max = ETCD_TXN_WIDE_MAX;
}

void etcd_txn_limit(struct etcd_txn *txn, struct etcd_txn_size limit)
{
	txn->limit = limit;
}

struct etcd_txn_size etcd_txn_limit_of(const struct etcd_txn *txn)
{
	return txn->limit;
}

static void txn_note(struct etcd_txn *txn, int rc)
{
	if (rc < 0 && txn->rc == 0)
		txn->rc = rc;
}

/* Counts an entry. False: there is no room for it, or an earlier addition failed. */
static bool txn_admit(struct etcd_txn *txn, struct part *part, const char *key, size_t bytes)
{
	size_t room = ETCD_TXN_BYTES_MAX - txn->bytes;

	if (!*key)
		txn_note(txn, -EINVAL);
	if (part->n >= txn->entries_max)
		txn_note(txn, -E2BIG);
	if (bytes > room || strlen(key) > room - bytes || ENTRY_BYTES > room - bytes - strlen(key))
		txn_note(txn, -EMSGSIZE);
	if (txn->rc < 0)
		return false;
	txn->bytes += bytes + strlen(key) + ENTRY_BYTES;
	if (part->n > 0)
		txn_note(txn, buf_str(&part->json, ","));
	part->last = part->json.len;
	part->starts = xgrow(part->starts, part->n, sizeof(*part->starts));
	part->starts[part->n++] = part->last;
	return txn->rc == 0;
}

static void txn_add_b64(
	struct etcd_txn *txn, struct part *part, const char *name, const void *data, size_t len)
{
	CLEANUP(freep) char *text = b64_encode(data, len);

	txn_note(txn, buf_printf(&part->json, "\"%s\":\"%s\"", name, text));
}

static void add_prefix_end(struct etcd_txn *txn, struct part *part, const char *prefix)
{
	size_t len;
	CLEANUP(freep) char *end = etcd_prefix_end(prefix, strlen(prefix), &len);

	txn_note(txn, buf_str(&part->json, ","));
	txn_add_b64(txn, part, "range_end", end, len);
}

/* Compares a number of a key. With the prefix `last`, of each key from `key` to the last one below it:
 * the compare must be true for all of them, and an empty range counts as one key that does not exist. */
static void txn_compare(struct etcd_txn *txn, const char *key, const char *last, const char *target,
	const char *field, enum etcd_relation relation, int64_t v)
{
	struct part *part = &txn->compare;

	if (!txn_admit(txn, part, key, last ? strlen(last) : 0))
		return;
	if (!txn->abort_key)
		txn->abort_key = b64_encode(key, strlen(key));
	txn_note(txn, buf_str(&part->json, "{"));
	txn_add_b64(txn, part, "key", key, strlen(key));
	if (last)
		add_prefix_end(txn, part, last);
	txn_note(txn, buf_printf(&part->json,
			      ",\"target\":\"%s\",\"result\":\"%s\",\"%s\":\"%" PRId64 "\"}",
			      target, relations[relation], field, v));
}

void etcd_txn_if_create(
	struct etcd_txn *txn, const char *key, enum etcd_relation relation, int64_t revision)
{
	txn_compare(txn, key, NULL, "CREATE", "create_revision", relation, revision);
}

void etcd_txn_if_mod(
	struct etcd_txn *txn, const char *key, enum etcd_relation relation, int64_t revision)
{
	txn_compare(txn, key, NULL, "MOD", "mod_revision", relation, revision);
}

void etcd_txn_if_lease(
	struct etcd_txn *txn, const char *key, enum etcd_relation relation, int64_t lease)
{
	txn_compare(txn, key, NULL, "LEASE", "lease", relation, lease);
}

void etcd_txn_if_empty(struct etcd_txn *txn, const char *prefix)
{
	etcd_txn_if_empty_range(txn, prefix, prefix);
}

void etcd_txn_if_empty_range(struct etcd_txn *txn, const char *first, const char *last)
{
	txn_compare(txn, first, last, "CREATE", "create_revision", ETCD_EQUAL, 0);
}

void etcd_txn_if_unchanged(struct etcd_txn *txn, const char *prefix, int64_t revision)
{
	txn_compare(txn, prefix, prefix, "MOD", "mod_revision", ETCD_LESS, revision + 1);
}

void etcd_txn_if_all_mod(struct etcd_txn *txn, const char *prefix, int64_t revision)
{
	txn_compare(txn, prefix, prefix, "MOD", "mod_revision", ETCD_EQUAL, revision);
}

void etcd_txn_put(struct etcd_txn *txn, enum etcd_branch branch, const char *key, const void *value,
	size_t len, int64_t lease)
{
	struct part *part = &txn->branch[branch];

	if (!txn_admit(txn, part, key, len))
		return;
	txn->writes = txn->puts = true;
	txn_note(txn, buf_str(&part->json, "{\"request_put\":{"));
	txn_add_b64(txn, part, "key", key, strlen(key));
	txn_note(txn, buf_str(&part->json, ","));
	txn_add_b64(txn, part, "value", value, len);
	if (lease)
		txn_note(txn, buf_printf(&part->json, ",\"lease\":\"%" PRId64 "\"", lease));
	txn_note(txn, buf_str(&part->json, "}}"));
}

/* more: further fields, as JSON; NULL: none. */
static void txn_add_range(struct etcd_txn *txn, enum etcd_branch branch, const char *request,
	const char *key, const char *prefix, const char *more)
{
	struct part *part = &txn->branch[branch];

	if (!txn_admit(txn, part, key, prefix ? strlen(prefix) : 0))
		return;
	txn_note(txn, buf_printf(&part->json, "{\"%s\":{", request));
	txn_add_b64(txn, part, "key", key, strlen(key));
	if (prefix)
		add_prefix_end(txn, part, prefix);
	if (more)
		txn_note(txn, buf_str(&part->json, more));
	txn_note(txn, buf_str(&part->json, "}}"));
}

void etcd_txn_delete(struct etcd_txn *txn, enum etcd_branch branch, const char *key)
{
	txn->writes = true;
	txn_add_range(txn, branch, "request_delete_range", key, NULL, NULL);
}

void etcd_txn_delete_prefix(struct etcd_txn *txn, enum etcd_branch branch, const char *prefix)
{
	txn->writes = true;
	txn_add_range(txn, branch, "request_delete_range", prefix, prefix, NULL);
}

void etcd_txn_get(struct etcd_txn *txn, enum etcd_branch branch, const char *key)
{
	txn_add_range(txn, branch, "request_range", key, NULL, NULL);
}

void etcd_txn_get_prefix(struct etcd_txn *txn, enum etcd_branch branch, const char *prefix)
{
	txn_add_range(txn, branch, "request_range", prefix, prefix, NULL);
}

void etcd_txn_get_page(struct etcd_txn *txn, const char *prefix, const char *first,
	int64_t revision, int64_t limit)
{
	char more[80];

	snprintf(more, sizeof(more), ",\"revision\":\"%" PRId64 "\",\"limit\":\"%" PRId64 "\"",
		revision, limit);
	txn_add_range(txn, ETCD_THEN, "request_range", first, prefix, more);
}

void etcd_txn_count(
	struct etcd_txn *txn, enum etcd_branch branch, const char *prefix, int64_t revision)
{
	char more[64];

	/* etcd takes revision 0 for the newest one */
	snprintf(more, sizeof(more), ",\"count_only\":true,\"revision\":\"%" PRId64 "\"", revision);
	txn_add_range(txn, branch, "request_range", prefix, prefix,
		revision ? more : ",\"count_only\":true");
}

static bool txn_fits_within(const struct etcd_txn *txn, struct etcd_txn_size max, size_t compares,
	size_t ops, size_t bytes)
{
	size_t most = MAX(txn->branch[ETCD_THEN].n, txn->branch[ETCD_ELSE].n);
	size_t room = max.bytes - MIN(txn->bytes, max.bytes);

	if (compares > max.entries || ops > max.entries)
		return false;
	return txn->compare.n + compares <= max.entries && most + ops <= max.entries &&
	       (compares + ops) * ENTRY_BYTES <= room &&
	       bytes <= room - (compares + ops) * ENTRY_BYTES;
}

bool etcd_txn_fits(const struct etcd_txn *txn, size_t compares, size_t ops, size_t bytes)
{
	const struct etcd_txn_size max = {txn->entries_max, ETCD_TXN_BYTES_MAX};

	if (txn->rc < 0 || !txn_fits_within(txn, max, compares, ops, bytes))
		return false;
	if (!txn->limit.entries || !txn->writes)
		return true;
	return txn_fits_within(txn, txn->limit, compares, ops, bytes);
}

/* Returns how many nested transactions of this size it takes for all entries of the part but the last. */
static size_t part_groups(const struct part *part, size_t group)
{
	return part->n ? (part->n - 1 + group - 1) / group : 0;
}

/* Returns what etcd compares with --max-txn-ops if each nested transaction has `group` entries; 0: nothing is nested. */
static size_t txn_entries(const struct etcd_txn *txn, size_t group)
{
	const struct part *then = &txn->branch[ETCD_THEN];

	if (!group)
		return MAX(txn->compare.n, then->n);
	return part_groups(&txn->compare, group) + part_groups(then, group) + 1 + group;
}

/* Returns the number of entries for each nested transaction; 0: nothing is nested. One that exceeds a lowered limit
 * in any form is sent as usual, because the limit may have been raised. */
static size_t txn_group(const struct etcd_txn *txn)
{
	size_t flat = txn_entries(txn, 0), limit = txn->limit.entries;

	if (limit < ETCD_TXN_OPS_MAX && flat > limit && txn_entries(txn, limit / 2) <= limit)
		return limit / 2;
	return flat > ETCD_TXN_OPS_MAX ? NESTED_ENTRIES : 0;
}

struct etcd_txn_size etcd_txn_size_of(const struct etcd_txn *txn)
{
	size_t entries = txn_entries(txn, txn_group(txn));

	return (struct etcd_txn_size){MAX(entries, txn->branch[ETCD_ELSE].n), txn->bytes};
}

bool etcd_txn_is_nested(const struct etcd_txn *txn)
{
	return txn_group(txn) > 0;
}

bool etcd_txn_writes(const struct etcd_txn *txn)
{
	return txn->writes;
}

bool etcd_txn_puts(const struct etcd_txn *txn)
{
	return txn->puts;
}

/* Appends all entries of the part but the last as nested transactions, each followed by a comma. */
static int txn_encode_nested(const struct etcd_txn *txn, const struct part *part, struct buf *b)
{
	size_t group = txn_group(txn);
	int rc = 0;

	for (size_t first = 0; first + 1 < part->n && rc == 0; first += group) {
		size_t end = first + group < part->n ? part->starts[first + group] : part->last;
		const char *entries = buf_cstr(&part->json) + part->starts[first];
		int len = (int)(end - 1 - part->starts[first]);

		if (part == &txn->compare)
			rc = buf_printf(b,
				"{\"request_txn\":{\"compare\":[%.*s],\"failure\":[" ABORT "]}},",
				len, entries, txn->abort_key);
		else
			rc = buf_printf(b, "{\"request_txn\":{\"success\":[%.*s]}},", len, entries);
	}
	return rc;
}

/* The last operation stays in the outer transaction, because etcd does not count nested puts when it is out of space. */
static int txn_encode_wide(const struct etcd_txn *txn, struct buf *b)
{
	const struct part *compare = &txn->compare, *then = &txn->branch[ETCD_THEN];
	int rc = buf_printf(
		b, "{\"compare\":[%s],\"success\":[", buf_cstr(&compare->json) + compare->last);

	assert(then->n > 0);
	if (rc == 0)
		rc = txn_encode_nested(txn, compare, b);
	if (rc == 0)
		rc = txn_encode_nested(txn, then, b);
	if (rc < 0)
		return rc;
	return buf_printf(b, "%s],\"failure\":[%s]}", buf_cstr(&then->json) + then->last,
		buf_cstr(&txn->branch[ETCD_ELSE].json));
}

int etcd_txn_encode(const struct etcd_txn *txn, struct buf *b, struct err *err)
{
	int rc;

	if (txn->rc == -EINVAL)
		return err_set(err, txn->rc, "a transaction contains an empty key");
	if (txn->rc == -E2BIG)
		return err_set(err, txn->rc,
			"a transaction has more than %zu compares or operations", txn->entries_max);
	if (txn->rc < 0)
		return err_set(
			err, txn->rc, "a transaction has more than %zu bytes", ETCD_TXN_BYTES_MAX);
	if (etcd_txn_is_nested(txn))
		rc = txn_encode_wide(txn, b);
	else
		rc = buf_printf(b, "{\"compare\":[%s],\"success\":[%s],\"failure\":[%s]}",
			buf_cstr(&txn->compare.json), buf_cstr(&txn->branch[ETCD_THEN].json),
			buf_cstr(&txn->branch[ETCD_ELSE].json));
	if (rc < 0)
		return err_set(err, -EMSGSIZE, "a transaction does not fit its buffer");
	return 0;
}
