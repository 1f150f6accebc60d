#include "config.h"
#include "member/founder.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "conf/conf.h"
#include "etcd/client.h"
#include "identity/address.h"
#include "identity/certmaker.h"
#include "identity/identity.h"
#include "identity/runtime.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/worker.h"
#include "member/etcdconf.h"
#include "member/own_etcd.h"
#include "model/keys.h"
#include "record/records.h"
#include "write/change.h"

struct founder {
	struct founder_config config;
	/* struct founder_wait; not empty while `begin` is scheduled or `founding` runs */
	struct list waits;
	struct loop_defer *begin;
	struct founding *founding; /* NULL: none is under way */
	bool by_change;
};

/* ---- a founding ---- */

/*
 * struct founding: founds a collective, when a standalone server makes its first invitation or its first change of a
 * node.
 *
 * The new bundle (id, key, CA) is first saved in a temporary place on disk. Without a configured etcd this server's own
 * is started for it (member/own_etcd.h). One transaction then
 * writes `collective` and the founder's record; it fails if the prefix already holds a collective.
 * After the transaction the bundle becomes this server's, and the new CA issues its certificate. An
 * interrupted founding is resumed with the saved bundle, whose id tells whether the transaction was
 * applied.
 *
 * Steps, each begun when the results of the one before are on disk:
 *
 *     1. a server without a key and certificate gets them
 *     2. save the new bundle as the one of a founding under way
 *     3. without a configured etcd: start this server's own
 *     4. write `collective` and the founder's record to etcd
 *     5. install the bundle
 *     6. the new CA issues this server's certificate
 *
 * A failed step ends the founding with an error; the next attempt goes on from the files on disk.
 */

#define FOUNDING_TIMEOUT (8 * USEC_PER_SEC)

struct founding {
	struct founder *founder;
	const struct runtime *rt; /* its identity has no bundle, and has one after success */
	struct bundle *bundle;
	struct etcdconf *ec;
	struct etcd *etcd;
	struct change *change;
	struct certmaker *maker;
	struct worker_job *job;
	int64_t revision;
	struct address_list addresses;
	char *collective_key, *members_prefix, *record_key;
	char *collective_value, *record_value;
	bool made_certificate; /* the server had none before, and has one now, even if the founding fails */
	bool starts_etcd; /* the built-in etcd is to call founding_on_etcd() */
};

/* Ends the founding without an answer. NULL is fine. */
static void founding_free(struct founding *f)
{
	if (!f)
		return;
	if (f->starts_etcd)
		f->founder->config.etcd->cancel(f->founder->config.etcd->owner, f);
	certmaker_free(f->maker);
	worker_forget(f->job);
	change_free(f->change);
	etcd_free(f->etcd);
	etcdconf_free(f->ec);
	bundle_free(f->bundle);
	address_list_done(&f->addresses);
	free(f->collective_key);
	free(f->members_prefix);
	free(f->record_key);
	free(f->collective_value);
	free(f->record_value);
	free(f);
}

static struct etcd_txn *founding_build(void *arg)
{
	struct founding *f = arg;
	struct etcd_txn *txn = etcd_txn_new();

	etcd_txn_if_create(txn, f->collective_key, ETCD_EQUAL, 0);
	etcd_txn_if_empty(txn, f->members_prefix);
	etcd_txn_put(txn, ETCD_THEN, f->collective_key, f->collective_value,
		strlen(f->collective_value), 0);
	etcd_txn_put(txn, ETCD_THEN, f->record_key, f->record_value, strlen(f->record_value), 0);
	etcd_txn_get(txn, ETCD_ELSE, f->collective_key);
	return txn;
}

