/*
 * struct peers: what members tell each other when etcd is away, or when one of them has missed something. The service
 * `cluster` of the channel.
 *
 * A member that can't reach etcd asks the others for their bundle, which names etcd's present endpoints and has the
 * present collective keys. If it is later (peers/bundle_order.h), `bundle` is called. Who is asked: the members by
 * their names, and the addresses that the own bundle lists, for a server that has no registry, or one of last year.
 *
 * Every question names the epoch of the member that asks. Who hears of a higher one asks back. Members with quorum look for
 * those that are registered but not active, so servers that come back after a rescue learn that their etcd was given up,
 * also if it answers them (docs/internals/decisions.md).
 *
 * All callbacks come from the loop.
 */
#ifndef PEERS_PEERS_H
#define PEERS_PEERS_H

#include <stdint.h>

#include "base/err.h"
#include "base/name.h"
#include "base/usec.h"
#include "identity/runtime.h"
#include "peers/places.h"
#include "peers/snapshot_list.h"
#include "wire/json.h"

#define PEERS_MEMBERS_MAX 512
#define PEERS_FILE_MAX	  256 /* a path in paths.etcd_dir */
#define PEERS_IDS_MAX	  17  /* etcd's members, and this server's if it is not listed */

struct channel;
struct link_stream;
struct peers;
struct peers_call;

/* The data that a member has; for `collective rescue`. */
struct peers_state {
	char name[NAME_MAX_LEN + 1];
	char version[32]; /* of its etcd; "": none */
	bool data;	  /* its etcd has data, and can run with them */
	bool learner;
	bool moved; /* the others' etcd knows it at an address that this server does not have any more */
	uint64_t cluster_id;
	unsigned epoch;
	usec_t quorum_age; /* time since it last had quorum; USEC_NEVER: not since its start */
	int64_t cache; /* revision of the last change of nodes, groups or users in its cache; 0: none */

	/* From the disk, see peers/sources.h. */
	bool from_disk;	  /* false: it was not read in time, so `revision` may be outdated */
	int64_t revision; /* of its database; 0: it has none, or an empty one */
	char file[PEERS_FILE_MAX]; /* its newest snapshot or archived database; "": none */
	int64_t file_revision;
	bool file_is_present; /* the file is known to be from the present etcd cluster */
	bool room_known;      /* the free space could be read */
	int64_t room;	      /* free bytes on the disk of its database */

	/* Not sent: what is needed to judge the files. */
	bool stale; /* the data folder does not belong to the present etcd cluster */
	uint64_t ids[PEERS_IDS_MAX]; /* members of that cluster */
	size_t n_ids;
};

struct peers_config {
	const struct runtime *rt;
	struct channel *channel;
	int port;
	const char *snapshots; /* the folder for those of other members */
	/* As places_members(). */
	unsigned (*members)(bool offline, places_name *ret, unsigned max, void *arg);
	/* The revision of the database with which the identity's bundle is known to agree; 0: etcd has not answered
	 * since the start. */
	int64_t (*revision)(void *arg);
	/* As places_known(). */
	bool (*known)(const char *address, int port, void *arg);
	/* Fills in what this server knows without its disk; name and epoch are filled in already. */
	void (*state)(struct peers_state *ret, void *arg);
	/* Another member has a later bundle, as text: install it. from: its name or address. The peers may be freed in
	 * this call. */
	void (*bundle)(const char *text, const char *from, void *arg);
	/* A member says that this server was deleted from the collective. */
	void (*deleted)(const char *why, void *arg);
	void *arg;
};

/* Asks some members at once, then now and then. */
struct peers *peers_new(const struct peers_config *config);
/* Ends all calls without `done`. NULL is fine. */
void peers_free(struct peers *peers);
/* True while etcd does not answer: members are asked more often, with growing pauses. The same value again has no
 * effect. */
void peers_search(struct peers *peers, bool wanted);
/* False during the first moments: a member may be about to say that this server's etcd was given up. */
bool peers_have_answered(const struct peers *peers);
/* The network has only come up now: the same again. */
void peers_begin_again(struct peers *peers);

/* An administrator has named this server: if it is of this collective, its bundle is taken like that of a known member. */
void peers_search_at(struct peers *peers, const char *host, int port);
/* True: it has not answered yet. */
bool peers_is_searching_at(const struct peers *peers, const char *host, int port);
/* As channel_unknown_member(), but as the argument of `collective join`. The caller frees it. */
char *peers_unknown_member(const struct peers *peers);

/* What own_address_missing() has returned on that member when it last asked for a bundle. NULL: nothing, or it has not
 * asked for minutes. The string is valid in this turn of the loop. */
const char *peers_address_missing(const struct peers *peers, const char *member);

/* A stream that another member has opened for this service. */
[[nodiscard]] int peers_accept(struct peers *peers, struct link_stream *stream, const char *member,
	const json *subject, struct err *err);

/* The calls below end with `done`, once, from the loop; the call is gone by then. peers_cancel() ends one without. A
 * member that does not answer is -ETIMEDOUT or the error of the connection; why it refuses is -EREMOTEIO. */

/* state is NULL if rc < 0. */
typedef void peers_state_fn(int rc, const char *why, const struct peers_state *state, void *arg);
struct peers_call *peers_ask_state(
	struct peers *peers, const char *member, peers_state_fn *done, void *arg);

typedef void peers_done_fn(int rc, const char *why, void *arg);
/* connect_rc: with rc -EREMOTEIO, the negative errno of the member's connection. It is 0 if the member has tried none. */
typedef void peers_reach_fn(int rc, int connect_rc, const char *why, void *arg);
/* Asks the member whether it reaches this port over TCP. If the address is one of this server's and nothing listens at
 * the port, this server does, until shortly before `done`: so a port can be tested before etcd is started there, but not
 * while it is being started. The member refuses addresses and ports that are not those of members or of their etcd. */
struct peers_call *peers_ask_reach(struct peers *peers, const char *member, const char *address,
	int port, peers_reach_fn *done, void *arg);
/* Sends a file to the member, which keeps it in its folder of snapshots as FROM@NAME, and the last SNAPSHOT_KEPT of this
 * server (peers/snapshot_file.h). name has to be valid as the name of a member. fd is closed. */
struct peers_call *peers_send_snapshot(struct peers *peers, const char *member, const char *name,
	int fd, peers_done_fn *done, void *arg);
/* Asks the member for the files in its folder of snapshots. -EOPNOTSUPP: its release can't be asked. */
struct peers_call *peers_ask_snapshots(
	struct peers *peers, const char *member, snapshot_list_fn *done, void *arg);
void peers_cancel(struct peers_call *call);

#endif
