/*
 * struct founder: founds a collective on a standalone server, for the first invitation or for the
 * first change of a node or a group. Those who ask while a founding is under way wait for it, so several requests at the
 * same time found once.
 */
#ifndef MEMBER_FOUNDER_H
#define MEMBER_FOUNDER_H

#include "base/err.h"
#include "base/list.h"

/* The error while config.busy() is true. */
#define FOUNDER_BUSY "another invite, join or gencert is in progress"

struct founder;
struct own_etcd;
struct runtime;

struct founder_config {
	const struct runtime *rt;
	const struct own_etcd *etcd;
	/* True: a command is about to replace the identity. */
	bool (*busy)(void *arg);
	/* The identity has the bundle of the new collective: this server is to become its member. */
	int (*founded)(struct err *err, void *arg);
	void *arg;
};

/* One who waits for the founding; embed it. */
struct founder_wait {
	struct list link;
	/* Called once, from the loop. rc 0: this server is a member. made_certificate: it had no certificate before, and has
	 * one now, even if the founding failed. */
	void (*done)(struct founder_wait *wait, int rc, const char *why, bool made_certificate);
};

/* Copies config. */
struct founder *founder_new(const struct founder_config *config);
/* Ends a founding that is under way; nobody is told. NULL is fine. */
void founder_free(struct founder *f);

/* Every host is named localhost too, so a second member of that name would replace the first. */
bool founder_is_localhost(const char *name);
/* True: a change of a node or a group should found a collective, because no etcd is configured, and neither a collective
 * nor confluent's own database is there. */
bool founder_serves_changes(const struct founder *f);
/* Founds, or waits for the founding that is under way. by_change: see bundle.alone. wait->done is set by the caller. */
void founder_ask(struct founder *f, bool by_change, struct founder_wait *wait);
/* done is not called any more; the founding goes on. Without effect if it was called already. */
void founder_leave(struct founder_wait *wait);
/* A founding is under way. NULL is fine. */
bool founder_is_busy(const struct founder *f);

#endif
