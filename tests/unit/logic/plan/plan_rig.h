/*
 * struct world: a simple model of etcd, for the tests of plans. struct member is a database that
 * gets the model's changes later.
 */
#ifndef TESTS_UNIT_PLAN_PLAN_RIG_H
#define TESTS_UNIT_PLAN_PLAN_RIG_H

#include <check.h>
#include <stdint.h>

#include "base/mem.h"
#include "model/db.h"
#include "plan/plan.h"

struct entry {
	char *key, *value;
	int64_t mod_revision;
};

struct event {
	int64_t revision;
	char *key, *value; /* NULL: deleted */
};

struct world {
	struct entry *entries;
	size_t n_entries;
	struct event *events;
	size_t n_events;
	int64_t revision;
	int64_t next_index;
};

struct member {
	struct db *db;
	size_t at; /* events it has seen */
};

void world_done(struct world *w);
/* Writes one key, as somebody with etcdctl would. */
void world_put(struct world *w, const char *key, const char *value);
void world_delete(struct world *w, const char *key);
const char *world_value(const struct world *w, const char *key); /* NULL: there is none */
/* Returns the keys below a prefix, sorted, such as "groups=rack1 id.index=1"; the caller frees the
 * text. */
char *world_below(const struct world *w, const char *prefix);
/* Commits a unit as one transaction. False: a condition was false, and nothing was written. */
bool world_commit(struct world *w, const struct plan_unit *unit);

void member_init(struct member *m);
void member_done(struct member *m);
void member_see(struct member *m, const struct world *w, int64_t revision);

/* Carries out the plan without other writers, and frees it. The test fails if a part of the plan is
 * not applied. */
void carry_out(struct world *w, struct member *m, struct plan *plan);
/* The same, but accepts any outcome and does not free the plan. */
void world_run(struct world *w, struct member *m, struct plan *plan);

/* One change, carried out. */
void set_node(struct world *w, struct member *m, const char *nodes, const char *name,
	enum plan_how how, const char *value);
void set_group(struct world *w, struct member *m, const char *group, const char *name,
	enum plan_how how, const char *value);
void make_nodes(struct world *w, struct member *m, const char *nodes, const char *groups);
void make_group(struct world *w, struct member *m, const char *group);

/* Makes n1 to n4 in rack1, and n5 without a group. rack1 has an attribute, and dyn has a
 * noderange. */
void furnish_nodes(struct world *w, struct member *m);

Suite *plan_suite(void);
void add_refused_cases(Suite *suite);
void add_group_cases(Suite *suite);
void add_race_cases(Suite *suite);
void add_secret_cases(Suite *suite);
void add_piece_cases(Suite *suite);

#define WORLD(w, m)                                                                                \
	CLEANUP(world_done) struct world w = {.next_index = 1};                                    \
	CLEANUP(member_done) struct member m;                                                      \
	member_init(&m)

#define assert_key(w, key, expected)                                                               \
	do {                                                                                       \
		const char *value_ = world_value((w), (key));                                      \
		const char *expected_ = (expected);                                                \
		if (expected_ == NULL)                                                             \
			ck_assert_msg(value_ == NULL, "%s is %s", (key), value_);                  \
		else                                                                               \
			ck_assert_msg(value_ &&strcmp(value_, expected_) == 0, "%s is %s, not %s", \
				(key), value_ ? value_ : "(none)", expected_);                     \
	} while (0)

#endif
