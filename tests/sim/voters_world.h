/*
 * struct vsim: servers with an agent and an etcd each, and a model of how etcd changes its members.
 *
 * voters_etcd.c is etcd, with what was measured: changes are refused for five seconds after a
 * connection; a learner that has died is promoted all the same; a removal that got no answer may be
 * carried out later; a power failure of all servers undoes a change that no write has followed.
 * Two members have a connection only if at least one of them listens where it is listed.
 * voters_agent.c is the collective's leader, and the agent of each server. voters_fault.c breaks
 * things, and voters_check.c looks at each step.
 */
#ifndef TESTS_SIM_VOTERS_WORLD_H
#define TESTS_SIM_VOTERS_WORLD_H

#include <stdint.h>

#include "base/macros.h"
#include "core/prng.h"
#include "core/voters.h"
#include "tests/sim/runner.h"

#define VSIM_SERVERS	   7
#define VSIM_LISTED	   10
#define VSIM_IDS	   4096
#define VSIM_REPLACE_AFTER (600 * USEC_PER_SEC)
#define VSIM_SEC(n)	   ((usec_t)(n)*USEC_PER_SEC)
#define VSIM_MS(n)	   ((usec_t)(n)*USEC_PER_MSEC)

enum vsim_mutation {
	VSIM_SOUND,
	VSIM_LEARNERS_LIVE, /* a learner counts as alive, whether it answers or not */
	VSIM_VOTERS_LIVE,   /* so does a voter */
	VSIM_ALL_READY,	    /* a server counts as ready although it is off */
	VSIM_NO_WRITE,
	VSIM_HASTY,	   /* a voter is replaced as soon as it is silent */
	VSIM_LOST_AGAIN,   /* lost data are blamed on the new member, too */
	VSIM_NO_MEMORY,	   /* learners that have failed are forgotten at once */
	VSIM_OLD_LIST,	   /* a server takes an old list for the present one */
	VSIM_EMPTY_START,  /* an etcd that has lost its data is started again without */
	VSIM_ALL_IN_PLACE, /* a voter counts as listening where it is listed */
	VSIM_MOVE_AT_ONCE, /* a voter is listed at a new address as soon as it wants that */
	VSIM_NO_PARKING,   /* a voter keeps its URL until its own is free */
	VSIM_MUTATIONS
};

/* A place is a host number and a port, which is all that a URL has. */
#define VSIM_PORT	       9
#define VSIM_PLACE(host, port) ((unsigned)(host)*100 + (unsigned)(port))

/* An etcd member. */
struct vsim_entry {
	uint64_t id;
	int server;
	unsigned address; /* as listed */
	bool learner, started;
};

struct vsim_list {
	struct vsim_entry at[VSIM_LISTED];
	size_t n;
};

struct vsim_server {
	bool member;	     /* of the collective */
	bool power, agent;   /* agent: it runs if there is power */
	usec_t power_at;     /* when the power returns; USEC_NEVER: the server is lost */
	usec_t agent_at;     /* when the agent starts again */
	usec_t active_until; /* the lease of an agent that has died */
	bool able, broken;   /* broken: a new etcd never starts there, and nobody knows */
	bool upgraded;	     /* its etcd runs with a former version */
	unsigned address;    /* the place that it wants for its etcd */
	unsigned home;	     /* the one that it has left, and may want again; 0: none */
	usec_t vanished_at; /* since then it lacks the address at which its etcd listens; 0: it has it */
	/* on disk */
	uint64_t noted, data; /* ids; 0: none */
	uint64_t index;
	/* the process */
	bool runs;
	bool ordered;			 /* the leader has ordered its restart */
	unsigned listens;		 /* where it runs, or ran last */
	usec_t connected, copied, opens; /* instants */
	usec_t served;			 /* when it last took part */
	usec_t steady;			 /* the same, so long that the leader must have seen it */
	/* the agent */
	struct vsim_list copy, backup;
	uint64_t lost;
	unsigned
		published; /* the place that the leader takes it to want; it needs quorum to tell another */
	usec_t wake;
};

struct vsim_request {
	enum voters_kind kind;
	uint64_t id;
	int server;
	unsigned address;
	usec_t due, again;
	bool failed, busy;
};

