#include "config.h"
#include "record/records.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "model/keys.h"
#include "record/signing.h"
#include "wire/fields.h"

#define COLLECTIVE_FORMAT 1

static const char *const roles[] = {"voting", "nonvoting"};

/* A registry record as its JSON has it. */
struct stored_member {
	struct member_record r;
	const char *role;
};

static const struct field stored_member_fields[] = {
	FIELD(struct stored_member, r.name, "name", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct stored_member, r.address, "address", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct stored_member, r.port, "port", FIELD_INT, FIELD_REQUIRED),
	FIELD(struct stored_member, role, "role", FIELD_POINTER, FIELD_REQUIRED),
	FIELD(struct stored_member, r.key, "key", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct stored_member, r.joined, "joined", FIELD_SECONDS, FIELD_REQUIRED),
	FIELD(struct stored_member, r.invited_by, "invited_by", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct stored_member, r.version, "version", FIELD_STRING, FIELD_REQUIRED),
	{NULL},
};

/* The fields of a registry record that its code covers, as texts. */
struct member_fields {
	char port[16];
	char joined[24];
	struct record_field field[8];
};

static size_t member_record_fields(struct member_fields *f, const struct member_record *r)
{
	size_t n = 0;

	snprintf(f->port, sizeof(f->port), "%d", r->port);
	snprintf(f->joined, sizeof(f->joined), "%" PRId64, r->joined / USEC_PER_SEC);
	f->field[n++] = (struct record_field){"name", r->name};
	f->field[n++] = (struct record_field){"address", r->address};
	f->field[n++] = (struct record_field){"port", f->port};
	f->field[n++] = (struct record_field){"role", roles[r->nonvoting]};
	f->field[n++] = (struct record_field){"key", r->key};
	f->field[n++] = (struct record_field){"joined", f->joined};
	f->field[n++] = (struct record_field){"invited_by", r->invited_by};
	f->field[n++] = (struct record_field){"version", r->version};
	return n;
}

int record_parse(const char *value, size_t len, json **ret, struct err *err)
{
	return fields_parse(value, len, RECORD_VALUE_MAX, ret, err);
}

int member_record_encode(const struct member_record *record, const struct bundle *bundle,
	char **ret_json, struct err *err)
{
	CLEANUP(freep) char *path = xasprintf(KEY_MEMBERS "%s", record->name);
	char under[SEAL_KEY_ID_LEN + 1];
	char mac[RECORD_MAC_LEN + 1];
	const struct stored_member stored = {*record, roles[record->nonvoting]};
	struct member_fields f;
	size_t n = member_record_fields(&f, record);
	json *object;
	int rc;

	rc = signing_make(bundle, 0, path, f.field, n, under, mac, err);
	if (rc < 0)
		return rc;
	object = fields_write(json_new_object(), stored_member_fields, &stored);
	if (*record->public_key)
		json_set_str(object, "public", record->public_key);
	json_set_str(object, "under", under);
	json_set_str(object, "mac", mac);
	*ret_json = fields_print(object, RECORD_VALUE_MAX);
	return 0;
}

/* Reads "public" if it has this hash, else sets dst to "". hash NULL: the caller must check the key
 * itself. */
static void records_get_public(
	const json *object, const char *hash, char dst[PRIVKEY_PUBLIC_MAX + 1])
{
	const char *text;

	*dst = '\0';
	if (json_str_or(object, "public", NULL, &text, NULL) < 0 || !text ||
		strlen(text) > PRIVKEY_PUBLIC_MAX || (hash && !privkey_public_is(text, hash)))
		return;
	memcpy(dst, text, strlen(text) + 1);
}

static int member_record_decode_fields(struct member_record *r, const json *object, struct err *err)
{
	struct stored_member stored = {.role = NULL};
	int rc = fields_read(object, stored_member_fields, &stored, err);

	if (rc < 0)
		return rc;
	if (stored.r.port < 0 || stored.r.port > 65535)
		return err_set(err, -EINVAL, "'port' is out of range");
	if (!text_eq(stored.role, roles[0]) && !text_eq(stored.role, roles[1]))
		return err_set(err, -EINVAL, "'role' is neither voting nor nonvoting");
	*r = stored.r;
	r->nonvoting = text_eq(stored.role, roles[1]);
	return 0;
}

