#include "config.h"
#include "cluster/next_bundle.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "conf/conf.h"
#include "member/etcdconf.h"
#include "trust/bundle.h"

/* Without anything that is about an etcd. */
static int next_bundle(struct bundle **ret, const struct bundle *present, struct err *err)
{
	CLEANUP(secret_freep) char *text = NULL;
	struct bundle *b;
	int rc = bundle_encode(present, &text, err);

	if (rc == 0)
		rc = bundle_parse(ret, text, strlen(text), err);
	if (rc < 0)
		return rc;
	b = *ret;
	b->epoch++;
	b->revision = 0;
	b->own_etcd = b->alone = b->allow_loopback = false;
	while (b->endpoint_count)
		free(b->endpoints[--b->endpoint_count]);
	free(TAKE(b->prefix));
	free(TAKE(b->etcd_ca));
	free(TAKE(b->etcd_certificate));
	free(TAKE(b->etcd_user));
	secret_free(TAKE(b->etcd_password));
	secret_free(TAKE(b->etcd_key));
	return 0;
}

int next_bundle_own(struct bundle **ret, const struct bundle *present, const char *url,
	const char *prefix, struct err *err)
{
	int rc = next_bundle(ret, present, err);

	if (rc < 0)
		return rc;
	(*ret)->own_etcd = true;
	(*ret)->prefix = xstrdup(prefix);
	bundle_add_endpoint(*ret, url);
	return 0;
}

int next_bundle_external(
	struct bundle **ret, const struct bundle *present, const struct conf *conf, struct err *err)
{
	CLEANUP(bundle_freep) struct bundle *b = NULL;
	int rc = conf_own_etcd(conf) ? err_set(err, -ENOENT,
					       "collective.conf on this server does not specify an "
					       "external etcd: add etcd.endpoints and any related "
					       "settings (docs/reference/etcd.md)")
				     : etcdconf_check_reachable(conf, err);

	if (rc == 0)
		rc = next_bundle(&b, present, err);
	if (rc == 0)
		rc = etcdconf_fill_bundle(b, conf, err);
	if (rc == 0)
		rc = bundle_check(b, err);
	if (rc == 0)
		*ret = TAKE(b);
	return rc;
}

void next_bundle_configured(const struct conf *conf, char ret[NEXT_BUNDLE_CONFIGURED_MAX])
{
	const struct conf_urls *urls = &conf->etcd.endpoints;
	struct hash_key sum = {1, 2};

	ret[0] = '\0';
	if (!conf_given(conf, CONF_ETCD_ENDPOINTS))
		return;
	for (size_t i = 0; i < urls->n; i++)
		sum.k0 = hash_bytes(&sum, urls->url[i], strlen(urls->url[i]) + 1);
	snprintf(ret, NEXT_BUNDLE_CONFIGURED_MAX, "%016" PRIx64, sum.k0);
}
