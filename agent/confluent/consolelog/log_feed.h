/*
 * struct log_feed: brings the messages of consolelog/log_reader.h to the loop, for this member or for another one.
 *
 * Each feed has a thread, which writes into a pipe. So the thread waits while the feed is paused, and ends when the feed
 * is freed. A disk that hangs holds up only that thread.
 */
#ifndef CONSOLELOG_LOG_FEED_H
#define CONSOLELOG_LOG_FEED_H

#include "base/list.h"
#include "channel/link.h"
#include "consolelog/log_reader.h"
#include "identity/runtime.h"

struct log_feed;

/* Gets up to LINK_WINDOW bytes, and may free the feed. len 0: there are no more. */
typedef void log_feed_fn(const char *data, size_t len, void *arg);

/* The feed pauses before each call of fn. -EBUSY: too many threads are reading. */
[[nodiscard]] int log_feed_new(struct log_feed **ret, const struct runtime *rt,
	const struct log_query *query, log_feed_fn *fn, void *arg, struct err *err);
void log_feed_resume(struct log_feed *feed);
/* NULL is fine. */
void log_feed_free(struct log_feed *feed);

/* Answers a stream for SERVICE_CONSOLE_LOG, as channel_ops.open. The list `served` owns the answers that are under way. */
[[nodiscard]] int log_feed_accept(struct list *served, const struct runtime *rt,
	struct link_stream *stream, const json *subject, struct err *err);
/* Call it before the channel is freed. */
void log_feed_end_all(struct list *served);

#endif
