#include "config.h"
#include "status/share.h"

#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "copy/replica.h"
#include "etcd/txn.h"
#include "findings/merge.h"
#include "io/loop.h"
#include "member/member.h"
#include "member/txn_fence.h"
#include "model/keys.h"

/* Each write wakes up all members, and a text may contain an age that changes all the time. So a member writes a few
 * times in a row, and then once in this period. */
#define WRITE_PERIOD (10 * USEC_PER_SEC)
#define WRITE_BURST  4
/* The keys of all members together stay well below the limit of the cache (copy/other_keys.h). */
#define VALUE_MAX   ((size_t)16 << 10)
#define VERSION_MAX 40
#define LISTEN_MAX  64

struct status_share {
	struct loop *loop;
	struct member *member;
	char *path;
	struct etcd_call *call;
	int64_t written; /* the revision of the last write */
	int64_t behind;	 /* the lease of the last write, if that has said "behind"; else 0 */
	usec_t paid_at;	 /* when the writes so far will have been one a period */
	char *confluent; /* the last version that was written */
};

/* ---- this member's key ---- */

/* It has to fit into one packet. hardware/followers.h needs `site`, and failover/versions.h the version. */
static int share_encode_behind(const struct own_facts *facts, struct buf *value)
{
	CLEANUP(json_freep) json *record = json_new_object();

	json_set_bool(record, "behind", true);
	if (facts->confluent)
		json_set_str(record, "confluent", facts->confluent);
	if (facts->site)
		json_set_str(record, "site", "");
	json_set(record, "findings", json_new_array());
	return json_print(record, value);
}

/* The parts are only in the key. The answer of `status` lacks them, because the HTTP listener serves it. */
static json *share_finding(const struct finding *finding, bool with_parts)
{
	const struct finding_parts *p = &finding->parts;
	json *row = finding_to_json(finding), *parts;

	if (!with_parts || !p->sentence)
		return row;
	parts = json_set(row, "parts", json_new_object());
	json_set_number(parts, "n", (int64_t)p->n);
	json_set_str(parts, "detail", p->detail);
	if (p->plural)
		json_set_str(parts, "plural", p->plural);
	if (p->name)
		json_set_str(parts, "name", p->name);
	if (*p->quote)
		json_set_str(parts, "quote", p->quote);
	json_set_bool(parts, "local_remedy", finding->local_remedy);
	return row;
}

/* Leaves `value` empty if there is nothing to share. If there are too many findings, their parts are left out first, and
 * then the least important findings. */
static void share_encode(
	const struct findings *own, const struct own_facts *facts, struct buf *value)
{
	const bool has_hooks = facts->hooks && *facts->hooks;
	const bool has_facts = facts->confluent || facts->listen || facts->site ||
			       facts->unreached || facts->floating || facts->roles || has_hooks;
	bool parts = true;

	for (size_t n = own->n; n || has_facts; parts = false) {
		CLEANUP(json_freep) json *record = json_new_object();
		json *list;

		json_set_str(record, "confluent", facts->confluent ? facts->confluent : "");
		if (facts->listen)
			json_set_str(record, "listen", facts->listen);
		if (facts->pyghmi)
			json_set_str(record, "pyghmi", facts->pyghmi);
		if (facts->site)
			json_set_str(record, "site", facts->site);
		if (facts->unreached)
			json_set_str(record, "unreached", facts->unreached);
		if (facts->floating)
			json_set_str(record, "floating", facts->floating);
		if (facts->floating_held)
			json_set_str(record, "floating_held", facts->floating_held);
		if (facts->keepalived)
			json_set_bool(record, "keepalived", true);
		if (facts->roles)
			json_set_str(record, "roles", facts->roles);
		if (has_hooks) {
			json_set_str(record, "hooks", facts->hooks);
			json_set_bool(record, "hardware", facts->hardware);
		}
		list = json_set(record, "findings", json_new_array());
		for (size_t i = 0; i < n; i++)
			json_add(list, share_finding(&own->at[i], parts));
		if (json_print(record, value) == 0 || n == 0)
			return;
		if (!parts)
			n--;
	}
}

char *share_value(const struct findings *own, const struct own_facts *facts)
{
	CLEANUP(buf_done) struct buf value = BUF_INIT(VALUE_MAX);

	if (!facts->behind)
		share_encode(own, facts, &value);
	else if (share_encode_behind(facts, &value) < 0)
		buf_reset(&value);
	return xstrdup(buf_cstr(&value));
}

static void share_on_written(const struct etcd_result *result, void *arg)
{
	struct status_share *share = arg;

	share->call = NULL;
	if (result->outcome != ETCD_OK) {
		share->behind = 0;
		log_debug("agent", "%s can't be written: %s", share->path, result->text);
		return;
	}
	share->written = result->reply->header.revision;
}

