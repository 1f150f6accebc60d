/* Shared by the tests of several folders: a folder to write to, a port, a bundle. */
#ifndef TESTS_LIB_FIXTURE_H
#define TESTS_LIB_FIXTURE_H

#include "base/usec.h"
#include "trust/bundle.h"

#define TEST_NOW (1800000000 * USEC_PER_SEC)

/* A new folder below /tmp; test_folder_remove() deletes it with its contents. */
char *test_folder_new(void);
void test_folder_remove(char *folder);

/* A port of 127.0.0.1 at which nobody listens. The kernel gives it to no outgoing connection, and the end-to-end tests have
 * others (tests/e2e/harness/base/ports.py). */
int test_free_port(void);

/* The bundle of a collective founded at TEST_NOW. */
struct bundle *test_bundle_new(void);

#endif
