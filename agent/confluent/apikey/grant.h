/*
 * The next step of a request for an API key, once the node has sent the hash. Pure.
 *
 * Many installers ask only once, so a request outlasts a lost lease, a failed write and a late barrier. After each of these
 * the step is decided anew from what the database has, which also settles a write whose outcome was unknown.
 */
#ifndef APIKEY_GRANT_H
#define APIKEY_GRANT_H

/* Whose hash the node has in the database. */
enum grant_hash {
	GRANT_HASH_FORMER, /* the one that it had when the request arrived, or still none */
	GRANT_HASH_OWN,
	GRANT_HASH_RIVAL,
};

struct grant_facts {
	bool current;	/* this member may write, and its cache is current */
	bool listening; /* the node has acknowledged all that it was sent */
	bool allowed;	/* by apikey/rules.h */
	enum grant_hash hash;
	bool confirmed; /* the confluents of the node's servers have this request's hash */
	bool disarmed;	/* by this request */
};

enum grant_step {
	GRANT_WAIT,
	GRANT_REFUSE,
	GRANT_YIELD, /* to another request, whose key may be in use already */
	GRANT_STORE,
	GRANT_CONFIRM,
	GRANT_DISARM,
	GRANT_ANSWER,
};

enum grant_step grant_next(const struct grant_facts *facts);

#endif
