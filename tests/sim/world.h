/*
 * struct world: a simulation of a few agents' coordination cores, one etcd and a network, in
 * virtual time, all from one seed.
 *
 * First there is a time of faults. Then everything is healed, and the world runs on without faults.
 * check.c checks the guarantees after each step. enum mutation lists ways to break the code on
 * purpose, which show that the checks can fail. Faults are in faults.c, requests and replies in
 * wire.c, listings and watches in view.c, processes, clocks and the schedule in world.c.
 *
 * Each agent has a clock of its own, which runs up to 5 % fast or slow. All times in struct world
 * are true time.
 */
#ifndef TESTS_SIM_WORLD_H
#define TESTS_SIM_WORLD_H

#include <stdint.h>

#include "core/coord.h"
#include "core/prng.h"
#include "tests/sim/etcd_model.h"

#define AGENTS_MAX 6
#define SIM_TTL	   6
#define SIM_FAULTS (60 * USEC_PER_SEC) /* how long faults last */

enum mutation {
	MUTATION_NONE,
	MUTATION_MARGIN,  /* agents take leases for valid for too long */
	MUTATION_ACTING,  /* a leader acts even if its lease is not valid */
	MUTATION_FENCE,	  /* a leader's writes do not compare the leader key */
	MUTATION_CREATE,  /* campaigns do not compare that there is no leader key */
	MUTATION_RECORD,  /* writes do not compare the member's record */
	MUTATION_LEASES,  /* the leader key is put without its lease */
	MUTATION_DEAF,	  /* a request that timed out is reported as applied */
	MUTATION_SENT,	  /* a lease counts from the last copy of a keepalive */
	MUTATION_PROMISE, /* a shorter lease replaces the saved one at once */
	MUTATION_COUNT
};

enum net { NET_FINE, NET_CUT, NET_NO_REPLIES };

struct agent {
	char name[16];
	char instance[40];
	char key[16];	    /* fingerprint of its private key */
	struct coord *core; /* NULL while it is not running */
	unsigned run;	    /* counts the starts */
	bool twin;	    /* it has the same name as agent 0 */
	bool voting;	    /* as invited */
	/* Its clock: offset + true time * (1 + ppm / 1e6). */
	usec_t offset;
	int ppm;
	bool paused, frozen;
	usec_t paused_at, resumes_at;
	enum net net;
	int64_t ttl; /* as configured: at most SIM_TTL */
	int64_t saved_lease, saved_ttl;
	uint64_t raft_term; /* the highest one in the replies to this run */
	usec_t promised; /* the latest coord_lease_end() of any run, which a guard may still have */
	usec_t unpromised_until; /* an operator has removed its registration */
	bool stopping, rejoin;
	bool copy; /* it is a twin that runs on a copy of agent 0's files */
	bool down; /* it is not started again */
	/* Its watch. */
	bool watching, deaf, watch_due;
	unsigned next_change; /* index into etcd's changes */
	int64_t seen;	      /* the agent has got all changes up to this revision */
	unsigned listings;
	usec_t listed_at;
	usec_t wake;
	/* By kind of request: one is outstanding. There must never be two. */
	bool outstanding[ACTION_COUNT];
};

enum step_kind {
	STEP_WAKE,
	STEP_RESUME,
	STEP_START,
	STEP_ARRIVE,
	STEP_REPLY,
	STEP_TIMEOUT,
	STEP_AGAIN,
	STEP_LIST,
	STEP_WATCH,
	STEP_VIEW_LOST,
	STEP_HEAL_NET,
	STEP_ETCD,
	STEP_FAULT,
	STEP_WORK,
	STEP_REJOIN,
	STEP_SPACE,
	STEP_PART,	  /* a step of struct world_part, outside of any agent's process */
	STEP_PART_INSIDE, /* likewise, within the process of the agent */
};

struct request;

struct step {
	usec_t at;
	uint64_t order;
	enum step_kind kind;
	int agent;
	unsigned run;
	struct request *request;
	int part; /* STEP_PART…: the arguments of world_schedule_part() */
	void *what;
};

struct world;

/* Another component of each agent, simulated beside the coordination core. */
struct world_part {
	/* The agent's coordination core was just made, or is about to be freed. */
	void (*start)(struct world *w, int agent);
	void (*stop)(struct world *w, int agent);
	void (*step)(struct world *w, int agent, int part, void *what);
	/* Called after each step that may concern this agent. */
	void (*after)(struct world *w, int agent);
};

