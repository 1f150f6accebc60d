/*
 * Where the members of the collective can be reached, by the registry.
 */
#ifndef PEERS_PLACES_H
#define PEERS_PLACES_H

#include "base/name.h"

struct bundle;
struct member;
struct roster;

/* Puts into the bundle where a server that knows neither etcd nor the registry can ask for the present bundle: the
 * addresses of up to BUNDLE_MEMBERS_MAX members other than `self`. Those that are still right stay, so the list changes
 * only if one of them does, or if there is room for a new member. True: it has changed. */
bool places_update(struct bundle *bundle, const struct roster *roster, const char *self);

typedef char places_name[NAME_MAX_LEN + 1];
/* The names of the other members, by the registry or, before etcd has answered, by the copy on disk. offline: only those
 * that are not active, and none without quorum. Returns how many there are, at most max. */
unsigned places_members(struct member *member, bool offline, places_name *ret, unsigned max);

/* True if a member, or its etcd, has this port at this address, by the registry and etcd/hosts/. */
bool places_known(struct member *member, const char *address, int port);

/* True if a member is at this address, by the registry. */
bool places_is_member(const struct member *member, const char *address);

#endif
