/*
 * Ends of connections in one loop. Each has a link, or is a raw socket that sends whatever a test wants. Every stream at
 * an end with a link is a struct talk, which keeps what it is told.
 */
#ifndef TESTS_UNIT_CHANNEL_LINK_RIG_H
#define TESTS_UNIT_CHANNEL_LINK_RIG_H

#include "base/buf.h"
#include "channel/link.h"
#include "channel/message.h"

#define TALKS_MAX (2 * LINK_STREAMS_MAX + 1)

struct end {
	struct link *link; /* NULL: freed, or `raw` is used */
	struct stream *early;
	bool opens;	 /* it has connected, so the other end serves */
	bool before_0_7; /* its hello has no "streams" */
	const char *refuse_hello;
	int closed, rc;
	struct err why;
};

struct talk {
	struct end *end;
	struct link_stream *stream; /* NULL: freed */
	struct buf got;
	int drained, closed, rc;
	struct err why;
};

enum rig_event { RIG_OPEN, RIG_READABLE, RIG_DRAINED, RIG_CLOSED, RIG_EVENTS };

extern struct loop *rig_loop;
extern struct end client, server;
extern int raw;			      /* the other end of a link, for rig_connect_raw() */
extern struct talk served[TALKS_MAX]; /* at the server, in the order in which they were opened */
extern unsigned served_count;
/* Called at the end of each callback of a stream; may free what it likes. */
extern void (*rig_hook)(enum rig_event event, struct talk *talk);

void rig_setup(void);
void rig_teardown(void);
/* Connects client and server. */
void rig_connect(void);
/* Connects a link to `raw`; the link has connected if it opens. */
void rig_connect_raw(struct end *end, bool opens);
void rig_send_raw(enum message_kind kind, uint32_t stream, const void *body, size_t len);
/* Adds what the link has sent to `to`. */
void rig_read_raw(struct buf *to);

/* subject: JSON. */
void talk_open(struct talk *talk, const char *subject);
void talk_send(struct talk *talk, const void *data, size_t len);
void talk_free(struct talk *talk);
void end_free(struct end *end);

/* The test fails if that takes longer than ten minutes of the tests' clock. */
void rig_run_until(bool (*condition)(void));
/* Lets this time pass. */
void rig_run_for(usec_t time);

#endif
