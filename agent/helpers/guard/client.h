/*
 * struct guard_client: the agent's side of the guard (guard/guard.h). While the program that drives hardware has
 * consoles, the guard has a deadline. For a confluent that follows, follow/permit.h computes it for guard_set_deadline().
 * For a program that is fed it is the end of this member's lease:
 *
 *     guard_arm()     before the program gets consoles, again and again until it returns true
 *     guard_extend()  after each renewal of the lease
 *     guard_disarm()  when the program has no consoles any more
 *
 * A guard that has gone is not a deadline that has gone: systemd starts the guard again, and it goes on with the
 * deadline that it had. If it is not back within GUARD_PATIENCE, guard_lost() is true, and the consoles have to end.
 */
#ifndef GUARD_CLIENT_H
#define GUARD_CLIENT_H

#include "base/macros.h"
#include "base/usec.h"

#define GUARD_PATIENCE (2 * USEC_PER_SEC)

struct guard_client;
struct loop;

struct guard_client_config {
	struct loop *loop;
	const char *socket; /* of the guard; must outlive the client, like unit */
	const char *unit;   /* that it ends, for messages */
	/* Called from the loop when guard_lost(), guard_has_ended() or guard_trouble() may have changed. */
	void (*changed)(void *arg);
	void *arg;
};

struct guard_client *guard_client_new(const struct guard_client_config *config);
/* The deadline stays. NULL is fine. */
void guard_client_free(struct guard_client *client);

/* True: the guard ends the program at `until` (CLOCK_BOOTTIME) or at a later deadline, so it may get consoles. until 0:
 * this member has no valid lease, so there can't be a deadline. */
bool guard_arm(struct guard_client *client, usec_t until);
/* No effect unless the guard is armed. */
void guard_extend(struct guard_client *client, usec_t until);
void guard_disarm(struct guard_client *client);
/* Arms the guard with a deadline that may also be earlier than the last. One that has passed is ignored. */
void guard_set_deadline(struct guard_client *client, usec_t until);
/* As the result of guard_arm(), for the deadline that was set last. */
bool guard_permits_consoles(struct guard_client *client);
/* The deadline is now, until the next one is set. why: a constant, for guard_take_kill(). */
void guard_kill(struct guard_client *client, const char *why);
/* If the guard has killed the program since the last call: why, and in *ret_at when, by the wall clock. Else NULL. */
const char *guard_take_kill(struct guard_client *client, usec_t *ret_at);
/* While `ending`, a program that may have consoles, also from an earlier run of the agent, is ended at once, although the
 * lease is valid. */
void guard_set_ending(struct guard_client *client, bool ending);
/* The program was not allowed consoles, or the guard has found no process of it since guard_set_ending(). */
bool guard_has_ended(const struct guard_client *client);
/* Stricter: guard_disarm() was called, or the guard has found no process. A silent guard confirms nothing. */
bool guard_end_is_confirmed(const struct guard_client *client);
/* Earlier confirmations do not count any more. */
void guard_forget_end(struct guard_client *client);

/* The program may have consoles, and the guard has not answered since GUARD_PATIENCE. */
bool guard_lost(const struct guard_client *client);
/* Why the program gets no consoles, with the remedy; NULL: the guard answers, or is not needed. */
const char *guard_trouble(const struct guard_client *client);
/* That is the trouble. */
bool guard_finds_no_process(const struct guard_client *client);

/* For the bridge: sends the guard at this socket a deadline, or 0 for none, and awaits no answer. */
[[nodiscard]] int guard_send_deadline(const char *path, usec_t until);

#endif
