#include "config.h"
#include "record/migration_record.h"

#include <errno.h>
#include <stdlib.h>

#include "base/buf.h"
#include "record/field.h"
#include "record/records.h"
#include "wire/json.h"

static char *migration_print(json *object)
{
	struct buf b = BUF_INIT(RECORD_VALUE_MAX);

	/* the lengths of all texts are limited, so the record fits */
	if (json_print(object, &b) < 0)
		abort();
	json_free(object);
	return buf_take(&b);
}

char *migration_record_encode(const struct migration_record *record)
{
	json *object = json_new_object();

	json_set_str(object, "id", record->id);
	json_set_str(object, "by", record->by);
	json_set_bool(object, "own", record->own);
	json_set_bool(object, "fence", record->fence);
	return migration_print(object);
}

int migration_record_decode(
	struct migration_record *ret, const char *value, size_t len, struct err *err)
{
	CLEANUP(json_freep) json *object = NULL;
	struct migration_record r = {.own = false};
	int rc = record_parse(value, len, &object, err);

	if (rc == 0)
		rc = field_required(object, "id", r.id, sizeof(r.id), err);
	if (rc == 0)
		rc = field_name(object, "by", r.by, sizeof(r.by), err);
	if (rc == 0)
		rc = json_bool(object, "own", &r.own, err);
	if (rc == 0)
		rc = json_bool(object, "fence", &r.fence, err);
	if (rc == 0)
		*ret = r;
	return rc;
}

char *migration_origin_encode(const struct migration_origin *origin)
{
	json *object = json_new_object();

	json_set_str(object, "id", origin->id);
	json_set_str(object, "collective", origin->collective);
	json_set_number(object, "epoch", origin->epoch);
	return migration_print(object);
}

int migration_origin_decode(
	struct migration_origin *ret, const char *value, size_t len, struct err *err)
{
	CLEANUP(json_freep) json *object = NULL;
	struct migration_origin r = {.epoch = 0};
	int64_t epoch = 0;
	int rc = record_parse(value, len, &object, err);

	if (rc == 0)
		rc = field_required(object, "id", r.id, sizeof(r.id), err);
	if (rc == 0)
		rc = field_required(object, "collective", r.collective, sizeof(r.collective), err);
	if (rc == 0)
		rc = json_i64(object, "epoch", &epoch, err);
	if (rc < 0)
		return rc;
	if (epoch < 1 || epoch > INT32_MAX)
		return err_set(err, -ERANGE, "'epoch' is out of range");
	r.epoch = (unsigned)epoch;
	*ret = r;
	return 0;
}