static int founding_verdict(const struct etcd_reply *reply, struct err *err, void *arg)
{
	struct founding *f = arg;
	const char *prefix = f->ec->prefix;
	const struct etcd_op_reply *op = reply->ops;
	struct collective_record there;
	char age[NUM_DURATION_MAX];
	struct err why = {""};

	if (reply->n_ops != 1 || op->kind != ETCD_OP_GET)
		return err_set(err, -EPROTO, "cannot parse etcd's response");
	if (!op->n_kvs)
		return err_set(err, -EEXIST,
			"etcd holds member records below %smembers/ but no collective: if they are "
			"no longer used, remove them with: collective etcdctl del --prefix %s",
			prefix, prefix);
	if (collective_record_decode(&there, op->kvs->value, op->kvs->value_len, &why) < 0)
		return err_set(err, -EEXIST, "the key %s in etcd can't be parsed (%s)",
			f->collective_key, why.text);
	if (text_eq(there.id, f->bundle->id))
		return 0;
	return err_set(err, -EEXIST,
		"etcd already holds a collective below %s (founded by %s %s ago): to become a "
		"member run collective invite %s there and join here; if that collective is gone "
		"for good, remove it with: collective etcdctl del --prefix %s",
		prefix, there.by, num_format_duration(clock_wall() - there.founded, age),
		f->rt->identity->name, prefix);
}

/* Tells everybody who waits now. They may ask again within the call. */
static void founder_answer(struct founder *f, int rc, const char *why, bool made_certificate)
{
	struct founder_wait *wait;
	struct list waits;

	list_init(&waits);
	while ((wait = list_first(&f->waits, struct founder_wait, link))) {
		list_del(&wait->link);
		list_add_tail(&waits, &wait->link);
	}
	while ((wait = list_first(&waits, struct founder_wait, link))) {
		list_del(&wait->link);
		wait->done(wait, rc, why, made_certificate);
	}
}

static void founding_finish(struct founding *f, int rc, const char *why)
{
	struct founder *founder = f->founder;
	bool made_certificate = f->made_certificate;
	struct err err = {""};

	if (rc < 0)
		err_set(&err, rc, "%s", why);
	founding_free(f);
	founder->founding = NULL;
	if (rc >= 0)
		rc = founder->config.founded(&err, founder->config.arg);
	if (rc < 0)
		log_warning("collective", "no collective was founded: %s", err.text);
	founder_answer(founder, rc, err.text, made_certificate);
}

static void founding_make_certificate(struct founding *f, certmaker_done_fn *done)
{
	struct certmaker_config config = certmaker_config_of(f->rt, &f->addresses);

	config.provisional = f->made_certificate;
	f->maker = certmaker_new(&config, done, f);
}

static void founding_on_issued(int rc, const char *why, void *arg)
{
	struct founding *f = arg;
	const struct identity *id = f->rt->identity;

	f->maker = NULL;
	if (rc == 0)
		log_info("collective", "founded collective %s as %s (revision %lld)",
			id->bundle->id, id->name, (long long)f->revision);
	founding_finish(f, rc, why);
}

static void founding_on_committed(int rc, const char *why, void *arg)
{
	struct founding *f = arg;

	f->job = NULL;
	if (rc < 0) {
		founding_finish(f, rc, why);
		return;
	}
	identity_founded(f->rt->identity, TAKE(f->bundle));
	founding_make_certificate(f, founding_on_issued);
}

static void founding_put_in_place(struct founding *f)
{
	struct writes *writes;
	struct err err = {""};
	int rc = identity_founding_commit(
		f->rt->identity, f->rt->conf->paths.config_dir, f->bundle, &writes, &err);

	if (rc < 0)
		founding_finish(f, rc, err.text);
	else
		f->job = worker_write(f->rt->worker, writes, founding_on_committed, f);
}

static void founding_on_change(int rc, const char *why, int64_t revision, void *arg)
{
	struct founding *f = arg;
	struct err err = {""};

	f->change = NULL;
	f->revision = revision;
	if (rc == 0) {
		founding_put_in_place(f);
		return;
	}
	if (rc == -ETIMEDOUT && f->bundle->own_etcd)
		err_set(&err, rc,
			"the built-in etcd was started, but is not responding: %s (for details, "
			"see journalctl -u collectived-etcd)",
			why);
	else if (rc == -ETIMEDOUT)
		err_set(&err, rc,
			"etcd can't be reached: %s (is etcd running, and is etcd.endpoints in "
			"collective.conf correct?)",
			why);
	else if (rc == -EINPROGRESS)
		err_set(&err, rc,
			"it is not known whether the collective was founded (%s): run the same "
			"command again to resume",
			why);
	else
		err_set(&err, rc, "%s", why);
	founding_finish(f, rc, err.text);
}

