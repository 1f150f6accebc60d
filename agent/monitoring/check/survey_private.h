/*
 * What survey.c gathers, for pending.c and survey_judge.c.
 */
#ifndef CHECK_SURVEY_PRIVATE_H
#define CHECK_SURVEY_PRIVATE_H

#include "base/name.h"
#include "check/check_private.h"
#include "check/survey.h"

struct surveyed {
	struct survey *survey;
	char name[NAME_MAX_LEN + 1];
	bool active;
	json *report; /* the answer to the first question; NULL: see error */
	char *error;
	bool compared; /* its files are */
	/* the open question */
	struct link_stream *stream;
	struct check_answer *answer;
	struct buf received;
	size_t variant;
};

struct survey {
	struct check *check;
	unsigned seconds;
	usec_t begun;
	struct surveyed *members; /* in natural order */
	size_t n, open;
	unsigned round;
	bool deploys;
	struct loop_timer *timer;
	struct loop_defer *slice;
	struct differences *differences;
	struct pending *pending;
	survey_done_fn *done;
	void *arg;
};

/* The answer of the operation; new. */
json *survey_judge(const struct survey *s);

#endif
