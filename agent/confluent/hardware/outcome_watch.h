/*
 * struct outcome_watch: judges this member's confluent by its results (hardware/outcomes.h). It reads the answers that pass
 * through the agent, and polls the console logs and their disk on a thread. It sends no request. The outcomes outlast the
 * agent (hardware/outcome_file.h).
 */
#ifndef HARDWARE_OUTCOME_WATCH_H
#define HARDWARE_OUTCOME_WATCH_H

#include "findings/dependencies.h"
#include "hardware/outcomes.h"

struct api_database;
struct frame;
struct outcome_watch;
struct prober;
struct runtime;

struct outcome_watch_config {
	const struct runtime *rt;
	const struct api_database *database;
	const struct prober *prober;
	bool follows; /* the program is a confluent that follows; the logs of another one are not known */
	/* True: confluent is in service, and allowed to have its consoles. */
	bool (*has_consoles)(void *arg);
	/* The report may have changed. */
	void (*changed)(void *arg);
	void *arg;
};

struct outcome_report {
	struct outcome_verdict nodes;
	struct disk_facts disk; /* of the logs */
	char *logs_error;	/* set while that disk is full */
	bool was_full; /* since confluent has started; it does not go on with a log after a failed write */
};

/* Copies config. */
struct outcome_watch *outcome_watch_new(const struct outcome_watch_config *config);
void outcome_watch_free(struct outcome_watch *w);
/* Takes a frame with which the program has answered a request for this path. */
void outcome_watch_answer(struct outcome_watch *w, const char *path, const struct frame *frame);
/* Its strings are valid until control returns to the loop. */
const struct outcome_report *outcome_watch_report(const struct outcome_watch *w);

#endif
