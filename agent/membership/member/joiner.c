#include "config.h"
#include "member/joiner.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "conf/conf.h"
#include "enroll/client.h"
#include "enroll/message.h"
#include "etcd/client.h"
#include "identity/address.h"
#include "identity/certmaker.h"
#include "identity/identity.h"
#include "identity/install.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/worker.h"
#include "member/etcdconf.h"
#include "member/firewall.h"
#include "member/reach.h"
#include "model/keys.h"
#include "record/view.h"
#include "trust/token.h"

#define LOOK_TIMEOUT (10 * USEC_PER_SEC)
#define PROBE_PAUSE  USEC_PER_SEC
#define LOOK_PAUSE   (300 * USEC_PER_MSEC)
/* In the state folder: the digests of the token and of the server of the last join, one a line. */
#define JOINED_FILE "joined"

/* The files that the worker installs. It has its own copies of all texts, because it may outlive
 * the joiner. */
struct installation {
	char *config_dir, *certificate, *bundle, *key, *backup, *joined_path, *joined;
	char name[NAME_MAX_LEN + 1];
	char stamp[NUM_STAMP_MAX];
};

struct joiner {
	struct joiner_config config;
	char *server, *token;
	struct certmaker *maker;
	struct identity fresh; /* the key that replaces the identity's; key NULL: none does */
	char *refusal;	       /* of the former key; NULL: none in this attempt */
	struct installation *installation; /* the worker's; NULL until it begins */
	struct worker_job *job;
	struct enroll_client *client;
	struct reach_doors
		*doors[ADDRESS_LIST_MAX]; /* this server's ports, for the inviter to try */
	char *source, *target;		  /* the addresses of the connection to the inviter */
	char *untranslated; /* the inviter's own address, if NAT makes it differ from target */
	struct reach *reach;
	char *inviters_firewall;
	bool reached; /* the inviter's addresses */
	struct address_list addresses;
	char name[NAME_MAX_LEN + 1];
	char *certificate;
	char *bundle_text;
	struct bundle *bundle;
	struct etcdconf *ec;
	struct etcd *etcd;
	struct etcd_call *call;
	struct loop_timer *look, *probe;
	usec_t deadline;
	bool made_certificate;
	joiner_done_fn *done;
	void *arg;
};

void joiner_free(struct joiner *j)
{
	if (!j)
		return;
	worker_forget(j->job);
	certmaker_free(j->maker);
	privkey_free(j->fresh.key);
	free(j->refusal);
	free(j->source);
	free(j->target);
	free(j->untranslated);
	free(j->server);
	secret_free(j->token);
	enroll_client_free(j->client);
	reach_free(j->reach);
	for (size_t i = 0; i < ARRAY_SIZE(j->doors); i++)
		reach_doors_free(j->doors[i]);
	free(j->inviters_firewall);
	etcd_cancel(j->call);
	etcd_free(j->etcd);
	etcdconf_free(j->ec);
	bundle_free(j->bundle);
	secret_free(j->bundle_text);
	free(j->certificate);
	address_list_done(&j->addresses);
	loop_timer_free(j->look);
	loop_timer_free(j->probe);
	free(j);
}

static void joiner_finish(struct joiner *j, int rc, const char *why)
{
	joiner_done_fn *done = j->done;
	void *arg = j->arg;
	struct err text = {""};
	CLEANUP(freep) char *refusal = TAKE(j->refusal);
	struct joiner_result result = {.rc = rc,
		.new_key = !j->fresh.key ? NULL
			   : refusal	 ? refusal
					 : "an earlier attempt with the old key was refused",
		.why = text.text,
		.made_certificate = j->made_certificate,
		.backup = j->installation ? j->installation->backup : NULL};

	err_set(&text, rc, "%s", why);
	joiner_free(j);
	done(&result, arg);
}

static void joiner_waits(const struct joiner *j, const char *what)
{
	if (j->config.waits)
		j->config.waits(what, j->arg);
}

/* Has the key with which this server joins. */
static const struct identity *joiner_identity(const struct joiner *j)
{
	return j->fresh.key ? &j->fresh : j->config.rt->identity;
}

