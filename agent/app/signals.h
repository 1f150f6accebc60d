/*
 * struct signals: stops the agent on SIGTERM and SIGINT, and reads the configuration again on SIGHUP. Before it
 * stops, the agent completes the API keys of disarmed nodes, hands its leadership on and answers open requests; a
 * second signal stops it at once. Also answers the watchdog of the service manager.
 */
#ifndef APP_SIGNALS_H
#define APP_SIGNALS_H

#include "identity/runtime.h"
#include "status/parts.h"

struct signals_env {
	struct runtime *rt;
	const struct member_parts *parts;
	struct api_server *api;
	struct commands *commands;
	struct database *database;
	struct wing *const *wing;    /* NULL there: this server is no member */
	bool debug;		     /* log everything, whatever the configuration says */
	bool *keeps_consoles;	     /* is set when the agent stops without a handover */
	void (*reloaded)(void *arg); /* is called after rt->conf was updated */
	void *arg;
};

/* Call it first of all: blocks the signals, so that one that arrives early is not lost and does not kill the
 * agent. */
void signals_hold(void);
/* Handles the signals, also those that were blocked. Copies env. */
struct signals *signals_new(const struct signals_env *env);
/* Cancels a handover. Call it before the member is freed. NULL is fine. */
void signals_detach(struct signals *signals);
/* NULL is fine. */
void signals_free(struct signals *signals);

#endif
