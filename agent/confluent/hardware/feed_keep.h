/*
 * struct feed_keep: writes what the program on this server has found, such as the keys of devices that it has pinned, into the
 * database. A value that somebody has set there is never replaced.
 */
#ifndef HARDWARE_FEED_KEEP_H
#define HARDWARE_FEED_KEEP_H

#include "base/list.h"

struct api_database;
struct feed_exchange;
struct report;

struct feed_keep {
	const struct api_database *database;
	struct report *report;
	struct list writes;
	unsigned n;
};

/* Both must outlive it. */
void feed_keep_init(
	struct feed_keep *keep, const struct api_database *database, struct report *report);
void feed_keep_done(struct feed_keep *keep);
/* Takes what was found. What can't be written now will be found again. */
void feed_keep_take(struct feed_keep *keep, struct feed_exchange *x);

#endif
