/*
 * struct founding: founds a collective, when a standalone server makes its first invitation or its first change of a
 * node.
 *
 * The new bundle (id, key, CA) is first saved in a temporary place on disk. Without a configured etcd this server's own
 * is started for it (member/own_etcd.h). One transaction then
 * writes `collective` and the founder's record; it fails if the prefix already holds a collective.
 * After the transaction the bundle becomes this server's, and the new CA issues its certificate. An
 * interrupted founding is resumed with the saved bundle, whose id tells whether the transaction was
 * applied.
 */
#ifndef MEMBER_FOUNDING_H
#define MEMBER_FOUNDING_H

#include <stdbool.h>

#include "base/err.h"

struct conf;
struct founding;
struct http;
struct identity;
struct loop;
struct own_etcd;
struct worker;

struct founding_config {
	struct loop *loop;
	struct http *http;
	struct worker *worker;
	const struct conf *conf;
	struct identity *identity;   /* without a bundle; has one after success */
	const struct own_etcd *etcd; /* used if no etcd is configured */
	bool alone;		     /* see struct bundle; likewise */
};

/* Called once, from the loop. made_certificate: the server had no certificate before, and has one
 * now, even if the founding failed. */
typedef void founding_done_fn(int rc, const char *why, bool made_certificate, void *arg);

/* Fails at once, without a call of done, when an endpoint of etcd is a loopback address or a file
 * can't be read. */
int founding_new(struct founding **ret, const struct founding_config *config,
	founding_done_fn *done, void *arg, struct err *err) MUST_CHECK;
/* Ends the founding; done is not called any more. NULL is fine. */
void founding_free(struct founding *f);

#endif