/* The compare keeps a request that arrives late from undoing a later one. */
static void share_write(
	struct status_share *share, const struct buf *value, int64_t lease, int64_t mod_revision)
{
	static const struct etcd_call_options options = {.pool = "mover"};
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();
	CLEANUP(freep) char *key = xasprintf("%s%s", member_prefix(share->member), share->path);

	txn_fence(txn, share->member, FENCE_MEMBER);
	/* a cache that is behind does not know the revision, and the next update corrects a late write */
	if (!share->behind)
		etcd_txn_if_mod(txn, key, ETCD_EQUAL, mod_revision);
	if (value->len)
		etcd_txn_put(txn, ETCD_THEN, key, value->data, value->len, lease);
	else
		etcd_txn_delete(txn, ETCD_THEN, key);
	share->call =
		etcd_commit(member_etcd(share->member), txn, &options, share_on_written, share);
}

void share_update(
	struct status_share *share, const struct findings *own, const struct own_facts *facts)
{
	const struct replica *replica = member_replica(share->member);
	CLEANUP(buf_done) struct buf value = BUF_INIT(VALUE_MAX);
	const struct store_kv *kv = replica_get(replica, share->path);
	usec_t now = loop_now(share->loop);
	/* The leader must not go on moving nodes by the former version. */
	const bool urgent = facts->confluent && share->confluent &&
			    !text_eq(facts->confluent, share->confluent);
	struct coord_fence fence;

	member_fence(share->member, &fence);
	if (!facts->behind || share->behind != fence.lease)
		share->behind = 0;
	if (share->call || !fence.may_write || share->behind ||
		(!urgent && share->paid_at > now + (WRITE_BURST - 1) * WRITE_PERIOD))
		return;
	if (facts->behind) {
		if (share_encode_behind(facts, &value) < 0)
			return;
	} else if (member_view_age(share->member) == 0 &&
		   replica_revision(replica) >= share->written) {
		share_encode(own, facts, &value);
	} else {
		return;
	}
	if (!kv && !value.len)
		return;
	if (kv && value.len && kv->value_len == value.len && kv->lease == fence.lease &&
		memcmp(kv->value, value.data, value.len) == 0)
		return;
	share->paid_at = usec_max(share->paid_at, now) + WRITE_PERIOD;
	share->behind = facts->behind ? fence.lease : 0;
	if (facts->confluent) {
		free(share->confluent);
		share->confluent = xstrdup(facts->confluent);
	}
	share_write(share, &value, fence.lease, kv ? kv->mod_revision : 0);
}

struct status_share *share_new(struct loop *loop, struct member *member)
{
	struct status_share *share = xcalloc(1, sizeof(*share));

	share->loop = loop;
	share->member = member;
	share->path = xasprintf(KEY_STATUS "%s", member_name(member));
	return share;
}

void share_free(struct status_share *share)
{
	if (!share)
		return;
	etcd_cancel(share->call);
	free(share->path);
	free(share->confluent);
	free(share);
}

/* ---- the keys of the others ---- */

json *finding_to_json(const struct finding *finding)
{
	json *row = json_new_object();

	json_set_str(row, "id", finding->id);
	json_set_str(row, "level", finding_level_name(finding->level));
	json_set_str(row, "member", finding->member);
	json_set_str(row, "text", finding->text);
	json_set_str(row, "remedy", finding->remedy);
	json_set_str(row, "command", finding->command);
	json_set_bool(row, "silenced", finding->silenced);
	if (finding->minor)
		json_set_bool(row, "minor", true);
	if (finding->names_first)
		json_set_bool(row, "names_first", true);
	if (finding->peer)
		json_set_str(row, "peer", finding->peer);
	if (finding->until)
		json_set_number(row, "until", finding->until);
	return row;
}

void findings_set_merged(json *answer, const struct findings *list)
{
	CLEANUP(findings_done) struct findings lines = {0};
	json *array;

	if (findings_merge(list, &lines) == SIZE_MAX)
		return;
	array = json_set(answer, "merged", json_new_array());
	for (size_t i = 0; i < lines.n; i++)
		json_add(array, finding_to_json(&lines.at[i]));
}

/* A level of a later release counts as a warning. */
static enum finding_level share_level(const char *name)
{
	if (text_eq(name, finding_level_name(LEVEL_NOTICE)))
		return LEVEL_NOTICE;
	return text_eq(name, finding_level_name(LEVEL_CRITICAL)) ? LEVEL_CRITICAL : LEVEL_WARNING;
}

