/*
 * Whether this server is meant to have a program for hardware. The socket can't tell: /run is empty after a boot, and systemd
 * removes the folder of a service that is stopped. For confluent the drop-in of `collective hardware enable` tells. A program at
 * another socket is remembered in the state folder once it has answered.
 *
 * Configuration management may undo what `enable` has done. A running confluent does not notice, so its next start is rehearsed.
 */
#ifndef HARDWARE_SETUP_H
#define HARDWARE_SETUP_H

#include <sys/types.h>

#include "base/err.h"
#include "base/usec.h"

/* Where commands of the agent reach a confluent that `enable` has set up. */
#define SETUP_SOCKET RUNDIR "/confluent-hardware/run/api.sock"

struct conf;
struct worker;

bool setup_exists(const struct conf *conf);
bool setup_confluent_installed(void);
/* Returns when confluent has started, on the wall clock; 0: it has no socket. ret_user, which may be NULL, gets its user. */
usec_t setup_confluent_started(const char *socket, uid_t *ret_user);
/* The program at hardware.socket has answered. */
void setup_remember(const struct conf *conf, struct worker *disk);

struct setup_rehearsal {
	struct err error; /* "": confluent would work after its next start, or is not set up */
	char remedy[512]; /* a line for a shell */
	bool port_closed; /* confluent is to follow, but nothing listens at its port now */
};

/* False: confluent's socket or folder is not where `enable` puts it, so the rehearsal does not apply. */
bool setup_can_rehearse(const struct conf *conf);
/* True: confluent is set up to follow, and so its cfg/ is meant to be a cache, but it does not run. Blocks on the disk. */
bool setup_follower_is_down(void);
/* Blocks on the disk and on the name service. Any thread may call it. */
void setup_rehearse(const char *config_dir, int port, struct setup_rehearsal *ret);

#endif
