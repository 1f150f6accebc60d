#include "config.h"
#include "cluster/files.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "base/textfile.h"
#include "base/writes.h"
#include "conf/conf.h"
#include "identity/address.h"
#include "trust/bundle.h"
#include "trust/etcd_ca.h"
#include "wire/fields.h"

#define CONFIG_MAX ((size_t)65536)
#define SEC_NS	   INT64_C(1000000000) /* etcd's durations are in nanoseconds */
#define SHORT_TTL  (6 * USEC_PER_SEC)

#define CERTIFICATE_RENEW (30 * 86400 * USEC_PER_SEC) /* they are valid for a year */
#define CERTIFICATE_AHEAD (60 * USEC_PER_SEC)	      /* and five minutes before they are made */

/* ---- etcd's configuration ---- */

int cluster_files_election_ms(const struct conf *conf)
{
	return conf->member.ttl <= SHORT_TTL ? 500 : 1000;
}

static void add_tls(json *config, const char *name, const char *dir, bool peers)
{
	json *tls = json_set(config, name, json_new_object());
	CLEANUP(freep) char *ca = file_join(dir, CLUSTER_CA);
	CLEANUP(freep) char *pair = file_join(dir, CLUSTER_PAIR);

	json_set_str(tls, "cert-file", pair);
	json_set_str(tls, "key-file", pair);
	json_set_str(tls, "trusted-ca-file", ca);
	/* With client-cert-auth etcd logs a line for each request of its gateway. A certificate is required in any
	 * case, because of trusted-ca-file. */
	if (peers)
		json_set_bool(tls, "client-cert-auth", true);
}

/* The configuration file has no option for revocation lists, but sets any member of etcd's own structs. */
static void add_revocation(json *config, const char *name, const char *dir)
{
	json *info = json_set(config, name, json_new_object());
	CLEANUP(freep) char *path = file_join(dir, CLUSTER_REVOKED);

	json_set_str(info, "CRLFile", path);
}

static char *initial_cluster(const struct local_etcd_setup *setup, const char *peer)
{
	struct buf b = BUF_INIT(CONFIG_MAX);

	(void)buf_printf(&b, "%s=%s", setup->name, peer);
	for (size_t i = 0; i < setup->n_others; i++) {
		const struct etcd_member *m = &setup->others[i];

		/* etcd compares the URLs only; one that has never started has no name yet */
		if (*m->name)
			(void)buf_printf(&b, ",%s=%s", m->name, m->peer);
		else
			(void)buf_printf(&b, ",new-%" PRIx64 "=%s", m->id, m->peer);
	}
	return buf_take(&b);
}

static void add_addresses(
	json *config, const struct conf *conf, const struct local_etcd_setup *setup)
{
	CLEANUP(freep) char *client = local_etcd_url(setup->address, conf->etcd.client_port);
	CLEANUP(freep) char *peer = local_etcd_url(setup->address, conf->etcd.peer_port);
	CLEANUP(freep) char *cluster = initial_cluster(setup, peer);

	json_set_str(config, "listen-client-urls", client);
	json_set_str(config, "advertise-client-urls", client);
	json_set_str(config, "listen-peer-urls", peer);
	json_set_str(config, "initial-advertise-peer-urls", peer);
	json_set_str(config, "initial-cluster", cluster);
}

char *cluster_files_owner(const struct bundle *bundle)
{
	return xasprintf("%s-%u", bundle->id, bundle->epoch);
}

unsigned cluster_files_epoch(const char *owner, const struct bundle *bundle)
{
	const char *epoch = text_after(owner, bundle->id);
	int64_t number;

	if (!epoch || *epoch != '-' || num_i64_range(epoch + 1, 0, INT32_MAX, &number) < 0)
		return 0;
	return (unsigned)number;
}

bool cluster_files_are_later(const char *owner, const struct bundle *bundle)
{
	return cluster_files_epoch(owner, bundle) > bundle->epoch;
}

void cluster_files_read(struct cluster_files_facts *ret, const struct conf *conf)
{
	CLEANUP(freep) char *path = file_join(conf->paths.etcd_dir, CLUSTER_CONFIG);
	CLEANUP(buf_done) struct buf b = BUF_INIT(CONFIG_MAX);
	CLEANUP(json_freep) json *config = NULL;
	const char *owner = "", *from = "", *setup = "";
	int64_t made = 0;
	bool trial = false;

	if (file_read(path, &b, NULL) == 0 && json_parse(buf_cstr(&b), b.len, &config, NULL) == 0) {
		(void)json_str_or(config, "initial-cluster-token", "", &owner, NULL);
		(void)json_str_or(config, "collective-from", "", &from, NULL);
		(void)json_str_or(config, "collective-setup", "", &setup, NULL);
		(void)json_i64_or(config, "collective-made", 0, &made, NULL);
		(void)json_bool_or(config, "collective-trial", false, &trial, NULL);
	}
	*ret = (struct cluster_files_facts){.owner = xstrdup(owner),
		.from = xstrdup(from),
		.setup = xstrdup(setup),
		.trial = trial,
		.made = usec_min(usec_max(made, 0), USEC_NEVER / USEC_PER_SEC) * USEC_PER_SEC};
}

