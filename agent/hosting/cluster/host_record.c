#include "config.h"
#include "cluster/host_record.h"

#include <stdio.h>

#include "base/mem.h"
#include "base/text.h"
#include "cluster/disk_speed.h"
#include "cluster/files.h"
#include "cluster/host_setup.h"
#include "cluster/host_trouble.h"
#include "cluster/next_bundle.h"
#include "cluster/publish.h"
#include "cluster/reach.h"
#include "cluster/rescued.h"
#include "conf/conf.h"
#include "core/roster.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/keys.h"
#include "trust/seal.h"

struct host_record {
	struct host_record_config config;
	struct publish *publish;
	struct rescued *rescued; /* NULL: the present etcd is not from a rescue of this server */
	struct cluster_reach *reach;
	struct disk_speed *disk;     /* NULL: this server has not kept the database yet */
	struct host_trouble trouble; /* of its etcd */
};

/* ---- the disk ---- */

static void host_record_test_disk(struct host_record *r, const struct host_record_view *view)
{
	const struct disk_speed_config disk = {
		.loop = r->config.loop,
		.worker = r->config.disk,
		.folder = r->config.conf->paths.etcd_dir,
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
		(void)!etcd_version_pick(&process->programs, view->versions, &chosen, unfit);
		return process->programs.at[chosen];
	}
	if (process->unfit)
		err_set(unfit, 0, "%s", process->unfit);
	/* one of release 0.2.0, which runs until the next boot, checks nothing */
	else if (!process->programs.n && *process->installed)
		(void)!etcd_version_check(process->installed, view->versions, unfit);
	return process->installed;
}

/* Another version or other authorities take effect in a new process only. An older version can't read the data. */
static bool host_record_restart(const struct host_record *r, const struct host_record_view *view)
{
	const struct supervisor_status *process = view->facts->process;
	CLEANUP(freep)
	char *wanted =
		local_etcd_setup_text(r->config.conf, r->config.identity->bundle, view->address);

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
	else if (seal_key_id(r->config.identity->bundle->key, ret, NULL) < 0)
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
static bool host_record_publish(struct host_record *r, const struct host_record_view *view)
{
	const struct conf *conf = r->config.conf;
	const struct supervisor_status *process = view->facts->process;
	CLEANUP(freep) char *value = NULL;
	struct err unfit = {""};
	const char *installed = host_record_installed(view, &unfit);
	struct etcd_host_record record = {
		.client_port = conf->etcd.client_port,
		.peer_port = conf->etcd.peer_port,
		.disk_ms = disk_speed_ms(r->disk),
		.epoch = r->config.identity->bundle->epoch,
		/* the leader removes the member then, and counts on this server for the next one */
		.lost = cluster_reach_is_known(r->reach) ? view->lost : 0,
		.restart = !*unfit.text && host_record_restart(r, view),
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
	const struct host_record_config *c = &r->config;
	struct etcd_members_record others = {.n = 0};

	for (size_t i = 0; i < view->members->n; i++) {
		const struct etcd_record_member *m = &view->members->at[i];
		const struct roster_member *host = roster_find(member_roster(c->member), m->host);

		if (host && host->is_active && !text_eq(m->host, c->identity->name))
			others.at[others.n++] = *m;
	}
	cluster_reach_test(r->reach, &others, view->address, c->conf->etcd.peer_port);
}

void host_record_update(struct host_record *r, const struct host_record_view *view)
{
	bool published;

	if (!host_record_is_new(view))
		cluster_reach_stop(r->reach);
	/* Before the leader has listed anybody there is nobody to tell. While the supervisor does not answer nothing is known,
	 * and what was written before is more likely true. */
	if (!view->members->n || view->facts->process->state == SUPERVISOR_UNKNOWN)
		return;
	host_record_test_disk(r, view);
	host_trouble_update(&r->trouble, view->facts->process, loop_now(r->config.loop));
	published = host_record_publish(r, view);
	/* the others connect only to addresses that they know */
	if (host_record_is_new(view) && published)
		host_record_test_reach(r, view);
}

/* ---- life ---- */

struct host_record *host_record_new(const struct host_record_config *config)
{
	struct host_record *r = xcalloc(1, sizeof(*r));
	CLEANUP(freep) char *path = xasprintf("%s%s", KEY_ETCD_HOSTS, config->identity->name);
	const struct publish_config publish = {
		.loop = config->loop, .member = config->member, .path = path};
	const struct cluster_reach_config reach = {
		.loop = config->loop,
		.conf = config->conf,
		.peers = config->peers,
		.name = config->identity->name,
		.changed = config->changed,
		.arg = config->arg,
	};

	r->config = *config;
	r->publish = publish_new(&publish);
	r->rescued = rescued_new(config->loop, config->conf, config->identity, config->member);
	r->reach = cluster_reach_new(&reach);
	return r;
}

void host_record_free(struct host_record *r)
{
	if (!r)
		return;
	cluster_reach_free(r->reach);
	disk_speed_free(r->disk);
	publish_free(r->publish);
	rescued_free(r->rescued);
	free(r);
}
