/*
 * A record is described by an array of struct row, from which its JSON and its authentication code
 * are made.
 */
#include "config.h"
#include "record/rekey_records.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "model/keys.h"
#include "record/field.h"
#include "record/records.h"
#include "record/signing.h"
#include "wire/json.h"

#define FIELDS_MAX 8
#define AT_MAX	   24

static const char *const stages[] = {
	[REKEY_DISTRIBUTE] = "distribute",
	[REKEY_RESEAL] = "reseal",
	[REKEY_DONE] = "done",
};

/* A member of a record. */
struct row {
	const char *name;
	char *text;
	size_t size;
};

static size_t rekey_records_fields(
	const struct row *rows, size_t n, struct record_field fields[FIELDS_MAX])
{
	for (size_t i = 0; i < n; i++)
		fields[i] = (struct record_field){rows[i].name, rows[i].text};
	return n;
}

static int rekey_records_encode(const struct row *rows, size_t n, const char *under,
	const char *path, const struct bundle *bundle, char **ret, struct err *err)
{
	struct buf out = BUF_INIT(RECORD_VALUE_MAX);
	struct record_field fields[FIELDS_MAX];
	char id[SEAL_KEY_ID_LEN + 1];
	char mac[RECORD_MAC_LEN + 1];
	json *object;
	size_t which;
	int rc;

	if (!signing_find(bundle, under, &which))
		return err_set(err, -ENOKEY, "the collective key %s is not there", under);
	rc = signing_make(
		bundle, which, path, fields, rekey_records_fields(rows, n, fields), id, mac, err);
	if (rc < 0)
		return rc;
	object = json_new_object();
	for (size_t i = 0; i < n; i++)
		json_set_str(object, rows[i].name, rows[i].text);
	json_set_str(object, "under", id);
	json_set_str(object, "mac", mac);
	rc = json_print(object, &out);
	json_free(object);
	if (rc < 0) {
		buf_done(&out);
		return err_set(err, rc, "the record is larger than %d bytes", RECORD_VALUE_MAX);
	}
	*ret = buf_take(&out);
	return 0;
}

static int rekey_records_decode(const struct row *rows, size_t n, const char *path,
	const char *value, size_t len, const struct bundle *bundle,
	char ret_under[SEAL_KEY_ID_LEN + 1], struct err *err)
{
	CLEANUP(json_freep) json *object = NULL;
	struct record_field fields[FIELDS_MAX];
	const char *under;
	const char *mac;
	int rc;

	rc = record_parse(value, len, &object, err);
	for (size_t i = 0; rc == 0 && i < n; i++)
		rc = field_required(object, rows[i].name, rows[i].text, rows[i].size, err);
	if (rc == 0)
		rc = json_str(object, "under", &under, err);
	if (rc == 0)
		rc = json_str(object, "mac", &mac, err);
	if (rc < 0)
		return rc;
	return signing_check(bundle, path, fields, rekey_records_fields(rows, n, fields), under,
		mac, ret_under, err);
}

static int rekey_records_check_id(const char *what, const char *id, struct err *err)
{
	if (strlen(id) == SEAL_KEY_ID_LEN && strspn(id, "0123456789abcdef") == SEAL_KEY_ID_LEN)
		return 0;
	return err_set(err, -EINVAL, "'%s' is not the id of a collective key", what);
}

/* Refuses a record that is signed with another key than the one that its contents require. */
static int rekey_records_check_under(const char *under, const char *wanted, struct err *err)
{
	if (text_eq(under, wanted))
		return 0;
	return err_set(err, -EBADMSG, "it is under the collective key %s, not %s", under, wanted);
}

static const char *rekey_records_signer(const struct rekey_change *record)
{
	return record->stage == REKEY_DISTRIBUTE ? record->from : record->key;
}

#define ROW(name, text)                                                                            \
	{                                                                                          \
		name, text, sizeof(text)                                                           \
	}

