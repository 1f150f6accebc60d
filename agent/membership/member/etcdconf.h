/*
 * struct etcdconf: the endpoints, prefix and credentials that this server uses for etcd. Each
 * setting comes from collective.conf where it is set there, else from the member's bundle, else
 * from the defaults.
 */
#ifndef MEMBER_ETCDCONF_H
#define MEMBER_ETCDCONF_H

#include <stddef.h>

#include "base/err.h"
#include "conf/conf.h"
#include "etcd/client.h"
#include "trust/bundle.h"

struct identity;

struct etcdconf {
	bool builtin;
	char *endpoints[CONF_ENDPOINTS_MAX];
	size_t n_endpoints;
	char *prefix;
	char *ca; /* paths of files, NULL: none */
	char *certificate;
	char *key;
	char *user; /* NULL: without user authentication */
	char *password;
	int in_memory[3]; /* descriptors of the files that exist in memory only; -1: none */
};

/* bundle: NULL for a standalone server. The bundle's certificates and key become files in memory,
 * because libcurl reads files: these need no disk space and disappear with the etcdconf. For the
 * collective's own etcd the certificate is made here, for the identity. */
[[nodiscard]] int etcdconf_make(struct etcdconf **ret, const struct conf *conf,
	const struct bundle *bundle, const struct identity *id, struct err *err);
/* Replaces the endpoints, and keeps the credentials. */
void etcdconf_take_endpoints(
	struct etcdconf *ec, const struct conf *conf, const struct bundle *bundle);
/* The options for etcd_new() that follow from ec; all others are 0. The texts still belong to
 * ec. */
struct etcd_config etcdconf_client(const struct etcdconf *ec);
/* What is configured and has no effect, because the members run etcd themselves; NULL: nothing. */
const char *etcdconf_trouble(const struct conf *conf, const struct bundle *bundle);
/* Reads the first line of etcd.password_file; secret_free() *ret. Any thread may call it. */
[[nodiscard]] int etcdconf_read_password(const char *path, char **ret, struct err *err);
/* Wipes the secrets. NULL is fine. */
void etcdconf_free(struct etcdconf *ec);
/* Removes the certificate and key files that version 0.1 wrote to the state folder. */
void etcdconf_sweep(const struct conf *conf);
/* Copies the etcd settings of conf into the bundle, with the contents of the files that they
 * name. */
[[nodiscard]] int etcdconf_fill_bundle(
	struct bundle *bundle, const struct conf *conf, struct err *err);
/* -EADDRNOTAVAIL: an endpoint is a loopback address, which no other host can reach, and conf does
 * not allow that. */
[[nodiscard]] int etcdconf_check_reachable(const struct conf *conf, struct err *err);

DEFINE_CLEANUP(struct etcdconf *, etcdconf_free)

#endif
