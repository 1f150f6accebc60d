/*
 * struct feed: gives the program on this server the nodes that this member manages, and takes them away when another member
 * manages them. It connects to the program, sends what hardware/feed_exchange.h says, and calls that again after each answer
 * and each change of the database.
 *
 * Consoles: two programs that have the same console take it from each other for ever. So the program may open consoles only
 * while this member's lease is valid. When it ends, the program is shut down, which ends all consoles at once. The service
 * manager starts it again, empty, and it gets the last known nodes without their consoles, so that power and sensors still
 * work. struct feed_guard ends the program if this agent can't do that.
 */
#ifndef HARDWARE_FEED_H
#define HARDWARE_FEED_H

#include "hardware/supply.h"

/* Nodes that a request waits for are fed first. */
supply_new_fn feed_new;

#endif
