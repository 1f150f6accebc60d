#include "config.h"
#include "cluster/host_record.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/disk_speed.h"
#include "cluster/files.h"
#include "cluster/host.h"
#include "cluster/host_setup.h"
#include "cluster/host_trouble.h"
#include "cluster/next_bundle.h"
#include "cluster/publish.h"
#include "cluster/reach.h"
#include "cluster/rewrite.h"
#include "conf/conf.h"
#include "core/roster.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/keys.h"
#include "record/etcd_records.h"
#include "record/history.h"
#include "trust/seal.h"
#include "write/change.h"

/* See "the record of a rescue" below. */
struct rescued {
	struct loop *loop;
	struct member *member;
	struct etcd_rescued_record record;
	char *key;
	int64_t mod;		  /* of the key in etcd; -1: not read yet */
	struct loop_timer *timer; /* NULL: the present etcd is not from a rescue of this server */
	struct change *change;
};

struct host_record {
	struct cluster_host_config config;
	struct publish *publish;
	struct rescued rescued;
	struct cluster_reach *reach;
	struct members_rewrite rewrite;
	struct disk_speed *disk;     /* NULL: this server has not kept the database yet */
	struct host_trouble trouble; /* of its etcd */
};

/* ---- the record of a rescue ---- */

/*
 * struct rescued: after a rescue of this server, writes etcd/rescued and with it the entry of history.
 *
 * It does not wait until this member is registered, so that the entry precedes the election and the moves whose reason
 * it is. That needs no fence: the value comes from a file that only a rescue of this server writes, and counts only
 * while the bundle has the epoch of that rescue.
 */

#define FILE_MAX  1024
#define TIMEOUT	  (5 * USEC_PER_SEC)
#define TRY_AGAIN USEC_PER_SEC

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
		return err_set(err, -EPROTO, "cannot parse etcd's response");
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

/* If the present etcd is from a rescue of this server, it tries until the key is written. */
static void rescued_start(struct rescued *r, const struct runtime *rt, struct member *member)
{
	CLEANUP(freep) char *path = file_join(rt->conf->paths.state_dir, ETCD_RESCUED_FILE);
	CLEANUP(buf_done) struct buf text = BUF_INIT(FILE_MAX);

	if (file_read(path, &text, NULL) < 0 ||
		etcd_rescued_decode(&r->record, buf_cstr(&text), text.len, NULL) < 0 ||
		r->record.epoch != rt->identity->bundle->epoch)
		return;
	r->loop = rt->loop;
	r->member = member;
	r->key = xasprintf("%s" KEY_ETCD_RESCUED, member_prefix(member));
	r->timer = loop_timer_new(rt->loop, "rescued", rescued_on_timer, r);
	loop_timer_after(r->timer, 0);
}

/* ---- the disk ---- */

static void host_record_test_disk(struct host_record *r, const struct host_record_view *view)
{
	const struct disk_speed_config disk = {
		.loop = r->config.rt->loop,
		.worker = r->config.rt->disk,
		.folder = r->config.rt->conf->paths.etcd_dir,
		.changed = r->config.changed,
		.arg = r->config.arg,
	};

	if (view->id && *view->facts->run && !r->disk)
		r->disk = disk_speed_new(&disk);
}

/* ---- the record ---- */

/* This server is to get an etcd member, perhaps in place of one whose data are lost. */
static bool host_record_is_new(const struct host_record_view *view)
{
	return !view->id || view->lost;
}

/* The version that the next start would use. `unfit` gets the reason why it must not start. */
static const char *host_record_installed(const struct host_record_view *view, struct err *unfit)
{
	const struct supervisor_status *process = view->facts->process;
	size_t chosen;

	/* the supervisor learns the others' versions only with the order to start */
	if (host_record_is_new(view) && process->programs.n) {
		(void)etcd_version_pick(&process->programs, view->versions, &chosen, unfit);
		return process->programs.at[chosen];
	}
	if (process->unfit)
		err_set(unfit, 0, "%s", process->unfit);
	/* No upgrade restarts the supervisor, so it may be too old to check the version. It would then restart a working
	 * etcd with a program that can't read the data. */
	else if ((!process->programs.n && *process->installed) ||
		 etcd_version_is_older(process->running, process->installed))
		(void)etcd_version_check(process->installed, view->versions, unfit);
	return process->installed;
}

/* Another version or other authorities take effect in a new process only. An older version can't read the data. */
static bool host_record_restart(const struct host_record *r, const struct host_record_view *view)
{
	const struct supervisor_status *process = view->facts->process;
	CLEANUP(freep)
	char *wanted = local_etcd_setup_text(
		r->config.rt->conf, r->config.rt->identity->bundle, view->address);

	if (!*process->running || !*process->installed ||
		etcd_version_is_older(process->installed, process->running))
		return false;
	return !text_eq(process->installed, process->running) || !text_eq(process->setup, wanted);
}

/* The files name the authority that has issued the certificate of a running etcd. The agent's own certificate is always
 * of the current one (cluster/endpoints.h). */
static void host_record_add_issuer(
	const struct host_record *r, const struct local_etcd_facts *facts, etcd_record_key ret)
{
	if (*facts->process->running)
		host_setup_issuer(facts->files->from, ret);
	else if (seal_key_id(r->config.rt->identity->bundle->key, ret, NULL) < 0)
		*ret = '\0';
}

