#include "config.h"
#include "rescue/rescue_plan.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "base/writes.h"
#include "cluster/files.h"
#include "identity/install.h"
#include "io/clock.h"
#include "trust/bundle.h"
#include "wire/fields.h"

#define PLAN_MAX 4096
/* Two survivors that can't reach each other may both be rescued: then their epochs differ, and one of them wins. */
#define EPOCH_STEP 1000

static int rescue_plan_parse(struct rescue_plan *ret, const struct buf *text, struct err *err)
{
	CLEANUP(json_freep) json *object = NULL;
	struct rescue_plan plan = {.file = ""};
	const char *collective, *address, *file, *aside, *cluster, *member;
	int64_t epoch, from;
	int rc = json_parse(text->data, text->len, &object, err);

	if (rc == 0)
		rc = json_str(object, "collective", &collective, err);
	if (rc == 0)
		rc = json_i64(object, "from", &from, err);
	if (rc == 0)
		rc = json_i64(object, "epoch", &epoch, err);
	if (rc == 0)
		rc = json_str(object, "address", &address, err);
	if (rc == 0)
		rc = json_str(object, "file", &file, err);
	if (rc == 0)
		rc = json_bool(object, "checked", &plan.checked, err);
	if (rc == 0)
		rc = json_str(object, "aside", &aside, err);
	if (rc == 0)
		rc = json_str_or(object, "cluster", "0", &cluster, err);
	if (rc == 0)
		rc = json_str_or(object, "member", "0", &member, err);
	if (rc == 0)
		rc = field_text(object, "actor", plan.actor, sizeof(plan.actor), err);
	if (rc == 0 && json_at(object, "revision"))
		rc = json_i64(object, "revision", &plan.revision, err);
	if (rc == 0 && json_at(object, "newest"))
		rc = json_i64(object, "newest", &plan.newest, err);
	if (rc == 0)
		rc = json_bool_or(object, "recovered", false, &plan.recovered, err);
	if (rc < 0)
		return rc;
	if (!*collective || strlen(collective) >= sizeof(plan.collective) || !*address ||
		strlen(address) >= sizeof(plan.address) || from < 0 || from >= epoch ||
		epoch > INT32_MAX || !*file || strlen(file) >= sizeof(plan.file) || !*aside ||
		strlen(aside) >= sizeof(plan.aside) || num_hex(cluster, &plan.cluster_id) < 0 ||
		num_hex(member, &plan.id) < 0)
		return err_set(err, -EINVAL, "a value is out of range");
	plan.epoch = (unsigned)epoch;
	plan.from = (unsigned)from;
	memcpy(plan.collective, collective, strlen(collective) + 1);
	memcpy(plan.address, address, strlen(address) + 1);
	memcpy(plan.file, file, strlen(file) + 1);
	memcpy(plan.aside, aside, strlen(aside) + 1);
	*ret = plan;
	return 0;
}

int rescue_plan_load(struct rescue_plan *ret, const char *config_dir, const struct bundle *bundle,
	struct err *err)
{
	CLEANUP(freep) char *path = file_join(config_dir, INSTALL_RESCUE);
	CLEANUP(buf_done) struct buf b = BUF_INIT(PLAN_MAX);
	int rc;

	*ret = (struct rescue_plan){.file = ""};
	if (file_is_missing(path))
		return 0;
	rc = file_read(path, &b, err);
	if (rc == 0)
		rc = rescue_plan_parse(ret, &b, err);
	if (rc == 0 && (!text_eq(ret->collective, bundle->id) || ret->from != bundle->epoch))
		*ret = (struct rescue_plan){.file = ""};
	return rc < 0 ? err_wrap(err, rc, "remove %s, and run collective rescue again", path) : 0;
}

/* For writing only: rescue_plan_parse() has one error for all values that are out of range. */
static const struct field plan_fields[] = {
	FIELD(struct rescue_plan, collective, "collective", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct rescue_plan, from, "from", FIELD_INT, FIELD_REQUIRED),
	FIELD(struct rescue_plan, epoch, "epoch", FIELD_INT, FIELD_REQUIRED),
	FIELD(struct rescue_plan, address, "address", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct rescue_plan, file, "file", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct rescue_plan, checked, "checked", FIELD_BOOL, FIELD_REQUIRED),
	FIELD(struct rescue_plan, revision, "revision", FIELD_I64, FIELD_OPTIONAL),
	FIELD(struct rescue_plan, newest, "newest", FIELD_I64, FIELD_SPARSE),
	FIELD(struct rescue_plan, recovered, "recovered", FIELD_BOOL, FIELD_SPARSE),
	FIELD(struct rescue_plan, aside, "aside", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct rescue_plan, actor, "actor", FIELD_STRING, FIELD_OPTIONAL),
	FIELD(struct rescue_plan, cluster_id, "cluster", FIELD_ETCD_ID, FIELD_OPTIONAL),
	FIELD(struct rescue_plan, id, "member", FIELD_ETCD_ID, FIELD_OPTIONAL),
	{NULL},
};

