/*
 * struct logins: which role of confluent a login account has, and what the roles allow (accounts/roles.h).
 *
 * An account has the role of confluent's user of the same name. If there is none, or its role is Stub, it has that of
 * its first group that is a user group of confluent. The owner of confluent's folder, as whom confluent runs, is an
 * Administrator while that confluent follows the agent, because it can write through the bridge then anyway. An account
 * that bindgroup and bindperms in service.cfg keep away from confluent's socket has no role.
 *
 * The name service and the site's authorization.yaml may hang, so each account has threads of its own for them. A lookup
 * stops as soon as the role is certain: after the name, the primary group, or a further group. Listing the groups asks
 * LDAP even for a local account. While the file is unreadable or invalid, only Administrators have a role that allows
 * something.
 */
#ifndef API_LOGINS_H
#define API_LOGINS_H

#include "api/server.h"

struct accounts;
struct api_database;
struct conf;
struct login_lookup;

struct logins_config {
	struct loop *loop;
	const struct conf *conf;
	const struct api_database *database;
	struct accounts *accounts; /* is given the names of the site's roles */
	/* The version of this server's confluent, such as "3.15.6"; NULL: it is not known now. */
	const char *(*version)(void *arg);
	/* True: this server's confluent follows the agent. */
	bool (*follows)(void *arg);
	void *arg;
};

/* Copies config; what it refers to must outlive the logins. */
struct logins *logins_new(const struct logins_config *config);
/* Cancel all lookups first. NULL is fine. */
void logins_free(struct logins *logins);

/* Why authorization.yaml can't be used, and the first mistake in one that is used; NULL: there is none. The strings are
 * valid until control returns to the loop. */
const char *logins_rules_error(const struct logins *logins);
const char *logins_rules_mistake(const struct logins *logins);

/* error NULL: the peer's login and the rules are current. Otherwise it is a sentence for the client. */
typedef void login_fn(const char *error, void *arg);
/* Updates peer->user and peer->login, so the peer must outlive the lookup. Waits for the database of an agent that is
 * starting. done is called once, from the loop, and the lookup is gone then. */
struct login_lookup *login_look_up(
	struct logins *logins, struct api_peer *peer, login_fn *done, void *arg);
/* True: a peer that has just connected has a role or a person to be looked up. */
bool login_is_needed(const struct api_peer *peer);
/* Does that, as login_look_up(). For root it only updates peer->person, takes a second at most, and never fails. */
struct login_lookup *login_identify(
	struct logins *logins, struct api_peer *peer, login_fn *done, void *arg);
/* The result is for another member, where owning this server's folder gives no role. Call it at once. */
void login_for_other_member(struct login_lookup *lookup);
/* done is not called any more. NULL is fine. */
void login_cancel(struct login_lookup *lookup);

/* Call it after a lookup. -EACCES: the peer's role does not allow the request, and err is the answer. */
[[nodiscard]] int logins_authorize(struct logins *logins, const struct api_peer *peer,
	const char *operation, const char *path, struct err *err);

#endif