/* Returns a line of JOINED_FILE, which matches only as long as the server is in that collective. The caller frees it. */
static char *joiner_digest(const struct bundle *bundle, const char *text)
{
	CLEANUP(secret_freep) char *both = xasprintf("%s %s", bundle->id, text);
	char digest[KDF_SHA256_LEN + 1];

	return kdf_sha256_hex(both, strlen(both), digest, NULL) < 0 ? NULL
								    : xasprintf("%s\n", digest);
}

bool joiner_has_used(const struct conf *conf, const struct identity *identity, const char *text)
{
	CLEANUP(freep) char *path = file_join(conf->paths.state_dir, JOINED_FILE);
	CLEANUP(freep) char *line = joiner_digest(identity->bundle, text);
	CLEANUP(buf_done) struct buf b = BUF_INIT(4 * KDF_SHA256_LEN);

	return line && file_read(path, &b, NULL) == 0 && strstr(buf_cstr(&b), line);
}

static int run_installation(void *data, struct err *err)
{
	struct installation *in = data;
	const struct install install = {.certificate = in->certificate,
		.name = in->name,
		.bundle = in->bundle,
		.key = in->key};
	int rc = install_commit(in->config_dir, &install, in->stamp, &in->backup, err);

	/* without this file a repeated join only takes longer */
	if (rc == 0 && in->joined)
		(void)file_replace(in->joined_path, in->joined, strlen(in->joined), 0600, NULL);
	return rc;
}

static void drop_installation(void *data)
{
	struct installation *in = data;

	free(in->config_dir);
	free(in->certificate);
	secret_free(in->bundle);
	secret_free(in->key);
	free(in->backup);
	free(in->joined_path);
	free(in->joined);
	free(in);
}

static void joiner_on_installed(int rc, const char *why, void *arg)
{
	struct joiner *j = arg;

	j->job = NULL;
	joiner_finish(j, rc, why);
}

static void joiner_put_in_place(struct joiner *j)
{
	CLEANUP(freep) char *token = joiner_digest(j->bundle, j->token);
	CLEANUP(freep) char *server = joiner_digest(j->bundle, j->server);
	struct installation *in = xcalloc(1, sizeof(*in));
	struct err err = {""};
	int rc = j->fresh.key ? privkey_pem(j->fresh.key, &in->key, &err) : 0;

	if (rc < 0) {
		drop_installation(in);
		joiner_finish(j, rc, err.text);
		return;
	}
	num_format_stamp(clock_wall(), in->stamp);
	in->config_dir = xstrdup(j->config.rt->conf->paths.config_dir);
	in->joined_path = file_join(j->config.rt->conf->paths.state_dir, JOINED_FILE);
	in->joined = token && server ? xasprintf("%s%s", token, server) : NULL;
	in->certificate = TAKE(j->certificate);
	in->bundle = TAKE(j->bundle_text);
	memcpy(in->name, j->name, sizeof(in->name));
	j->installation = in;
	j->config.installing(j->arg);
	j->job = worker_submit(j->config.rt->worker, run_installation, in, drop_installation,
		joiner_on_installed, j);
}

/* Checks that etcd holds the collective of the bundle, with this member's record. */
static int joiner_judge(struct joiner *j, const struct etcd_reply *reply, struct err *err)
{
	struct collective_record there;
	struct view_member own;
	int rc;

	if (reply->n_ops != 2)
		return err_set(err, -EPROTO, "cannot parse etcd's response");
	if (!reply->ops[0].n_kvs)
		return err_set(err, -ENOENT, "the etcd reached from here holds no collective");
	rc = collective_record_decode(
		&there, reply->ops[0].kvs->value, reply->ops[0].kvs->value_len, err);
	if (rc < 0)
		return rc;
	if (!text_eq(there.id, j->bundle->id))
		return err_set(err, -EXDEV,
			"the etcd reached from here holds another collective (%s, not %s)",
			there.id, j->bundle->id);
	view_member(&own, j->name, reply->ops[1].n_kvs ? reply->ops[1].kvs : NULL, j->bundle,
		joiner_identity(j)->key_hash);
	if (!own.info.valid || !own.info.mine)
		return err_set(err, -EKEYREVOKED,
			"the etcd reached from here does not hold the record of %s", j->name);
	return 0;
}

