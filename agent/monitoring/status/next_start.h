/*
 * struct next_start: whether the agent of a member and its etcd would start again with what is on the disk now. It rehearses
 * the start (status/startup.h), and compares the result with what is in use: a start may succeed and yet not bring this member back.
 *
 * The supervisor checks the installed etcd itself. Files that a start writes again, such as certificates, are not checked.
 */
#ifndef STATUS_NEXT_START_H
#define STATUS_NEXT_START_H

#include <stdint.h>

#include "base/err.h"
#include "base/name.h"
#include "trust/privkey.h"

struct identity;
struct runtime;

/* `conf`, `files` and `other` are "" if it would start. */
struct next_start_errors {
	struct err conf, files, other;
	struct err unsafe;  /* a path that another user can change, which prevents no start */
	const char *remedy; /* a constant, for `files` or `other`; NULL: restore the file */
};

/* The identity that the last check has loaded. Parsing its keys each time would be a fifth of an idle agent's work. */
struct next_start_cache {
	struct identity *identity;
	uint64_t stamp; /* changes with the files */
};

struct next_start {
	struct next_start_cache cache; /* the caller may move it from one check to the next */
	char *config_path, *collective, *prefix, *program;
	bool config_named, runs_etcd;
	bool thorough; /* somebody is about to rely on the result, so nothing that was found earlier counts */
	char name[NAME_MAX_LEN + 1], key_hash[PRIVKEY_HASH_LEN + 1];
	int ports[3];
	/* After a check without errors: the settings for an external etcd, which the caller may take, and their checksum. */
	struct etcdconf *etcd;
	uint64_t etcd_stamp;
};

/* Copies what is in use. */
void next_start_init(
	struct next_start *s, const struct runtime *rt, const char *prefix, bool runs_etcd);
void next_start_done(struct next_start *s);
void next_start_cache_done(struct next_start_cache *cache);
/* Blocks on the disk and on the name service, and changes no file. */
void next_start_check(struct next_start *s, struct next_start_errors *ret);

#endif
