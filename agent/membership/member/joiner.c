#include "config.h"
#include "member/joiner.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "conf/conf.h"
#include "enroll/client.h"
#include "enroll/message.h"
#include "enroll/server.h"
#include "etcd/client.h"
#include "identity/address.h"
#include "identity/certmaker.h"
#include "identity/identity.h"
#include "identity/install.h"
#include "io/clock.h"
#include "io/lookup.h"
#include "io/loop.h"
#include "io/worker.h"
#include "member/etcdconf.h"
#include "member/firewall.h"
#include "member/reach.h"
#include "model/keys.h"
#include "record/view.h"
#include "trust/token.h"

#define LOOK_TIMEOUT (10 * USEC_PER_SEC)
#define LOOK_PAUSE   (300 * USEC_PER_MSEC)

/* The files that the worker installs. It has its own copies of all texts, because it may outlive
 * the joiner. */
struct installation {
	char *config_dir, *certificate, *bundle, *backup;
	char name[NAME_MAX_LEN + 1];
	char stamp[NUM_STAMP_MAX];
};

struct joiner {
	struct joiner_config config;
	char *server, *token;
	struct certmaker *maker;
	struct lookup *lookup;		   /* of the server */
	struct installation *installation; /* the worker's; NULL until it begins */
	struct worker_job *job;
	struct enroll_client *client;
	struct reach_doors *doors; /* this server's ports; NULL: nobody has to try them */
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
	struct loop_timer *look;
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
	lookup_free(j->lookup);
	free(j->server);
	secret_free(j->token);
	enroll_client_free(j->client);
	reach_free(j->reach);
	reach_doors_free(j->doors);
	free(j->inviters_firewall);
	etcd_cancel(j->call);
	etcd_free(j->etcd);
	etcdconf_free(j->ec);
	bundle_free(j->bundle);
	secret_free(j->bundle_text);
	free(j->certificate);
	address_list_done(&j->addresses);
	loop_timer_free(j->look);
	free(j);
}

static void joiner_finish(struct joiner *j, int rc, const char *why, const char *backup)
{
	joiner_done_fn *done = j->done;
	void *arg = j->arg;
	struct err text = {""};
	struct joiner_result result = {.rc = rc,
		.why = text.text,
		.made_certificate = j->made_certificate,
		.backup = backup};

	err_set(&text, rc, "%s", why);
	joiner_free(j);
	done(&result, arg);
}

static int run_installation(void *data, struct err *err)
{
	struct installation *in = data;
	const struct install install = {
		.certificate = in->certificate, .name = in->name, .bundle = in->bundle};

	return install_commit(in->config_dir, &install, in->stamp, &in->backup, err);
}

static void drop_installation(void *data)
{
	struct installation *in = data;

	free(in->config_dir);
	free(in->certificate);
	secret_free(in->bundle);
	free(in->backup);
	free(in);
}

static void joiner_on_installed(int rc, const char *why, void *arg)
{
	struct joiner *j = arg;

	j->job = NULL;
	joiner_finish(j, rc, why, j->installation->backup);
}

static void joiner_put_in_place(struct joiner *j)
{
	struct installation *in = xcalloc(1, sizeof(*in));

	num_format_stamp(clock_wall(), in->stamp);
	in->config_dir = xstrdup(j->config.conf->paths.config_dir);
	in->certificate = TAKE(j->certificate);
	in->bundle = TAKE(j->bundle_text);
	memcpy(in->name, j->name, sizeof(in->name));
	j->installation = in;
	j->config.installing(j->arg);
	j->job = worker_submit(
		j->config.worker, run_installation, in, drop_installation, joiner_on_installed, j);
}

bool joiner_installs(const struct joiner *j)
{
	return j->installation != NULL;
}

/* Checks that etcd holds the collective of the bundle, with this member's record. */
static int joiner_judge(struct joiner *j, const struct etcd_reply *reply, struct err *err)
{
	struct collective_record there;
	struct view_member own;
	int rc;

	if (reply->n_ops != 2)
		return err_set(err, -EPROTO, "etcd's answer is not understood");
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
		j->config.identity->key_hash);
	if (!own.info.valid || !own.info.mine)
		return err_set(err, -EKEYREVOKED,
			"the etcd reached from here does not hold the record of %s", j->name);
	return 0;
}

