/*
 * struct gather is one evaluation, valid for this turn of the loop: facts, findings and verdict.
 * Each subject has a file, and a function that status.c calls.
 */
#ifndef STATUS_GATHER_H
#define STATUS_GATHER_H

#include "findings/verdict.h"
#include "status/status.h"

struct first_access;

struct gather {
	const struct status_env *env;
	struct member *member;	   /* not NULL for the functions below */
	struct survivor *survivor; /* NULL if member is */
	struct facts facts;
	struct findings findings;
	struct verdict verdict;
	/* Facts that were gathered for this evaluation. NULL: those in memory count. */
	const struct failover_executor_outlook *outlook;
	const struct failover_executor_counts *counts;
	const json *reports; /* {MEMBER:VALUE}, in place of the keys of status/share.h */
	char **kept;
	size_t n_kept;
};

void gather_done(struct gather *g);
/* Takes a new string, or NULL, and frees it after the evaluation. */
const char *gather_keep(struct gather *g, char *text);
/* NULL for "". */
const char *gather_nonempty(const char *text);
/* NULL: there is no such member. */
struct member_facts *gather_find(const struct gather *g, const char *name);

/* For the rows of the scope OWN. It runs every few seconds: its cost must not grow with members or nodes. */
void gather_own(struct gather *g);

/* In place of all the others, on a server that is no member. */
void gather_standalone(struct gather *g, const struct first_access *access);
/* The address that this server has now, which the registry may not have yet. It needs no member. */
const char *gather_own_address(struct gather *g);

/* For an answer. */
void gather_members(struct gather *g);
void gather_nodes(struct gather *g);
void gather_casualties(struct gather *g);
void gather_etcd(struct gather *g);
/* After those, and after share_read(). */
void gather_tolerance(struct gather *g);

#endif