static const struct change_ops ops = {
	.build = founding_build, .verdict = founding_verdict, .done = founding_on_change};

static int founding_make_values(struct founding *f, struct err *err)
{
	const struct identity *id = f->rt->identity;
	struct member_record record = {.port = f->rt->conf->member.port};
	struct collective_record collective = {.founded = clock_wall()};

	f->collective_key = xasprintf("%s" KEY_COLLECTIVE, f->ec->prefix);
	f->members_prefix = xasprintf("%s" KEY_MEMBERS, f->ec->prefix);
	f->record_key = xasprintf("%s%s", f->members_prefix, id->name);
	snprintf(record.name, sizeof(record.name), "%s", id->name);
	snprintf(record.address, sizeof(record.address), "%s", f->addresses.at[0]);
	snprintf(record.key, sizeof(record.key), "%s", id->key_hash);
	snprintf(record.version, sizeof(record.version), "%s", PACKAGE_VERSION);
	snprintf(record.invited_by, sizeof(record.invited_by), "%s", id->name);
	identity_public(id, record.public_key);
	record.joined = collective.founded;
	snprintf(collective.id, sizeof(collective.id), "%s", f->bundle->id);
	snprintf(collective.by, sizeof(collective.by), "%s", id->name);
	f->collective_value = collective_record_encode(&collective);
	return member_record_encode(&record, f->bundle, &f->record_value, err);
}

/* The address at which the etcd of a collective of one server listens. Several agents on one host have loopback addresses
 * of their own. */
static const char *founding_address(const struct conf *conf)
{
	const char *own = conf->member.address;

	return own && conf_host_is_loopback(own) ? own : "127.0.0.1";
}

static int founding_fill_bundle(struct founding *f, struct err *err)
{
	const struct conf *conf = f->rt->conf;

	if (conf_own_etcd(conf)) {
		const char *address = founding_address(conf);
		CLEANUP(freep)
		char *endpoint =
			xasprintf(strchr(address, ':') ? "https://[%s]:%d" : "https://%s:%d",
				address, conf->etcd.client_port);

		bundle_add_endpoint(f->bundle, endpoint);
		f->bundle->own_etcd = true;
		f->bundle->alone = f->founder->by_change;
	}
	return etcdconf_fill_bundle(f->bundle, conf, err);
}

static int founding_check_port(const char *host, int port, const char *option, struct err *err)
{
	const int rc = net_try_bind(host, port);

	if (rc == -EADDRINUSE)
		return err_set(err, rc,
			"the built-in etcd can't start, because another program uses port "
			"%d at %s: "
			"choose another port with %s in collective.conf, and restart collectived",
			port, host, option);
	return rc < 0 ? err_errno(err, rc, "cannot listen on %s port %d", host, port) : 0;
}

/* Call it only while this server's etcd does not run, which would be taken for another program. */
static int founding_check_ports(const struct founding *f, struct err *err)
{
	const struct conf *conf = f->rt->conf;
	const char *host = founding_address(conf);
	int rc = founding_check_port(host, conf->etcd.client_port, "etcd.client_port", err);

	if (rc == 0)
		rc = founding_check_port(host, conf->etcd.peer_port, "etcd.peer_port", err);
	return rc;
}

/* That of a collective whose bundle was removed may still run. It is ended before the new one starts. */
static bool founding_has_etcd(const struct founding *f)
{
	CLEANUP(freep) char *wanted = file_join(f->rt->conf->paths.etcd_dir, "wanted");

	return !file_is_missing(wanted);
}

/* Makes a new bundle. After an interrupted founding its id, key and CA are those of the first
 * attempt, which may have been applied in etcd. The etcd settings always come from the current
 * configuration. */
