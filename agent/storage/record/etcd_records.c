#include "config.h"
#include "record/etcd_records.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/num.h"
#include "record/field.h"
#include "wire/json.h"

#define ETCD_RECORD_MAX ((size_t)65536) /* bytes of a value */

static char *etcd_records_print(json *object)
{
	struct buf b = BUF_INIT(ETCD_RECORD_MAX);

	/* the lengths of all texts are limited, so the record fits */
	if (json_print(object, &b) < 0)
		abort();
	json_free(object);
	return buf_take(&b);
}

static int etcd_records_parse(const char *value, size_t len, json **ret, struct err *err)
{
	if (len > ETCD_RECORD_MAX)
		return err_set(
			err, -EINVAL, "the record is larger than %zu bytes", ETCD_RECORD_MAX);
	return json_parse(value, len, ret, err);
}

/* ---- ids, in hexadecimal as etcdctl prints them ---- */

static void etcd_records_set_id(json *object, const char *name, uint64_t id)
{
	char text[20];

	snprintf(text, sizeof(text), "%" PRIx64, id);
	json_set_str(object, name, text);
}

static int etcd_records_id(const json *object, const char *name, uint64_t *ret, struct err *err)
{
	const char *text;
	int rc = json_str(object, name, &text, err);

	if (rc < 0)
		return rc;
	if (num_hex(text, ret) < 0)
		return err_set(err, -EINVAL, "'%s' is not an etcd id", name);
	return 0;
}

/* ---- ids of collective keys ---- */

static void etcd_records_set_keys(
	json *object, const char *name, const etcd_record_key keys[ETCD_RECORD_KEYS_MAX])
{
	json *list = json_set(object, name, json_new_array());

	for (size_t i = 0; i < ETCD_RECORD_KEYS_MAX && *keys[i]; i++)
		json_add_str(list, keys[i]);
}

static int etcd_records_keys(const json *object, const char *name,
	etcd_record_key ret[ETCD_RECORD_KEYS_MAX], struct err *err)
{
	const json *list, *it;
	size_t n = 0;
	int rc = json_array(object, name, &list, err);

	if (rc < 0)
		return rc;
	json_foreach(it, list)
	{
		const char *text = json_text(it);

		if (!text || !*text || n == ETCD_RECORD_KEYS_MAX || strlen(text) >= sizeof(*ret))
			return err_set(err, -EINVAL, "'%s' is not a list of key ids", name);
		memcpy(ret[n++], text, strlen(text) + 1);
	}
	return 0;
}

/* ---- etcd/members ---- */

char *etcd_members_encode(const struct etcd_members_record *record)
{
	json *object = json_new_object();
	json *members, *restart;

	etcd_records_set_id(object, "cluster", record->cluster_id);
	members = json_set(object, "members", json_new_array());
	for (size_t i = 0; i < record->n; i++) {
		const struct etcd_record_member *m = &record->at[i];
		json *one = json_add(members, json_new_object());

		etcd_records_set_id(one, "id", m->id);
		json_set_str(one, "name", m->host);
		json_set_str(one, "peer", m->peer);
		json_set_str(one, "client", m->client);
		json_set_bool(one, "learner", m->learner);
	}
	if (*record->restart) {
		restart = json_set(object, "restart", json_new_object());
		json_set_str(restart, "name", record->restart);
		json_set_str(restart, "run", record->run);
	}
	return etcd_records_print(object);
}

static int etcd_members_decode_one(
	struct etcd_record_member *ret, const json *object, struct err *err)
{
	int rc = etcd_records_id(object, "id", &ret->id, err);

	if (rc == 0)
		rc = field_name(object, "name", ret->host, sizeof(ret->host), err);
	if (rc == 0)
		rc = field_required(object, "peer", ret->peer, sizeof(ret->peer), err);
	if (rc == 0)
		rc = field_text(object, "client", ret->client, sizeof(ret->client), err);
	if (rc == 0)
		rc = json_bool_or(object, "learner", false, &ret->learner, err);
	return rc;
}

