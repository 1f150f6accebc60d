#include "config.h"
#include "cluster/rescued.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "conf/conf.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/keys.h"
#include "record/etcd_records.h"
#include "record/history.h"
#include "write/change.h"

#define FILE_MAX  1024
#define TIMEOUT	  (5 * USEC_PER_SEC)
#define TRY_AGAIN USEC_PER_SEC

struct rescued {
	struct loop *loop;
	struct member *member;
	struct etcd_rescued_record record;
	char *key;
	int64_t mod; /* of the key in etcd; -1: not read yet */
	struct loop_timer *timer;
	struct change *change;
};

static void rescued_put_entry(const struct rescued *r, struct etcd_txn *txn)
{
	const struct etcd_rescued_record *record = &r->record;
	const char *name = member_name(r->member);
	CLEANUP(freep)
	char *reason =
		xasprintf("from %s%s, at revision %" PRId64, *record->file ? "" : "the data of ",
			*record->file ? record->file : name, record->revision);
	const struct history_spec spec = {
		.kind = HISTORY_RESCUED, .by = name, .actor = record->actor, .reason = reason};
	struct history_entry *entry = history_entry_new(&spec);

	entry->at = record->at;
	history_put(txn, member_prefix(r->member), entry);
	history_release(entry);
}

static struct etcd_txn *rescued_build(void *arg)
{
	const struct rescued *r = arg;
	CLEANUP(freep) char *value = etcd_rescued_encode(&r->record);
	struct etcd_txn *txn = etcd_txn_new();

	etcd_txn_if_mod(txn, r->key, ETCD_EQUAL, r->mod);
	etcd_txn_put(txn, ETCD_THEN, r->key, value, strlen(value), 0);
	if (r->record.at)
		rescued_put_entry(r, txn);
	etcd_txn_get(txn, ETCD_ELSE, r->key);
	return txn;
}

static int rescued_verdict(const struct etcd_reply *reply, struct err *err, void *arg)
{
	struct rescued *r = arg;
	struct etcd_rescued_record there;
	const struct etcd_kv *kv;

	if (reply->n_ops != 1)
		return err_set(err, -EPROTO, "etcd's answer can't be parsed");
	kv = reply->ops[0].n_kvs ? reply->ops[0].kvs : NULL;
	/* a higher epoch is that of a later rescue, which this server has yet to follow */
	if (kv && etcd_rescued_decode(&there, kv->value, kv->value_len, NULL) == 0 &&
		there.epoch >= r->record.epoch)
		return 0;
	r->mod = kv ? kv->mod_revision : 0;
	return CHANGE_AT_ONCE;
}

static void rescued_on_done(int rc, const char *why, int64_t revision UNUSED, void *arg)
{
	struct rescued *r = arg;

	r->change = NULL;
	if (rc == 0)
		return;
	log_debug("etcd", KEY_ETCD_RESCUED " could not be written: %s", why);
	loop_timer_after(r->timer, TRY_AGAIN);
}

static void rescued_on_timer(void *arg)
{
	static const struct change_ops ops = {
		.build = rescued_build, .verdict = rescued_verdict, .done = rescued_on_done};
	struct rescued *r = arg;

	r->mod = -1;
	r->change = change_new(r->loop, member_etcd(r->member), TIMEOUT, &ops, r);
}

struct rescued *rescued_new(struct loop *loop, const struct conf *conf,
	const struct identity *identity, struct member *member)
{
	CLEANUP(freep) char *path = file_join(conf->paths.state_dir, ETCD_RESCUED_FILE);
	CLEANUP(buf_done) struct buf text = BUF_INIT(FILE_MAX);
	struct etcd_rescued_record record;
	struct rescued *r;

	if (file_read(path, &text, NULL) < 0 ||
		etcd_rescued_decode(&record, buf_cstr(&text), text.len, NULL) < 0 ||
		record.epoch != identity->bundle->epoch)
		return NULL;
	r = xcalloc(1, sizeof(*r));
	r->loop = loop;
	r->member = member;
	r->record = record;
	r->key = xasprintf("%s" KEY_ETCD_RESCUED, member_prefix(member));
	r->timer = loop_timer_new(loop, "rescued", rescued_on_timer, r);
	loop_timer_after(r->timer, 0);
	return r;
}

void rescued_free(struct rescued *r)
{
	if (!r)
		return;
	change_free(r->change);
	loop_timer_free(r->timer);
	free(r->key);
	free(r);
}