void cluster_files_facts_done(struct cluster_files_facts *facts)
{
	free(facts->owner);
	free(facts->from);
	free(facts->setup);
}

bool cluster_certificate_is_old(usec_t made, usec_t now)
{
	/* a clock that was ahead has made one that is not valid yet, one that was behind one that is not any more */
	return now - made > CERTIFICATE_RENEW || made - now > CERTIFICATE_AHEAD;
}

/* Options that 3.6 has renamed. It refuses a file with both names, and 3.7 ignores the former ones. But etcd compares
 * names without regard to case when it reads their values, and with regard to it when it looks for both. So one file
 * serves every version, also when etcd is upgraded under it. */
static void add_renamed(json *config)
{
	json_set_bool(config, "Experimental-initial-corrupt-check", true);
	json_set_str(config, "feature-gates", "InitialCorruptCheck=true");
	json_set_number(config, "Experimental-watch-progress-notify-interval", SEC_NS);
	json_set_number(config, "watch-progress-notify-interval", SEC_NS);
}

/* The supervisor chooses the program by them while there are no data. */
static void add_versions(json *config, const struct etcd_versions *versions)
{
	json *list = json_set(config, "collective-versions", json_new_array());

	json_add_str(list, versions->oldest);
	json_add_str(list, versions->newest);
}

static char *make_config(
	const struct conf *conf, const struct local_etcd_setup *setup, bool joins, usec_t now)
{
	const char *dir = conf->paths.etcd_dir;
	CLEANUP(freep) char *data = file_join(dir, CLUSTER_DATA);
	CLEANUP(freep) char *text = local_etcd_setup_text(conf, setup->bundle, setup->address);
	CLEANUP(freep) char *token = cluster_files_owner(setup->bundle);
	struct buf b = BUF_INIT(CONFIG_MAX);
	json *config = json_new_object();

	/* etcd ignores members that it does not know */
	json_set_str(config, "collective-setup", text);
	json_set_str(config, "collective-from", setup->from);
	json_set_number(config, "collective-made", now / USEC_PER_SEC);
	json_set_bool(config, "collective-trial", setup->trial);
	add_versions(config, &setup->versions);
	json_set_str(config, "name", setup->name);
	json_set_str(config, "data-dir", data);
	add_addresses(config, conf, setup);
	json_set_str(config, "initial-cluster-state", joins ? "existing" : "new");
	json_set_str(config, "initial-cluster-token", token);
	add_tls(config, "client-transport-security", dir, false);
	add_tls(config, "peer-transport-security", dir, true);
	add_revocation(config, "ClientTLSInfo", dir);
	add_revocation(config, "PeerTLSInfo", dir);
	json_set_bool(config, "enable-grpc-gateway", true);
	json_set_bool(config, "pre-vote", true);
	json_set_number(config, "heartbeat-interval", 100);
	json_set_number(config, "election-timeout", cluster_files_election_ms(conf));
	json_set_str(config, "logger", "zap");
	json_add_str(json_set(config, "log-outputs", json_new_array()), "stderr");
	json_set_str(config, "log-level", "warn");
	json_set_str(config, "auto-compaction-mode", "periodic");
	json_set_str(config, "auto-compaction-retention", "24h");
	json_set_number(config, "quota-backend-bytes", (int64_t)conf->etcd.quota << 20);
	/* without a snapshot of raft the check at the start compares nothing */
	json_set_number(config, "snapshot-count", CLUSTER_SNAPSHOT_COUNT);
	add_renamed(config);
	/* the lengths of all texts are limited, so it fits */
	if (json_print(config, &b) < 0)
		abort();
	json_free(config);
	return buf_take(&b);
}

/* ---- certificates ---- */

/* The names in the certificate: all addresses of the server, because the source address of a connection counts, too. */
static int add_pair(struct writes *writes, const struct conf *conf,
	const struct local_etcd_setup *setup, const struct etcd_ca *ca, usec_t now, struct err *err)
{
	CLEANUP(freep) char *path = file_join(conf->paths.etcd_dir, CLUSTER_PAIR);
	CLEANUP(secret_freep) char *pair = NULL;
	const char *names[ADDRESS_LIST_MAX + 3];
	struct address_list addresses;
	size_t n = 0;
	int rc;

	address_list_init(&addresses, setup->address, NULL, 0);
	names[n++] = setup->name;
	names[n++] = "localhost";
	names[n++] = "127.0.0.1";
	for (size_t i = 0; i < addresses.n; i++) {
		if (!text_eq(addresses.at[i], "127.0.0.1"))
			names[n++] = addresses.at[i];
	}
	rc = etcd_ca_issue(ca, setup->key_hash, names, n, now, &pair, err);
	if (rc == 0)
		writes_replace_for_folder(writes, path, pair, strlen(pair), 0600);
	address_list_done(&addresses);
	return rc;
}

