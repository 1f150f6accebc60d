/*
 * What the parts of struct peers share: peers.c (looking for a later bundle), peers_call.c (questions to other members),
 * peers_send.c (snapshots to them), peers_serve.c and peers_receive.c (what others ask and send).
 */
#ifndef PEERS_PEERS_PRIVATE_H
#define PEERS_PEERS_PRIVATE_H

#include "base/buf.h"
#include "base/list.h"
#include "channel/link.h"
#include "peers/peers.h"
#include "core/prng.h"
#include "trust/bundle.h"

/* The values of "ask" in the subject of a stream. */
#define PEERS_BUNDLE	"bundle"
#define PEERS_STATE	"state"
#define PEERS_REACH	"reach"
#define PEERS_SNAPSHOT	"snapshot"
#define PEERS_SNAPSHOTS "snapshots"
/* In the refusal of any other value, in all releases. */
#define PEERS_UNKNOWN "can't be asked for"

#define PEERS_PATIENCE	    (8 * USEC_PER_SEC)	/* for the answer to a question */
#define PEERS_DISK_PATIENCE (60 * USEC_PER_SEC) /* without any progress of a snapshot */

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
};

/* ---- calls to other members: peers_call.c ---- */

struct peers_call {
	struct list link;
	struct peers *peers;
	char *member; /* or address and port */
	json *subject;
	/* When the member's address in the registry fails, its name is tried: all servers may have got other addresses, and
	 * then no etcd tells which. */
	bool by_name;
	struct link_stream *stream;
	struct loop_timer *patience;
	struct buf answer;
	int rc; /* why it could not even begin, or the address failed; 0: neither */
	struct err why;
	/* The call has ended, and is freed afterwards. rc 0: `answer` is complete. */
	void (*end)(struct peers_call *call, int rc, const char *why);
	union {
		peers_done_fn *done;
		peers_state_fn *state_done;
		snapshot_list_fn *list_done;
	};
	void *arg;
	struct net_listener *listener;	/* of a test of this server's port */
	struct snapshot_reader *reader; /* of a snapshot that is being sent */
	void (*drained)(struct peers_call *call);
};

/* New: the subject of a stream to another member. */
json *peers_subject(const char *ask);
/* Opens a stream. address NULL: to the member with that name; otherwise to whoever answers there. A failure is reported
 * through `end`, from the loop. Takes the subject. */
struct peers_call *peers_call_new(struct peers *peers, struct list *list, const char *member,
	const char *address, int port, json *subject,
	void (*end)(struct peers_call *call, int rc, const char *why));
/* Ends it from the loop with this error. */
void peers_call_fail(struct peers_call *call, int rc, const char *why);
/* There was progress. */
void peers_call_extend(struct peers_call *call, usec_t patience);
/* An `end` for calls with `done`. */
void peers_call_report(struct peers_call *call, int rc, const char *why);

/* ---- looking for a later bundle: peers.c ---- */

/* Of the database, with which the own bundle agrees. */
int64_t peers_revision(const struct peers *peers);
/* Asks this member for its bundle, unless that is under way. */
void peers_ask_bundle(struct peers *peers, const char *member);
/* The same for whoever answers there. */
void peers_ask_bundle_at(struct peers *peers, const char *host, int port);

/* ---- what others ask: peers_serve.c ---- */

struct peers_served {
	struct list link;
	struct peers *peers;
	char member[NAME_MAX_LEN + 1];
	struct link_stream *stream;
	struct loop_timer *patience;
	struct worker_job *sources;	 /* the disk is read for the state */
	struct loop_timer *disk_timeout; /* for that */
	struct net_connect *connect;	 /* the test of a port */
	struct worker_job *listing;	 /* of the folder of snapshots */
	struct snapshot_writer *writer;	 /* a snapshot that is arriving */
	uint64_t left;			 /* bytes of it */
	bool writing;			 /* or making the file */
};

/* Ends the stream and frees the request. why: the error; NULL: none. */
void peers_served_end(struct peers_served *served, const char *why);
void peers_served_on_closed(int rc, const char *why, void *arg);

/* peers_receive.c: takes the stream of a snapshot. */
int peers_receive(struct peers_served *served, const json *subject, struct err *err) MUST_CHECK;

#endif
