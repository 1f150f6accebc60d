/*
 * struct renewal: renews this server's certificate. A member has the key of the collective's CA and issues a new
 * certificate to itself when two thirds of the old one's life are over, or when the old one is not from that CA. The
 * certificate of a standalone server is not replaced; warnings are logged 30, 7 and 1 days before it expires.
 */
#ifndef MEMBER_RENEWAL_H
#define MEMBER_RENEWAL_H

struct member;
struct renewal;
struct runtime;

/* member is a pointer to a pointer, because the agent replaces it when this server joins a collective. */
struct renewal_config {
	const struct runtime *rt;
	struct member *const *member; /* NULL: standalone */
	/* True: a command is about to replace the identity, so nothing is renewed now. */
	bool (*busy)(void *arg);
	/* Called after the certificate was replaced. */
	void (*renewed)(void *arg);
	void *arg;
};

/* Call it before the loop runs: a certificate that is due is renewed within the call, so that no peer sees the old
 * one. Copies config. */
struct renewal *renewal_new(const struct renewal_config *config);
void renewal_free(struct renewal *renewal); /* NULL is fine */
/* Call it before the identity is replaced: a certificate that is being made for it is dropped. */
void renewal_stop(struct renewal *renewal); /* NULL is fine */
/* Call it after a change of the member's state while there is no certificate: one may be made now. */
void renewal_consider(struct renewal *renewal);
/* Checks now whether a new certificate is due, and has it made on the worker thread. */
void renewal_check(struct renewal *renewal);
/* Why the last attempt has failed; it is repeated every minute. NULL: it has not, or no renewal is due any more. */
const char *renewal_error(const struct renewal *renewal);

#endif
