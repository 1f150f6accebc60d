/*
 * struct address_list: the addresses of this host, for the registry, certificates and invitations.
 */
#ifndef IDENTITY_ADDRESS_H
#define IDENTITY_ADDRESS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"

#define ADDRESS_LIST_MAX 16

struct address_list {
	size_t n;
	char *at[ADDRESS_LIST_MAX]; /* the preferred one first; at least one */
	bool guessed; /* the first one is any: perhaps the network of the others is not there yet */
};

/*
 * Lists the addresses. The first one is the preferred address, which is the first of these that
 * exists:
 *
 * - `configured`, if not NULL
 * - the address from which this host reaches the first endpoint on another one that has a numeric address,
 *   as address_lasting() replaces it
 * - that of an endpoint on this host
 * - the first one that can be expected to last, in the order of the interfaces
 * - the loopback address
 *
 * The function makes no name lookups and sends no packets.
 */
void address_list_init(struct address_list *list, const char *configured,
	const char *const *endpoints, size_t n_endpoints);
void address_list_done(struct address_list *list);

/* Returns the address of this host in the same network that can be expected to last longest, or else `address`.
 * For one of keepalived (identity/floating.h) it also considers other networks.
 * if_expiring: only a temporary or deprecated one is replaced. The caller frees it. */
char *address_lasting(const char *address, bool if_expiring);
/* True: in some subnet, this host has no address but those that keepalived moves. */
bool address_subnet_floats(void);
/* True: an interface has this address, also if the list is too short for it. */
bool address_is_here(const char *address);
/* True: no program can listen at this address here. False for NULL and for names. */
bool address_is_foreign(const char *address);
/* Sets the error for such a member.address on that server, with the remedy. */
int address_foreign_error(const char *address, const char *server, struct err *err);

#endif
