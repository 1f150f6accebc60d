/*
 * Where this server's etcd listens, and what of its configuration a running process can't change.
 * It is apart from local.c so that tests can replace the process and keep these.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "base/url.h"
#include "cluster/local.h"
#include "conf/conf.h"
#include "trust/bundle.h"
#include "trust/seal.h"

#define SETUP_FIRST_KEY 3 /* words before it: address and ports */

char *local_etcd_url(const char *address, int port)
{
	return xasprintf(strchr(address, ':') ? "https://[%s]:%d" : "https://%s:%d", address, port);
}

char *local_etcd_url_address(const char *url)
{
	struct url parsed;

	return url_parse(&parsed, url) == 0 && parsed.tls ? xstrdup(parsed.host) : NULL;
}

char *local_etcd_listening_url(const char *peer, const char *client)
{
	CLEANUP(freep) char *address = local_etcd_url_address(client);
	struct url listed;

	if (!address || url_parse(&listed, peer) < 0 || !listed.tls)
		return xstrdup(peer);
	return local_etcd_url(address, listed.port);
}

bool local_etcd_is_misplaced(const char *peer, const char *client)
{
	CLEANUP(freep) char *listening = local_etcd_listening_url(peer, client);

	return !text_eq(listening, peer);
}

const char *local_etcd_private_address(const struct conf *conf)
{
	const char *address = conf->member.address;

	/* several agents on one host have an address each */
	return address && conf_host_is_loopback(address) ? address : "127.0.0.1";
}

static int local_etcd_by_text(const void *a, const void *b)
{
	return strcmp(a, b);
}

char *local_etcd_setup_text(
	const struct conf *conf, const struct bundle *bundle, const char *address)
{
	char *text = xasprintf("%s %d %d", address, conf->etcd.client_port, conf->etcd.peer_port);
	etcd_record_key ids[ETCD_RECORD_KEYS_MAX] = {""};
	size_t n = bundle_key_count(bundle);

	for (size_t i = 0; i < n; i++) {
		if (seal_key_id(bundle_key_at(bundle, i), ids[i], NULL) < 0)
			ids[i][0] = '\0';
	}
	/* etcd is not restarted only because another key is the current one now */
	qsort(ids, n, sizeof(ids[0]), local_etcd_by_text);
	for (size_t i = 0; i < n; i++) {
		CLEANUP(freep) char *before = text;

		text = xasprintf("%s %s", before, ids[i]);
	}
	return text;
}

void local_etcd_setup_keys(const char *setup, etcd_record_key ret[ETCD_RECORD_KEYS_MAX])
{
	size_t word = 0, n = 0;

	memset(ret, 0, ETCD_RECORD_KEYS_MAX * sizeof(*ret));
	for (; *setup && n < ETCD_RECORD_KEYS_MAX; word++) {
		size_t len = strcspn(setup, " ");

		if (word >= SETUP_FIRST_KEY && len && len < sizeof(*ret))
			memcpy(ret[n++], setup, len);
		setup += len + (setup[len] == ' ');
	}
}