/* Counters over all worlds of a run. */
struct world_tally {
	uint64_t leaderships;
	uint64_t work_done, work_refused; /* writes of leaders */
	uint64_t moves[4][8][8];	  /* transitions by machine, from, to */
};

struct world_options {
	uint64_t seed;
	enum mutation mutation;
	bool trace;
	struct world_tally *tally;
	const struct world_part *part; /* NULL: cores alone */
	void *part_arg;
	usec_t faults; /* how long they last; 0 for SIM_FAULTS */
};

struct world {
	uint64_t seed;
	struct prng prng;
	enum mutation mutation;
	bool trace;
	bool tampering;	 /* an operator changes leader keys and leases by hand */
	bool faulty;	 /* faults still happen */
	bool restarting; /* agents are restarted quickly, so no active key may disappear */
	usec_t now;
	usec_t faults_end;
	usec_t etcd_wake;
	struct etcd_model *etcd;
	const struct world_part *part;
	void *part_arg;
	struct agent agents[AGENTS_MAX];
	int count;
	struct step *heap;
	unsigned heap_count, heap_room;
	uint64_t orders;
	struct request **requests;
	unsigned request_count, request_room;
	/* Until then two members may act as leader, because of an operator or a frozen clock. */
	usec_t excused_until;
	/* Checks. */
	char violation[400];
	const struct request *applying;
	uint64_t leaderships;
	struct world_tally *tally;
	uint64_t steps;
};

/* Runs a world to its end. Returns true if all guarantees held; else violation (400 bytes) says
 * which did not. */
bool world_run(const struct world_options *options, char *violation);

/* The same in steps, for a world with a struct world_part. */
struct world *world_new(const struct world_options *options);
void world_run_until(struct world *w, usec_t until);
/* Frees the world. Returns what world_run() returns. */
bool world_end(struct world *w, char *violation);

/* ---- for the files of the simulation ---- */
usec_t world_random(struct world *w, usec_t from, usec_t to);
bool world_chance(struct world *w, unsigned percent);
usec_t world_local(const struct world *w, const struct agent *a);
void world_schedule(
	struct world *w, usec_t at, enum step_kind kind, int agent, struct request *request);
void world_schedule_part(
	struct world *w, usec_t at, enum step_kind kind, int agent, int part, void *what);
/* The true time at which the agent's clock will show `local`. */
usec_t world_true_time(const struct world *w, const struct agent *a, usec_t local);
void world_say(struct world *w, int agent, const char *fmt, ...) PRINTF_LIKE(3, 4);
void world_fail(struct world *w, const char *fmt, ...) PRINTF_LIKE(2, 3);
void world_input(struct world *w, int agent, const struct coord_event *event);
void world_start(struct world *w, int agent);
void world_kill(struct world *w, int agent);
/* Something in etcd has changed: schedules the watches. */
void world_changed(struct world *w);

void wire_send(struct world *w, int agent, const struct action *action);
void wire_work(struct world *w, int agent);
void wire_arrive(struct world *w, struct request *r);
void wire_reply(struct world *w, struct request *r);
void wire_timeout(struct world *w, struct request *r);
void wire_again(struct world *w, struct request *first);
void wire_free(struct request *r);
const char *wire_describe(const struct request *r);
bool wire_is_leaders(const struct request *r);

void view_list(struct world *w, int agent);
void view_watch(struct world *w, int agent);
void view_lose(struct world *w, int agent);
void view_wake(struct world *w, int agent);
struct key_info view_key(const struct ekv *kv);
struct record_info view_record(const struct agent *a, const struct ekv *kv);

void fault_inject(struct world *w);
void fault_heal(struct world *w);
/* Chooses member.ttl for the agent's next start. */
void fault_configure(struct world *w, int agent);
/* An operator removes the registration of the agent. */
void fault_void_promises(struct world *w, int agent);
/* Cuts an agent off from etcd for a while. */
void fault_cut(struct world *w, int agent);
void fault_rejoin(struct world *w, int agent);
void fault_put(struct world *w, const char *key, const char *value, const char *tag, int64_t lease);
void fault_delete(struct world *w, const char *key);
void fault_put_record(struct world *w, int agent, bool voting);

void check_change(void *arg, int writer, const struct ekv *before, const struct ekv *after);
bool check_acting(const struct world *w, const struct agent *a);
void check_step(struct world *w);
void check_healed(struct world *w);
/* Each active key is on a lease with the configured TTL. */
void check_ttls(struct world *w);

#endif
