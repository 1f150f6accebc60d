#include "config.h"
#include "etcd/cluster_codec.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "base/url.h"
#include "etcd/codec_json.h"

/* ---- requests ---- */

static int encode_id(struct buf *b, const char *name, uint64_t id)
{
	return buf_printf(b, "{\"%s\":\"%" PRIu64 "\"}", name, id);
}

/* id 0: none. */
static int encode_url(struct buf *b, uint64_t id, const char *url, bool learner)
{
	CLEANUP(json_freep) json *root = json_new_object();
	json *urls = json_set(root, "peerURLs", json_new_array());

	if (id)
		json_set_u64(root, "ID", id);
	if (learner)
		json_set_bool(root, "isLearner", true);
	json_add_str(urls, url);
	return json_print(root, b);
}

int etcd_encode_cluster(struct buf *b, const struct etcd_cluster_request *request)
{
	switch (request->kind) {
	case ETCD_CLUSTER_LIST:
		/* 3.4 ignores it; see cluster.c */
		return buf_str(b, "{\"linearizable\":true}");
	case ETCD_CLUSTER_ADD:
		return encode_url(b, 0, request->url, true);
	case ETCD_CLUSTER_UPDATE:
		return encode_url(b, request->id, request->url, false);
	case ETCD_CLUSTER_PROMOTE:
	case ETCD_CLUSTER_REMOVE:
		return encode_id(b, "ID", request->id);
	case ETCD_CLUSTER_LEADER:
		return encode_id(b, "targetID", request->id);
	case ETCD_CLUSTER_COMPACT:
		return encode_id(b, "revision", request->id);
	case ETCD_CLUSTER_ALARMS:
	case ETCD_CLUSTER_DISARM:
		return buf_str(b, "{\"action\":\"GET\"}");
	case ETCD_CLUSTER_STATUS:
		return buf_printf(b, "{%*s}", ETCD_STATUS_PADDING, "");
	case ETCD_CLUSTER_DEFRAGMENT:
		break;
	}
	return buf_str(b, "{}");
}

int etcd_encode_disarm(struct buf *b, const struct etcd_alarm *alarm)
{
	return buf_printf(b,
		"{\"action\":\"DEACTIVATE\",\"memberID\":\"%" PRIu64 "\",\"alarm\":\"%s\"}",
		alarm->member, alarm->name);
}

/* ---- answers ---- */

/* Printable ASCII without blanks, quotes and backslashes. */
static int decode_word(char *ret, size_t size, const json *value, const char *name, struct err *err)
{
	const char *text = json_text(value);

	if (!text)
		return err_set(err, -EPROTO, "'%s': expected a string", name);
	if (strlen(text) >= size)
		return err_set(err, -EPROTO, "'%s' is longer than %zu bytes", name, size - 1);
	for (const char *p = text; *p; p++) {
		if (*p <= ' ' || *p > '~' || *p == '"' || *p == '\\')
			return err_set(err, -EPROTO, "'%s' contains invalid characters", name);
	}
	snprintf(ret, size, "%s", text);
	return 0;
}

/* The first URL of a list, which may be absent. */
static int decode_url(char *ret, size_t size, const json *object, const char *name, struct err *err)
{
	const json *urls;

	*ret = '\0';
	if (etcd_json_array(object, name, &urls, err) < 0)
		return -EPROTO;
	if (!json_count(urls))
		return 0;
	if (decode_word(ret, size, json_first(urls), name, err) < 0)
		return -EPROTO;
	if (!url_after_scheme(ret))
		return err_set(err, -EPROTO, "'%s' has no http:// or https:// URL", name);
	return 0;
}

static int decode_member(struct etcd_member *ret, const json *object, struct err *err)
{
	const json *name = json_at(object, "name");

	*ret = (struct etcd_member){.id = 0};
	if (json_u64(object, "ID", &ret->id, err) < 0 ||
		json_bool_or(object, "isLearner", false, &ret->learner, err) < 0 ||
		(name && decode_word(ret->name, sizeof(ret->name), name, "name", err) < 0) ||
		decode_url(ret->peer, sizeof(ret->peer), object, "peerURLs", err) < 0 ||
		decode_url(ret->client, sizeof(ret->client), object, "clientURLs", err) < 0)
		return -EPROTO;
	if (!ret->id)
		return err_set(err, -EPROTO, "'ID' is 0");
	if (!*ret->peer)
		return err_set(err, -EPROTO, "'peerURLs' is empty");
	return 0;
}

static int decode_list(struct etcd_members *ret, const json *list, struct err *err)
{
	const json *item;

	json_foreach (item, list) {
		struct etcd_member *member = &ret->list[ret->n];

		if (ret->n == ETCD_MEMBERS_MAX)
			return err_set(
				err, -EPROTO, "more than %d members are listed", ETCD_MEMBERS_MAX);
		if (decode_member(member, item, err) < 0)
			return err_wrap(err, -EPROTO, "members[%zu]", ret->n);
		for (size_t i = 0; i < ret->n; i++) {
			if (ret->list[i].id == member->id)
				return err_set(err, -EPROTO, "two members have the id %" PRIu64,
					member->id);
		}
		ret->n++;
	}
	return ret->n ? 0 : err_set(err, -EPROTO, "no member is listed");
}

