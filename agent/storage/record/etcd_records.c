#include "config.h"
#include "record/etcd_records.h"

#include <errno.h>
#include <string.h>

#include "wire/fields.h"

#define ETCD_RECORD_MAX ((size_t)65536) /* bytes of a value */

/* ---- ids of collective keys ---- */

static void keys_write(json *object, const char *name, const void *value)
{
	const etcd_record_key *keys = (const etcd_record_key *)value;
	json *list = json_set(object, name, json_new_array());

	for (size_t i = 0; i < ETCD_RECORD_KEYS_MAX && *keys[i]; i++)
		json_add_str(list, keys[i]);
}

static int keys_read(const json *object, const char *name, void *value, struct err *err)
{
	etcd_record_key *ret = value;
	const json *list, *it;
	size_t n = 0;
	int rc = json_array(object, name, &list, err);

	if (rc < 0)
		return rc;
	json_foreach (it, list) {
		const char *text = json_text(it);

		if (!text || !*text || n == ETCD_RECORD_KEYS_MAX || strlen(text) >= sizeof(*ret))
			return err_set(err, -EINVAL, "'%s' is not a list of key ids", name);
		memcpy(ret[n++], text, strlen(text) + 1);
	}
	return 0;
}

/* ---- etcd/members ---- */

static const struct field cluster_fields[] = {
	FIELD(struct etcd_members_record, cluster_id, "cluster", FIELD_ETCD_ID, FIELD_REQUIRED),
	{NULL},
};

static const struct field member_fields[] = {
	FIELD(struct etcd_record_member, id, "id", FIELD_ETCD_ID, FIELD_REQUIRED),
	FIELD(struct etcd_record_member, host, "name", FIELD_NAME, FIELD_OPTIONAL),
	FIELD(struct etcd_record_member, peer, "peer", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct etcd_record_member, client, "client", FIELD_STRING, FIELD_OPTIONAL),
	FIELD(struct etcd_record_member, learner, "learner", FIELD_BOOL, FIELD_OPTIONAL),
	{NULL},
};

static const struct field restart_fields[] = {
	FIELD(struct etcd_members_record, restart, "name", FIELD_NAME, FIELD_OPTIONAL),
	FIELD(struct etcd_members_record, run, "run", FIELD_STRING, FIELD_OPTIONAL),
	{NULL},
};

char *etcd_members_encode(const struct etcd_members_record *record)
{
	json *object = fields_write(json_new_object(), cluster_fields, record);
	json *members = json_set(object, "members", json_new_array());

	for (size_t i = 0; i < record->n; i++)
		json_add(members, fields_write(json_new_object(), member_fields, &record->at[i]));
	if (*record->restart)
		json_set(
			object, "restart", fields_write(json_new_object(), restart_fields, record));
	return fields_print(object, ETCD_RECORD_MAX);
}

int etcd_members_decode(
	struct etcd_members_record *ret, const char *value, size_t len, struct err *err)
{
	CLEANUP(json_freep) json *object = NULL;
	struct etcd_members_record r = {0};
	const json *members, *it;
	int rc = fields_parse(value, len, ETCD_RECORD_MAX, &object, err);

	if (rc == 0)
		rc = fields_read(object, cluster_fields, &r, err);
	if (rc == 0)
		rc = json_array(object, "members", &members, err);
	if (rc < 0)
		return rc;
	if (json_count(members) > ETCD_RECORD_MEMBERS_MAX)
		return err_set(err, -EINVAL, "'members' has more than %d members",
			ETCD_RECORD_MEMBERS_MAX);
	json_foreach (it, members) {
		rc = fields_read(it, member_fields, &r.at[r.n++], err);
		if (rc < 0)
			return rc;
	}
	rc = fields_read(json_at(object, "restart"), restart_fields, &r, err);
	if (rc == 0)
		*ret = r;
	return rc;
}

/* ---- etcd/hosts/NAME ---- */

static const struct field etcd_host_fields[] = {
	FIELD(struct etcd_host_record, address, "address", FIELD_STRING, FIELD_REQUIRED),
	FIELD(struct etcd_host_record, client_port, "client", FIELD_PORT, FIELD_REQUIRED),
	FIELD(struct etcd_host_record, peer_port, "peer", FIELD_PORT, FIELD_REQUIRED),
	FIELD(struct etcd_host_record, installed, "installed", FIELD_STRING, FIELD_OPTIONAL),
	FIELD(struct etcd_host_record, running, "running", FIELD_STRING, FIELD_OPTIONAL),
	FIELD(struct etcd_host_record, run, "run", FIELD_STRING, FIELD_OPTIONAL),
	FIELD(struct etcd_host_record, trust, "trust", FIELD_CUSTOM, FIELD_REQUIRED, keys_read,
		keys_write),
	FIELD(struct etcd_host_record, issued, "issued", FIELD_STRING, FIELD_OPTIONAL),
	FIELD(struct etcd_host_record, restart, "restart", FIELD_BOOL, FIELD_OPTIONAL),
	FIELD(struct etcd_host_record, lost, "lost", FIELD_ETCD_ID, FIELD_SPARSE),
	FIELD(struct etcd_host_record, configured, "configured", FIELD_STRING, FIELD_SPARSE),
	FIELD(struct etcd_host_record, unable, "unable", FIELD_STRING, FIELD_OPTIONAL),
	FIELD(struct etcd_host_record, trouble, "trouble", FIELD_STRING, FIELD_SPARSE),
	FIELD(struct etcd_host_record, disk_ms, "disk_ms", FIELD_COUNT, FIELD_OPTIONAL),
	FIELD(struct etcd_host_record, epoch, "epoch", FIELD_COUNT, FIELD_OPTIONAL),
	{NULL},
};

