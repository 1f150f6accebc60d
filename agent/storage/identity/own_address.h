/*
 * struct own_address: the one owner of this server's address. It gathers the facts for core/home.h from the configuration,
 * the kernel and its caller, and stores the home in the file `home` of paths.state_dir:
 *
 *     COLLECTIVE_ID MEMBER ADDRESS INTERFACE/PREFIX
 *
 * A file that is missing, damaged or another member's means that the server has no home yet. With an external etcd it
 * has none, and the address is decided only when the agent starts.
 */
#ifndef IDENTITY_OWN_ADDRESS_H
#define IDENTITY_OWN_ADDRESS_H

#include "core/home.h"
#include "identity/runtime.h"

struct addrinfo;

/* What the built-in etcd and the other members tell. A field without a comment is that of struct home_facts. */
struct own_address_evidence {
	const char *former; /* where etcd was last; it is the home if none is stored */
	const char *stored; /* the address in the files of this server's etcd */
	bool private; /* etcd listens on loopback until a server joins, so there is no home yet */
	bool shared;  /* etcd has a member on another server, which can't reach loopback */
	const struct addrinfo *named; /* of the name in member.address */
	bool resolving, registered;
	const char *listed, *reached;
};

struct own_address *own_address_new(void);
/* After the workers. NULL is fine. */
void own_address_free(struct own_address *own);

/* For runtime.address: the name in member.address, or else the address. It changes only to one that the server has. */
const char *own_address_announced(const struct own_address *own);
/* The last decision. */
const struct home_choice *own_address_choice(const struct own_address *own);
/* What is missing and what is used instead, for a finding; new. NULL: nothing is missing. */
char *own_address_missing(const struct own_address *own);

/* Decides without evidence. Call it whenever the identity was loaded. joined: a former home does not count. */
void own_address_begin(const struct runtime *rt, bool joined);
/* Decides again, and stores a new home. */
void own_address_update(const struct runtime *rt, const struct own_address_evidence *evidence);
/* Returns what would be decided now without evidence, and changes nothing. */
struct home_choice own_address_preview(const struct runtime *rt);
/* Returns the address to which a private etcd moves when the first joiner has reached this server at `reached`. The
 * caller frees it. */
char *own_address_for_joiner(
	const struct conf *conf, const char *reached, const struct addrinfo *named);

/* member.address, unless it is a name; NULL: there is none. */
const char *own_address_configured(const struct conf *conf);

#endif
