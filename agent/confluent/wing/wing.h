/*
 * struct wing: creates and connects all that a member runs for its confluent: the client of the guard, the barriers, the relay with
 * the supply of nodes, the pipes of the bridge, the server for the keys of nodes, the record of installers, and the prober of BMCs.
 */
#ifndef WING_WING_H
#define WING_WING_H

#include <stdint.h>
#include <sys/types.h>

#include "base/err.h"
#include "identity/runtime.h"
#include "wire/json.h"

struct barrier;
struct channel;
struct database;
struct guard_client;
struct hardware;
struct history;
struct keyring;
struct member;
struct orders;
struct prober;
struct recorder;
struct service_request;
struct wing;

/* All must outlive the wing. */
struct wing_config {
	const struct runtime *rt;
	struct member *member;
	const struct keyring *keyring;
	const struct orders *orders;
	const struct history *history;
	struct channel *channel;
	struct database *database;
	/* The next five are those of struct follow_config. */
	bool joined;
	const bool *stopping;
	pid_t *bridge_pid;
	void (*behind)(bool behind, void *arg);
	bool (*files_hang)(void *arg);
	void (*delayed)(const char *members, void *arg); /* see struct apikey_config */
	void (*guard_changed)(void *arg);		 /* has to call wing_member_changed() */
	void *arg;
};

struct wing *wing_new(const struct wing_config *config);
/* End the requests of the socket first. NULL is fine. */
void wing_free(struct wing *wing);
struct hardware *wing_hardware(const struct wing *wing);
struct barrier *wing_barrier(const struct wing *wing);
struct recorder *wing_recorder(const struct wing *wing);
struct prober *wing_prober(const struct wing *wing);
struct guard_client *wing_guard(const struct wing *wing);

/* Call it after each change of the member, its orders or the guard. */
void wing_member_changed(struct wing *wing);
/* For database_config.caught_up. */
bool wing_confluents_caught_up(struct wing *wing, int64_t revision);

/* The wing's services of the channel; as channel_ops.open. */
int wing_serve_hardware(struct wing *wing, const struct service_request *r, struct err *err);
int wing_serve_video(struct wing *wing, const struct service_request *r, struct err *err);
int wing_serve_barrier(struct wing *wing, const struct service_request *r, struct err *err);
int wing_serve_pace(struct wing *wing, const struct service_request *r, struct err *err);
int wing_serve_console_log(struct wing *wing, const struct service_request *r, struct err *err);
int wing_serve_failsafe(struct wing *wing, const struct service_request *r, struct err *err);
int wing_serve_probes(struct wing *wing, const struct service_request *r, struct err *err);
int wing_serve_confluent(struct wing *wing, const struct service_request *r, struct err *err);
/* These take connections to member.port, if confluent follows: of a node, and of confluent or a remote command. */
void wing_take_node(int fd, void *arg);
void wing_take_confluent(int fd, bool remote, void *arg);
/* See apikey/apikey.h. The first takes NULL; the second is only for a wing that owes keys. */
bool wing_owes_keys(const struct wing *wing);
void wing_hurry_keys(struct wing *wing);

#endif
