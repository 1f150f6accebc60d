/*
 * Requests that other members send for nodes which this member manages: each stream of the channel becomes a connection
 * to this member's program. Frames pass unchanged in both directions until either side ends. The stream pauses while the
 * program takes no more, and the other way round.
 *
 * A passed file arrives as its contents (hardware/backend.h). They are collected in a file here, whose descriptor is
 * passed to the program; the frames after it wait for that.
 */
#ifndef HARDWARE_SERVE_H
#define HARDWARE_SERVE_H

#include "base/err.h"
#include "base/list.h"
#include "hardware/program.h"
#include "wire/json.h"

struct link_stream;
struct loop;
struct loop_defer;

/* The streams that are being served. */
struct serve {
	struct loop *loop;
	struct program *program;
	const char *folder;	  /* for passed files */
	unsigned files;		  /* that are arriving */
	struct loop_defer *admit; /* starts files that wait for their turn */
	struct list all;
};

/* folder must outlive it. */
void serve_init(
	struct serve *serve, struct loop *loop, struct program *program, const char *folder);
void serve_done(struct serve *serve);

/* What the opening side says about a stream; the caller frees it. */
json *serve_subject(const struct program_client *client);
/* Takes a stream that the member has opened. A negative errno refuses it. */
[[nodiscard]] int serve_open(struct serve *serve, struct link_stream *stream, const char *member,
	const json *subject, struct err *err);

#endif
