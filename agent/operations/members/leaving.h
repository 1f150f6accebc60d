/*
 * What a server would take away from its present collective when it joins another one, or lose itself. This is about
 * collectives with the built-in etcd.
 */
#ifndef COMMAND_LEAVING_H
#define COMMAND_LEAVING_H

#include <stddef.h>

#include "base/err.h"
#include "base/name.h"
#include "base/usec.h"

struct command_env;
struct command;
struct leaving_claim;

/* Until then the etcd of a server that was deleted has usually been replaced by that of another one. */
#define LEAVING_LIMIT (65 * USEC_PER_SEC)

/* True: this server is still finding out whether it is a member, and whether the others are lost or stay; or it was deleted
 * and its etcd is still needed. waited: since the command has begun. */
bool leaving_takes_time(const struct command_env *env, usec_t waited);
/* -EBUSY: the others of its collective need this server's etcd, or that is not known. */
[[nodiscard]] int leaving_check(const struct command_env *env, struct err *err);
/* Voters that leave at the same moment must not count on each other. So each writes etcd/leaving/NAME first, in a transaction
 * that requires a majority of voters without such a key. The key is on the member's lease, and counts only while it is newer
 * than active/NAME, which an agent writes again when it starts.
 *
 * NULL: this server needs no claim. Otherwise done is called once, from the loop; free the claim then. */
struct leaving_claim *leaving_claim_new(
	const struct command_env *env, void (*done)(int rc, const char *why, void *arg), void *arg);
/* The key stays. NULL is fine. */
void leaving_claim_free(struct leaving_claim *claim);
/* The server stays after all. */
void leaving_withdraw(const struct command_env *env);

/* -EBUSY: no other server could keep the database if this member was deleted, or that is not known.
 * ret_keeper: a member that must not be deleted first; "": none. */
[[nodiscard]] int leaving_check_deletion(const struct command_env *env, const char *server,
	char ret_keeper[NAME_MAX_LEN + 1], struct err *err);
/* For the administrator who deletes that member: its etcd has to run on for a while; NULL: it has not. New. */
char *leaving_still_needed(const struct command_env *env, const char *server);

/* The nodes, groups and accounts that no other server has. */
struct leaving_own {
	size_t nodes, groups;
	size_t accounts; /* users and user groups */
};
[[nodiscard]] int leaving_count_own(
	const struct command *cmd, struct leaving_own *ret, struct err *err);

#endif