/* The inviter's ports were tried, but not those of other servers that keep the database: some may be off. */
static void joiner_explain_etcd(const struct joiner *j, const char *why, int rc, struct err *err)
{
	CLEANUP(freep)
	char *remedy = firewall_command(j->inviters_firewall, j->config.rt->conf,
		reach_inviter_port(j->server), 0, j->source);
	bool own = j->bundle->own_etcd;

	err_set(err, rc, "etcd can't be reached from here: %s%s%s", why,
		own ? "; if a firewall on the database servers is blocking access, "
		      "run there, for example: "
		    : "",
		own ? remedy : "");
}

static void joiner_on_looked(const struct etcd_result *result, void *arg)
{
	struct joiner *j = arg;
	struct err err = {""};
	int rc = -EHOSTUNREACH;

	j->call = NULL;
	if (result->outcome == ETCD_OK)
		rc = joiner_judge(j, result->reply, &err);
	else
		joiner_explain_etcd(j, result->text, rc, &err);
	if (rc == 0)
		joiner_put_in_place(j);
	else if (loop_now(j->config.rt->loop) >= j->deadline)
		joiner_finish(j, rc, err.text);
	else
		loop_timer_after(j->look, LOOK_PAUSE);
}

static void joiner_on_look(void *arg)
{
	struct joiner *j = arg;
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();
	CLEANUP(freep) char *collective = xasprintf("%s" KEY_COLLECTIVE, j->ec->prefix);
	CLEANUP(freep) char *record = xasprintf("%s" KEY_MEMBERS "%s", j->ec->prefix, j->name);

	etcd_txn_get(txn, ETCD_THEN, collective);
	etcd_txn_get(txn, ETCD_THEN, record);
	j->call = etcd_commit(j->etcd, txn, NULL, joiner_on_looked, j);
}

static int joiner_look_at_etcd(struct joiner *j, struct err *err)
{
	struct loop *loop = j->config.rt->loop;
	struct etcd_config config;
	int rc;

	rc = bundle_parse(&j->bundle, j->bundle_text, strlen(j->bundle_text), err);
	if (rc == 0)
		rc = etcdconf_make(&j->ec, j->config.rt->conf, j->bundle, joiner_identity(j), err);
	if (rc < 0)
		return rc;
	config = etcdconf_client(j->ec);
	rc = etcd_new(&j->etcd, loop, j->config.rt->http, &config, err);
	if (rc < 0)
		return rc;
	joiner_waits(j, "etcd to show the record of this server");
	j->look = loop_timer_new(loop, "join", joiner_on_look, j);
	j->deadline = usec_add(loop_now(loop), LOOK_TIMEOUT);
	loop_timer_after(j->look, 0);
	return 0;
}

static int joiner_start_client(struct joiner *j, struct err *err);

/* Sends the request to the inviter. May free the joiner. */
static void joiner_ask(void *arg)
{
	struct joiner *j = arg;
	struct err err = {""};
	int rc = joiner_start_client(j, &err);

	if (rc < 0)
		joiner_finish(j, rc, err.text);
}

/* After a deletion an etcd ends, on the inviter or on this server, and the inviter may still list it. So a closed port is
 * an error only if it stays closed. False: the time for that is over. */
static bool joiner_probe_again(struct joiner *j)
{
	usec_t now = loop_now(j->config.rt->loop);

	if (!j->probe) {
		j->probe = loop_timer_new(j->config.rt->loop, "join", joiner_ask, j);
		j->deadline = now + LOOK_TIMEOUT;
		log_info("join",
			"a port is closed, possibly because etcd's voters are changing; retrying");
	}
	if (now >= j->deadline)
		return false;
	enroll_client_free(TAKE(j->client));
	for (size_t i = 0; i < ARRAY_SIZE(j->doors); i++)
		reach_doors_free(TAKE(j->doors[i]));
	loop_timer_after(j->probe, PROBE_PAUSE);
	return true;
}

