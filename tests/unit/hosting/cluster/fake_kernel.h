/* Replaces identity/address.h by a server with the addresses of a test, and worker_write() by a write at once. */
#ifndef TESTS_FAKE_KERNEL_H
#define TESTS_FAKE_KERNEL_H

/* Each /24 is on an interface of its own. fd00::7e is temporary, and fd00::1 replaces it. */
extern const char *interfaces[4];
extern bool no_way; /* to the others; else the first address leads there */

/* The server has only that address, and a way. */
void fake_kernel_reset(const char *address);

#endif
