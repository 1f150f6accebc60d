/*
 * struct pace: makes IPMI consoles reconnect in rounds. Pure; bridge/mirror.c turns each step into calls.
 *
 * Confluent 4 can't simply be told to connect an IPMI console again. Output that arrives while it closes the former session
 * raises an exception, which ends that reconnection for good, or fails the login of another console. It can also hang if several
 * consoles log in while it has no session. So closing and opening are separate steps, and the first console goes alone:
 *
 *     first console     close | open ......... |
 *     second round      (still open)           | close | open |
 *     third round       (still open)                          | close | open |
 *
 * The pause after a step begins when confluent has got that step.
 */
#ifndef BRIDGE_PACE_H
#define BRIDGE_PACE_H

#include <stddef.h>

#include "base/list.h"
#include "base/usec.h"

/* A console needs less than this to log in to its BMC. */
#define PACE_LOGIN (2 * USEC_PER_SEC)
/* A busy confluent needs this long to close a console. A change that interrupts it blocks the session for 20 s or more. */
#define PACE_LOGOUT USEC_PER_SEC
/* The pause after any other step. */
#define PACE_PAUSE (500 * USEC_PER_MSEC)
/* So many consoles reconnect together, unless there are very many. */
#define PACE_ROUND 8

/* Belongs to the caller, and begins zeroed. */
struct pace_console {
	struct list link;
	enum { PACE_NONE, PACE_WAITS, PACE_CLOSED } state;
};

struct pace {
	struct list waiting, round;
	size_t added;	  /* to `waiting`, since both lists were empty */
	bool begun;	  /* one of these has had its round */
	bool calling;	  /* confluent has yet to get the last step of the round */
	usec_t pause, at; /* the next step follows so much later, which is then */
};

void pace_init(struct pace *pace);
/* The next round has a single console again. */
void pace_restart(struct pace *pace);
void pace_add(struct pace *pace, struct pace_console *console);
void pace_remove(struct pace_console *console);
/* delivered: confluent has the last step. True: the consoles in `round` have a new state. */
bool pace_advance(struct pace *pace, bool delivered, usec_t now);
/* The step that has just begun closes a session, which needs PACE_LOGOUT. */
void pace_await_logout(struct pace *pace, usec_t now);
/* Returns when pace_advance() is due, or USEC_NEVER. */
usec_t pace_wakeup(const struct pace *pace);

#endif
