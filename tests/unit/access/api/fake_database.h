/*
 * A struct api_database whose plans are written to a simulated etcd, the socket server in front of it, and macros for
 * requests about nodes and groups and the expected answers.
 */
#ifndef TESTS_UNIT_API_FAKE_DATABASE_H
#define TESTS_UNIT_API_FAKE_DATABASE_H

#include "api/resources.h"
#include "base/text.h"
#include "io/loop.h"
#include "tests/lib/suite.h"
#include "tests/unit/access/api/api_client.h"
#include "tests/unit/access/api/api_fixture.h"
#include "tests/unit/logic/plan/plan_rig.h"

struct fake_database {
	struct world world;
	struct member member;
	struct api_resources *resources;
	struct admission *admission;
	struct api_age age;
	const char *unreadable; /* why there is no database to read; NULL: there is one */
	bool starting;		/* api_database.starting() */
	uint64_t to_load;	/* api_database.progress() changes with so many calls */
	const char *refusal;	/* why nothing may be written; NULL: writing works */
	int doubt; /* the result of the next write, although it is applied; 0: the true one */
	bool hold; /* writes wait for fake_finish_write() */
	struct api_write *held;	       /* the write that waits */
	int forgotten;		       /* calls of api_database.forget() */
	bool standalone;	       /* the next change has a database made */
	int foundings;		       /* calls of api_database.found() that had something to do */
	struct api_founding *founding; /* under way, until fake_founded() */
};

extern struct fake_database fake;

/* Starts the server, with the nodes of furnish_nodes(), and connects. */
void fake_start(struct client *c);
void fake_stop(struct client *c);
void fake_put(const char *key, const char *value);
/* Ends the founding; why NULL: there is a database now. */
void fake_founded(const char *why);
/* Carries out the write fake.held. */
void fake_finish_write(void *arg);

#define ASK(operation, path, parameters)                                                           \
	"{\"operation\":\"" operation "\",\"path\":\"" path "\",\"parameters\":" parameters "}"
#define BARE(operation, path) "{\"operation\":\"" operation "\",\"path\":\"" path "\"}"
#define ITEM(name)	      "{\"item\":{\"href\":\"" name "\"}}"
#define NODE(node, inner)     "{\"databynode\":{\"" node "\":{" inner "}}}"
#define REFUSED(code, text)   "{\"errorcode\":" code ",\"error\":\"" text "\""

struct conversation {
	const char *request;
	const char *replies[8]; /* the beginning of each frame but the last, which must be DONE */
};

void fake_talk(struct client *c, const struct conversation *conversations, size_t n);

#define TALK(...)                                                                                  \
	do {                                                                                       \
		static const struct conversation conversations_[] = {__VA_ARGS__};                 \
		struct client c_;                                                                  \
		fake_start(&c_);                                                                   \
		fake_talk(&c_, conversations_, ARRAY_SIZE(conversations_));                        \
		fake_stop(&c_);                                                                    \
	} while (0)

#endif
