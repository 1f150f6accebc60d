/*
 * struct fanout: asks several members at once, and reports when each has answered, failed or timed out.
 *
 *     fanout_new()
 *     for each member:  q = fanout_add(), then fanout_ask(q), fanout_ask_json(q), or any other call, which is kept in q->call
 *     for each answer:  fanout_end(q), or a further call for the same question
 *     config.done       once, from the loop; also if there was no question, or if all have failed at once
 *
 * Add all questions before returning to the loop. Each one ends exactly once: by fanout_end(), or by being cancelled.
 */
#ifndef CHANNEL_FANOUT_H
#define CHANNEL_FANOUT_H

#include "base/list.h"
#include "base/name.h"
#include "base/usec.h"
#include "channel/link.h"

struct channel;
struct fanout;

struct fanout_question {
	struct list link;
	struct fanout *fanout;
	char member[NAME_MAX_LEN + 1];
	void *arg;
	void *call;		    /* for the caller */
	struct link_stream *stream; /* of fanout_ask(); NULL: none is open */
	link_answer_fn *answered;
	json *answer; /* see fanout_set_answer(); NULL: there is none. The caller may take it. */
	bool ended;
	int rc; /* -ECANCELED: it was still open at the timeout */
	struct err error;
};

struct fanout_config {
	struct loop *loop;
	struct channel *channel; /* for fanout_ask(); must outlive the fanout */
	usec_t timeout;		 /* 0: the calls have their own */
	/* Called for each question that is open at the timeout or in fanout_free(). It has to end q->call. May be NULL. */
	void (*cancel)(struct fanout_question *q);
	/* Called when q->answer was set. It ends the question, or asks again. NULL: the question ends. */
	void (*answered)(struct fanout_question *q);
	void (*done)(void *arg); /* may free the fanout */
	void *arg;
};

/* Copies config. */
struct fanout *fanout_new(const struct fanout_config *config);
/* done is not called any more. NULL is fine. */
void fanout_free(struct fanout *fanout);

/* Copies the name. The question lives as long as the fanout. */
struct fanout_question *fanout_add(struct fanout *fanout, const char *member, void *arg);
/* As channel_ask(). `answered` gets the question as its argument; if there is no such member, within this call. */
void fanout_ask(
	struct fanout_question *q, const json *subject, size_t max, link_answer_fn *answered);
/* Asks for a JSON object, and passes it to fanout_set_answer(). Any other result ends the question without an answer. */
void fanout_ask_json(struct fanout_question *q, const json *subject, size_t max);
/* Takes the object, which replaces an earlier one, and calls config.answered. */
void fanout_set_answer(struct fanout_question *q, json *answer);
/* why is copied if rc is negative. */
void fanout_end(struct fanout_question *q, int rc, const char *why);

/* Returns the number of questions that have not ended. */
size_t fanout_open(const struct fanout *fanout);
/* Returns the question that has failed first, or NULL. */
const struct fanout_question *fanout_failure(const struct fanout *fanout);
/* Returns the first question to that member, or NULL. */
const struct fanout_question *fanout_find(struct fanout *fanout, const char *member);
/* Returns the list of questions, in the order of fanout_add(). */
struct list *fanout_questions(struct fanout *fanout);

#endif