/* The authorities of all collective keys of the bundle: while keys are changed, other members may still have
 * certificates of the former one. */
static int add_authorities(struct writes *writes, const struct conf *conf,
	const struct bundle *bundle, struct err *err)
{
	CLEANUP(freep) char *path = file_join(conf->paths.etcd_dir, CLUSTER_CA);
	CLEANUP(freep) char *all = NULL;
	int rc = etcd_ca_trusted(bundle, &all, err);

	if (rc == 0)
		writes_replace_for_folder(writes, path, all, strlen(all), 0600);
	return rc;
}

static int add_certificates(struct writes *writes, const struct conf *conf,
	const struct local_etcd_setup *setup, usec_t now, struct err *err)
{
	CLEANUP(freep) char *path = file_join(conf->paths.etcd_dir, CLUSTER_REVOKED);
	CLEANUP(etcd_ca_freep) struct etcd_ca *ca = NULL;
	CLEANUP(freep) unsigned char *revoked = NULL;
	size_t len = 0;
	int rc = etcd_ca_new(&ca, bundle_key_at(setup->bundle, 0), setup->bundle->id, err);

	if (rc == 0)
		rc = etcd_ca_revoke(ca, setup->revoked, setup->n_revoked, now, &revoked, &len, err);
	if (rc < 0)
		return rc;
	/* before the rest: without this file etcd refuses every connection */
	writes_replace_for_folder(writes, path, revoked, len, 0600);
	rc = add_authorities(writes, conf, setup->bundle, err);
	return rc < 0 ? rc : add_pair(writes, conf, setup, ca, now, err);
}

int cluster_files(struct writes **ret, const struct conf *conf,
	const struct local_etcd_setup *setup, bool joins, usec_t now, struct err *err)
{
	CLEANUP(freep) char *path = file_join(conf->paths.etcd_dir, CLUSTER_CONFIG);
	CLEANUP(freep) char *config = make_config(conf, setup, joins, now);
	CLEANUP(writes_freep) struct writes *writes = writes_new();
	int rc;

	writes_folder(writes, conf->paths.etcd_dir, 0700);
	rc = add_certificates(writes, conf, setup, now, err);
	if (rc < 0)
		return rc;
	writes_replace_for_folder(writes, path, config, strlen(config), 0600);
	*ret = TAKE(writes);
	return 0;
}

/* ---- the marker ---- */

static const struct field marker_fields[] = {
	FIELD(struct cluster_marker, cluster_id, "cluster", FIELD_ETCD_ID, FIELD_REQUIRED),
	FIELD(struct cluster_marker, id, "member", FIELD_ETCD_ID, FIELD_REQUIRED),
	{NULL},
};

int cluster_marker_read(const char *config_dir, struct buf *ret, struct err *err)
{
	CLEANUP(freep) char *path = file_join(config_dir, CLUSTER_MARKER);
	int rc;

	if (file_is_missing(path))
		return 0;
	rc = textfile_read(path, ret, err);
	return rc < 0 ? rc : 1;
}

int cluster_marker_load(struct cluster_marker *ret, const char *config_dir, struct err *err)
{
	CLEANUP(freep) char *path = file_join(config_dir, CLUSTER_MARKER);
	CLEANUP(buf_done) struct buf b = BUF_INIT(CLUSTER_MARKER_MAX);
	CLEANUP(json_freep) json *object = NULL;
	struct cluster_marker m = {0};
	struct err why = {""};
	int rc;

	*ret = m;
	rc = cluster_marker_read(config_dir, &b, err);
	if (rc <= 0)
		return rc;
	rc = json_parse(buf_cstr(&b), b.len, &object, &why);
	if (rc == 0)
		rc = fields_read(object, marker_fields, &m, &why);
	/* etcd's list and the data say the same in nearly all cases (core/voters.c), and it is written again */
	if (rc < 0)
		log_warning("etcd", "ignoring %s, which can't be parsed: %s", path, why.text);
	else
		*ret = m;
	return 0;
}

void cluster_marker_write(
	struct writes *writes, const struct cluster_marker *marker, const char *config_dir)
{
	CLEANUP(freep) char *path = file_join(config_dir, CLUSTER_MARKER);
	CLEANUP(freep) char *cfg = file_join(config_dir, "cfg");
	CLEANUP(freep) char *text = NULL;

	if (!marker->id) {
		writes_remove(writes, path);
		return;
	}
	text = xasprintf("{\"cluster\":\"%" PRIx64 "\",\"member\":\"%" PRIx64 "\"}\n",
		marker->cluster_id, marker->id);
	writes_folder(writes, cfg, 0755);
	writes_replace(writes, path, text, strlen(text), 0600);
}
