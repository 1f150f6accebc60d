/*
 * struct video_pipe: carries the bytes of one viewer between two ends, each of which is a local socket or a stream of the
 * channel. An end that does not keep up pauses the other one. When one is closed, the other one still gets what is queued.
 */
#ifndef HARDWARE_VIDEO_PIPE_H
#define HARDWARE_VIDEO_PIPE_H

#include "base/err.h"
#include "wire/json.h"

struct channel;
struct link_stream;
struct loop;
struct video_pipe;

/* Called once, from the loop, and has to free the pipe. error: why a stream of the channel has failed; NULL: none has. */
typedef void video_pipe_fn(const char *error, void *arg);

struct video_pipe *video_pipe_new(struct loop *loop, video_pipe_fn *ended, void *arg);
void video_pipe_free(struct video_pipe *pipe); /* NULL is fine */

/* Each of these adds an end. Add two, or free the pipe, before control returns to the loop. fd is taken over in any case. */
[[nodiscard]] int video_pipe_add_socket(struct video_pipe *pipe, int fd, struct err *err);
[[nodiscard]] int video_pipe_add_member(struct video_pipe *pipe, struct channel *channel,
	const char *member, const json *subject, struct err *err);
void video_pipe_add_stream(struct video_pipe *pipe, struct link_stream *stream);

#endif
