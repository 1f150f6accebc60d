/*
 * struct joiner: `collective join`, on the server that joins.
 *
 * The joiner redeems the token (enroll/client.h), checks that the received settings reach etcd and
 * that etcd holds the collective and this member's record, and as the last step installs the files
 * (identity/install.h).
 *
 * A collective that runs its own etcd first has both sides try each other's ports (enroll/message.h):
 * the joiner listens on its own for that time, reaches the inviter's, and asks a second time.
 *
 * A failure before the installation changes nothing, with one exception: a server without a key and
 * certificate keeps the new ones, because the inviter recognises a second attempt with the same token
 * by the key. For the same reason a key that replaces a refused one (that of another member, from
 * a copied disk) is kept in INSTALL_NEW_KEY until it is installed.
 */
#ifndef MEMBER_JOINER_H
#define MEMBER_JOINER_H

#include "base/err.h"
#include "base/name.h"
#include "identity/runtime.h"

struct joiner;

struct joiner_config {
	const struct runtime *rt; /* its identity gets a key and certificate if it has none */
	const char *server;
	const char *token;
	const char *etcd_version; /* of the etcd that is installed here; "": none */
	bool active;		  /* this server is an active member of a collective */
	/* A step begins. what: as in "Waiting for …". May be NULL. */
	void (*waits)(const char *what, void *arg);
	/* The files are about to be installed: from now on the join can't be interrupted. */
	void (*installing)(void *arg);
};

struct joiner_result {
	int rc;
	const char *why;
	bool made_certificate;
	const char *new_key; /* why the key was replaced; NULL: it was not */
	const char *backup;  /* folder with the replaced files; NULL: none were replaced */
};
typedef void joiner_done_fn(const struct joiner_result *result, void *arg);

/* Returns the name that the token is for. Fails if it is malformed or names another server than member.name. */
[[nodiscard]] int joiner_check_token(const struct conf *conf, const char *text,
	char ret_name[NAME_MAX_LEN + 1], struct err *err);
/* True: text is the token or the server with which this server has joined its present collective. False also if that
 * is not known, because the state folder was removed, or the join was one of release 0.3.0. */
bool joiner_has_used(const struct conf *conf, const struct identity *identity, const char *text);

/* Fails at once as joiner_check_token() does. Otherwise
 * done is called once, from the loop. With rc 0 the files are installed, and the caller must load
 * the identity again. */
[[nodiscard]] int joiner_new(struct joiner **ret, const struct joiner_config *config,
	joiner_done_fn *done, void *arg, struct err *err);
/* Ends the join; done is not called any more. An installation that has begun is completed all the
 * same. NULL is fine. */
void joiner_free(struct joiner *j);

#endif
