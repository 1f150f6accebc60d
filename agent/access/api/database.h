/*
 * struct api_database: the database as the resources of the socket see it. database/database.c implements it: a
 * copy to read from, how old that copy may be, and a way to have a plan written.
 */
#ifndef API_DATABASE_H
#define API_DATABASE_H

#include <stdint.h>

#include "base/err.h"
#include "base/usec.h"

struct accounts;
struct admission;
struct db;
struct plan;
struct worker;
struct api_founding;
struct api_write;

struct api_age {
	bool current;	  /* true: age and revision are 0 */
	usec_t age;	  /* time since the copy was last known to be current */
	int64_t revision; /* of the copy */
};

/* rc 0: all of the plan was applied, and the copy has it. -EINPROGRESS: the outcome of a part is not known.
 * Any other negative rc: not all of the plan was applied. why and the plan (plan_outcome(), plan_report())
 * have the details. The plan is freed after this call. */
typedef void api_written_fn(int rc, const char *why, struct plan *plan, void *arg);

/* rc 0: the change can go on. Otherwise why says why there is no database to change. */
typedef void api_founded_fn(int rc, const char *why, void *arg);

struct api_database {
	/* The copy. NULL and why: this server is not a member, or nothing is loaded yet. Use the result within
	 * one turn of the loop only: the next call may return another copy with other node numbers. */
	const struct db *(*read)(struct api_age *age, struct err *why, void *arg);
	/* For requests that only read, when read() has nothing: a database without nodes, if this server has never had
	 * one. NULL: it has one, or confluent has; or the function itself is missing. */
	const struct db *(*empty)(void *arg);
	/* True while the agent is starting and its copy will be there, or current, in a moment. Requests wait
	 * for that, until progress() has stood still for wait_max; the implementation calls api_resources_changed() when it is over. NULL:
	 * never. */
	bool (*starting)(void *arg);
	uint64_t (*progress)(void *arg); /* as replica_progress(); needed with starting */
	/* For a change, before it reads: the first one on a standalone server makes a database of its own, if no etcd is
	 * configured. done is called once, from the loop. NULL: there is nothing to wait for. The member itself may be NULL,
	 * like the next one: no database is ever made. */
	struct api_founding *(*found)(api_founded_fn *done, void *done_arg, void *arg);
	/* done is not called any more. */
	void (*forget_founding)(struct api_founding *founding, void *arg);
	/* The name of this server while nobody has been invited yet: it manages all nodes then, whatever their
	 * collective.manager says. NULL: it is not so, or the function itself is missing. */
	const char *(*alone)(void *arg);
	/* Takes the plan. done is always called from the loop, also when this member may not write
	 * ("Collective does not have quorum"). */
	struct api_write *(*write)(
		struct plan *plan, api_written_fn *done, void *done_arg, void *arg);
	/* done is not called any more. What is already being written is still completed. */
	void (*forget)(struct api_write *write, void *arg);
	struct admission *admission;	 /* asked before the plan of a client's change is made */
	const struct accounts *accounts; /* users and the UUID; valid while read() returns a copy */
	struct worker *worker;		 /* hashes passwords */
	void *arg;
	usec_t wait_max; /* 0: 10 s */
};

#endif
