#include "config.h"
#include "member/member_channel.h"

#include <errno.h>
#include <stdio.h>

#include "base/text.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "identity/identity.h"
#include "member/last_known.h"
#include "member/member.h"
#include "model/keys.h"
#include "trust/cert.h"

struct search {
	const char *key; /* NULL: any */
	bool from_nonvoting;
	struct channel_member *ret;
	bool found;
};

static void search_on_member(const struct roster_member *m, void *arg)
{
	struct search *search = arg;
	struct channel_member *ret = search->ret;
	/* The registry has the address with which the member has joined, the active key that of the running agent. */
	const bool active = m->is_active && *m->active.value;

	if (search->found || (search->key && !text_eq(m->key, search->key)))
		return;
	search->found = true;
	snprintf(ret->name, sizeof(ret->name), "%s", m->name);
	snprintf(ret->address, sizeof(ret->address), "%s", active ? m->active.value : m->address);
	snprintf(ret->key, sizeof(ret->key), "%s", m->key);
	ret->port = active && m->active.port ? m->active.port : m->port;
	ret->forwarded = search->from_nonvoting && !m->voting;
}

static bool on_find(const char *name, const char *key, struct channel_member *ret, void *arg)
{
	const struct member_channel_config *config = arg;
	const struct roster *roster = member_roster(config->member);
	struct search search = {.key = key, .ret = ret};

	search.from_nonvoting =
		roster_complete(roster) && roster_is_nonvoting(roster, member_name(config->member));
	last_known_members(
		config->member, config->rt->identity->bundle, name, search_on_member, &search);
	return search.found;
}

static unsigned on_forwarders(const char **ret, unsigned max, void *arg)
{
	const struct member_channel_config *config = arg;
	const struct roster *roster = member_roster(config->member);
	const struct roster_member *all[ROSTER_MAX];
	unsigned count = roster_list(roster, ROSTER_ACTIVE | ROSTER_VOTING, NULL, all, ROSTER_MAX),
		 n = 0;

	for (unsigned i = 0; i < MIN(count, ROSTER_MAX) && n < max; i++) {
		if (!text_eq(all[i]->name, member_name(config->member)))
			ret[n++] = all[i]->name;
	}
	return n;
}

static void on_member_key(const struct store_kv *kv UNUSED, void *arg)
{
	*(bool *)arg = true;
}

static bool on_has_present_registry(void *arg)
{
	const struct member_channel_config *config = arg;

	/* A server that is alone has deleted nobody. If a member calls it, it was put back from an image. */
	if (config->rt->identity->bundle->alone)
		return false;
	return member_quorum(config->member) && member_view_age(config->member) == 0;
}

static bool on_has_registry(void *arg)
{
	const struct member_channel_config *config = arg;
	bool found = roster_complete(member_roster(config->member));

	if (!found)
		replica_each_below(
			member_replica(config->member), KEY_MEMBERS, on_member_key, &found);
	return found;
}

static int on_trust(const char *certificate, struct err *err, void *arg)
{
	const struct member_channel_config *config = arg;
	CLEANUP(cert_freep) struct cert *cert = NULL;
	int rc = cert_parse(&cert, certificate, err);

	if (rc < 0)
		return rc;
	if (text_eq(cert->hash, config->rt->identity->key_hash))
		return err_set(err, -ELOOP, "that is this server's own address");
	return cert_check_issuer(certificate, config->rt->identity->bundle->ca_certificate, err);
}

static int on_open(struct link_stream *stream, const char *member, const json *subject,
	struct err *err, void *arg)
{
	const struct member_channel_config *config = arg;

	return config->open(stream, member, subject, err, config->arg);
}

static int on_identify(const char **ret_certificate, char **ret_key, struct err *err, void *arg)
{
	const struct member_channel_config *config = arg;

	*ret_certificate = config->rt->identity->certificate;
	if (!*ret_certificate)
		return err_set(
			err, -ENOENT, "this server has no certificate: run collective gencert");
	return privkey_pem(config->rt->identity->key, ret_key, err);
}

struct channel *member_channel_new(const struct member_channel_config *config)
{
	const struct channel_config channel_config = {
		.loop = config->rt->loop,
		.name = config->rt->identity->name,
		.version = PACKAGE_VERSION,
		.collective = config->rt->identity->bundle->id,
		.epoch = config->rt->identity->bundle->epoch,
		.ops = {.find = on_find,
			.forwarders = on_forwarders,
			.has_registry = on_has_registry,
			.has_present_registry = on_has_present_registry,
			.trust = on_trust,
			.identify = on_identify,
			.open = on_open},
		.arg = (void *)config,
	};

	return channel_new(&channel_config);
}