void rescue_plan_write(
	struct writes *writes, const struct rescue_plan *plan, const char *config_dir)
{
	CLEANUP(freep) char *path = file_join(config_dir, INSTALL_RESCUE);
	CLEANUP(freep) char *text = NULL;

	if (!plan) {
		writes_remove(writes, path);
		return;
	}
	text = fields_encode(plan_fields, plan, PLAN_MAX);
	writes_replace(writes, path, text, strlen(text), 0600);
}

void rescue_plan_begin(struct rescue_plan *plan, const struct bundle *bundle, const char *owner,
	const char *address)
{
	/* servers that return have the epoch of the data, which a bundle from a backup lacks */
	plan->epoch = MAX(plan->epoch, cluster_files_epoch(owner, bundle));
	plan->epoch = MAX(plan->epoch, bundle->epoch) + 1 + (unsigned)(random_u64() % EPOCH_STEP);
	plan->from = bundle->epoch;
	snprintf(plan->collective, sizeof(plan->collective), "%s", bundle->id);
	snprintf(plan->address, sizeof(plan->address), "%s", address);
}

bool rescue_plan_is_older(const struct rescue_plan *plan)
{
	return !text_starts(plan->file, plan->aside) || plan->newest > plan->revision;
}

struct writes *rescue_plan_commit(const struct bundle *bundle, const char *config_dir)
{
	CLEANUP(freep) char *path = file_join(config_dir, INSTALL_BUNDLE);
	CLEANUP(secret_freep) char *text = NULL;
	struct writes *writes;
	struct err err = {""};
	int rc = bundle_encode(bundle, &text, &err);

	if (rc < 0)
		return writes_failed(rc, err.text);
	writes = writes_new();
	writes_replace(writes, path, text, strlen(text), 0600);
	rescue_plan_write(writes, NULL, config_dir);
	return writes;
}

struct etcd_rescued_record rescue_plan_outcome(const struct rescue_plan *plan, uint64_t source_id)
{
	struct etcd_rescued_record record = {.cluster_id = source_id,
		.revision = plan->revision,
		.epoch = plan->epoch,
		.at = clock_wall()};

	memcpy(record.actor, plan->actor, sizeof(record.actor));
	if (!text_starts(plan->file, plan->aside))
		text_printable(plan->file, strlen(plan->file), record.file);
	return record;
}

bool rescue_plan_is_written(
	const struct rescue_plan *plan, const char *config_dir, const struct bundle *bundle)
{
	struct rescue_plan found;

	return rescue_plan_load(&found, config_dir, bundle, NULL) == 0 &&
	       found.epoch == plan->epoch;
}

bool rescue_plan_is_committed(const struct rescue_plan *plan, const char *config_dir)
{
	CLEANUP(freep) char *path = file_join(config_dir, INSTALL_BUNDLE);
	CLEANUP(buf_wipe) struct buf text = BUF_INIT(BUNDLE_TEXT_MAX);
	CLEANUP(bundle_freep) struct bundle *bundle = NULL;

	return file_read(path, &text, NULL) == 0 &&
	       bundle_parse(&bundle, buf_cstr(&text), text.len, NULL) == 0 &&
	       bundle->epoch == plan->epoch;
}

int rescue_plan_bundle(struct bundle **ret, const struct rescue_plan *plan,
	const struct bundle *present, const char *url, struct err *err)
{
	CLEANUP(secret_freep) char *text = NULL;
	int rc = bundle_encode(present, &text, err);

	if (rc == 0)
		rc = bundle_parse(ret, text, strlen(text), err);
	if (rc < 0)
		return rc;
	(*ret)->epoch = plan->epoch;
	(*ret)->revision = 0;
	while ((*ret)->endpoint_count)
		free((*ret)->endpoints[--(*ret)->endpoint_count]);
	bundle_add_endpoint(*ret, url);
	return 0;
}