int rekey_change_encode(const struct rekey_change *record, const struct bundle *bundle,
	char **ret_json, struct err *err)
{
	struct rekey_change r = *record;
	char stage[16];
	char at[AT_MAX];
	const struct row rows[] = {ROW("key", r.key), ROW("from", r.from), ROW("stage", stage),
		ROW("by", r.by), ROW("at", at)};

	snprintf(stage, sizeof(stage), "%s", stages[record->stage]);
	snprintf(at, sizeof(at), "%" PRId64, record->at / USEC_PER_SEC);
	return rekey_records_encode(rows, ARRAY_SIZE(rows), rekey_records_signer(record),
		KEY_REKEY_STATE, bundle, ret_json, err);
}

static int rekey_records_stage(const char *name, enum rekey_stage *ret, struct err *err)
{
	for (size_t i = REKEY_DISTRIBUTE; i < ARRAY_SIZE(stages); i++) {
		if (text_eq(name, stages[i])) {
			*ret = (enum rekey_stage)i;
			return 0;
		}
	}
	return err_set(err, -EINVAL, "'stage' is not known to this version");
}

int rekey_change_decode(struct rekey_change *ret, const char *value, size_t len,
	const struct bundle *bundle, struct err *err)
{
	struct rekey_change r = {.stage = REKEY_NONE};
	char stage[16];
	char at[AT_MAX];
	const struct row rows[] = {ROW("key", r.key), ROW("from", r.from), ROW("stage", stage),
		ROW("by", r.by), ROW("at", at)};
	int64_t seconds;
	int rc = rekey_records_decode(
		rows, ARRAY_SIZE(rows), KEY_REKEY_STATE, value, len, bundle, r.under, err);

	if (rc == 0)
		rc = rekey_records_stage(stage, &r.stage, err);
	if (rc == 0)
		rc = rekey_records_check_id("key", r.key, err);
	if (rc == 0)
		rc = rekey_records_check_id("from", r.from, err);
	if (rc == 0 && num_i64_range(at, 0, USEC_NEVER / USEC_PER_SEC, &seconds) < 0)
		rc = err_set(err, -EINVAL, "'at' is not a time");
	if (rc == 0)
		rc = rekey_records_check_under(r.under, rekey_records_signer(&r), err);
	if (rc < 0)
		return rc;
	r.at = seconds * USEC_PER_SEC;
	*ret = r;
	return 0;
}

/* The number of rows: a "held" record has no "wrapped". */
static size_t rekey_item_rows(const char *path)
{
	return text_starts(path, KEY_REKEY_HELD) ? 2 : 3;
}

int rekey_item_encode(const struct rekey_item *record, const char *path,
	const struct bundle *bundle, char **ret_json, struct err *err)
{
	struct rekey_item r = *record;
	const struct row rows[] = {
		ROW("key", r.key), ROW("for", r.receiver), ROW("wrapped", r.wrapped)};
	const char *signer = text_starts(path, KEY_REKEY_HELD) ? r.key : r.under;

	return rekey_records_encode(
		rows, rekey_item_rows(path), signer, path, bundle, ret_json, err);
}

int rekey_item_decode(struct rekey_item *ret, const char *path, const char *value, size_t len,
	const struct bundle *bundle, struct err *err)
{
	struct rekey_item r = {""};
	const struct row rows[] = {
		ROW("key", r.key), ROW("for", r.receiver), ROW("wrapped", r.wrapped)};
	int rc = rekey_records_decode(
		rows, rekey_item_rows(path), path, value, len, bundle, r.under, err);

	if (rc == 0)
		rc = rekey_records_check_id("key", r.key, err);
	if (rc == 0 && text_starts(path, KEY_REKEY_HELD))
		rc = rekey_records_check_under(r.under, r.key, err);
	if (rc == 0)
		*ret = r;
	return rc;
}

char *rekey_context(const struct bundle *bundle, const char *key, const char *name)
{
	return xasprintf("%s %s %s", bundle->id, key, name);
}
