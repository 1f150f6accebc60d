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
#include "record/records.h"
#include "record/signing.h"
#include "wire/fields.h"

#define FIELDS_MAX 8
#define AT_MAX	   24

static const char *const stages[] = {
	[REKEY_DISTRIBUTE] = "distribute",
	[REKEY_RESEAL] = "reseal",
	[REKEY_DONE] = "done",
};

/* A change as its JSON has it. */
struct stored_change {
	struct rekey_change r;
	char stage[16];
	char at[AT_MAX];
};

/* All fields are strings, because the authentication code is made from the same tables. */
static const struct field change_fields[] = {
	FIELD(struct stored_change, r.key, "key", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct stored_change, r.from, "from", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct stored_change, stage, "stage", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct stored_change, r.by, "by", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct stored_change, at, "at", FIELD_STRING, FIELD_REQUIRED),
	{NULL},
};

static const struct field wrapped_fields[] = {
	FIELD(struct rekey_item, key, "key", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct rekey_item, receiver, "for", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct rekey_item, wrapped, "wrapped", FIELD_STRING, FIELD_REQUIRED),
	{NULL},
};

static const struct field held_fields[] = {
	FIELD(struct rekey_item, key, "key", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct rekey_item, receiver, "for", FIELD_STRING, FIELD_REQUIRED),
	{NULL},
};

static size_t rekey_records_fields(
	const struct field *rows, const char *record, struct record_field fields[FIELDS_MAX])
{
	size_t n;

	for (n = 0; rows[n].name; n++)
		fields[n] = (struct record_field){rows[n].name, record + rows[n].offset};
	return n;
}

static int rekey_records_encode(const struct field *rows, const void *record, const char *under,
	const char *path, const struct bundle *bundle, char **ret, struct err *err)
{
	CLEANUP(buf_done) struct buf out = BUF_INIT(RECORD_VALUE_MAX);
	struct record_field fields[FIELDS_MAX];
	char id[SEAL_KEY_ID_LEN + 1];
	char mac[RECORD_MAC_LEN + 1];
	CLEANUP(json_freep) json *object = NULL;
	size_t which;
	int rc;

	if (!signing_find(bundle, under, &which))
		return err_set(err, -ENOKEY, "the collective key %s is missing", under);
	rc = signing_make(bundle, which, path, fields, rekey_records_fields(rows, record, fields),
		id, mac, err);
	if (rc < 0)
		return rc;
	object = fields_write(json_new_object(), rows, record);
	json_set_str(object, "under", id);
	json_set_str(object, "mac", mac);
	rc = json_print(object, &out);
	if (rc < 0)
		return err_set(err, rc, "the record is larger than %d bytes", RECORD_VALUE_MAX);
	*ret = buf_take(&out);
	return 0;
}

static int rekey_records_decode(const struct field *rows, void *record, const char *path,
	const char *value, size_t len, const struct bundle *bundle,
	char ret_under[SEAL_KEY_ID_LEN + 1], struct err *err)
{
	CLEANUP(json_freep) json *object = NULL;
	struct record_field fields[FIELDS_MAX];
	const char *under;
	const char *mac;
	int rc;

	rc = record_parse(value, len, &object, err);
	if (rc == 0)
		rc = fields_read(object, rows, record, err);
	if (rc == 0)
		rc = json_str(object, "under", &under, err);
	if (rc == 0)
		rc = json_str(object, "mac", &mac, err);
	if (rc < 0)
		return rc;
	return signing_check(bundle, path, fields, rekey_records_fields(rows, record, fields),
		under, mac, ret_under, err);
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
	return err_set(err, -EBADMSG, "the record is protected by the collective key %s, not %s",
		under, wanted);
}

static const char *rekey_records_signer(const struct rekey_change *record)
{
	return record->stage == REKEY_DISTRIBUTE ? record->from : record->key;
}

int rekey_change_encode(const struct rekey_change *record, const struct bundle *bundle,
	char **ret_json, struct err *err)
{
	struct stored_change s = {.r = *record};

	snprintf(s.stage, sizeof(s.stage), "%s", stages[record->stage]);
	snprintf(s.at, sizeof(s.at), "%" PRId64, record->at / USEC_PER_SEC);
	return rekey_records_encode(change_fields, &s, rekey_records_signer(record),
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
	struct stored_change s = {.r.stage = REKEY_NONE};
	int64_t seconds;
	int rc = rekey_records_decode(
		change_fields, &s, KEY_REKEY_STATE, value, len, bundle, s.r.under, err);

	if (rc == 0)
		rc = rekey_records_stage(s.stage, &s.r.stage, err);
	if (rc == 0)
		rc = rekey_records_check_id("key", s.r.key, err);
	if (rc == 0)
		rc = rekey_records_check_id("from", s.r.from, err);
	if (rc == 0 && num_i64_range(s.at, 0, USEC_NEVER / USEC_PER_SEC, &seconds) < 0)
		rc = err_set(err, -EINVAL, "'at' is not a time");
	if (rc == 0)
		rc = rekey_records_check_under(s.r.under, rekey_records_signer(&s.r), err);
	if (rc < 0)
		return rc;
	s.r.at = seconds * USEC_PER_SEC;
	*ret = s.r;
	return 0;
}

int rekey_item_encode(const struct rekey_item *record, const char *path,
	const struct bundle *bundle, char **ret_json, struct err *err)
{
	if (text_starts(path, KEY_REKEY_HELD))
		return rekey_records_encode(
			held_fields, record, record->key, path, bundle, ret_json, err);
	return rekey_records_encode(
		wrapped_fields, record, record->under, path, bundle, ret_json, err);
}

int rekey_item_decode(struct rekey_item *ret, const char *path, const char *value, size_t len,
	const struct bundle *bundle, struct err *err)
{
	struct rekey_item r = {""};
	bool held = text_starts(path, KEY_REKEY_HELD);
	int rc = rekey_records_decode(
		held ? held_fields : wrapped_fields, &r, path, value, len, bundle, r.under, err);

	if (rc == 0)
		rc = rekey_records_check_id("key", r.key, err);
	if (rc == 0 && held)
		rc = rekey_records_check_under(r.under, r.key, err);
	if (rc == 0)
		*ret = r;
	return rc;
}

char *rekey_context(const struct bundle *bundle, const char *key, const char *name)
{
	return xasprintf("%s %s %s", bundle->id, key, name);
}
