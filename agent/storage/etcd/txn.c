/*
 * Stores the transaction as the JSON that will be sent, in three parts, so that nothing is copied
 * twice. An error while adding is stored in `rc` and returned by etcd_txn_encode().
 */
#include "config.h"
#include "etcd/txn.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/b64.h"
#include "base/mem.h"
#include "etcd/codec.h"

/* Base64 of the largest transaction, with names and braces around each entry. */
#define JSON_MAX (ETCD_TXN_BYTES_MAX / 3 * 4 + (size_t)ETCD_TXN_OPS_MAX * 1024)
/* Size of an entry besides its key and value, in etcd's own encoding; rounded up. */
#define ENTRY_BYTES 48

struct part {
	struct buf json;
	size_t n;
};

struct etcd_txn {
	struct part compare;
	struct part branch[2];
	size_t bytes;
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
	free(txn);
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
	size_t cost;

	if (!*key)
		txn_note(txn, -EINVAL);
	if (part->n >= ETCD_TXN_OPS_MAX)
		txn_note(txn, -E2BIG);
	if (bytes > room || strlen(key) > room - bytes || ENTRY_BYTES > room - bytes - strlen(key))
		txn_note(txn, -EMSGSIZE);
	if (txn->rc < 0)
		return false;
	cost = bytes + strlen(key) + ENTRY_BYTES;
	txn->bytes += cost;
	part->n++;
	if (part->n > 1)
		txn_note(txn, buf_str(&part->json, ","));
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
	const char *key, bool prefix, const char *more)
{
	struct part *part = &txn->branch[branch];

	if (!txn_admit(txn, part, key, prefix ? strlen(key) : 0))
		return;
	txn_note(txn, buf_printf(&part->json, "{\"%s\":{", request));
	txn_add_b64(txn, part, "key", key, strlen(key));
	if (prefix)
		add_prefix_end(txn, part, key);
	if (more)
		txn_note(txn, buf_str(&part->json, more));
	txn_note(txn, buf_str(&part->json, "}}"));
}

void etcd_txn_delete(struct etcd_txn *txn, enum etcd_branch branch, const char *key)
{
	txn->writes = true;
	txn_add_range(txn, branch, "request_delete_range", key, false, NULL);
}

void etcd_txn_delete_prefix(struct etcd_txn *txn, enum etcd_branch branch, const char *prefix)
{
	txn->writes = true;
	txn_add_range(txn, branch, "request_delete_range", prefix, true, NULL);
}

void etcd_txn_get(struct etcd_txn *txn, enum etcd_branch branch, const char *key)
{
	txn_add_range(txn, branch, "request_range", key, false, NULL);
}

void etcd_txn_get_prefix(struct etcd_txn *txn, enum etcd_branch branch, const char *prefix)
{
	txn_add_range(txn, branch, "request_range", prefix, true, NULL);
}

void etcd_txn_count(
	struct etcd_txn *txn, enum etcd_branch branch, const char *prefix, int64_t revision)
{
	char more[64];

	/* etcd takes revision 0 for the newest one */
	snprintf(more, sizeof(more), ",\"count_only\":true,\"revision\":\"%" PRId64 "\"", revision);
	txn_add_range(txn, branch, "request_range", prefix, true,
		revision ? more : ",\"count_only\":true");
}

bool etcd_txn_fits(const struct etcd_txn *txn, size_t compares, size_t ops, size_t bytes)
{
	size_t most = MAX(txn->branch[ETCD_THEN].n, txn->branch[ETCD_ELSE].n);
	size_t room = ETCD_TXN_BYTES_MAX - txn->bytes;

	if (txn->rc < 0 || compares > ETCD_TXN_OPS_MAX || ops > ETCD_TXN_OPS_MAX)
		return false;
	return txn->compare.n + compares <= ETCD_TXN_OPS_MAX && most + ops <= ETCD_TXN_OPS_MAX &&
	       (compares + ops) * ENTRY_BYTES <= room &&
	       bytes <= room - (compares + ops) * ENTRY_BYTES;
}

bool etcd_txn_writes(const struct etcd_txn *txn)
{
	return txn->writes;
}

bool etcd_txn_puts(const struct etcd_txn *txn)
{
	return txn->puts;
}

int etcd_txn_encode(const struct etcd_txn *txn, struct buf *b, struct err *err)
{
	if (txn->rc == -EINVAL)
		return err_set(err, txn->rc, "a transaction names an empty key");
	if (txn->rc == -E2BIG)
		return err_set(err, txn->rc,
			"a transaction has more than %d compares or operations", ETCD_TXN_OPS_MAX);
	if (txn->rc < 0)
		return err_set(
			err, txn->rc, "a transaction has more than %zu bytes", ETCD_TXN_BYTES_MAX);
	if (buf_printf(b, "{\"compare\":[%s],\"success\":[%s],\"failure\":[%s]}",
		    buf_cstr(&txn->compare.json), buf_cstr(&txn->branch[ETCD_THEN].json),
		    buf_cstr(&txn->branch[ETCD_ELSE].json)) < 0)
		return err_set(err, -EMSGSIZE, "a transaction does not fit its buffer");
	return 0;
}