static void joiner_on_reached(int rc, const char *why, const char *host, int port, void *arg)
{
	struct joiner *j = arg;
	CLEANUP(freep)
	char *command = firewall_command(j->inviters_firewall, j->config.rt->conf,
		reach_inviter_port(j->server), port, j->source);
	struct err cause = {""}, err = {""};
	bool firewall = false, inviter = text_eq(host, j->target);
	const char *there =
		inviter ? "; there: " : "; if a firewall is the cause, run there, for example: ";

	reach_free(TAKE(j->reach));
	if (rc >= 0) {
		j->reached = true;
		joiner_ask(j);
		return;
	}
	if (!j->untranslated && (rc == -ECONNREFUSED || (!inviter && rc != -ENETUNREACH)) &&
		joiner_probe_again(j))
		return;
	if (j->untranslated)
		err_set(&cause, rc, "%s is translated to %s, but " REACH_NO_NAT, j->target,
			j->untranslated);
	else
		firewall = reach_explain_etcd(rc, host, inviter, j->inviters_firewall, &cause);
	err_set(&err, rc,
		"port %d of the collective's etcd can't be reached from here (%s): %s%s%s", port,
		why, cause.text, firewall ? there : "", firewall ? command : "");
	joiner_finish(j, rc, err.text);
}

/* text: the name of the inviter's firewall, and the addresses that this server has to reach. */
static void joiner_reach(struct joiner *j, const char *text)
{
	const char *addresses[REACH_MAX];
	CLEANUP(freep) char *words = xstrdup(text);
	char *rest = words;
	const char *word = strsep(&rest, " ");
	size_t n = 0;

	free(j->inviters_firewall);
	j->inviters_firewall = xstrdup(word);
	while (n < REACH_MAX && (word = strsep(&rest, " ")))
		addresses[n++] = word;
	joiner_waits(j, "connections to the ports of etcd");
	/* both ports of the inviter, or the majority of the servers that keep the database */
	j->reach = reach_new(j->config.rt->loop, addresses, n, n / 2 + 1, joiner_on_reached, j);
}

static void joiner_on_key_written(int rc, const char *why, void *arg)
{
	struct joiner *j = arg;
	struct err err;

	j->job = NULL;
	if (rc < 0)
		err_set(&err, rc, "%s, and a new key can't be stored: %s", j->refusal, why);
	else
		rc = joiner_start_client(j, &err);
	if (rc < 0)
		joiner_finish(j, rc, err.text);
}

static void joiner_replace_key(struct joiner *j, const char *refusal)
{
	j->refusal = xstrdup(refusal);
	enroll_client_free(TAKE(j->client));
	j->job = worker_write(j->config.rt->worker,
		identity_make_key(&j->fresh, j->config.rt->conf->paths.config_dir, INSTALL_NEW_KEY),
		joiner_on_key_written, j);
}

static void joiner_on_enrolled(const struct enroll_result *result, void *arg)
{
	struct joiner *j = arg;
	struct err err = {""};
	int rc = result->rc;

	if (rc == -ENOTUNIQ && !j->refusal) {
		joiner_replace_key(j, result->why);
		return;
	}
	if (result->ports && j->config.rt->identity->bundle && joiner_probe_again(j))
		return;
	if (rc < 0 && result->ports) {
		const struct conf *conf = j->config.rt->conf;
		CLEANUP(freep)
		char *command =
			firewall_command(firewall_name(), conf, conf->member.port, 0, j->target);

		err_set(&err, rc, "%s; on this server: %s", result->why, command);
		joiner_finish(j, rc, err.text);
		return;
	}
	if (rc < 0 && result->unreached) {
		reach_report_inviter(j->config.rt->conf, j->server, rc, result->why, &err);
		joiner_finish(j, rc, err.text);
		return;
	}
	if (rc < 0) {
		joiner_finish(j, rc, result->why);
		return;
	}
	if (result->code == ENROLL_REACH && j->reached) {
		joiner_finish(j, -EPROTO,
			"the inviting server requested another check of its ports: run this "
			"command again");
		return;
	}
	if (result->code == ENROLL_REACH) {
		if (result->reached && !text_eq(result->reached, j->target) &&
			!strchr(j->target, '%'))
			j->untranslated = xstrdup(result->reached);
		joiner_reach(j, result->reach);
		enroll_client_free(TAKE(j->client));
		return;
	}
	j->certificate = xstrdup(result->certificate);
	j->bundle_text = xstrdup(result->bundle);
	enroll_client_free(TAKE(j->client));
	rc = joiner_look_at_etcd(j, &err);
	if (rc < 0)
		joiner_finish(j, rc, err.text);
}

