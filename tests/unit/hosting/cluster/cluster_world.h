/*
 * The world of the collective's leader: servers with an etcd each, etcd's own list of members with its rules as they were
 * measured, and the keys of the collective. It replaces member/member.h and copy/replica.h.
 *
 * A server on which the leader counts starts its etcd by itself as soon as etcd/members lists it.
 */
#ifndef TESTS_UNIT_CLUSTER_CLUSTER_WORLD_H
#define TESTS_UNIT_CLUSTER_CLUSTER_WORLD_H

#include <stdint.h>

#include "cluster/controller.h"
#include "identity/identity.h"
#include "identity/runtime.h"
#include "record/etcd_records.h"
#include "tests/lib/etcd_kv.h"
#include "tests/lib/suite.h"

#define PREFIX	    "/c/"
#define SERVERS	    5
#define WORLD_LEASE 77

/* An agent that may lead. */
struct member {
	const char *name;
	bool acting;
	int64_t leader_rev, active_rev;
	struct cluster_controller *controller;
	struct etcd_health *health;
};

struct server {
	char name[8];	  /* mgt1 to mgt5 */
	struct fake fake; /* its etcd, for questions about its status */
	bool off;	  /* etcd does not run there */
	/* its etcd member */
	unsigned lacks; /* entries of etcd's log */
	uint64_t id;	/* 0: none */
	bool learner, started;
};

struct cluster_world {
	struct loop *loop;
	struct http *http;
	struct etcd *etcd;
	struct conf *conf;
	struct identity identity;
	struct runtime rt;
	struct kv kv;
	struct roster *roster;
	struct orders *orders;
	struct server servers[SERVERS];
	struct member agents[2];
	unsigned changes;  /* of etcd's members, that were accepted */
	unsigned requests; /* for changes */
	char refusal[128]; /* changes are refused with this text; "": none is */
	/* The request with this number gets no answer, and is not carried out before world_deliver(). 0: none. */
	unsigned hold;
	char *held_path, *held_body; /* NULL: none is held */
	int64_t lag;		     /* so many revisions are missing in the copy of the database */
	struct loop_timer *time;
	fake_script *keys;
};
extern struct cluster_world world;

/* All servers are members of the collective; the first `voters` of them run etcd. */
void world_begin(int servers, int voters);
void world_end(void);

/* The agent leads from now on, and the other one does not. */
void world_lead(struct member *agent);
/* Nobody leads. gone: the agent ends, too. */
void world_depose(struct member *agent, bool gone);
void world_register(int server, bool registered);
/* What the server says of itself; see struct etcd_host_record. */
void world_host(int server, const char *unable, uint64_t lost);
void world_switch(int server, bool on);
/* The agent stays. */
void world_switch_etcd(int server, bool on);
/* etcd carries out what it has held back. */
void world_deliver(void);

/* "mgt1 mgt2 mgt3+": etcd's members, learners with a plus. */
const char *world_members(void);
struct etcd_members_record world_record(void);
/* Turns the loop until etcd has these members, all have started, and etcd/members says so. */
void world_wait_for(const char *members);
void world_run(usec_t time);

#endif
