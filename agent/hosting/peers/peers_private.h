/*
 * What the three parts of peers/peers.h share: the calls, the search for a later bundle, and the answers.
 */
#ifndef PEERS_PEERS_PRIVATE_H
#define PEERS_PEERS_PRIVATE_H

#include "base/list.h"
#include "base/text.h"
#include "core/prng.h"
#include "peers/peers.h"

/* The values of "ask" in the subject of a stream. */
#define PEERS_BUNDLE	"bundle"
#define PEERS_STATE	"state"
#define PEERS_REACH	"reach"
#define PEERS_SNAPSHOT	"snapshot"
#define PEERS_SNAPSHOTS "snapshots"
/* In the refusal of any other value, in all releases. */

#define PEERS_TIMEOUT	       (8 * USEC_PER_SEC)  /* for the answer to a question */
#define PEERS_TRANSFER_TIMEOUT (60 * USEC_PER_SEC) /* without any progress of a snapshot */

#define PEERS_DISPLACED_MAX 8

/* A member that has said that it lacks its address. */
struct peers_displaced {
	char member[NAME_MAX_LEN + 1];
	char text[TEXT_PRINTABLE_MAX];
	usec_t until; /* 0: the entry is free */
};

struct peers {
	struct peers_config config;
	char *snapshots;
	struct prng random;
	struct loop_timer *timer; /* the next question for a bundle */
	bool started;		  /* the first questions were asked */
	usec_t started_at;
	bool searching;
	usec_t search_at; /* while searching: etcd has been silent for long enough then */
	usec_t pause;
	unsigned turn;
	struct list questions; /* calls for a bundle */
	struct list calls;     /* those of the user */
	struct list served;
	struct peers_displaced displaced[PEERS_DISPLACED_MAX];
};

struct peers_call {
	struct list link;
	struct peers *peers;
	char *member; /* or address and port */
	json *subject;
	/* When the member's address in the registry fails, its name is tried: all servers may have got other addresses, and
	 * then no etcd tells which. */
	bool by_name;
	struct link_stream *stream;
	struct loop_timer *timeout;
	const struct buf *answer; /* during `end` with rc 0 or the member's error */
	int rc; /* why it could not even begin, or the address failed; 0: neither */
	struct err why;
	/* The call has ended, and is freed afterwards. rc 0: `answer` is complete. */
	void (*end)(struct peers_call *call, int rc, const char *why);
	union {
		peers_done_fn *done;
		peers_reach_fn *reach_done;
		peers_state_fn *state_done;
		snapshot_list_fn *list_done;
	};
	void *arg;
	struct net_listener *listener;	/* of a test of this server's port */
	struct snapshot_reader *reader; /* of a snapshot that is being sent */
	bool reading;			/* pieces of that snapshot are still to be read */
};

/* ---- peers_call.c ---- */

/* New: the subject of a stream to another member. */
json *peers_subject(const char *ask);
/* Opens a stream. address NULL: to the member with that name; otherwise to whoever answers there. A failure is reported
 * through `end`, from the loop. Takes the subject. */
struct peers_call *peers_call_new(struct peers *peers, struct list *list, const char *member,
	const char *address, int port, json *subject,
	void (*end)(struct peers_call *call, int rc, const char *why));

/* ---- peers_search.c ---- */

void peers_search_begin(struct peers *peers);
/* Of the database, with which the own bundle agrees. */
int64_t peers_revision(const struct peers *peers);
/* Asks this member for its bundle, unless that is under way. */
void peers_ask_bundle(struct peers *peers, const char *member);
/* The same for whoever answers there. */
void peers_ask_bundle_at(struct peers *peers, const char *host, int port);

/* ---- peers_serve.c ---- */

void peers_end_served(struct peers *peers);

#endif