/* What is missing for an etcd of this server; "": nothing. */
static const char *host_record_why_unable(
	const struct host_record *r, const struct host_record_view *view, const char *unfit)
{
	const struct supervisor_status *process = view->facts->process;

	/* one that runs goes on without its program */
	if (!*process->installed && !*process->running)
		return *process->why ? process->why : "etcd is not installed";
	if (!host_record_is_new(view))
		return "";
	return *unfit ? unfit : *view->paused ? view->paused : cluster_reach_why(r->reach);
}

static const char *host_record_error(
	const struct host_record *r, const struct host_record_view *view, const char *unfit)
{
	if (host_record_is_new(view) && *view->paused)
		return view->paused;
	/* it goes on for now, but would not start again */
	return !host_record_is_new(view) && *view->facts->run && *unfit ? unfit : r->trouble.text;
}

/* True: the key says so already. */
static bool host_record_publish(
	struct host_record *r, const struct host_record_view *view, bool rewriting)
{
	const struct conf *conf = r->config.rt->conf;
	const struct supervisor_status *process = view->facts->process;
	CLEANUP(freep) char *value = NULL;
	struct err unfit = {""};
	const char *installed = host_record_installed(view, &unfit);
	struct etcd_host_record record = {
		.client_port = conf->etcd.client_port,
		.peer_port = conf->etcd.peer_port,
		.disk_ms = disk_speed_ms(r->disk),
		.epoch = r->config.rt->identity->bundle->epoch,
		/* the leader removes the member then, and counts on this server for the next one */
		.lost = cluster_reach_is_known(r->reach) ? view->lost : 0,
		.restart = !*unfit.text && !rewriting && host_record_restart(r, view),
	};

	next_bundle_configured(conf, record.configured);
	snprintf(record.address, sizeof(record.address), "%s", view->address);
	snprintf(record.installed, sizeof(record.installed), "%s", installed);
	snprintf(record.running, sizeof(record.running), "%s", process->running);
	snprintf(record.run, sizeof(record.run), "%s", view->facts->run);
	snprintf(record.unable, sizeof(record.unable), "%.255s",
		host_record_why_unable(r, view, unfit.text));
	text_drop_partial_char(record.unable);
	snprintf(record.trouble, sizeof(record.trouble), "%.255s",
		host_record_error(r, view, unfit.text));
	text_drop_partial_char(record.trouble);
	local_etcd_setup_keys(process->setup, record.trust);
	host_record_add_issuer(r, view->facts, record.issued);
	value = etcd_host_encode(&record);
	return publish_set(r->publish, value, false);
}

/* A voter that is off says nothing about firewalls. */
static void host_record_test_reach(struct host_record *r, const struct host_record_view *view)
{
	const struct cluster_host_config *c = &r->config;
	struct etcd_members_record others = {.n = 0};

	for (size_t i = 0; i < view->members->n; i++) {
		const struct etcd_record_member *m = &view->members->at[i];
		const struct roster_member *host = roster_find(member_roster(c->member), m->host);

		if (host && host->is_active && !text_eq(m->host, c->rt->identity->name))
			others.at[others.n++] = *m;
	}
	cluster_reach_test(r->reach, &others, view->address, c->rt->conf->etcd.peer_port);
}

void host_record_update(struct host_record *r, const struct host_record_view *view)
{
	bool published, rewriting;

	if (!host_record_is_new(view))
		cluster_reach_stop(r->reach);
	/* Before the leader has listed anybody there is nobody to tell. While the supervisor does not answer nothing is known,
	 * and what was written before is more likely true. */
	if (!view->members->n || view->facts->process->state == SUPERVISOR_UNKNOWN)
		return;
	host_record_test_disk(r, view);
	host_trouble_update(&r->trouble, view->facts->process, loop_now(r->config.rt->loop));
	rewriting = members_rewrite_update(&r->rewrite, view);
	published = host_record_publish(r, view, rewriting);
	/* the others connect only to addresses that they know */
	if (host_record_is_new(view) && published)
		host_record_test_reach(r, view);
}

/* ---- life ---- */

struct host_record *host_record_new(const struct cluster_host_config *config)
{
	struct host_record *r = xcalloc(1, sizeof(*r));
	CLEANUP(freep) char *path = xasprintf("%s%s", KEY_ETCD_HOSTS, config->rt->identity->name);
	const struct publish_config publish = {
		.loop = config->rt->loop, .member = config->member, .path = path};
	const struct cluster_reach_config reach = {
		.loop = config->rt->loop,
		.conf = config->rt->conf,
		.peers = config->peers,
		.name = config->rt->identity->name,
		.changed = config->changed,
		.arg = config->arg,
	};

	r->config = *config;
	r->rewrite.config = &r->config;
	r->publish = publish_new(&publish);
	rescued_start(&r->rescued, config->rt, config->member);
	r->reach = cluster_reach_new(&reach);
	return r;
}

void host_record_free(struct host_record *r)
{
	if (!r)
		return;
	members_rewrite_stop(&r->rewrite);
	cluster_reach_free(r->reach);
	disk_speed_free(r->disk);
	publish_free(r->publish);
	change_free(r->rescued.change);
	loop_timer_free(r->rescued.timer);
	free(r->rescued.key);
	free(r);
}