int etcd_members_decode(
	struct etcd_members_record *ret, const char *value, size_t len, struct err *err)
{
	CLEANUP(json_freep) json *object = NULL;
	struct etcd_members_record r = {0};
	const json *members, *restart, *it;
	int rc = etcd_records_parse(value, len, &object, err);

	if (rc == 0)
		rc = etcd_records_id(object, "cluster", &r.cluster_id, err);
	if (rc == 0)
		rc = json_array(object, "members", &members, err);
	if (rc < 0)
		return rc;
	if (json_count(members) > ETCD_RECORD_MEMBERS_MAX)
		return err_set(err, -EINVAL, "'members' has more than %d members",
			ETCD_RECORD_MEMBERS_MAX);
	json_foreach(it, members)
	{
		rc = etcd_members_decode_one(&r.at[r.n++], it, err);
		if (rc < 0)
			return rc;
	}
	restart = json_at(object, "restart");
	if (restart) {
		rc = field_name(restart, "name", r.restart, sizeof(r.restart), err);
		if (rc == 0)
			rc = field_text(restart, "run", r.run, sizeof(r.run), err);
	}
	if (rc == 0)
		*ret = r;
	return rc;
}

/* ---- etcd/hosts/NAME ---- */

char *etcd_host_encode(const struct etcd_host_record *record)
{
	json *object = json_new_object();

	json_set_str(object, "address", record->address);
	json_set_number(object, "client", record->client_port);
	json_set_number(object, "peer", record->peer_port);
	json_set_str(object, "installed", record->installed);
	json_set_str(object, "running", record->running);
	json_set_str(object, "run", record->run);
	etcd_records_set_keys(object, "trust", record->trust);
	json_set_str(object, "issued", record->issued);
	json_set_bool(object, "restart", record->restart);
	if (record->lost)
		etcd_records_set_id(object, "lost", record->lost);
	if (*record->configured)
		json_set_str(object, "configured", record->configured);
	json_set_str(object, "unable", record->unable);
	if (*record->trouble)
		json_set_str(object, "trouble", record->trouble);
	json_set_number(object, "disk_ms", record->disk_ms);
	json_set_number(object, "epoch", record->epoch);
	return etcd_records_print(object);
}

static int etcd_host_decode_port(const json *object, const char *name, int *ret, struct err *err)
{
	int64_t port;
	int rc = json_i64(object, name, &port, err);

	if (rc < 0)
		return rc;
	if (port < 1 || port > 65535)
		return err_set(err, -EINVAL, "'%s' is not a port", name);
	*ret = (int)port;
	return 0;
}

int etcd_host_decode(struct etcd_host_record *ret, const char *value, size_t len, struct err *err)
{
	CLEANUP(json_freep) json *object = NULL;
	struct etcd_host_record r = {0};
	int rc = etcd_records_parse(value, len, &object, err);

	if (rc == 0)
		rc = field_required(object, "address", r.address, sizeof(r.address), err);
	if (rc == 0)
		rc = etcd_host_decode_port(object, "client", &r.client_port, err);
	if (rc == 0)
		rc = etcd_host_decode_port(object, "peer", &r.peer_port, err);
	if (rc == 0)
		rc = field_text(object, "installed", r.installed, sizeof(r.installed), err);
	if (rc == 0)
		rc = field_text(object, "running", r.running, sizeof(r.running), err);
	if (rc == 0)
		rc = field_text(object, "run", r.run, sizeof(r.run), err);
	if (rc == 0)
		rc = etcd_records_keys(object, "trust", r.trust, err);
	if (rc == 0)
		rc = field_text(object, "issued", r.issued, sizeof(r.issued), err);
	if (rc == 0)
		rc = json_bool_or(object, "restart", false, &r.restart, err);
	if (rc == 0 && json_at(object, "lost"))
		rc = etcd_records_id(object, "lost", &r.lost, err);
	if (rc == 0)
		rc = field_text(object, "configured", r.configured, sizeof(r.configured), err);
	if (rc == 0)
		rc = field_text(object, "unable", r.unable, sizeof(r.unable), err);
	if (rc == 0)
		rc = field_text(object, "trouble", r.trouble, sizeof(r.trouble), err);
	if (rc == 0)
		rc = field_count(object, "disk_ms", &r.disk_ms, err);
	if (rc == 0)
		rc = field_count(object, "epoch", &r.epoch, err);
	if (rc == 0)
		*ret = r;
	return rc;
}

