/*
 * struct inquiry: finds out which data this server and the other members have, for rescue/survey.h.
 */
#ifndef RESCUE_INQUIRY_H
#define RESCUE_INQUIRY_H

#include "peers/sources.h"
#include "rescue/survey.h"

struct etcd_members_record;
struct inquiry;
struct member;
struct runtime;

struct inquiry_config {
	const struct runtime *rt;
	const struct peers_state *own; /* as far as it is known without the disk */
	struct member *member;
	struct peers *peers;			   /* NULL: only this server's files are read */
	const struct etcd_members_record *members; /* etcd's; needed with peers */
	void (*done)(int rc, const char *why, void *arg); /* once, from the loop; may free it */
	void *arg;
};

/* Copies own and members. */
struct inquiry *inquiry_new(const struct inquiry_config *config);
/* Before the member and the peers. NULL is fine. */
void inquiry_free(struct inquiry *inquiry);
/* What it waits for, new. */
char *inquiry_step(const struct inquiry *inquiry);

/* After done. */
const struct survey *inquiry_survey(const struct inquiry *inquiry);
const struct source *inquiry_sources(const struct inquiry *inquiry, size_t *ret_n);

#endif
