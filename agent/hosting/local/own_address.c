#include "config.h"
#include "local/own_address.h"

#include "base/mem.h"
#include "base/text.h"
#include "cluster/host_address.h"
#include "conf/conf.h"
#include "identity/address.h"
#include "identity/identity.h"
#include "trust/bundle.h"

static char *own_address(const char *configured, const struct identity *identity, bool *ret_guessed)
{
	const struct bundle *bundle = identity->bundle;
	struct address_list own;
	size_t n = bundle ? bundle->endpoint_count : 0;
	char *found;

	/* the collective's own etcd, until somebody joins: that way leads to no other server */
	if (n && bundle->own_etcd && text_starts(bundle->endpoints[0], "https://127."))
		n = 0;
	address_list_init(&own, configured, n ? (const char *const *)bundle->endpoints : NULL, n);
	found = xstrdup(own.at[0]);
	*ret_guessed = own.guessed;
	address_list_done(&own);
	return found;
}

char *own_address_find(const struct conf *conf, const struct identity *identity, bool *ret_guessed)
{
	return own_address(conf->member.address, identity, ret_guessed);
}

char *own_address_for_etcd(const struct conf *conf, const struct identity *identity)
{
	bool guessed;

	return own_address(host_address_configured(conf), identity, &guessed);
}
