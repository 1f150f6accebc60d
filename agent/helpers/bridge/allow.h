/*
 * struct allow: what the agent allows confluent (follow/permit.h), the message `allow` of the control link.
 * struct compliance: how far confluent has carried that out, as the bridge sees it. Neither does I/O or reads a clock.
 *
 * Each right has an end, at which the bridge withdraws it, and a later deadline, at which the guard kills a confluent that
 * has not complied. The agent cancels that deadline when the bridge reports compliance. If a right ends without a word from
 * the agent, that may be dead or hang, so the bridge cancels the deadline itself.
 */
#ifndef BRIDGE_ALLOW_H
#define BRIDGE_ALLOW_H

#include <stdint.h>

#include "base/usec.h"
#include "bridge/status.h"
#include "wire/json.h"

/* Confluent closes a console some time after it has acknowledged the call. */
#define ALLOW_CONSOLES_CLOSE USEC_PER_SEC

struct allow {
	int64_t serial; /* changes with the three rights; 0: it came on a former link */
	bool serving, consoles;
	bool answering; /* nodes that have their key; it ends with `consoles_until` */
	usec_t until;	/* the end of serving */
	usec_t consoles_until;
	usec_t mute_by, close_by; /* the guard's deadlines; 0: none */
};

/* Returns the message. */
json *allow_encode(const struct allow *allow);
void allow_decode(struct allow *ret, const json *message);
bool allow_equal(const struct allow *a, const struct allow *b);
bool allow_serving(const struct allow *allow, usec_t now);
bool allow_answering(const struct allow *allow, usec_t now);
bool allow_consoles(const struct allow *allow, usec_t now);
/* The earlier of the two deadlines; 0: there is none. */
usec_t allow_deadline(const struct allow *allow);

struct compliance_facts {
	usec_t now;
	enum bridge_state state;
	bool switched, deploying_switched; /* see struct mirror_progress */
};

/* Begins zeroed. The first four members are the verdict. */
struct compliance {
	bool muted;	 /* confluent serves no node that is pending or armed */
	bool closed;	 /* it has no consoles */
	usec_t deadline; /* that the guard needs; 0: none */
	usec_t wakeup;
	bool serving;	    /* it was allowed to at the last update */
	usec_t quiet_since; /* confluent has had no consoles in its view since then; 0: it has */
	usec_t replaced;    /* the agent's deadline, if the guard has another one; else 0 */
};

/* Returns true if the guard has to be sent c->deadline. */
bool compliance_update(
	struct compliance *c, const struct allow *allow, const struct compliance_facts *f);
/* Sets the members of the status that are about `allow`. */
void compliance_report(
	const struct compliance *c, const struct allow *allow, struct bridge_status *status);

#endif
