/*
 * struct all_link: a blocking connection of `collective on --all`, to an agent or from the command. Unlike struct client
 * it can be used in any thread, and sending and receiving are separate calls, so that several members work at once.
 */
#ifndef CLI_ALL_LINK_H
#define CLI_ALL_LINK_H

#include "base/usec.h"
#include "wire/frame.h"

struct all_link {
	int fd;	      /* -1: not connected */
	int stop;     /* when this descriptor is readable, each wait fails with -ECANCELED */
	bool greeted; /* the agent's greeting was read */
	struct buf in;
	size_t at; /* of the next frame in `in` */
};

/* Takes fd, which may be -1. */
struct all_link all_link_make(int fd, int stop);
/* The link can be connected again afterwards. */
void all_link_close(struct all_link *link);
/* Does nothing if the link is connected. */
[[nodiscard]] int all_link_connect(struct all_link *link, const char *path, struct err *err);

[[nodiscard]] int all_link_send(struct all_link *link, const struct frame *frame, struct err *err);
[[nodiscard]] int all_link_send_json(struct all_link *link, const json *message, struct err *err);
/* Sends the frames of an array, and the end of the answer. */
[[nodiscard]] int all_link_reply(struct all_link *link, const json *frames);

/* The frame is valid until the next call. timeout is for each wait. */
[[nodiscard]] int all_link_receive(
	struct all_link *link, usec_t timeout, struct frame *ret, struct err *err);
/* Reads the agent's greeting, unless that was done. */
[[nodiscard]] int all_link_greeting(struct all_link *link, usec_t timeout, struct err *err);
/* Returns the frames of an answer, without its end, in an array that the caller frees. */
[[nodiscard]] int all_link_answer(
	struct all_link *link, usec_t timeout, json **ret, struct err *err);
/* Waits until one of the links has input, and returns that one. */
struct all_link *all_link_select(struct all_link *a, struct all_link *b);

#endif