char *etcd_host_encode(const struct etcd_host_record *record)
{
	return fields_encode(etcd_host_fields, record, ETCD_RECORD_MAX);
}

int etcd_host_decode(struct etcd_host_record *ret, const char *value, size_t len, struct err *err)
{
	return fields_decode(etcd_host_fields, ret, sizeof(*ret), value, len, ETCD_RECORD_MAX, err);
}

/* ---- etcd/revoked/HASH ---- */

static const struct field etcd_revoked_fields[] = {
	FIELD(struct etcd_revoked_record, name, "name", FIELD_NAME, FIELD_OPTIONAL),
	FIELD(struct etcd_revoked_record, keys, "keys", FIELD_CUSTOM, FIELD_REQUIRED, keys_read,
		keys_write),
	{NULL},
};

char *etcd_revoked_encode(const struct etcd_revoked_record *record)
{
	return fields_encode(etcd_revoked_fields, record, ETCD_RECORD_MAX);
}

int etcd_revoked_decode(
	struct etcd_revoked_record *ret, const char *value, size_t len, struct err *err)
{
	return fields_decode(
		etcd_revoked_fields, ret, sizeof(*ret), value, len, ETCD_RECORD_MAX, err);
}

/* ---- etcd/snapshot ---- */

static const struct field etcd_snapshot_fields[] = {
	FIELD(struct etcd_snapshot_record, name, "name", FIELD_NAME, FIELD_OPTIONAL),
	FIELD(struct etcd_snapshot_record, by, "by", FIELD_NAME, FIELD_OPTIONAL),
	FIELD(struct etcd_snapshot_record, copy, "copy", FIELD_NAME, FIELD_OPTIONAL),
	FIELD(struct etcd_snapshot_record, at, "at", FIELD_NUMBER, FIELD_REQUIRED),
	FIELD(struct etcd_snapshot_record, revision, "revision", FIELD_I64, FIELD_REQUIRED),
	FIELD(struct etcd_snapshot_record, size, "size", FIELD_U64, FIELD_REQUIRED),
	FIELD(struct etcd_snapshot_record, most_nodes, "most_nodes", FIELD_COUNT, FIELD_SPARSE),
	{NULL},
};

char *etcd_snapshot_encode(const struct etcd_snapshot_record *record)
{
	return fields_encode(etcd_snapshot_fields, record, ETCD_RECORD_MAX);
}

int etcd_snapshot_decode(
	struct etcd_snapshot_record *ret, const char *value, size_t len, struct err *err)
{
	struct etcd_snapshot_record r = {.at = 0};
	int rc = fields_decode(
		etcd_snapshot_fields, &r, sizeof(r), value, len, ETCD_RECORD_MAX, err);

	if (rc == 0 && (!*r.name || !*r.by))
		rc = err_set(err, -EINVAL, "'name' or 'by' is missing");
	if (rc == 0)
		*ret = r;
	return rc;
}

/* ---- etcd/rescued ---- */

static const struct field etcd_rescued_fields[] = {
	FIELD(struct etcd_rescued_record, cluster_id, "cluster", FIELD_ETCD_ID, FIELD_REQUIRED),
	FIELD(struct etcd_rescued_record, revision, "revision", FIELD_I64, FIELD_REQUIRED),
	FIELD(struct etcd_rescued_record, epoch, "epoch", FIELD_COUNT, FIELD_OPTIONAL),
	FIELD(struct etcd_rescued_record, at, "at", FIELD_TIME, FIELD_SPARSE),
	FIELD(struct etcd_rescued_record, actor, "actor", FIELD_STRING, FIELD_OPTIONAL),
	FIELD(struct etcd_rescued_record, file, "file", FIELD_STRING, FIELD_OPTIONAL),
	{NULL},
};

char *etcd_rescued_encode(const struct etcd_rescued_record *record)
{
	json *object = fields_write(json_new_object(), etcd_rescued_fields, record);

	if (!record->at) {
		json_remove(object, "actor");
		json_remove(object, "file");
	}
	return fields_print(object, ETCD_RECORD_MAX);
}

int etcd_rescued_decode(
	struct etcd_rescued_record *ret, const char *value, size_t len, struct err *err)
{
	return fields_decode(
		etcd_rescued_fields, ret, sizeof(*ret), value, len, ETCD_RECORD_MAX, err);
}
