/*
 * Members in one loop. Each has a certificate, a port of the loopback address and a channel, and sends back what it is
 * sent. All see the same registry, which the tests change.
 */
#ifndef TESTS_UNIT_CHANNEL_CHANNEL_WORLD_H
#define TESTS_UNIT_CHANNEL_CHANNEL_WORLD_H

#include "base/buf.h"
#include "channel/channel.h"
#include "tests/unit/lib/io/io_cert.h"

#define SERVED_MAX 16

enum { MGT1, MGT2, MGT3, MEMBERS };

struct served {
	struct member *by;
	struct link_stream *stream;
};

struct member {
	struct channel_member record; /* in the registry; no name: deleted */
	struct test_cert cert;
	unsigned epoch;			 /* for channel_of() */
	const char *forwarders[MEMBERS]; /* of its streams, up to the first NULL */
	const char *misses;		 /* the member in whose place it reaches itself */
	const char *refusal; /* it ends each connection with only these words; NULL: it does not */
	struct channel *channel;
	struct net_listener *listener;
	struct tls_server *tls;
	struct stream *incoming; /* in its handshake */
	struct served served[SERVED_MAX];
	unsigned opened; /* of them */
	char opened_by[NAME_MAX_LEN + 1];
	int served_closed;
	/* Takes the streams instead; NULL: as above. */
	int (*open)(struct link_stream *stream, const char *member, const json *subject,
		struct err *err, void *arg);
	void *arg;
};

struct request {
	struct link_stream *stream;
	struct buf got;
	int closed, rc;
	struct err why;
};

extern struct member members[MEMBERS];
extern struct request first, second;
extern unsigned request_flags; /* of ask() */
extern struct loop *loop;
extern bool trusts_all;	      /* whoever is dialled has a certificate of the collective */
extern bool no_registry;      /* says a member that knows nobody */
extern bool present_registry; /* a member is certain that whom it does not know was deleted */

void setup(void);
void teardown(void);
/* Gives the member another key, in the registry too. Its listener keeps the old one until serve_tls(). */
void new_key(struct member *m);
void serve_tls(struct member *m, bool knows_protocol);
/* Another channel with the member's certificate. */
struct channel *channel_of(struct member *m, const char *name, const char *collective);

/* The condition is tested in each round of the loop. */
void run_until(bool (*condition)(void));
void run_for(usec_t time);
/* The same without waiting. */
void leap(usec_t time);

/* Sends "hello"; it is answered when that has come back. */
[[nodiscard]] int ask_with(
	struct request *r, struct channel *channel, const char *member, struct err *err);
void ask(struct request *r, unsigned from, const char *member);
void dial(struct request *r, unsigned from, int port);
bool first_is_over(void);
bool both_are_over(void);
void first_is_answered(void);
/* part: of the reason. */
void first_fails_with(const char *part);
struct channel_status status_of(unsigned member);

#endif