static int founding_make_bundle(struct founding *f, struct err *err)
{
	CLEANUP(bundle_freep) struct bundle *before = NULL;
	int rc = identity_founding_load(f->rt->conf->paths.config_dir, &before, err);

	if (rc < 0)
		return rc;
	if (before) {
		f->bundle = bundle_new();
		f->bundle->id = TAKE(before->id);
		f->bundle->ca_key = TAKE(before->ca_key);
		f->bundle->ca_certificate = TAKE(before->ca_certificate);
		memcpy(f->bundle->key, before->key, sizeof(before->key));
	} else {
		if (conf_own_etcd(f->rt->conf) && !founding_has_etcd(f))
			rc = founding_check_ports(f, err);
		if (rc == 0)
			rc = bundle_found(&f->bundle, clock_wall(), err);
	}
	return rc < 0 ? rc : founding_fill_bundle(f, err);
}

static int founding_ask_etcd(struct founding *f, struct err *err)
{
	const struct conf *conf = f->rt->conf;
	struct etcd_config ec;
	int rc;

	rc = etcdconf_make(
		&f->ec, conf, f->bundle->own_etcd ? f->bundle : NULL, f->rt->identity, err);
	if (rc == 0)
		rc = founding_make_values(f, err);
	if (rc < 0)
		return rc;
	ec = etcdconf_client(f->ec);
	ec.identity_key = f->collective_key;
	rc = etcd_new(&f->etcd, f->rt->loop, f->rt->http, &ec, err);
	if (rc == 0)
		f->change = change_new(f->rt->loop, f->etcd, FOUNDING_TIMEOUT, &ops, f);
	return rc;
}

static void founding_on_etcd(int rc, const char *why, void *arg)
{
	struct founding *f = arg;
	struct err err = {""};

	f->starts_etcd = false;
	if (rc == -ECANCELED)
		return;
	if (rc == 0)
		rc = founding_ask_etcd(f, &err);
	else if (rc != -EADDRINUSE || founding_check_ports(f, &err) == 0)
		err_set(&err, rc, "%s", why);
	if (rc < 0)
		founding_finish(f, rc, err.text);
}

static void founding_on_saved(int rc, const char *why, void *arg)
{
	struct founding *f = arg;
	const struct own_etcd *etcd = f->founder->config.etcd;

	f->job = NULL;
	if (rc == 0 && f->bundle->own_etcd) {
		f->starts_etcd = true;
		etcd->start(etcd->owner, f->bundle, founding_on_etcd, f);
	} else {
		founding_on_etcd(rc, why, f);
	}
}

/* Saves the bundle; founding_on_saved() goes on when it is on disk. */
static int founding_save_bundle(struct founding *f, struct err *err)
{
	struct writes *writes;
	int rc = founding_make_bundle(f, err);

	if (rc == 0)
		rc = identity_founding_save(f->rt->conf->paths.config_dir, f->bundle, &writes, err);
	if (rc == 0)
		f->job = worker_write(f->rt->worker, writes, founding_on_saved, f);
	return rc;
}

static void founding_on_made(int rc, const char *why, void *arg)
{
	struct founding *f = arg;
	struct err err = {""};

	f->maker = NULL;
	f->made_certificate = rc == 0;
	if (rc < 0)
		err_set(&err, rc, "%s", why);
	else
		rc = founding_save_bundle(f, &err);
	if (rc < 0)
		founding_finish(f, rc, err.text);
}

/* Fails at once, without an answer, when an endpoint of etcd is a loopback address or a file
 * can't be read. */
[[nodiscard]] static int founding_begin(struct founder *founder, struct err *err)
{
	const struct conf *conf = founder->config.rt->conf;
	const struct identity *id = founder->config.rt->identity;
	struct founding *f = xcalloc(1, sizeof(*f));
	bool own = conf_own_etcd(conf);
	int rc;

	f->founder = founder;
	f->rt = founder->config.rt;
	address_list_init(&f->addresses, conf->member.address,
		(const char *const *)conf->etcd.endpoints.url, own ? 0 : conf->etcd.endpoints.n);
	rc = own ? 0 : etcdconf_check_reachable(conf, err);
	if (rc == 0 && (!id->key || !id->certificate))
		founding_make_certificate(f, founding_on_made);
	else if (rc == 0)
		rc = founding_save_bundle(f, err);
	if (rc < 0) {
		founding_free(f);
		return rc;
	}
	founder->founding = f;
	return 0;
}

