/* Decides from the members' answers whether a rescue may begin on this server. No I/O. */
#ifndef RESCUE_SURVEY_H
#define RESCUE_SURVEY_H

#include "base/err.h"
#include "base/name.h"
#include "peers/peers.h"
#include "wire/json.h"

/* In etcd; ROLE_NONE: it is no member of etcd. */
enum survivor_role { ROLE_NONE, ROLE_LEARNER, ROLE_VOTER };

struct survivor {
	char name[NAME_MAX_LEN + 1];
	enum survivor_role role;
	bool answers;
	struct peers_state state;
};

struct survey {
	struct survivor *at; /* the first one is this server */
	size_t n;
	unsigned deleted; /* voters on servers that are no members any more */
};

/* True: it is a member of etcd and does not answer. */
bool survivor_is_lost(const struct survivor *one);
/* The member with the newest data; NULL: this server. The data of an etcd that was given up don't count. */
const struct survivor *survey_better(const struct survey *s);
/* -EPERM: the collective can recover without a rescue. */
int survey_check(const struct survey *s, struct err *err) MUST_CHECK;
/* -EINVAL: the array `named` does not consist of exactly the names of the lost members. */
int survey_check_lost(const struct survey *s, const json *named, struct err *err) MUST_CHECK;

#endif
