/*
 * When a packet is lost, the C library waits five seconds before it asks the name server again. So
 * a request that arrives a second or more after the last question starts another look-up beside it.
 * The first success ends all look-ups of the host.
 */
#include "config.h"
#include "io/http_hosts.h"

#include <netdb.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/lookup.h"

#define LOOKUPS_MAX    4 /* of one host, at the same time */
#define SILENT_FOR     USEC_PER_SEC
#define FRESH_FOR      USEC_PER_SEC
#define ADDRESSES_SIZE ((size_t)65536)

struct attempt {
	struct http_host *host;
	struct lookup *lookup; /* NULL: unused */
};

struct http_host {
	struct list link;
	struct http_hosts *hosts;
	char *name;
	int port;
	char *addresses; /* "192.0.2.1,2001:db8::1"; NULL: not found yet */
	usec_t found_at;
	bool expired;
	char *failure; /* of the last look-up; NULL: it succeeded */
	struct attempt attempts[LOOKUPS_MAX];
	usec_t begun_at; /* start of the last look-up */
	struct list waiters;
};

struct http_hosts {
	struct loop *loop;
	struct list all;
	loop_fn *moved;
	void *arg;
};

struct http_hosts *http_hosts_new(struct loop *loop, loop_fn *moved, void *arg)
{
	struct http_hosts *hosts = xcalloc(1, sizeof(*hosts));

	hosts->loop = loop;
	hosts->moved = moved;
	hosts->arg = arg;
	list_init(&hosts->all);
	return hosts;
}

static void http_host_end_attempts(struct http_host *host)
{
	for (size_t i = 0; i < LOOKUPS_MAX; i++)
		lookup_free(TAKE(host->attempts[i].lookup));
}

void http_hosts_free(struct http_hosts *hosts)
{
	struct http_host *host, *tmp;

	if (!hosts)
		return;
	list_foreach_safe (host, tmp, &hosts->all, link) {
		http_host_end_attempts(host);
		free(host->name);
		free(host->addresses);
		free(host->failure);
		free(host);
	}
	free(hosts);
}

void http_hosts_expire(struct http_hosts *hosts)
{
	struct http_host *host;

	list_foreach (host, &hosts->all, link)
		host->expired = true;
}

struct http_host *http_host_get(struct http_hosts *hosts, const char *name, int port)
{
	struct http_host *host;

	list_foreach (host, &hosts->all, link) {
		if (host->port == port && text_eq(host->name, name))
			return host;
	}
	host = xcalloc(1, sizeof(*host));
	host->hosts = hosts;
	host->name = xstrdup(name);
	host->port = port;
	for (size_t i = 0; i < LOOKUPS_MAX; i++)
		host->attempts[i].host = host;
	list_init(&host->waiters);
	list_add_tail(&hosts->all, &host->link);
	return host;
}

/* The addresses in the format of CURLOPT_RESOLVE, in the system's order of preference; new, NULL:
 * none can be used. Link-local addresses are left out, because the format has no place for the
 * interface. */
static char *addresses_text(const struct addrinfo *found)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(ADDRESSES_SIZE);
	char address[NI_MAXHOST];

	for (; found; found = found->ai_next) {
		if (getnameinfo(found->ai_addr, found->ai_addrlen, address, sizeof(address), NULL,
			    0, NI_NUMERICHOST) != 0 ||
			strchr(address, '%'))
			continue;
		if (buf_printf(&text, "%s%s", text.len ? "," : "", address) < 0)
			break;
	}
	return text.len ? buf_take(&text) : NULL;
}

static bool http_hosts_has_address(const char *addresses, const char *wanted, size_t len)
{
	for (;; addresses++) {
		size_t n = strcspn(addresses, ",");

		if (n == len && memcmp(addresses, wanted, len) == 0)
			return true;
		addresses += n;
		if (!*addresses)
			return false;
	}
}

/* True if an address of `before` is missing in `now`. The order does not matter: name servers vary
 * it. */
static bool has_left(const char *before, const char *now)
{
	for (;; before++) {
		size_t n = strcspn(before, ",");

		if (!http_hosts_has_address(now, before, n))
			return true;
		before += n;
		if (!*before)
			return false;
	}
}

static void http_hosts_tell_waiters(struct http_host *host)
{
	struct http_host_waiter *waiter;

	while ((waiter = list_first(&host->waiters, struct http_host_waiter, link))) {
		list_del(&waiter->link);
		waiter->fn(waiter->arg);
	}
}

static void http_hosts_on_found(struct http_host *host, char *addresses)
{
	CLEANUP(freep) char *before = host->addresses;

	host->addresses = addresses;
	host->found_at = loop_now(host->hosts->loop);
	free(TAKE(host->failure));
	http_host_end_attempts(host);
	if (before && has_left(before, addresses))
		host->hosts->moved(host->hosts->arg);
	http_hosts_tell_waiters(host);
}

static void http_hosts_on_answer(const struct addrinfo *found, const char *why, void *arg)
{
	struct attempt *attempt = arg;
	struct http_host *host = attempt->host;
	char *addresses = addresses_text(found);

	if (addresses) {
		http_hosts_on_found(host, addresses);
		return;
	}
	free(host->failure);
	host->failure = xstrdup(found ? "it has only link-local addresses" : why);
	lookup_free(TAKE(attempt->lookup));
	for (size_t i = 0; i < LOOKUPS_MAX; i++) {
		if (host->attempts[i].lookup)
			return;
	}
	http_hosts_tell_waiters(host);
}

int http_host_look_up(struct http_host *host, struct http_host_waiter *waiter, struct err *err)
{
	usec_t now = loop_now(host->hosts->loop);
	struct attempt *unused = NULL;
	bool waits = false;
	int rc = 0;

	for (size_t i = 0; i < LOOKUPS_MAX; i++) {
		if (host->attempts[i].lookup)
			waits = true;
		else
			unused = &host->attempts[i];
	}
	if (unused && (!waits || now - host->begun_at >= SILENT_FOR)) {
		rc = lookup_new(&unused->lookup, host->hosts->loop, host->name, host->port,
			http_hosts_on_answer, unused, err);
		host->begun_at = now;
		host->expired = false;
	}
	if (rc < 0 && !waits)
		return rc;
	list_add_tail(&host->waiters, &waiter->link);
	return 0;
}

bool http_host_known(const struct http_host *host)
{
	return host->addresses;
}

bool http_host_due(const struct http_host *host, bool fresh)
{
	usec_t age = loop_now(host->hosts->loop) - host->found_at;

	return !host->addresses || host->expired || (fresh && (host->failure || age >= FRESH_FOR));
}

const char *http_host_failure(const struct http_host *host)
{
	return host->failure ? host->failure : "";
}

struct curl_slist *http_host_addresses(const struct http_host *host)
{
	size_t len = strlen(host->name);
	struct curl_slist *list = NULL;

	/* Some versions of libcurl remove the dot from "host." before they search the list. */
	for (int dotless = 0; dotless <= (host->name[len - 1] == '.'); dotless++) {
		CLEANUP(freep)
		char *entry = xasprintf(
			"%.*s:%d:%s", (int)len - dotless, host->name, host->port, host->addresses);
		struct curl_slist *longer = curl_slist_append(list, entry);

		if (!longer)
			break;
		list = longer;
	}
	return list;
}
