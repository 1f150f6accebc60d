/*
 * A program in confluent's place, played by the test itself: it listens on a socket, and each connection to it is a struct
 * client whose frames the test receives and sends.
 */
#ifndef TESTS_UNIT_HARDWARE_FAKE_PROGRAM_H
#define TESTS_UNIT_HARDWARE_FAKE_PROGRAM_H

#include "tests/unit/access/api/api_client.h"

#define DONE "{\"_requestdone\":1}"

struct loop;

struct fake_program {
	struct loop *loop;
	char *folder;
	char path[64];
	struct net_listener *listener;
	struct client at[8];
	int n, greeted;
};

extern struct fake_program program_side;

/* Makes the folder only. */
void fake_program_init(struct loop *loop);
void fake_program_listen(void);
/* The next connection, which has been greeted. */
struct client *fake_program_accept(void);
void fake_program_done(void);

#endif
