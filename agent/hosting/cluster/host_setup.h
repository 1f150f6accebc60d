/*
 * What the files of this server's etcd are made from, besides the configuration and the bundle: the other members of etcd,
 * and the members that it refuses.
 */
#ifndef CLUSTER_HOST_SETUP_H
#define CLUSTER_HOST_SETUP_H

#include <stddef.h>

#include "cluster/local.h"
#include "cluster/revoked.h"
#include "record/etcd_records.h"
#include "trust/kdf.h"
#include "trust/seal.h"

struct conf;
struct identity;
struct replica;

/* Begins as {0}. */
struct host_setup {
	struct etcd_member others[ETCD_RECORD_MEMBERS_MAX];
	size_t n_others;
	struct revoked_list revoked;
	/* To compare with that of the files on disk: the id of the collective key whose authority issues the certificates, and
	 * a hash of everything else. */
	char from[SEAL_KEY_ID_LEN + 1 + KDF_SHA256_LEN + 1];
};

struct host_setup_source {
	const struct conf *conf;
	const struct identity *identity;
	const struct replica *replica;
	const struct etcd_members_record *members;
	const struct etcd_versions *versions; /* of those */
	const char *address;		      /* of this server's etcd */
};

void host_setup_update(struct host_setup *setup, const struct host_setup_source *source);
void host_setup_done(struct host_setup *setup);
/* The result points into both. */
struct local_etcd_setup host_setup_files(
	const struct host_setup *setup, const struct host_setup_source *source);

/* Reads the first part of `from`. */
void host_setup_issuer(const char *from, etcd_record_key ret);

#endif
