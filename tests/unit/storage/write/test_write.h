/*
 * Shared by the tests of the writer: a gateway with a small etcd, and simple plans. A toy plan puts a value at
 * nodes/OBJECT/a for a number of objects, compares the keys with the copy of the database, and counts the outcomes.
 */
#ifndef TESTS_UNIT_WRITE_TEST_WRITE_H
#define TESTS_UNIT_WRITE_TEST_WRITE_H

#include <check.h>
#include <stddef.h>
#include <stdint.h>

#include "identity/identity.h"
#include "plan/plan.h"
#include "tests/lib/etcd_kv.h"

struct etcd;
struct db;
struct http;
struct loop;
struct loop_timer;
struct worker;
struct writer;
struct writer_job;

TCase *writer_slot_case(void);
TCase *writer_plans_case(void);
TCase *writer_shared_case(void);
TCase *writer_values_case(void);

void writer_world_begin(struct loop **loop, struct http **http, struct etcd **etcd, struct kv *kv);
void writer_world_end(struct loop *loop, struct http *http, struct etcd *etcd, struct kv *kv);

/* ---- the copy of the database, as of the last toy_sync() ---- */

#define TOY_PREFIX "/c/"

struct db *toy_db_new(void);
void toy_db_free(struct db *db);
void toy_sync(struct db *db, const struct kv *kv);
/* Sets the highest id.index; "": there is none. */
void toy_index(struct db *db, const char *text);

/* ---- plans ---- */

struct toy_facts {
	bool freed;
	unsigned applied, again, refused, unknown;
	int64_t first; /* reserved number */
};

struct toy_options {
	const char *prefix; /* of the objects' names */
	size_t n;
	const char *value;
	const char *attribute; /* NULL: "a" */
	enum plan_protection protection;
	const char *from;
	size_t numbers;
	int64_t above;	 /* the numbers must be greater */
	size_t compares; /* of each unit; 0: 1 */
	bool dense;	 /* compares that the node has no keys, as dense until the first failure */
	bool deferrable;
	size_t space;	    /* that each object needs */
	const char *beside; /* a missing key that is compared as well; NULL: none */
};

/* facts must outlive the plan. */
struct plan *toy_plan(const struct toy_options *options, struct toy_facts *facts);

/* ---- the rig: a writer, and a copy that follows etcd ---- */

#define RIG_RECORD "/c/members/m1"

/* One command and how it ended. */
struct command {
	struct toy_facts facts;
	struct writer_job *job;
	bool done;
	int rc;
	char why[1024];
};

extern struct rig {
	struct loop *loop;
	struct http *http;
	struct etcd *etcd;
	struct worker *worker;
	struct kv kv;
	struct db *db;
	struct identity identity;
	struct writer *writer;
	struct loop_timer *follow;
	bool lagging;	    /* the copy does not follow */
	int may_not;	    /* returned by may_write() */
	bool asked;	    /* may_write() was called */
	usec_t loads_until; /* progress() changes until then */
	size_t room;	    /* for fits() */
	int64_t expected;
	int64_t readers; /* the revision that they have */
} rig;

void rig_begin(void);
void rig_end(void);
void rig_submit(struct command *command, const struct toy_options *options);
void rig_wait(struct command *command);
/* Submits a plan for n objects with this prefix, and waits. */
void rig_run(struct command *command, const char *prefix, size_t n, const char *value);
void rig_rc(const struct command *command, int rc);
void rig_says(const struct command *command, const char *part);

#endif
