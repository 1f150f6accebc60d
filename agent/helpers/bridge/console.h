/*
 * struct console: a session that this server's confluent has with the console of another member's node, for a user of the
 * web interface or of a remote command.
 *
 * Confluent does not notice when such a connection ends, and leaves its user with a silent console. So the bridge keeps
 * confluent's connection open when the pipe to the manager (follow/pipes.h) ends, and repeats the request on a new pipe, with
 * backoff, until confluent ends the session. Meanwhile the user sees the state `connecting`, and input is discarded. When the
 * node moves, confluent itself ends the session and begins another one.
 *
 * A new pipe is obtained as confluent obtains one: the console connects to the manager's address on the loopback interface,
 * and the agent hands that connection to the bridge together with a pipe. So the agents and the manager's bridge see an
 * ordinary new session, whatever their release.
 */
#ifndef BRIDGE_CONSOLE_H
#define BRIDGE_CONSOLE_H

#include "wire/json.h"

struct console;
struct loop;
struct stream;

/* Strings and the request are copied. */
struct console_config {
	struct loop *loop;
	const char *member;  /* the node's manager */
	const char *address; /* IPv4; confluent has connected to it and to the port */
	int port;
	const json *request; /* the object `proxyconsole` of confluent's first frame */
	bool (*has_method)(const char *node, void *arg); /* in the database */
	void (*ended)(void *arg); /* called once, from the loop; must free the console */
	void *arg;
};

/* Takes both streams. pipe is NULL if it has ended already. */
struct console *console_new(
	const struct console_config *config, struct stream *confluent, struct stream *pipe);
void console_free(struct console *c); /* NULL is fine */
/* Offers the pipe that came with a connection from peer (as net_peer_text()) to address. Returns true, and takes the pipe,
 * if this console has made that connection. The connection itself never carries data. */
bool console_resume(struct console *c, const char *peer, const char *address, struct stream *pipe);

#endif
