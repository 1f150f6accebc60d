/*
 * Consoles and shells: a client's `start` request that goes on until one side ends it. After the start frames pass
 * unchanged in both directions.
 *
 * When the node gets another manager, its old one ends the console. The client's connection is closed then, and
 * confluent's nodeconsole connects again by itself. A start is not answered with an error before the new manager has had
 * time to take the node over (relay_config.patience). What the client sends meanwhile waits.
 *
 * After an error nodeconsole does not try again, and it crashes if the connection ends without an answer. So a console that
 * is resumed (parameter `skipreplay`) gets {"started":1} in both cases. The error becomes a line on the screen, and the
 * attempts go on for as long as the client stays.
 */
#ifndef HARDWARE_SESSION_H
#define HARDWARE_SESSION_H

#include "api/hardware.h"
#include "base/list.h"

struct lines;
struct relay_config;

/* Serves the request and ends it; takes its parts. sessions: the list that the new session is added to. */
void session_start(const struct relay_config *config, struct list *sessions, struct lines *lines,
	struct api_hardware_request *request);
/* Ends all sessions of the list, and the connections of their clients. */
void sessions_end(struct list *sessions);

#endif
