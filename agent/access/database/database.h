/*
 * struct database: implements api/database.h. It reads from the member's copy (copy/replica.h) and has plans written
 * by the writer (write/writer.h). While this server is no member, reading and writing fail with a text that says so.
 */
#ifndef DATABASE_DATABASE_H
#define DATABASE_DATABASE_H

#include "api/database.h"
#include "base/err.h"

struct accounts;
struct database;
struct etcd_usage;
struct founder;
struct identity;
struct member;
struct runtime;
struct writer_status;

struct database_config {
	const struct runtime *rt;
	struct founder
		*founder; /* founds a collective for the first change; must outlive the database */
	/* What is wrong with the etcd of a server that is alone (bundle.alone); `collective show` does not tell it there. */
	const char *(*trouble)(void *arg);
	/* Called when api_database.starting() may have become false, and after each change of the copy. */
	void (*changed)(void *arg);
	/* As writer_config.caught_up; call database_changed() when it becomes true. May be NULL. */
	bool (*caught_up)(int64_t revision, void *arg);
	void *arg;
};

/* Copies config. */
struct database *database_new(const struct database_config *config);
/* Ends open writes. NULL is fine. */
void database_free(struct database *database);
/* Call it when this server has become a member. */
void database_attach(struct database *database, struct member *member,
	const struct identity *identity, struct etcd_usage *usage);
/* Call it before the member is freed: open writes end within the call. */
void database_detach(struct database *database);
/* Call it after any change of the member's state. NULL is fine. */
void database_changed(struct database *database);
/* While `finishing`, changes go on although the agent is stopping. */
void database_set_finishing(struct database *database, bool finishing);

/* This server is alone by its bundle, but its collective has gone on without these data. Meanwhile, it is not the
 * manager of all nodes, and takes no change. */
void database_set_outdated(struct database *database, bool outdated);
bool database_is_outdated(const struct database *database);

const struct api_database *database_api(const struct database *database);
/* database_config.caught_up; arg is the database. */
bool database_caught_up(int64_t revision, void *arg);
/* Users, user groups and the UUID of the site (accounts/accounts.h); it lives as long as the database. */
struct accounts *database_accounts(const struct database *database);
/* Starts storing a random UUID of the site unless there is one, or that is under way. `changed` is called when it is there.
 * After a failure, such as no quorum, nothing is: call it again later. */
void database_ensure_uuid(struct database *database);
/* -ENOSPC: a plan that needs so many bytes would be refused. */
[[nodiscard]] int database_check_space(struct database *database, size_t bytes, struct err *err);
/* Counters of the writer, where changes that wait for admission count as waiting; all are 0 without a member. */
void database_writes(const struct database *database, struct writer_status *ret);

#endif