int member_record_decode(struct member_record *ret, const char *name, const char *value, size_t len,
	const struct bundle *bundle, struct err *err)
{
	CLEANUP(json_freep) json *object = NULL;
	CLEANUP(freep) char *path = NULL;
	struct member_record r = {0};
	struct member_fields f;
	const char *mac, *under;
	size_t n;
	int rc;

	if (!name_valid(name))
		return name_check(name, err);
	rc = record_parse(value, len, &object, err);
	if (rc == 0)
		rc = member_record_decode_fields(&r, object, err);
	if (rc == 0)
		rc = json_str_or(object, "mac", NULL, &mac, err);
	if (rc == 0)
		rc = json_str_or(object, "under", NULL, &under, err);
	if (rc == 0 && !text_eq(r.name, name))
		rc = err_set(err, -EBADMSG, "the record belongs to another member");
	if (rc < 0)
		return rc;
	path = xasprintf(KEY_MEMBERS "%s", name);
	n = member_record_fields(&f, &r);
	rc = signing_check(bundle, path, f.field, n, under, mac, r.under, err);
	if (rc < 0)
		return rc;
	records_get_public(object, r.key, r.public_key);
	*ret = r;
	return 0;
}

static const struct field active_fields[] = {
	FIELD(struct active_record, address, "address", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct active_record, port, "port", FIELD_INT, FIELD_OPTIONAL),
	FIELD(struct active_record, version, "version", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct active_record, boot, "boot", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct active_record, since, "since", FIELD_SECONDS, FIELD_REQUIRED),
	{NULL},
};

char *active_record_encode(const struct active_record *record)
{
	json *object = fields_write(json_new_object(), active_fields, record);

	json_set_bool(object, ACTIVE_READS_NAMES, true);
	if (*record->public_key)
		json_set_str(object, "public", record->public_key);
	return fields_print(object, RECORD_VALUE_MAX);
}

int active_record_decode(struct active_record *ret, const char *value, size_t len, struct err *err)
{
	CLEANUP(json_freep) json *object = NULL;
	struct active_record r = {0};
	int rc = record_parse(value, len, &object, err);

	if (rc == 0)
		rc = fields_read(object, active_fields, &r, err);
	if (rc < 0)
		return rc;
	if (r.port < 0 || r.port > 65535)
		r.port = 0;
	records_get_public(object, NULL, r.public_key);
	*ret = r;
	return 0;
}

/* For reading only: the encoder puts "format" between them. */
static const struct field collective_fields[] = {
	FIELD(struct collective_record, id, "id", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct collective_record, by, "by", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct collective_record, founded, "founded", FIELD_SECONDS, FIELD_REQUIRED),
	{NULL},
};

char *collective_record_encode(const struct collective_record *record)
{
	json *object = json_new_object();

	json_set_str(object, "id", record->id);
	json_set_number(object, "format", COLLECTIVE_FORMAT);
	json_set_number(object, "founded", record->founded / USEC_PER_SEC);
	json_set_str(object, "by", record->by);
	return fields_print(object, RECORD_VALUE_MAX);
}

int collective_record_decode(
	struct collective_record *ret, const char *value, size_t len, struct err *err)
{
	CLEANUP(json_freep) json *object = NULL;
	struct collective_record r = {0};
	int64_t format;
	int rc;

	rc = record_parse(value, len, &object, err);
	if (rc == 0)
		rc = json_i64(object, "format", &format, err);
	if (rc == 0 && format != COLLECTIVE_FORMAT)
		rc = err_set(err, -EPROTONOSUPPORT,
			"the collective in etcd has format %" PRId64
			", but this agent supports format %d: upgrade this member",
			format, COLLECTIVE_FORMAT);
	if (rc == 0)
		rc = fields_read(object, collective_fields, &r, err);
	if (rc == 0 && !bundle_id_valid(r.id))
		rc = err_set(err, -EINVAL, "'id' is not the id of a collective");
	if (rc == 0)
		*ret = r;
	return rc;
}
