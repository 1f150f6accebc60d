#include "config.h"
#include "record/migration_record.h"

#include <errno.h>

#include "record/records.h"
#include "wire/fields.h"

static const struct field migration_record_fields[] = {
	FIELD(struct migration_record, id, "id", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct migration_record, by, "by", FIELD_NAME, FIELD_OPTIONAL),
	FIELD(struct migration_record, own, "own", FIELD_BOOL, FIELD_REQUIRED),
	FIELD(struct migration_record, fence, "fence", FIELD_BOOL, FIELD_REQUIRED),
	{NULL},
};

char *migration_record_encode(const struct migration_record *record)
{
	return fields_encode(migration_record_fields, record, RECORD_VALUE_MAX);
}

int migration_record_decode(
	struct migration_record *ret, const char *value, size_t len, struct err *err)
{
	return fields_decode(
		migration_record_fields, ret, sizeof(*ret), value, len, RECORD_VALUE_MAX, err);
}

static const struct field migration_origin_fields[] = {
	FIELD(struct migration_origin, id, "id", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct migration_origin, collective, "collective", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct migration_origin, epoch, "epoch", FIELD_INT, FIELD_REQUIRED),
	{NULL},
};

char *migration_origin_encode(const struct migration_origin *origin)
{
	return fields_encode(migration_origin_fields, origin, RECORD_VALUE_MAX);
}

int migration_origin_decode(
	struct migration_origin *ret, const char *value, size_t len, struct err *err)
{
	struct migration_origin r = {.epoch = 0};
	int rc = fields_decode(
		migration_origin_fields, &r, sizeof(r), value, len, RECORD_VALUE_MAX, err);

	if (rc < 0)
		return rc;
	if (r.epoch < 1 || r.epoch > INT32_MAX)
		return err_set(err, -ERANGE, "'epoch' is out of range");
	*ret = r;
	return 0;
}