int joiner_check_token(
	const struct conf *conf, const char *text, char ret_name[NAME_MAX_LEN + 1], struct err *err)
{
	const char *configured = conf->member.name;
	struct token token;
	int rc = token_parse(text, &token, err);

	if (rc == 0) {
		memcpy(ret_name, token.name, sizeof(token.name));
		if (configured && !text_eq(configured, ret_name))
			rc = err_set(err, -EINVAL,
				"the invitation is for %s, but collective.conf says member.name = "
				"\"%s\": ask for an invitation for that name, or change "
				"member.name",
				ret_name, configured);
	}
	token_wipe(&token);
	return rc;
}

/* The inviter tries the ports at the first address. Unless one is configured, that is the one of this connection: its
 * network and its family are known to work. A name may stand for any address. */
static const char *joiner_on_connected(int fd, void *arg)
{
	struct joiner *j = arg;
	const struct conf *conf = j->config.rt->conf;
	const int ports[] = {conf->member.port, conf->etcd.client_port, conf->etcd.peer_port};
	CLEANUP(freep) char *source = net_own_address(fd);
	const char *first = NULL;

	free(j->source);
	free(j->target);
	j->source = address_lasting(source);
	j->target = net_peer_address(fd);
	if (!conf_own_etcd(conf))
		return NULL;
	if (!conf->member.address && !conf_host_is_loopback(j->source) && !strchr(j->source, '%'))
		first = j->source;
	for (size_t i = 0; i < (first ? 1 : j->addresses.n) && !j->doors[i]; i++)
		j->doors[i] = reach_doors_new(j->config.rt->loop,
			first ? first : j->addresses.at[i], ports, ARRAY_SIZE(ports));
	return first;
}

static int joiner_start_client(struct joiner *j, struct err *err)
{
	const struct conf *conf = j->config.rt->conf;
	CLEANUP(freep) char *what = xasprintf("an answer from %s", j->server);
	struct enroll_etcd etcd = {.client_port = conf->etcd.client_port,
		.peer_port = conf->etcd.peer_port,
		.foreign_address = address_is_foreign(conf->member.address),
		.reached = j->reached};
	const struct enroll_client_options options = {
		.server = j->server,
		.token = j->token,
		.key = joiner_identity(j)->key,
		.active = j->config.active,
		.connected = joiner_on_connected,
		.version = PACKAGE_VERSION,
		.addresses = (const char *const *)j->addresses.at,
		.address_count = j->addresses.n,
		.port = conf->member.port,
		.etcd = conf_own_etcd(conf) ? &etcd : NULL,
	};

	snprintf(etcd.version, sizeof(etcd.version), "%s", j->config.etcd_version);
	joiner_waits(j, what);
	return enroll_client_new(
		&j->client, j->config.rt->loop, &options, joiner_on_enrolled, j, err);
}

static void joiner_on_certificate(int rc, const char *why, void *arg)
{
	struct joiner *j = arg;

	j->maker = NULL;
	j->made_certificate = rc == 0;
	if (rc < 0)
		joiner_finish(j, rc, why);
	else
		joiner_ask(j);
}

static void joiner_make_certificate(struct joiner *j)
{
	const struct certmaker_config config = certmaker_config_of(j->config.rt, &j->addresses);

	j->maker = certmaker_new(&config, joiner_on_certificate, j);
}

int joiner_new(struct joiner **ret, const struct joiner_config *config, joiner_done_fn *done,
	void *arg, struct err *err)
{
	const struct identity *id = config->rt->identity;
	struct joiner *j = xcalloc(1, sizeof(*j));
	int rc;

	j->config = *config;
	j->server = xstrdup(config->server);
	j->token = xstrdup(config->token);
	j->config.server = j->config.token = NULL;
	j->done = done;
	j->arg = arg;
	address_list_init(&j->addresses, config->rt->conf->member.address, NULL, 0);
	rc = joiner_check_token(config->rt->conf, j->token, j->name, err);
	memcpy(j->fresh.name, j->name, sizeof(j->fresh.name));
	if (rc == 0)
		rc = identity_load_key(
			&j->fresh, config->rt->conf->paths.config_dir, INSTALL_NEW_KEY, err);
	if (rc == 0 && id->key && id->certificate)
		rc = joiner_start_client(j, err);
	else if (rc == 0)
		joiner_make_certificate(j);
	if (rc < 0) {
		joiner_free(j);
		return rc;
	}
	*ret = j;
	return 0;
}
