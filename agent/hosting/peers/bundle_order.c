#include "config.h"
#include "peers/bundle_order.h"

#include "base/mem.h"
#include "base/text.h"
#include "trust/bundle.h"

static bool has_key(const struct bundle *b, const unsigned char key[KDF_KEY_LEN])
{
	for (size_t i = 0; i < bundle_key_count(b); i++) {
		if (mem_equal_const(bundle_key_at(b, i), key, KDF_KEY_LEN))
			return true;
	}
	return false;
}

bool bundle_same_keys(const struct bundle *a, const struct bundle *b)
{
	if (a->held_count != b->held_count || !mem_equal_const(a->key, b->key, KDF_KEY_LEN))
		return false;
	for (size_t i = 1; i < bundle_key_count(a); i++) {
		if (!has_key(b, bundle_key_at(a, i)))
			return false;
	}
	return true;
}

/* Each member has its own etcd first. */
static bool same_endpoints(const struct bundle *a, const struct bundle *b)
{
	if (a->endpoint_count != b->endpoint_count)
		return false;
	for (size_t i = 0; i < a->endpoint_count; i++) {
		bool found = false;

		for (size_t j = 0; j < b->endpoint_count; j++)
			found = found || text_eq(a->endpoints[i], b->endpoints[j]);
		if (!found)
			return false;
	}
	return true;
}

/* The addresses of members are no reason to replace a bundle: they only help to find one. */
static bool same_contents(const struct bundle *a, const struct bundle *b)
{
	return a->own_etcd == b->own_etcd && bundle_same_keys(a, b) && same_endpoints(a, b) &&
	       text_eq(a->prefix, b->prefix) && text_eq(a->etcd_ca, b->etcd_ca) &&
	       text_eq(a->etcd_user, b->etcd_user) && text_eq(a->etcd_password, b->etcd_password) &&
	       text_eq(a->etcd_certificate, b->etcd_certificate);
}

bool bundle_is_later(const struct bundle *bundle, const struct bundle *than, int64_t revision)
{
	if (bundle->epoch != than->epoch)
		return bundle->epoch > than->epoch;
	return bundle->revision > revision && !same_contents(bundle, than);
}
