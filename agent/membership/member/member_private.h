/*
 * What the parts of struct member share: member.c (its life) and member_status.c (what others ask it).
 */
#ifndef MEMBER_MEMBER_PRIVATE_H
#define MEMBER_MEMBER_PRIVATE_H

#include "member/cluster_identity.h"
#include "member/member.h"

struct core_io;
struct etcdconf;
struct loop_defer;
struct loop_timer;
struct member_log;
struct watch_session;

struct member {
	struct loop *loop;
	const struct identity *identity;
	struct state *state;
	void (*changed)(void *arg);
	void *arg;

	struct etcdconf *ec;
	bool left; /* member_leave() */
	struct etcd *etcd;
	struct watch_session *session;
	struct core_io *core_io;
	struct coord *coord;
	struct cluster_identity *cluster;
	struct loop_timer *wake;     /* next instant that the core waits for */
	struct loop_timer *stopping; /* calls stopped; see member_stop() */
	struct member_log *member_log;
	struct loop_defer *notify; /* calls changed, at most once per round of the loop */
	void (*stopped)(void *arg);
	void *stopped_arg;

	char *failure; /* error of the last call to etcd; NULL: it succeeded */
	char *trouble; /* last text that member_trouble() returned */
};

#endif
