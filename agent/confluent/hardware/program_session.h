/*
 * struct program_session: a console or shell on a connection to the program (hardware/program.h).
 *
 * A console is refused, or ended, when another member manages its node. Once consoles are closed for lack of quorum, a new
 * one is refused. One that is open, or that nodeconsole opens again, stays, so that it goes on by itself later, and its user
 * gets a notice why it is silent.
 *
 * Confluent is made to close a console by an empty or invalid console.method, as during a handover, and then reports the
 * attribute as wrong. That report is passed on only if it is true of the database.
 */
#ifndef HARDWARE_PROGRAM_SESSION_H
#define HARDWARE_PROGRAM_SESSION_H

#include "base/err.h"

struct envelope;
struct frame;
struct loop;
struct program_observer;
struct program_session;

struct program_session_config {
	struct loop *loop;
	const struct program_observer *observer;
	/* Passes a frame to the user. It is called from the loop, and may free the session. */
	void (*notice)(const struct frame *frame, void *arg);
	/* The node has another manager. It must not free the session. */
	void (*lost)(const char *why, void *arg);
	void *arg;
};

/* Call it before the request `start` is sent. It replaces the session in the slot, unless it refuses the request. */
[[nodiscard]] int program_session_start(struct program_session **slot,
	const struct program_session_config *config, const struct envelope *e, struct err *err);
/* NULL is fine. */
void program_session_free(struct program_session *session);
/* Call it when the observer's verdict on the console may have changed. */
void program_session_update(struct program_session *session);

/* Call both with each frame of the program, with or without a session. The first empties the slot if the start has failed. */
void program_session_answered(struct program_session **slot, const struct frame *frame);
/* True: the frame would mislead the user of the console. */
bool program_session_hides(struct program_session *session, const struct frame *frame);

#endif
