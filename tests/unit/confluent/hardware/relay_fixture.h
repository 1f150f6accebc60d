/*
 * The socket with its resources, the relay behind them, and a program of this member, mgt1, that the test plays. n1 and n2
 * are managed by mgt1, n3 by mgt2, which can't be reached, and n5 by nobody.
 */
#ifndef TESTS_UNIT_HARDWARE_RELAY_FIXTURE_H
#define TESTS_UNIT_HARDWARE_RELAY_FIXTURE_H

#include "tests/unit/access/api/fake_database.h"
#include "tests/unit/confluent/hardware/fake_program.h"

struct relay_fixture {
	struct client client; /* of the socket */
	struct program *program;
	struct channel *channel;
	struct relay *relay;
	usec_t patience;
};

extern struct relay_fixture rig;

void relay_set_up(void);
/* The program is a confluent that follows. */
void relay_set_up_following(void);
void relay_tear_down(void);
/* Frees the relay, as when this server leaves its collective. */
void relay_stop(void);

#endif