/* ---- etcd/revoked/HASH ---- */

char *etcd_revoked_encode(const struct etcd_revoked_record *record)
{
	json *object = json_new_object();

	json_set_str(object, "name", record->name);
	etcd_records_set_keys(object, "keys", record->keys);
	return etcd_records_print(object);
}

int etcd_revoked_decode(
	struct etcd_revoked_record *ret, const char *value, size_t len, struct err *err)
{
	CLEANUP(json_freep) json *object = NULL;
	struct etcd_revoked_record r = {.name = ""};
	int rc = etcd_records_parse(value, len, &object, err);

	if (rc == 0)
		rc = field_name(object, "name", r.name, sizeof(r.name), err);
	if (rc == 0)
		rc = etcd_records_keys(object, "keys", r.keys, err);
	if (rc == 0)
		*ret = r;
	return rc;
}

/* ---- etcd/snapshot ---- */

char *etcd_snapshot_encode(const struct etcd_snapshot_record *record)
{
	json *object = json_new_object();

	json_set_str(object, "name", record->name);
	json_set_str(object, "by", record->by);
	json_set_str(object, "copy", record->copy);
	json_set_number(object, "at", record->at);
	json_set_i64(object, "revision", record->revision);
	json_set_u64(object, "size", record->size);
	return etcd_records_print(object);
}

int etcd_snapshot_decode(
	struct etcd_snapshot_record *ret, const char *value, size_t len, struct err *err)
{
	CLEANUP(json_freep) json *object = NULL;
	struct etcd_snapshot_record r = {.at = 0};
	int rc = etcd_records_parse(value, len, &object, err);

	if (rc == 0)
		rc = field_name(object, "name", r.name, sizeof(r.name), err);
	if (rc == 0)
		rc = field_name(object, "by", r.by, sizeof(r.by), err);
	if (rc == 0)
		rc = field_name(object, "copy", r.copy, sizeof(r.copy), err);
	if (rc == 0)
		rc = json_i64(object, "at", &r.at, err);
	if (rc == 0)
		rc = json_i64(object, "revision", &r.revision, err);
	if (rc == 0)
		rc = json_u64(object, "size", &r.size, err);
	if (rc == 0 && (!*r.name || !*r.by))
		rc = err_set(err, -EINVAL, "'name' or 'by' is missing");
	if (rc == 0)
		*ret = r;
	return rc;
}

/* ---- etcd/rescued ---- */

char *etcd_rescued_encode(const struct etcd_rescued_record *record)
{
	json *object = json_new_object();

	etcd_records_set_id(object, "cluster", record->cluster_id);
	json_set_i64(object, "revision", record->revision);
	json_set_number(object, "epoch", record->epoch);
	if (record->at) {
		json_set_seconds(object, "at", record->at);
		json_set_str(object, "actor", record->actor);
		json_set_str(object, "file", record->file);
	}
	return etcd_records_print(object);
}

int etcd_rescued_decode(
	struct etcd_rescued_record *ret, const char *value, size_t len, struct err *err)
{
	CLEANUP(json_freep) json *object = NULL;
	struct etcd_rescued_record r = {.epoch = 0};
	int rc = etcd_records_parse(value, len, &object, err);

	if (rc == 0)
		rc = etcd_records_id(object, "cluster", &r.cluster_id, err);
	if (rc == 0)
		rc = json_i64(object, "revision", &r.revision, err);
	if (rc == 0)
		rc = field_count(object, "epoch", &r.epoch, err);
	if (rc == 0)
		rc = field_time(object, "at", &r.at, err);
	if (rc == 0)
		rc = field_text(object, "actor", r.actor, sizeof(r.actor), err);
	if (rc == 0)
		rc = field_text(object, "file", r.file, sizeof(r.file), err);
	if (rc == 0)
		*ret = r;
	return rc;
}
