/*
 * struct hooks_queue: runs the programs of events, one event after the other, and for each event
 * one program after the other.
 *
 * A failover changes the managers of many nodes in many events. Such events that directly follow
 * each other become one run: it starts once no more come, but after a second at most. A queue that
 * is full, because programs take longer than events take to come, loses its oldest event that has
 * not started.
 */
#ifndef EVENTS_HOOKS_QUEUE_H
#define EVENTS_HOOKS_QUEUE_H

#include <stddef.h>
#include <stdint.h>

#include "events/hooks_refused.h"
#include "events/hooks_results.h"

struct event;
struct events;
struct hooks_queue;
struct runtime;

/* refused and results record what became of the programs; they must outlive the queue. */
struct hooks_queue *hooks_queue_new(const struct runtime *rt, struct events *events,
	struct hooks_refused *refused, struct hooks_results *results);
/* Ends the program that runs. NULL is fine. */
void hooks_queue_free(struct hooks_queue *queue);
/* hook must be a constant text. */
void hooks_queue_add(struct hooks_queue *queue, const char *hook, const struct event *event);
/* The event whose program runs; NULL: none runs. */
const char *hooks_queue_running(const struct hooks_queue *queue);
size_t hooks_queue_waiting(const struct hooks_queue *queue);
/* How long the oldest of them has waited; 0: there is none. */
usec_t hooks_queue_delay(const struct hooks_queue *queue);
uint64_t hooks_queue_dropped(const struct hooks_queue *queue);

#endif