/* What the collective's leader remembers; it begins with nothing. */
struct vsim_lead {
	int server; /* -1: there is none */
	usec_t wake, next;
	usec_t failed_at[VSIM_SERVERS];
	struct vsim_seen {
		uint64_t id, index;
		bool answers;
		usec_t answers_since, well_at, unstarted_at;
	} seen[VSIM_LISTED];
	struct vsim_request sent;
};

struct vsim {
	const struct runner_world *world;
	char *violation;
	bool failed;
	struct prng prng;
	usec_t now;
	unsigned wanted;
	struct vsim_server servers[VSIM_SERVERS];
	/* etcd */
	struct vsim_list list;
	struct vsim_list written; /* as at the last write */
	bool unwritten;
	usec_t changed;
	uint64_t index, last_id;
	unsigned last_host; /* of all places so far */
	int leads;	    /* the server of etcd's leader; -1: none */
	usec_t election;
	struct vsim_request late;
	bool begun[VSIM_IDS]; /* this id has had data */
	struct vsim_lead lead;
	/* checks and counts */
	bool calm;
	usec_t disturbed, readdressed, two_since;
	unsigned relistings; /* since the last change of an address */
	unsigned long changes, steps, faults;
};

void vsim_fail(struct vsim *w, const char *fmt, ...) PRINTF_LIKE(2, 3);
void vsim_trace(const struct vsim *w, const char *fmt, ...) PRINTF_LIKE(2, 3);
bool vsim_chance(struct vsim *w, unsigned percent);
usec_t vsim_between(struct vsim *w, usec_t least, usec_t most);

/* ---- etcd ---- */

enum vsim_answer { VSIM_OK, VSIM_REFUSED, VSIM_SILENCE };

void vsim_found(struct vsim *w);
/* Returns a place that nobody has had. */
unsigned vsim_new_place(struct vsim *w);
/* The member's etcd listens where it is listed, or would if it ran. */
bool vsim_is_in_place(const struct vsim *w, const struct vsim_entry *e);
/* The member's server takes part in the cluster. */
bool vsim_serves(const struct vsim *w, const struct vsim_entry *e);
bool vsim_has_quorum(const struct vsim *w);
/* Also in what has started. */
bool vsim_differ(const struct vsim_list *a, const struct vsim_list *b);
size_t vsim_voters(const struct vsim_list *list);
struct vsim_entry *vsim_find(struct vsim_list *list, uint64_t id);
enum vsim_answer vsim_ask(struct vsim *w, const struct vsim_request *request);
/* Time has passed: members catch up, removed ones end, a leader is elected. */
void vsim_settle(struct vsim *w);
/* All servers lose power at once. */
void vsim_forget(struct vsim *w);

/* ---- agents ---- */

bool vsim_active(const struct vsim *w, int server);
bool vsim_wants_restart(const struct vsim_server *s);
/* Another agent of the collective leads in a moment. */
void vsim_depose(struct vsim *w);
void vsim_agents(struct vsim *w);
usec_t vsim_next(const struct vsim *w);
/* Something in etcd concerns the agents: the list was written, or etcd answers again. */
void vsim_wake_all(struct vsim *w);
void vsim_stop_etcd(struct vsim *w, int server);
void vsim_stop_agent(struct vsim *w, int server, usec_t duration);

/* ---- faults ---- */

void vsim_power_off(struct vsim *w, int server, usec_t duration);
/* The servers in this set of bits may take other addresses by themselves: a voter remains that they can find. */
bool vsim_may_leave(const struct vsim *w, unsigned servers);
void vsim_fault(struct vsim *w);
/* A request arrives in this moment: a good one to die. */
void vsim_strike(struct vsim *w, const struct vsim_request *request);
void vsim_repair(struct vsim *w);

/* ---- checks ---- */

/* etcd has accepted a request. */
void vsim_check_change(
	struct vsim *w, const struct vsim_request *request, const struct vsim_list *before);
void vsim_check_time(struct vsim *w);
/* What differs from the table in core/voters.h, or is not well; NULL: nothing. */
const char *vsim_missing(const struct vsim *w);

#endif
