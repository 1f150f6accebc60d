/*
 * The line of progress: when a command has worked for two seconds, one line on standard error shows how far it is and
 * how long it has taken. There is no line unless standard error is a terminal on which the command is in the foreground.
 *
 * cli/frame/client.c draws the line while it waits, and erases it before the command gets anything that it might print. The
 * text comes from the `progress` frames of the answer, from the agent's answer to `working`, or from the command.
 * A process has one terminal, so this module has one state.
 */
#ifndef CLI_PROGRESS_H
#define CLI_PROGRESS_H

#include <stdio.h>

#include "base/macros.h"
#include "base/usec.h"
#include "wire/json.h"

/* How often the line is drawn. */
#define PROGRESS_PERIOD (250 * USEC_PER_MSEC)

/* Without this call there is no line. */
void progress_init(FILE *err);
bool progress_enabled(void);

/* ---- for commands ---- */

/* Sets the text. The line now stays between the frames of the answer, so print nothing until the request has ended.
 * Outside a request, call progress_end() before printing. */
void progress_report(const char *fmt, ...) PRINTF_LIKE(1, 2);
/* A client_frame_fn for an order that the leader carries out; out is flushed when the waiting begins. From then until
 * progress_order_end(), an interrupted command prints that the order continues. */
int progress_order_on_frame(const json *frame, void *out);
void progress_order_end(void);

/* ---- for cli/frame/client.c ---- */

/* A request begins. The time counts on if it follows the last one closely. */
void progress_begin(void);
/* Draws the line if it is due. True: ask the agent what it is doing, and pass the answer to progress_working(). */
bool progress_tick(void);
/* answer NULL: there was none. writes: the request may be waiting for a write. */
void progress_working(const json *answer, bool writes);
/* Call them around the command's handling of a frame. */
void progress_before_frame(void);
void progress_after_frame(const json *frame);
/* Erases the line. */
void progress_end(void);

#endif