/* ---- those who wait for it ---- */

bool founder_is_localhost(const char *name)
{
	static const char localhost[] = "localhost";
	size_t len = sizeof(localhost) - 1;

	return strncasecmp(name, localhost, len) == 0 && (!name[len] || name[len] == '.');
}

/* An etcd may have been configured since the agent was started: then none of its own is wanted. This server has no lease
 * that reading a file could delay. */
static int founder_check_conf(const struct founder *f, struct err *err)
{
	const char *path = f->config.rt->config_path;
	CLEANUP(conf_freep) struct conf *present = NULL;
	struct conf_problems problems;

	if (!conf_own_etcd(f->config.rt->conf))
		return 0;
	if (conf_load(&present, path, false, &problems) < 0)
		return err_set(err, -EINVAL, "%s", problems.at[0].text);
	if (conf_own_etcd(present))
		return 0;
	return err_set(err, -EINVAL,
		"an external etcd was added to %s since collectived was started: restart "
		"collectived and run this command again",
		path);
}

static int founder_check(const struct founder *f, struct err *err)
{
	const struct identity *id = f->config.rt->identity;

	if (f->config.rt->stopping)
		return err_set(err, -ESHUTDOWN, "collectived is stopping");
	if (founder_is_localhost(id->name))
		return err_set(err, -EINVAL,
			"this server is named localhost, which is not unique: rename it "
			"(hostnamectl set-hostname NAME, or member.name in collective.conf), "
			"restart collectived and run this command again");
	/* a member whose agent could not start the membership must not found another collective */
	if (id->bundle)
		return err_set(err, -EEXIST,
			"this server is a member of a collective, but its agent could not start as "
			"one: see journalctl -u collectived, fix the error, and restart "
			"collectived");
	if (f->config.busy(f->config.arg))
		return err_set(err, -EBUSY, FOUNDER_BUSY);
	if (identity_may_replace(id, err) < 0 ||
		identity_check_files(id, f->config.rt->conf->paths.config_dir, err) < 0)
		return -EBUSY;
	return founder_check_conf(f, err);
}

static void founder_on_begin(void *arg)
{
	struct founder *f = arg;
	struct err err = {""};
	int rc = founder_check(f, &err);

	if (rc == 0)
		rc = founding_begin(f, &err);
	if (rc < 0)
		founder_answer(f, rc, err.text, false);
}

bool founder_serves_changes(const struct founder *f)
{
	const struct identity *id = f->config.rt->identity;

	return conf_own_etcd(f->config.rt->conf) && !id->bundle &&
	       identity_may_replace(id, NULL) == 0;
}

void founder_ask(struct founder *f, bool by_change, struct founder_wait *wait)
{
	if (list_empty(&f->waits) && !f->founding) {
		f->by_change = by_change;
		loop_defer_schedule(f->begin);
	}
	list_add_tail(&f->waits, &wait->link);
}

void founder_leave(struct founder_wait *wait)
{
	list_del(&wait->link);
}

bool founder_is_busy(const struct founder *f)
{
	return f && f->founding;
}

struct founder *founder_new(const struct founder_config *config)
{
	struct founder *f = xcalloc(1, sizeof(*f));

	f->config = *config;
	list_init(&f->waits);
	f->begin = loop_defer_new(config->rt->loop, founder_on_begin, f);
	return f;
}

void founder_free(struct founder *f)
{
	struct founder_wait *wait;

	if (!f)
		return;
	while ((wait = list_first(&f->waits, struct founder_wait, link)))
		list_del(&wait->link);
	founding_free(f->founding);
	loop_defer_free(f->begin);
	free(f);
}
