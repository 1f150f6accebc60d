/*
 * struct voters_picture: what voters_decide() counts in the view before it tries its rules.
 */
#ifndef CORE_VOTERS_PRIVATE_H
#define CORE_VOTERS_PRIVATE_H

#include "core/voters.h"

struct voters_picture {
	const struct voters_view *view;
	struct voters_step *step;
	size_t voters, answering; /* of etcd's voters */
	size_t staying;		  /* voters whose servers can go on */
	size_t servers;		  /* that can run etcd now */
	size_t target;		  /* number of voters that these should have */
	bool has_learner;
	bool two_more;	  /* no voter is missing, but two more are possible */
	size_t candidate; /* the host that gets the next learner; VOTERS_NOWHERE */
};

static inline size_t voters_majority(size_t voters)
{
	return voters / 2 + 1;
}

static inline bool voters_is_over(const struct voters_picture *p, usec_t since, usec_t limit)
{
	return usec_add(since, limit) <= p->view->now;
}

/* NULL: no member of the collective runs it. */
const struct voters_host *voters_host_of(
	const struct voters_picture *p, const struct voters_member *m);
/* For texts. */
const char *voters_name_of(const struct voters_picture *p, const struct voters_member *m);
/* Its server is a member of the collective, can run etcd, and has the data. */
bool voters_goes_on(const struct voters_picture *p, const struct voters_member *m);
/* It has been away, or a learner without progress, for longer than it may. */
bool voters_is_gone(const struct voters_picture *p, const struct voters_member *m);
bool voters_is_listed(const struct voters_picture *p, const char *url);
/* The first voter but this one that does not answer; NULL: all do. */
const struct voters_member *voters_silent(
	const struct voters_picture *p, const struct voters_member *except);
/* Fills the counts. */
void voters_look(struct voters_picture *p);

#endif