int etcd_decode_members(struct etcd_members *ret, const char *body, size_t len, struct err *err)
{
	CLEANUP(json_freep) json *root = NULL;
	struct etcd_members members = {.n = 0};
	const json *list;

	if (etcd_json_parse(&root, body, len, err) < 0 ||
		etcd_json_header(&members.header, root, err) < 0 ||
		etcd_json_array(root, "members", &list, err) < 0 ||
		decode_list(&members, list, err) < 0 ||
		json_u64_or(root, "member/ID", 0, &members.added, err) < 0)
		return -EPROTO;
	*ret = members;
	return 0;
}

/* "memberID:145.. alarm:NOSPACE " becomes "NOSPACE"; other errors stay as they are. Each is named once. */
static void add_error(char *errors, size_t size, const char *text)
{
	const char *alarm = strstr(text, "alarm:");
	char shown[TEXT_PRINTABLE_MAX];
	size_t len = strlen(errors);

	if (alarm)
		text = alarm + strlen("alarm:");
	text_printable(text, alarm ? strcspn(text, " ") : strlen(text), shown);
	if (!*shown || strstr(errors, shown) || len + strlen(shown) + 3 > size)
		return;
	snprintf(errors + len, size - len, "%s%s", len ? ", " : "", shown);
}

static int decode_errors(struct etcd_member_status *ret, const json *root, struct err *err)
{
	const json *errors;
	const json *item;

	if (etcd_json_array(root, "errors", &errors, err) < 0)
		return -EPROTO;
	json_foreach (item, errors) {
		if (!json_text(item))
			return err_set(err, -EPROTO, "'errors': expected strings");
		add_error(ret->errors, sizeof(ret->errors), json_text(item));
	}
	return 0;
}

int etcd_decode_status(
	struct etcd_member_status *ret, const char *body, size_t len, struct err *err)
{
	CLEANUP(json_freep) json *root = NULL;
	struct etcd_member_status status = {.id = 0};
	struct etcd_header header;

	if (etcd_json_parse(&root, body, len, err) < 0 ||
		etcd_json_header(&header, root, err) < 0 ||
		decode_word(status.version, sizeof(status.version), json_at(root, "version"),
			"version", err) < 0 ||
		json_u64_or(root, "leader", 0, &status.leader, err) < 0 ||
		json_u64_or(root, "raftTerm", 0, &status.raft_term, err) < 0 ||
		json_u64_or(root, "raftIndex", 0, &status.raft_index, err) < 0 ||
		json_u64_or(root, "raftAppliedIndex", 0, &status.raft_applied, err) < 0 ||
		json_u64_or(root, "dbSize", 0, &status.size, err) < 0 ||
		json_u64_or(root, "dbSizeInUse", 0, &status.used, err) < 0 ||
		json_bool_or(root, "isLearner", false, &status.learner, err) < 0 ||
		decode_errors(&status, root, err) < 0)
		return -EPROTO;
	/* callers count on it */
	if (!header.member_id)
		return err_set(err, -EPROTO, "'header/member_id' is missing");
	status.id = header.member_id;
	status.cluster_id = header.cluster_id;
	status.revision = header.revision;
	status.used = MIN(status.used, status.size);
	*ret = status;
	return 0;
}

static bool is_alarm_name(const char *name)
{
	return *name && name[strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_")] == '\0';
}

int etcd_decode_alarms(struct etcd_alarms *ret, const char *body, size_t len, struct err *err)
{
	CLEANUP(json_freep) json *root = NULL;
	struct etcd_alarms alarms = {.n = 0};
	const json *list;
	const json *item;

	if (etcd_json_parse(&root, body, len, err) < 0 ||
		etcd_json_array(root, "alarms", &list, err) < 0)
		return -EPROTO;
	json_foreach (item, list) {
		struct etcd_alarm *alarm = &alarms.list[alarms.n];

		if (alarms.n == ETCD_ALARMS_MAX)
			return err_set(err, -EPROTO, "more than %d alarms", ETCD_ALARMS_MAX);
		if (json_u64_or(item, "memberID", 0, &alarm->member, err) < 0 ||
			decode_word(alarm->name, sizeof(alarm->name), json_at(item, "alarm"),
				"alarm", err) < 0)
			return err_wrap(err, -EPROTO, "alarms[%zu]", alarms.n);
		if (!is_alarm_name(alarm->name))
			return err_set(err, -EPROTO, "alarms[%zu]: invalid alarm name", alarms.n);
		alarms.n++;
	}
	*ret = alarms;
	return 0;
}

int etcd_decode_snapshot(
	struct buf *blob, uint64_t *ret_remaining, const char *line, size_t len, struct err *err)
{
	CLEANUP(json_freep) json *root = NULL;
	uint64_t remaining;

	buf_reset(blob);
	if (etcd_json_parse(&root, line, len, err) < 0)
		return -EPROTO;
	if (!json_is_object(json_get(root, "result")))
		return err_set(err, -EREMOTEIO, "'result' is missing");
	if (json_u64_or(root, "result/remaining_bytes", 0, &remaining, err) < 0 ||
		json_b64(root, "result/blob", blob, err) < 0)
		return -EPROTO;
	if (!blob->len)
		return err_set(err, -EPROTO, "'result/blob' is empty");
	*ret_remaining = remaining;
	return 0;
}
