/*
 * struct cluster_silent: says what a member without quorum waits for: which of the servers that keep the database do not
 * run their etcd, or can't be reached.
 *
 * An etcd that has just been started opens its port for clients only when there is a majority, but the one for its own
 * kind at once. So that one is tried.
 */
#ifndef CLUSTER_SILENT_H
#define CLUSTER_SILENT_H

#include "record/etcd_records.h"

struct cluster_silent;
struct loop;
struct peers;

struct cluster_silent_config {
	struct loop *loop;
	const struct peers *peers;  /* may be NULL */
	const char *name;	    /* of this server */
	void (*changed)(void *arg); /* cluster_silent_text() returns another text */
	void *arg;
};

struct cluster_silent *cluster_silent_new(const struct cluster_silent_config *config);
/* NULL is fine. */
void cluster_silent_free(struct cluster_silent *silent);
/* Call it again and again; quorum true: nothing is tried. moved: this server has another address than its etcd is listed
 * with. */
void cluster_silent_look(struct cluster_silent *silent, const struct etcd_members_record *members,
	bool quorum, bool moved);
/* "": there is quorum, or nothing is known. */
const char *cluster_silent_text(const struct cluster_silent *silent);

#endif
