/* Decides from the members' answers whether a rescue may begin on this server. No I/O. */
#ifndef RESCUE_SURVEY_H
#define RESCUE_SURVEY_H

#include "base/err.h"
#include "base/name.h"
#include "peers/peers.h"
#include "wire/json.h"

/* In etcd; ROLE_NONE: it is no member of etcd. */
enum survey_role { ROLE_NONE, ROLE_LEARNER, ROLE_VOTER };

struct survey_member {
	char name[NAME_MAX_LEN + 1];
	enum survey_role role;
	bool answers;
	char refusal[200]; /* why it has refused to answer; "": it has not */
	struct peers_state state;
};

struct survey {
	struct survey_member *at; /* the first one is this server */
	size_t n;
	unsigned deleted; /* voters on servers that are no members any more */
};

/* A database, a snapshot or archived data on one of the members. */
struct survey_source {
	const struct survey_member *on; /* NULL: there are no data */
	const char *file;		/* NULL: its database */
	int64_t revision;
};

/* True: it is a member of etcd and does not answer. */
bool survey_member_is_lost(const struct survey_member *one);
/* The newest data of the present etcd cluster. Of equal ones a database comes before a file, and this server before others. */
struct survey_source survey_newest(const struct survey *s);
/* The highest revision of the present etcd cluster that these data or any cache prove. */
int64_t survey_known(const struct survey *s);
/* A member that has not read its disk in time, and may have newer data than that; NULL: none. */
const struct survey_member *survey_unverified(const struct survey *s);
/* -EPERM: the collective can recover without a rescue. */
[[nodiscard]] int survey_check(const struct survey *s, struct err *err);
/* -EINVAL: the array `named` does not consist of exactly the names of the lost members. */
[[nodiscard]] int survey_check_lost(const struct survey *s, const json *named, struct err *err);

#endif
