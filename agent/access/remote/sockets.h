/*
 * struct member_sockets: a socket for each member of the collective, FOLDER/NAME.sock, for tools that want to speak with
 * that member's agent (remote/proxy.h). The folder is `members`, beside the agent's own socket, and anybody may connect,
 * as there.
 *
 * The sockets are compared with the registry of members once a second. That also creates them again if another program
 * has removed the folder (app/socket_watch.h says who does that).
 */
#ifndef REMOTE_SOCKETS_H
#define REMOTE_SOCKETS_H

#include <stdint.h>

/* The name of one more socket, that of `collective on --here`. No member can have it. */
#define MEMBER_SOCKET_HERE ".here"

struct loop;
struct member_sockets;

struct member_sockets_config {
	struct loop *loop;
	const char *socket; /* the agent's own */
	/* Stores the names of at most max members. Returns their number. */
	unsigned (*members)(const char **ret, unsigned max, void *arg);
	/* Returns another number, never 0, whenever these names may have changed. */
	uint64_t (*changes)(void *arg);
	/* Takes the connection of a client that wants to speak with this member's agent. */
	void (*connected)(int fd, const char *member, void *arg);
	void *arg;
};

/* Copies config and its text. */
struct member_sockets *member_sockets_new(const struct member_sockets_config *config);
/* Removes the sockets and the folder. NULL is fine. */
void member_sockets_free(struct member_sockets *sockets);

#endif
