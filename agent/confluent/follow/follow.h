/*
 * struct follow: the agent's side of a confluent that follows it. It keeps the control link to the bridge
 * (bridge/message.h), sends the view (follow/view.h) and what confluent is allowed (follow/permit.h), and is the supply of
 * struct hardware.
 */
#ifndef FOLLOW_FOLLOW_H
#define FOLLOW_FOLLOW_H

#include <stdint.h>
#include <sys/types.h>

#include "barrier/asker.h"
#include "hardware/supply.h"
#include "identity/runtime.h"
#include "wire/json.h"

struct barrier;
struct channel;
struct database;
struct follow;
struct guard_client;
struct history;
struct incidents;
struct keyring;
struct member;
struct orders;
struct roster_member;
struct servers_watch;

struct follow_config {
	const struct runtime *rt;
	const bool *stopping; /* the agent is, and its next run goes on with the consoles */
	struct member *member;
	const struct keyring *keyring;
	const struct orders *orders;
	const struct history *history;
	struct channel *channel;
	struct guard_client *guard;
	bool joined; /* just now, so what confluent has loaded is from another collective */
	struct database *database;
	/* These five are used from the loop only, so they may be freed first. */
	struct barrier *barrier, *pace, *polls;
	struct servers_watch *servers;
	struct incidents *incidents;
	bool (*files_hang)(void *arg); /* see struct permit_facts */
	/* Confluent has begun, or ceased, to get changes later than member.ttl. */
	void (*behind)(bool behind, void *arg);
	void *arg;
	pid_t *bridge_pid; /* is set to that of the bridge while it is connected, else to 0 */
};

/* A supply_new_fn; arg is a struct follow_config, which is copied. The `self` of the result is the struct follow. */
struct supply follow_supply(const struct supply_config *supply, void *arg);
/* For barrier_config.applied, .needed, .withheld and .asked. */
int64_t follow_applied(const struct follow *follow);
int64_t follow_needed(const struct follow *follow);
int64_t follow_withheld(const struct follow *follow);
void follow_asked(struct follow *follow, int64_t revision, const json *needs, enum asker asker);
/* The revision that confluent has; INT64_MAX unless it follows, since a load brings it up to date at once. */
int64_t follow_progress(const struct follow *follow);
/* The state of follow/permit.h, for `show -v`. */
void follow_permit_info(const struct follow *follow, struct sm_info *ret);
/* True: the running bridge is too old, and needs a restart. */
bool follow_bridge_is_outdated(const struct follow *follow);
/* True: the member has dropped out so recently that its confluent may not have stopped serving nodes yet. */
bool follow_may_still_serve(const struct follow *follow, const struct roster_member *member);

#endif
