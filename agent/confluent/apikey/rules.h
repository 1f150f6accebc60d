/*
 * Decides by confluent's rules whether a node gets an API key. It does no I/O.
 *
 * A node that shows an HMAC and has secret.selfapiarmtoken needs nothing but the right HMAC. Any other one has to be
 * armed, and to ask from a link-local address, a network of this server, or its trusted.subnets. Unless
 * deployment.apiarmed is `continuous`, a key disarms the node and uses the token up.
 */
#ifndef APIKEY_RULES_H
#define APIKEY_RULES_H

#include <stddef.h>
#include <stdint.h>

#include "apikey/handshake.h"
#include "apikey/subnet.h"
#include "base/err.h"
#include "base/usec.h"
#include "plan/plan_apikey.h"

struct bundle;

struct rules_facts {
	const struct db *db;
	const struct bundle *bundle; /* opens the token */
	const struct subnet *local;  /* this server's networks */
	size_t n_local;
	struct subnet peer;
	usec_t wall; /* CLOCK_REALTIME */
};

enum rules_verdict {
	RULES_REFUSE,
	RULES_GRANT,   /* in HANDSHAKE_COMPLETE: write `change`; before that, go on */
	RULES_SEALED,  /* the node gets its sealed key instead */
	RULES_EXPIRED, /* refuse, and write `change` */
};

struct rules_result {
	uint32_t node;
	struct plan_apikey change; /* points into the handshake */
	struct buf sealed;	   /* the whole answer; the caller frees it, whatever the verdict */
	struct err why;		   /* no key is granted */
};

/* Call it in HANDSHAKE_DECISION, and again in HANDSHAKE_COMPLETE, when the HMAC can be checked. */
enum rules_verdict rules_decide(
	const struct handshake *h, const struct rules_facts *facts, struct rules_result *ret);

#endif