/* The inviter's ports were tried, but not those of other servers that keep the database: some may be off. */
static void joiner_explain_etcd(const struct joiner *j, const char *why, int rc, struct err *err)
{
	const struct conf *conf = j->config.conf;
	const int ports[] = {conf->etcd.client_port, conf->etcd.peer_port};
	CLEANUP(freep)
	char *remedy = firewall_command(j->inviters_firewall, ports, ARRAY_SIZE(ports));
	bool own = j->bundle->own_etcd;

	err_set(err, rc, "etcd can't be reached from here: %s%s%s", why,
		own ? "; if a firewall of the servers that keep the database is in the way, there: "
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
	if (rc == 0) {
		joiner_put_in_place(j);
		return;
	}
	if (loop_now(j->config.loop) >= j->deadline) {
		joiner_finish(j, rc, err.text, NULL);
		return;
	}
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
	struct loop *loop = j->config.loop;
	struct etcd_config config;
	int rc;

	rc = bundle_parse(&j->bundle, j->bundle_text, strlen(j->bundle_text), err);
	if (rc == 0)
		rc = etcdconf_make(&j->ec, j->config.conf, j->bundle, j->config.identity, err);
	if (rc < 0)
		return rc;
	config = etcdconf_client(j->ec);
	rc = etcd_new(&j->etcd, loop, j->config.http, &config, err);
	if (rc < 0)
		return rc;
	j->look = loop_timer_new(loop, "join", joiner_on_look, j);
	j->deadline = usec_add(loop_now(loop), LOOK_TIMEOUT);
	loop_timer_after(j->look, 0);
	return 0;
}

static int joiner_start_client(struct joiner *j, struct err *err);

static void joiner_on_reached(int rc, const char *why, int port, void *arg)
{
	struct joiner *j = arg;
	CLEANUP(freep) char *remedy = firewall_command(j->inviters_firewall, &port, 1);
	struct err err = {""};

	reach_free(TAKE(j->reach));
	if (rc < 0) {
		err_set(&err, rc,
			"port %d of the collective's etcd can't be reached from here (%s); there: "
			"%s",
			port, why, remedy);
	} else {
		j->reached = true;
		rc = joiner_start_client(j, &err);
	}
	if (rc < 0)
		joiner_finish(j, rc, err.text, NULL);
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
	/* both ports of the inviter, or the majority of the servers that keep the database */
	j->reach = reach_new(j->config.loop, addresses, n, n / 2 + 1, joiner_on_reached, j);
}

static void joiner_on_enrolled(const struct enroll_result *result, void *arg)
{
	struct joiner *j = arg;
	struct err err = {""};
	int rc = result->rc;

	if (rc < 0) {
		joiner_finish(j, rc, result->why, NULL);
		return;
	}
	if (result->code == ENROLL_REACH && j->reached) {
		joiner_finish(j, -EPROTO,
			"the inviter asks again for a check of its ports: run this command again",
			NULL);
		return;
	}
	if (result->code == ENROLL_REACH) {
		joiner_reach(j, result->reach);
		enroll_client_free(TAKE(j->client));
		return;
	}
	j->certificate = xstrdup(result->certificate);
	j->bundle_text = xstrdup(result->bundle);
	enroll_client_free(TAKE(j->client));
	rc = joiner_look_at_etcd(j, &err);
	if (rc < 0)
		joiner_finish(j, rc, err.text, NULL);
}

static int joiner_check_token(struct joiner *j, struct err *err)
{
	const char *configured = j->config.conf->member.name;
	struct token token;
	int rc = token_parse(j->token, &token, err);

	if (rc == 0) {
		memcpy(j->name, token.name, sizeof(j->name));
		if (configured && !text_eq(configured, j->name))
			rc = err_set(err, -EINVAL,
				"the invitation is for %s, but collective.conf says member.name = "
				"\"%s\": ask for an invitation of that name, or change member.name",
				j->name, configured);
	}
	token_wipe(&token);
	return rc;
}

static int joiner_start_client(struct joiner *j, struct err *err)
{
	const struct conf *conf = j->config.conf;
	const int ports[] = {conf->member.port, conf->etcd.client_port, conf->etcd.peer_port};
	CLEANUP(freep)
	char *remedy = firewall_command(firewall_name(), ports, ARRAY_SIZE(ports));
	struct enroll_etcd etcd = {.client_port = conf->etcd.client_port,
		.peer_port = conf->etcd.peer_port,
		.reached = j->reached};
	const struct enroll_client_options options = {
		.server = j->server,
		.token = j->token,
		.key = j->config.identity->key,
		.version = PACKAGE_VERSION,
		.addresses = (const char *const *)j->addresses.at,
		.address_count = j->addresses.n,
		.port = conf->member.port,
		.etcd = conf_own_etcd(conf) ? &etcd : NULL,
		.remedy = remedy,
	};

	snprintf(etcd.version, sizeof(etcd.version), "%s", j->config.etcd_version);
	if (options.etcd && !j->doors)
		j->doors = reach_doors_new(
			j->config.loop, j->addresses.at[0], ports, ARRAY_SIZE(ports));
	return enroll_client_new(&j->client, j->config.loop, &options, joiner_on_enrolled, j, err);
}

/* The inviter tries the ports at the first address: it has to be the one towards the other members, not that of another
 * network. */
static void joiner_prefer_address_towards(struct joiner *j, const char *server)
{
	CLEANUP(freep) char *place = reach_address(server, ENROLL_PORT);
	CLEANUP(freep) char *url = xasprintf("http://%s", place);
	const char *endpoint = url;

	if (conf_url_is_loopback(url))
		return;
	address_list_done(&j->addresses);
	address_list_init(&j->addresses, NULL, &endpoint, 1);
}

static void joiner_on_looked_up(const struct addrinfo *found, const char *why UNUSED, void *arg)
{
	struct joiner *j = arg;
	char server[NI_MAXHOST];
	struct err err = {""};
	int rc;

	/* connecting to it will tell why it has no address */
	if (found && getnameinfo(found->ai_addr, found->ai_addrlen, server, sizeof(server), NULL, 0,
			     NI_NUMERICHOST) == 0)
		joiner_prefer_address_towards(j, server);
	lookup_free(TAKE(j->lookup));
	rc = joiner_start_client(j, &err);
	if (rc < 0)
		joiner_finish(j, rc, err.text, NULL);
}

static int joiner_look_up_server(struct joiner *j, struct err *err)
{
	const struct conf *conf = j->config.conf;
	CLEANUP(freep) char *host = NULL;
	int port = ENROLL_PORT;

	if (conf->member.address || !conf_own_etcd(conf) ||
		text_host_port(j->server, &host, &port) < 0)
		return joiner_start_client(j, err);
	return lookup_new(&j->lookup, j->config.loop, host, port, joiner_on_looked_up, j, err);
}

static void joiner_on_certificate(int rc, const char *why, void *arg)
{
	struct joiner *j = arg;
	struct err err = {""};

	j->maker = NULL;
	j->made_certificate = rc == 0;
	if (rc < 0)
		err_set(&err, rc, "%s", why);
	else
		rc = joiner_look_up_server(j, &err);
	if (rc < 0)
		joiner_finish(j, rc, err.text, NULL);
}

static void joiner_make_certificate(struct joiner *j)
{
	const struct certmaker_config config = {
		.worker = j->config.worker,
		.identity = j->config.identity,
		.config_dir = j->config.conf->paths.config_dir,
		.addresses = (const char *const *)j->addresses.at,
		.address_count = j->addresses.n,
		.now = clock_wall(),
	};

	j->maker = certmaker_new(&config, joiner_on_certificate, j);
}

int joiner_new(struct joiner **ret, const struct joiner_config *config, joiner_done_fn *done,
	void *arg, struct err *err)
{
	const struct identity *id = config->identity;
	struct joiner *j = xcalloc(1, sizeof(*j));
	int rc;

	j->config = *config;
	j->server = xstrdup(config->server);
	j->token = xstrdup(config->token);
	j->config.server = j->config.token = NULL;
	j->done = done;
	j->arg = arg;
	address_list_init(&j->addresses, config->conf->member.address, NULL, 0);
	rc = joiner_check_token(j, err);
	if (rc == 0 && id->key && id->certificate)
		rc = joiner_look_up_server(j, err);
	else if (rc == 0)
		joiner_make_certificate(j);
	if (rc < 0) {
		joiner_free(j);
		return rc;
	}
	*ret = j;
	return 0;
}
