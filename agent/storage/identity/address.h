/*
 * What the kernel knows of this host's addresses: struct address_list has them for the registry, certificates and
 * invitations, and struct address_survey answers the questions of identity/own_address.h.
 */
#ifndef IDENTITY_ADDRESS_H
#define IDENTITY_ADDRESS_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/macros.h"

#define ADDRESS_LIST_MAX  16
#define ADDRESS_PLACE_MAX 24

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

/* The usable addresses at one moment, without loopback. The strings that it returns belong to it, and are NULL if there
 * is no such address, or if `address` is NULL. */
struct address_survey *address_survey_new(void);
void address_survey_free(struct address_survey *survey);
DEFINE_CLEANUP(struct address_survey *, address_survey_free)
/* As address_list_init() and address_lasting(), for a decision that has to see the addresses of one moment. The latter may
 * return `address` itself. */
void address_survey_list(const struct address_survey *survey, struct address_list *list,
	const char *configured, const char *const *endpoints, size_t n_endpoints);
const char *address_survey_lasting(const struct address_survey *survey, const char *address);
/* The interface that has the address, and the length of its prefix: "eth0/24". */
const char *address_survey_place(const struct address_survey *survey, const char *address);
/* The lasting address that replaces a temporary or deprecated one. */
const char *address_survey_successor(const struct address_survey *survey, const char *address);
/* A lasting address of the same family in the network of `address`, or else one on its interface. place: where
 * `address` was; "": not known. */
const char *address_survey_near(
	const struct address_survey *survey, const char *address, const char *place);
/* It is the same for the same addresses. */
uint64_t address_survey_digest(const struct address_survey *survey);

/* Returns the address of this host in the same network that can be expected to last longest, or else `address`.
 * For one of keepalived (identity/floating.h) it also considers other networks. The caller frees it. */
char *address_lasting(const char *address);
/* True: the kernel has no route to this address. False for names. */
bool address_lacks_route(const char *address);
/* True: an interface has this address, also if the list is too short for it. */
bool address_is_here(const char *address);
/* True: no interface has this address, or etcd can't use it, as a link-local one of IPv6. False for NULL and for names. */
bool address_is_foreign(const char *address);
/* Sets the error for such a member.address on that server, with the remedy. */
int address_foreign_error(const char *address, const char *server, struct err *err);

#endif
