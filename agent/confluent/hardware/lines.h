/*
 * struct lines: the connections of one client to the programs of the members (hardware/backend.h). They are made when
 * they are needed, and kept until the client's connection ends.
 */
#ifndef HARDWARE_LINES_H
#define HARDWARE_LINES_H

#include "base/list.h"
#include "hardware/backend.h"

struct relay;

struct lines {
	struct list link; /* on the list of lines_new() */
	const struct backend_env *env;
	struct program_client client;
	struct list all;
	struct relay *relay;
	json *borrowed; /* of the client's last request (api/hardware.h); NULL: nothing */
};

/* A line answers one request at a time. */
struct line {
	struct list link;
	struct lines *lines;
	char *member;
	enum api_identity identity;
	struct backend *backend;
	bool kept; /* it has answered a request before */
	/* Of the request that is being answered. NULL: none, and frames are dropped. */
	const struct program_ops *ops;
	void *arg;
};

/* all: the list that the new lines are added to. */
struct lines *lines_new(
	const struct backend_env *env, const struct program_client *client, struct list *all);
/* Closes all connections. Requests that use one must have ended. */
void lines_close(struct lines *lines);
void lines_free(struct lines *lines);

/* The line to this member, for one request. After `closed` it has to be freed. */
struct line *lines_take(struct lines *lines, const char *member, enum api_identity identity,
	const struct program_ops *ops, void *arg);
/* Sends the files that the client's request names, then the request with the path and the file of the part. -EPIPE: the
 * connection had ended, and nothing was carried out. */
[[nodiscard]] int line_send(struct line *line, const struct api_request *req,
	const struct api_hardware_part *part, struct err *err);
/* True: the failure is on the way to another member. */
bool line_is_unreachable(const struct line *line, int rc);
/* What to tell the user about a failure: a program_ops.closed, or a line_send(). */
void line_explain(const struct line *line, int rc, const char *why, struct err *ret);
/* The request was answered: the line can be taken again. */
void line_release(struct line *line);
/* The answer is not wanted any more, so the connection can't be used again. */
void line_free(struct line *line);

#endif