static void share_read_parts(const json *object, struct finding *finding)
{
	struct shared_parts parts = {0};
	double n;

	if (json_number(object, "n", &n, NULL) < 0 || !(n >= 0 && n <= UINT32_MAX))
		return;
	parts.n = (size_t)n;
	parts.detail = json_text(json_get(object, "detail"));
	parts.plural = json_text(json_get(object, "plural"));
	parts.name = json_text(json_get(object, "name"));
	parts.quote = json_text(json_get(object, "quote"));
	finding_adopt_parts(finding, &parts);
	json_as_bool(json_get(object, "local_remedy"), &finding->local_remedy);
}

bool share_read_finding(const json *row, const char *member, bool current, struct findings *list)
{
	const char *id, *level, *text, *remedy, *command;
	struct finding *copy;
	bool silenced;

	if (json_str(row, "id", &id, NULL) < 0 || !name_valid(id) || strlen(id) >= FINDING_ID_MAX ||
		json_str(row, "level", &level, NULL) < 0 ||
		json_str(row, "text", &text, NULL) < 0 ||
		json_str_or(row, "remedy", "", &remedy, NULL) < 0 ||
		json_str_or(row, "command", "collective status", &command, NULL) < 0 ||
		json_bool_or(row, "silenced", false, &silenced, NULL) < 0)
		return false;
	copy = findings_add_copy(list, id, share_level(level), member, text, remedy, command);
	if (json_is_object(json_get(row, "parts")))
		share_read_parts(json_get(row, "parts"), copy);
	if (!current)
		finding_set_stale(copy);
	copy->silenced = silenced;
	/* what was last known explains nothing of the present */
	copy->minor = !current || json_get(row, "minor");
	return true;
}

static const char *share_read_text(
	struct gather *g, const json *record, const char *name, size_t max)
{
	const char *text = json_text(json_get(record, name));
	char shown[TEXT_PRINTABLE_MAX];

	if (!text)
		return NULL;
	text_printable(text, MIN(strlen(text), max), shown);
	return gather_keep(g, xstrdup(shown));
}

/* A member withdraws what it has found about another one only some seconds after that one has gone. */
static bool share_is_obsolete(const struct gather *g, const json *row)
{
	const char *name = json_text(json_get(row, "peer"));
	const struct member_facts *peer = name ? gather_find(g, name) : NULL;

	return name && (!peer || !peer->active);
}

static bool share_decode(struct gather *g, const struct store_kv *kv, struct member_facts *m)
{
	CLEANUP(json_freep) json *record = NULL;
	const json *rows, *row;
	const char *confluent;
	bool whole = true;

	if (kv->value_len > VALUE_MAX || json_parse(kv->value, kv->value_len, &record, NULL) < 0 ||
		json_array(record, "findings", &rows, NULL) < 0 ||
		json_str_or(record, "confluent", "", &confluent, NULL) < 0)
		return false;
	m->confluent = share_read_text(g, record, "confluent", VERSION_MAX);
	m->listen = share_read_text(g, record, "listen", LISTEN_MAX);
	m->pyghmi = share_read_text(g, record, "pyghmi", VERSION_MAX);
	m->site = share_read_text(g, record, "site", VERSION_MAX);
	m->roles = share_read_text(g, record, "roles", VERSION_MAX);
	m->unreached = gather_keep(g, xstrdup_null(json_text(json_get(record, "unreached"))));
	json_as_bool(json_get(record, "behind"), &m->behind);
	json_foreach (row, rows) {
		if (!share_is_obsolete(g, row))
			whole &= share_read_finding(row, m->name, g->facts.quorum, &g->findings);
	}
	return whole;
}

static void share_take(struct gather *g, const char *name, const struct store_kv *kv)
{
	struct member_facts *m = gather_find(g, name);

	if (m && m->active && !text_eq(name, g->facts.name) && !share_decode(g, kv, m))
		m->unreported = "its status record can't be read";
}

static void share_on_key(const struct store_kv *kv, void *arg)
{
	struct gather *g = arg;
	size_t folder = strlen(KEY_STATUS);
	CLEANUP(freep) char *name = xstrndup(kv->key + folder, kv->key_len - folder);

	if (!json_get(g->reports, name))
		share_take(g, name, kv);
}

void share_read(struct gather *g)
{
	const json *it;

	json_foreach (it, g->reports) {
		const char *value = json_text(it);
		const struct store_kv kv = {.value = value, .value_len = strlen(value)};

		if (kv.value_len)
			share_take(g, json_name(it), &kv);
	}
	replica_each_below(member_replica(g->member), KEY_STATUS, share_on_key, g);
}
