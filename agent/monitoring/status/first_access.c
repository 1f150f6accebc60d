#include "config.h"
#include "status/first_access.h"

#include <string.h>

#include "base/mem.h"
#include "etcd/txn.h"
#include "findings/facts.h"
#include "identity/runtime.h"
#include "io/http.h"
#include "io/loop.h"
#include "member/etcdconf.h"
#include "model/keys.h"

/* `collective status` waits 5 s for its answer. */
#define TIMEOUT (3 * USEC_PER_SEC)

struct trial {
	struct first_access *access;
	struct etcd *etcd;
	struct etcd_call *call;
	struct err error;
	bool has_collective;
};

struct first_access {
	const struct runtime *rt;
	struct http *
		http; /* of one test, because an open connection would hide a changed certificate */
	struct etcdconf *settings;
	struct trial trials[CONF_ENDPOINTS_MAX];
	struct loop_defer *end; /* a client can't be freed in its own callback */
	struct err error;	/* why the last test could not begin */
	bool running;
	usec_t ended_at;
};

static void first_access_close(struct first_access *a)
{
	for (size_t i = 0; i < ARRAY_SIZE(a->trials); i++) {
		etcd_cancel(TAKE(a->trials[i].call));
		etcd_free(TAKE(a->trials[i].etcd));
	}
	http_free(TAKE(a->http));
	etcdconf_free(TAKE(a->settings));
}

static bool first_access_has_collective(const struct first_access *a)
{
	for (size_t i = 0; i < ARRAY_SIZE(a->trials); i++) {
		if (a->trials[i].has_collective)
			return true;
	}
	return false;
}

static void first_access_on_end(void *arg)
{
	struct first_access *a = arg;

	for (size_t i = 0; i < ARRAY_SIZE(a->trials); i++) {
		if (a->trials[i].call)
			return;
	}
	first_access_close(a);
	a->running = false;
	a->ended_at = loop_now(a->rt->loop);
}

static void remove_word(char *text, const char *word)
{
	char *at = strstr(text, word);

	if (at)
		memmove(at, at + strlen(word), strlen(at) - strlen(word) + 1);
}

static void trial_on_answer(const struct etcd_result *result, void *arg)
{
	struct trial *t = arg;

	t->call = NULL;
	t->has_collective = result->reply->n_ops == 1 && result->reply->ops[0].n_kvs;
	/* The reader has not asked for a transaction, and the finding names etcd already. */
	err_set(&t->error, 0, "%s", result->cause);
	remove_word(t->error.text, "etcdserver: ");
	loop_defer_schedule(t->access->end);
}

static void trial_begin(struct first_access *a, size_t endpoint)
{
	static const struct etcd_call_options options = {.timeout = TIMEOUT, .attempt = TIMEOUT};
	CLEANUP(etcd_txn_freep) struct etcd_txn *txn = etcd_txn_new();
	CLEANUP(freep) char *key = xasprintf("%s" KEY_COLLECTIVE, a->settings->prefix);
	CLEANUP(freep) char *pulse = xasprintf("%s" KEY_PULSE, a->settings->prefix);
	struct etcd_config config = etcdconf_client(a->settings);
	struct trial *t = &a->trials[endpoint];

	t->access = a;
	config.endpoints += endpoint;
	config.n_endpoints = 1;
	config.identity_key = key;
	if (etcd_new(&t->etcd, a->rt->loop, a->http, &config, &t->error) < 0)
		return;
	/* The compares exclude each other, but etcd checks the permissions for both branches. */
	etcd_txn_if_create(txn, pulse, ETCD_EQUAL, 0);
	etcd_txn_if_create(txn, pulse, ETCD_EQUAL, 1);
	etcd_txn_put(txn, ETCD_THEN, pulse, "", 0, 0);
	etcd_txn_get(txn, ETCD_ELSE, key);
	t->call = etcd_commit(t->etcd, txn, &options, trial_on_answer, t);
}

bool first_access_refresh(struct first_access *a, usec_t since)
{
	if (a->ended_at && a->ended_at >= since)
		return true;
	if (a->running)
		return false;
	a->running = true;
	a->error = (struct err){""};
	loop_defer_schedule(a->end);
	if (etcdconf_make(&a->settings, a->rt->conf, NULL, a->rt->identity, &a->error) < 0 ||
		http_new(&a->http, a->rt->loop, &a->error) < 0)
		return false;
	for (size_t i = 0; i < a->settings->n_endpoints; i++)
		trial_begin(a, i);
	return false;
}

void first_access_facts(const struct first_access *a, struct etcd_facts *ret)
{
	const struct conf *conf = a->rt->conf;

	ret->untested = !a->ended_at;
	ret->has_collective = first_access_has_collective(a);
	ret->access_error = *a->error.text ? a->error.text : NULL;
	for (size_t i = 0; i < conf->etcd.endpoints.n && i < ARRAY_SIZE(ret->servers); i++) {
		const char *error = a->trials[i].error.text;
		struct etcd_server_facts *server = &ret->servers[ret->n_servers++];

		*server =
			(struct etcd_server_facts){"", conf->etcd.endpoints.url[i], "", "unknown"};
		if (ret->untested || *a->error.text)
			continue;
		server->state = *error ? "unusable" : "usable";
		if (*error && !ret->access_error)
			ret->access_error = error;
	}
}

struct first_access *first_access_new(const struct runtime *rt)
{
	struct first_access *a = xcalloc(1, sizeof(*a));

	a->rt = rt;
	a->end = loop_defer_new(rt->loop, first_access_on_end, a);
	return a;
}

void first_access_free(struct first_access *a)
{
	if (!a)
		return;
	first_access_close(a);
	loop_defer_free(a->end);
	free(a);
}
