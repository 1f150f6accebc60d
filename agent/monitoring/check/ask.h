/*
 * Sends a question of check/check.h to several members, which may include this one. The reports become the answers of a
 * fanout (channel/fanout.h).
 */
#ifndef CHECK_ASK_H
#define CHECK_ASK_H

#include "channel/fanout.h"

struct check;

/* seconds: those of the question. The callbacks are as in struct fanout_config. Free the result before the member. */
struct fanout *check_fanout_new(struct check *check, unsigned seconds,
	void (*answered)(struct fanout_question *q), void (*done)(void *arg), void *arg);
/* q belongs to such a fanout. */
void check_ask(struct check *check, struct fanout_question *q, const json *question);

#endif
