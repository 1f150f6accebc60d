/*
 * struct state: what a member remembers across restarts, in its state folder. A lock keeps a second
 * agent out. Three files hold the member's lease (so that a restart within the TTL moves no node),
 * the etcd cluster that it follows (so that another cluster or a restored backup is noticed), and
 * the reason of a hold. A fourth exists just after etcd has returned with the old leases.
 *
 * The lease is valid for this boot of the machine and not in a copy of the folder; without a valid lease file the member gets
 * a new lease. Each file names its collective; the file of another collective is ignored.
 *
 * The lease is worthless after a power cut, so only the other files are synced. One of these that is empty or can't be read
 * does not count as missing: release 0.9.0 did not sync them, and a member without them would accept any etcd.
 */
#ifndef MEMBER_STATE_H
#define MEMBER_STATE_H

#include <stdint.h>

#include "base/err.h"

struct loop;
struct state;
struct worker;

struct state_lease {
	int64_t id;
	int64_t ttl; /* seconds, as requested from etcd */
};

struct state_etcd {
	uint64_t cluster_id; /* 0: unknown */
	int64_t revision;    /* the highest seen; 0: none */
	uint64_t raft_term;  /* the highest seen; 0: none */
};

/* Creates the folder if it is missing, and locks it. -EALREADY: another agent holds the lock. */
[[nodiscard]] int state_open(struct state **ret, const char *folder, struct err *err);
void state_close(struct state *state);
/* Keeps the lease beside this socket, too, and takes it from there if the folder has none: the folder may have been
 * removed or changed. Call it before state_write_beside(). */
void state_mirror_lease(struct state *state, const char *socket);
/* From now on the worker writes the files, so that the loop never waits for the disk. The save
 * functions below then always return 0; write errors are logged. */
void state_write_beside(struct state *state, struct loop *loop, struct worker *worker);
/* Ends that: from now on the save functions write the files themselves and return their errors. */
void state_write_directly(struct state *state);

/* coord_has_old_leases() held at the last save, so the next run of the agent has to assume it, too. */
bool state_old_leases(const struct state *state);
[[nodiscard]] int state_save_old_leases(struct state *state, bool old, struct err *err);

/* The lease saved for this member, collective and boot; id 0: none. */
struct state_lease state_lease(
	const struct state *state, const char *collective_id, const char *name);
/* lease->id 0 removes the file. */
[[nodiscard]] int state_save_lease(struct state *state, const char *collective_id, const char *name,
	const struct state_lease *lease, struct err *err);

/* *ret is all 0 if nothing is saved for this collective. -EBADMSG: the file exists, but what it had is lost. */
[[nodiscard]] int state_etcd(const struct state *state, const char *collective_id,
	struct state_etcd *ret, struct err *err);
/* etcd NULL removes the file. */
[[nodiscard]] int state_save_etcd(struct state *state, const char *collective_id,
	const struct state_etcd *etcd, struct err *err);

/* Why the member is on hold (member/member.h), or NULL; the caller frees the text. A damaged file is a hold,
 * too. Saving NULL ends the hold. */
char *state_hold(const struct state *state, const char *collective_id);
[[nodiscard]] int state_save_hold(
	struct state *state, const char *collective_id, const char *why, struct err *err);

/* The kernel's id of this boot: 36 characters. */
const char *state_boot_id(const struct state *state);

#endif
