/*
 * struct local_etcd: the etcd on this server that is part of the collective's own cluster: its files in paths.etcd_dir,
 * and its process, which the supervisor keeps running (supervisor/client.h).
 *
 * Whether this server has such an etcd, and as what, is decided elsewhere: in member/founder.h for the first one, in
 * cluster/host.h for all others.
 *
 * The marker cfg/etcd says which etcd member this server is. It is not in etcd's own folder: a server whose data are lost
 * still knows that it has had some, so it does not take part again as if nothing had happened.
 */
#ifndef CLUSTER_LOCAL_H
#define CLUSTER_LOCAL_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/usec.h"
#include "etcd/cluster.h"
#include "identity/runtime.h"
#include "record/etcd_records.h"
#include "supervisor/client.h"

struct bundle;
struct cluster_files_facts;
struct etcd;
struct local_etcd;
struct writes;

struct local_etcd_config {
	const struct runtime *rt;
	void (*changed)(void *arg); /* the process has started or ended */
	void *arg;
};

[[nodiscard]] int local_etcd_new(
	struct local_etcd **ret, const struct local_etcd_config *config, struct err *err);
/* etcd goes on. NULL is fine. */
void local_etcd_free(struct local_etcd *local);

/* "https://ADDRESS:PORT", with brackets where they are needed; new. */
char *local_etcd_url(const char *address, int port);
/* The address in such a URL; new. NULL: it is none. */
char *local_etcd_url_address(const char *url);
/* Returns the URL at which a member of etcd listens for peers; the caller frees it. The leader sets `peer` before a move or
 * after it, whereas etcd announces `client` itself at each start, so the address is taken from there. */
char *local_etcd_listening_url(const char *peer, const char *client);
/* True: the member listens at another address than `peer` has (core/voters.h). */
bool local_etcd_is_misplaced(const char *peer, const char *client);
/* The address of the etcd of a collective that nobody has joined yet: only this server reaches it. */
const char *local_etcd_private_address(const struct conf *conf);

struct local_etcd_setup {
	const char *
		from; /* everything that the files depend on, for a later comparison; "": nothing */
	const struct bundle *bundle;	  /* its keys make the certificates */
	const char *name;		  /* of this member */
	const char *key_hash;		  /* of its identity */
	const char *address;		  /* at which etcd listens, and others reach it */
	const struct etcd_member *others; /* the other members of the cluster */
	size_t n_others;
	const char *const *revoked; /* key hashes of members that etcd refuses */
	size_t n_revoked;
	uint64_t cluster_id, id;       /* with LOCAL_ETCD_JOIN: the new member, as etcd lists it */
	struct etcd_versions versions; /* of the cluster's members; none for a new cluster */
	bool trial; /* the member has joined, and its data are not proven yet (cluster/host_attempts.h) */
};

enum local_etcd_start {
	LOCAL_ETCD_FOUND, /* without data: the first member of a new cluster */
	LOCAL_ETCD_JOIN,  /* without data: a new member of a cluster */
	LOCAL_ETCD_DATA,  /* with its data */
	LOCAL_ETCD_RESTART, /* likewise, in a new process even if the present one is as it should be */
	LOCAL_ETCD_FILES, /* only writes the files, which a running etcd reads by itself */
};

/* rc 0: etcd answers. -ETIMEDOUT: it runs, but does not answer yet, for example because it has no quorum. */
typedef void local_etcd_done_fn(int rc, const char *why, void *arg);

/* Writes all files and sees that etcd runs with them; it is restarted only if it has to be, or has failed. One operation at
 * a time: -EBUSY. done is called once, from the loop, unless the object is freed before. */
[[nodiscard]] int local_etcd_run(struct local_etcd *local, const struct local_etcd_setup *setup,
	enum local_etcd_start start, usec_t timeout, local_etcd_done_fn *done, void *arg,
	struct err *err);
/* "data-20261223-034512", new. Two names of the same second differ, and the later one sorts after the other. */
char *local_etcd_aside_name(void);
/* Stops etcd, even if there are no data, and renames its data folder, so that nothing is lost. name NULL: the next one of
 * local_etcd_aside_name(). The marker is removed. See cluster/aside.h. */
[[nodiscard]] int local_etcd_set_aside(struct local_etcd *local, const char *name,
	local_etcd_done_fn *done, void *arg, struct err *err);
/* The data that were set aside are being put back: adds their marker to the files to be written. */
void local_etcd_mark(
	struct local_etcd *local, struct writes *writes, uint64_t cluster_id, uint64_t id);
/* Makes a client for the etcd of the last local_etcd_run(). */
[[nodiscard]] int local_etcd_client(
	const struct local_etcd *local, struct etcd **ret, struct err *err);
bool local_etcd_busy(const struct local_etcd *local);
/* Calls ready once, from the loop, as soon as no operation is under way. One caller at a time. */
void local_etcd_wait(struct local_etcd *local, void (*ready)(void *arg), void *arg);
/* Neither done nor ready is called any more. An operation goes on, but does not start etcd or rename its data if it has
 * not begun to. */
void local_etcd_forget(struct local_etcd *local);

/* What is known of this server's etcd member. */
struct local_etcd_facts {
	uint64_t cluster_id, id; /* of the marker; 0: it has never run here */
	bool data;		 /* its data are there */
	const struct cluster_files_facts *files;
	char run[ETCD_RECORD_RUN_MAX]; /* identifies the running process; "": none */
	const char *setup;	       /* of the running process, see local_etcd_setup_text() */
	const struct supervisor_status *process;
};
void local_etcd_facts(const struct local_etcd *local, struct local_etcd_facts *ret);

/* What a running etcd can't change: its address, its ports, and the ids of the collective keys whose authorities it
 * trusts, as "10.0.0.2 13002 13003 1f2e3d4c 5b6a7988". New. */
char *local_etcd_setup_text(
	const struct conf *conf, const struct bundle *bundle, const char *address);
/* The ids of the keys in such a text. */
void local_etcd_setup_keys(const char *setup, etcd_record_key ret[ETCD_RECORD_KEYS_MAX]);

struct supervisor_client *local_etcd_supervisor(struct local_etcd *local);

#endif
