/*
 * Shared by the tests of enroll_client against enroll_server: two joiners, a token, and checks of
 * the outcome.
 */
#ifndef TESTS_UNIT_ENROLL_TEST_JOIN_H
#define TESTS_UNIT_ENROLL_TEST_JOIN_H

#include <check.h>

#include "tests/unit/membership/enroll/enroll_world.h"

#define HOUR (3600 * USEC_PER_SEC)

extern struct joiner j, k;
extern char *token;

/* Undoes world_setup(), too. */
void teardown(void);
/* Invites mgt2. `j` uses the token with this key (NULL: a new one), and its registration is left
 * unanswered, in world.held[0]. */
void begin_registration(const struct privkey *key);
void assert_in(struct joiner *joiner);
void assert_out(struct joiner *joiner, int rc, const char *part);
struct invitation first_invitation(void);

TCase *join_disk_case(void);

#endif
