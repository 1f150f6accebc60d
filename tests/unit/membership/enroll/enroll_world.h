/*
 * struct world: an inviter and its joiners in one loop, without etcd. The enroll_server listens on
 * a free port of the loopback address, and the world registers members in its place.
 */
#ifndef TESTS_UNIT_ENROLL_ENROLL_WORLD_H
#define TESTS_UNIT_ENROLL_ENROLL_WORLD_H

#include "base/err.h"
#include "enroll/client.h"
#include "enroll/invitations.h"
#include "enroll/server.h"
#include "trust/bundle.h"
#include "trust/ca.h"
#include "trust/token.h"

enum world_redeem {
	WORLD_REGISTERS, /* at once */
	WORLD_HOLDS,	 /* until the test answers */
	WORLD_FAILS,	 /* at once, with fail_code, fail_applied_never and fail_text */
};

struct world {
	struct loop *loop;
	struct worker *worker;
	struct invitations *invitations;
	struct enroll_server *server;
	const char *address;					   /* to listen on */
	void (*other)(int fd, enum sort_client client, void *arg); /* for the next server */
	int port;
	char server_text[80]; /* "127.0.0.1:PORT" */
	struct bundle *bundle;
	char *bundle_text;
	struct ca *ca;
	char *certificate, *key; /* the server's */

	enum world_redeem redeem;
	enum enroll_code fail_code;
	bool fail_applied_never;
	const char *fail_text;
	struct enroll_redeem *held[64];
	unsigned held_count;
	unsigned redeems, registered, cancels, refusals;
	bool last_used_before;
	char last_peer[64];
	struct err last_refusal;
	unsigned answered;
	int done_rc; /* of the last enroll_redeem_done() */
	struct err done_err;
};

extern struct world world;

void world_setup(void);
void world_teardown(void);
void world_start_server(void);
/* As if the process had died: nobody gets an answer, and the invitations are read from their file
 * again. */
void world_kill_server(void);
/* Makes each write of the invitations fail, or lets them succeed again. */
void world_block_writes(bool block);

/* A new token for a name, made `age` ago. secret_free() it. */
char *world_invite(const char *name, usec_t age, usec_t ttl);
struct privkey *world_new_key(void);
/* Registers and answers a held redeem, and waits until the invitation's file says so. */
void world_register(struct enroll_redeem *redeem);
/* The same without waiting. */
void world_answer(struct enroll_redeem *redeem);
/* Delays all writes to disk until it is called with false. */
void world_hold_disk(bool hold);
/* Waits until all changes of the invitations are on disk. Returns the error of the write. */
int world_settle(void);

struct joiner {
	struct enroll_client *client;
	bool done;
	int rc;
	enum enroll_code code;
	char *why; /* or what it has to reach */
	char *certificate, *bundle;
	struct privkey *own; /* NULL: the test owns the key */
};

/* key NULL: a new one. */
void joiner_start(
	struct joiner *j, const char *server, const char *token, const struct privkey *key);
void joiner_start_with_timeout(struct joiner *j, const char *server, const char *token,
	const struct privkey *key, usec_t timeout);
void joiner_done(struct joiner *j);
/* Starts, waits for the result, leaves it in j. */
void joiner_run(struct joiner *j, const char *token, const struct privkey *key);

/* Runs the loop until cond(arg) holds; the test fails after 20 s. */
void world_run_until(bool (*cond)(void *arg), void *arg);
bool joiner_is_done(void *joiner);
bool one_is_held(void *unused);
/* Compare the server's stats with a number. */
bool connections_are(void *unsigned_number);
bool waiting_are(void *unsigned_number);

#endif
