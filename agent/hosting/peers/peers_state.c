#include "config.h"
#include "peers/peers_state.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "wire/fields.h"

char *peers_state_encode(const struct peers_state *state)
{
	json *value = json_new_object();

	json_set_str(value, "name", state->name);
	json_set_str(value, "version", state->version);
	json_set_bool(value, "data", state->data);
	json_set_bool(value, "learner", state->learner);
	json_set_bool(value, "moved", state->moved);
	json_set_u64(value, "cluster", state->cluster_id);
	json_set_i64(value, "revision", state->revision);
	json_set_number(value, "epoch", state->epoch);
	json_set_i64(value, "quorumAge", state->quorum_age);
	if (state->from_disk) {
		json *disk = json_set(value, "disk", json_new_object());

		json_set_i64(disk, "cache", state->cache);
		json_set_str(disk, "file", state->file);
		json_set_i64(disk, "fileRevision", state->file_revision);
		json_set_bool(disk, "fileIsPresent", state->file_is_present);
		if (state->room_known)
			json_set_i64(disk, "room", state->room);
	}
	return fields_print(value, PEERS_STATE_MAX);
}

static int read_numbers(struct peers_state *ret, const json *value, struct err *err)
{
	int64_t epoch = 0;
	int rc = json_u64(value, "cluster", &ret->cluster_id, err);

	if (rc == 0)
		rc = json_i64(value, "revision", &ret->revision, err);
	if (rc == 0)
		rc = json_i64(value, "epoch", &epoch, err);
	if (rc == 0)
		rc = json_i64(value, "quorumAge", &ret->quorum_age, err);
	if (rc < 0)
		return rc;
	if (epoch < 0 || epoch > INT32_MAX || ret->revision < 0 || ret->quorum_age < 0)
		return err_set(err, -ERANGE, "a number is out of range");
	ret->epoch = (unsigned)epoch;
	return 0;
}

static int read_disk(struct peers_state *ret, const json *disk, struct err *err)
{
	const char *file = NULL;
	int rc = json_i64(disk, "cache", &ret->cache, err);

	if (rc == 0)
		rc = json_str(disk, "file", &file, err);
	if (rc == 0)
		rc = json_i64(disk, "fileRevision", &ret->file_revision, err);
	if (rc == 0)
		rc = json_bool(disk, "fileIsPresent", &ret->file_is_present, err);
	ret->room_known = json_at(disk, "room") != NULL;
	if (rc == 0 && ret->room_known)
		rc = json_i64(disk, "room", &ret->room, err);
	if (rc < 0)
		return rc;
	if (ret->cache < 0 || ret->file_revision < 0 || ret->room < 0 ||
		strlen(file) >= sizeof(ret->file))
		return err_set(err, -ERANGE, "a value is out of range");
	snprintf(ret->file, sizeof(ret->file), "%s", file);
	ret->from_disk = true;
	return 0;
}

int peers_state_decode(struct peers_state *ret, const char *text, size_t len, struct err *err)
{
	CLEANUP(json_freep) json *value = NULL;
	char shown[TEXT_PRINTABLE_MAX];
	const char *name = NULL, *version = NULL;
	int rc = len > PEERS_STATE_MAX ? err_set(err, -EMSGSIZE, "it is too long")
				       : json_parse(text, len, &value, err);

	*ret = (struct peers_state){.name = ""};
	if (rc == 0)
		rc = json_str(value, "name", &name, err);
	if (rc == 0)
		rc = json_str(value, "version", &version, err);
	if (rc == 0)
		rc = json_bool(value, "data", &ret->data, err);
	if (rc == 0)
		rc = json_bool(value, "learner", &ret->learner, err);
	if (rc == 0)
		rc = json_bool_or(value, "moved", false, &ret->moved, err);
	if (rc == 0)
		rc = read_numbers(ret, value, err);
	if (rc == 0 && json_at(value, "disk"))
		rc = read_disk(ret, json_at(value, "disk"), err);
	if (rc == 0)
		rc = name_check(name, err);
	if (rc < 0)
		return rc;
	if (strlen(version) >= sizeof(ret->version))
		return err_set(err, -EINVAL, "the version is too long");
	snprintf(ret->name, sizeof(ret->name), "%s", name);
	snprintf(ret->version, sizeof(ret->version), "%s",
		text_printable(version, strlen(version), shown));
	return 0;
}
