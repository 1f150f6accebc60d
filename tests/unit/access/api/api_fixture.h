/*
 * The socket server in a folder of its own. By default, the operation "wait" leaves its request open in api.pending,
 * "stream" sends a long answer, and "show" answers at once.
 */
#ifndef TESTS_UNIT_API_API_FIXTURE_H
#define TESTS_UNIT_API_API_FIXTURE_H

#include "api/server.h"

#define DONE	    "{\"_requestdone\":1}"
#define SHOW	    "{\"collective\":{\"operation\":\"show\"}}"
#define OUR_VERSION "{\"version\":{\"value\":\"" PACKAGE_VERSION "\"}}"
#define GET(path)   "{\"operation\":\"retrieve\",\"path\":\"" path "\"}"
#define ERROR(code, text)                                                                          \
	"{\"errorcode\":" code ",\"error\":\"" text "\",\"detail\":\"{\\\"error\\\": \\\"" text    \
	"\\\"}\"}"
#define REFUSAL                                                                                    \
	"{\"collective\":{\"error\":\"collective management commands may only be used by "         \
	"root\"}}"

#define STREAM_FRAMES 2000
#define STREAM_SIZE   4000

struct client;

struct api_fixture {
	char folder[32];
	char path[64];
	struct loop *loop;
	struct api_server *server;
	enum api_access access; /* of new connections */
	struct api_request *pending;
	int started, cancelled;
	int streamed; /* frames that "stream" has sent */
	bool watch;   /* "wait" sets a hook for the client's going away */
};

extern struct api_fixture api;

/* For api_options.authorize: returns api.access. */
enum api_access api_authorize(int fd, const struct net_peer *peer, void *arg);
/* other: replaces the handlers described above; NULL: does not. */
void api_start(const struct api_options *changes, const struct api_handlers *other);
void api_start_default(void);
void api_stop(void);
/* The same with one client, which has been greeted. */
void api_start_with_client(struct client *c);
void api_stop_with_client(struct client *c);

/* For loop_until(). */
bool api_has_pending(void *arg);
bool api_was_cancelled(void *arg);
/* It is root, and has connected beyond the limit. */
void client_expect_spare(struct client *c);

#endif
