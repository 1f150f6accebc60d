#include "config.h"
#include "cluster/host_setup.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "cluster/files.h"
#include "conf/conf.h"
#include "identity/address.h"
#include "identity/identity.h"
#include "trust/digest.h"

/* All but this server. */
static void host_setup_list(struct host_setup *setup, const struct host_setup_source *source)
{
	CLEANUP(freep) char *url = local_etcd_url(source->address, source->conf->etcd.peer_port);

	setup->n_others = 0;
	for (size_t i = 0; i < source->members->n; i++) {
		const struct etcd_record_member *m = &source->members->at[i];
		struct etcd_member *other = &setup->others[setup->n_others];

		if (text_eq(m->peer, url) || text_eq(m->host, source->identity->name))
			continue;
		*other = (struct etcd_member){.id = m->id, .learner = m->learner};
		snprintf(other->name, sizeof(other->name), "%s", *m->client ? m->host : "");
		snprintf(other->peer, sizeof(other->peer), "%s", m->peer);
		setup->n_others++;
	}
}

static void digest_text(struct digest *digest, const char *text)
{
	digest_add(digest, text, strlen(text) + 1);
}

static int address_by_text(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

/* The certificate names all addresses of this server; their order has no meaning. */
static void digest_addresses(struct digest *digest)
{
	struct address_list own;

	address_list_init(&own, NULL, NULL, 0);
	qsort(own.at, own.n, sizeof(*own.at), address_by_text);
	for (size_t i = 0; i < own.n; i++)
		digest_text(digest, own.at[i]);
	address_list_done(&own);
}

static void host_setup_describe(struct host_setup *setup, const struct host_setup_source *source)
{
	const struct bundle *bundle = source->identity->bundle;
	CLEANUP(freep) char *text = local_etcd_setup_text(source->conf, bundle, source->address);
	struct digest *digest = digest_new();
	char hash[KDF_SHA256_LEN + 1];
	int election = cluster_files_election_ms(source->conf);
	etcd_record_key issuer = "";

	(void)seal_key_id(bundle->key, issuer, NULL);
	digest_text(digest, text);
	digest_add(digest, &election, sizeof(election));
	digest_addresses(digest);
	/* The supervisor learns from the files when the last server has left an early 3.5. */
	if (etcd_version_loses_members(source->versions->oldest))
		digest_text(digest, source->versions->oldest);
	for (size_t i = 0; i < setup->n_others; i++) {
		digest_text(digest, setup->others[i].name);
		digest_text(digest, setup->others[i].peer);
	}
	for (size_t i = 0; i < setup->revoked.n; i++)
		digest_text(digest, setup->revoked.at[i]);
	digest_end(digest, hash);
	digest_free(digest);
	snprintf(setup->from, sizeof(setup->from), "%s %s", issuer, hash);
}

void host_setup_update(struct host_setup *setup, const struct host_setup_source *source)
{
	host_setup_list(setup, source);
	revoked_read(&setup->revoked, source->replica);
	host_setup_describe(setup, source);
}

void host_setup_done(struct host_setup *setup)
{
	revoked_done(&setup->revoked);
}

struct local_etcd_setup host_setup_files(
	const struct host_setup *setup, const struct host_setup_source *source)
{
	return (struct local_etcd_setup){
		.from = setup->from,
		.bundle = source->identity->bundle,
		.name = source->identity->name,
		.key_hash = source->identity->key_hash,
		.address = source->address,
		.versions = *source->versions,
		.others = setup->others,
		.n_others = setup->n_others,
		.revoked = (const char *const *)setup->revoked.at,
		.n_revoked = setup->revoked.n,
	};
}

void host_setup_issuer(const char *from, etcd_record_key ret)
{
	size_t len = strcspn(from, " ");

	memset(ret, 0, sizeof(etcd_record_key));
	if (len < sizeof(etcd_record_key))
		memcpy(ret, from, len);
}
