/*
 * Shared by the files of struct writer only: writer.c schedules the jobs, writer_job.c handles one job, that is one
 * plan, and writer_batch.c a transaction, which several jobs may share.
 */
#ifndef WRITE_WRITER_PRIVATE_H
#define WRITE_WRITER_PRIVATE_H

#include <stdbool.h>

#include "base/list.h"
#include "base/macros.h"
#include "etcd/txn.h"
#include "write/writer.h"
#include "write/writer_slot.h"
#include "write/writer_unit.h"

struct history_entry;
struct loop_timer;
struct numbers;
struct plan_unit;
struct value_encoder;

/* Units in a transaction. etcd needs some milliseconds for so many, and other clients wait meanwhile. */
#define WRITER_BATCH_MAX 64

/* The units of one job in a transaction. */
struct writer_part {
	struct writer_job *job;
	struct plan_unit **units; /* points into struct writer_batch */
	size_t n;
	struct history_entry *removal; /* of the job, that counts these units; NULL: none */
};

struct writer_batch {
	struct writer *writer;
	struct writer_slot *slot;
	struct plan_unit *units[WRITER_BATCH_MAX];
	size_t n;
	struct writer_part parts[WRITER_BATCH_MAX];
	size_t n_parts;	      /* 0: the batch is free */
	struct etcd_txn *txn; /* until it is sent */
	struct writer_shared shared;
	bool closed; /* other jobs can't join */
};

enum writer_phase { WRITER_WAITING, WRITER_WRITING, WRITER_CATCHING_UP };

struct writer_job {
	struct list link; /* writer->jobs, writer->waiting or writer->held */
	struct writer *writer;
	struct plan *plan;
	enum writer_phase phase;
	writer_done_fn *done; /* NULL: forgotten */
	void *arg;
	struct value_encoder *encoder;
	struct numbers *numbers;
	usec_t submitted;
	usec_t began; /* to write */
	struct loop_timer *deadline;
	uint64_t loaded;       /* writer_config.progress() when the deadline was set */
	int64_t applied, seen; /* revisions: of its last transaction, and of the copy then */
	struct loop_timer *resume;
	struct plan_unit *held; /* taken from the plan, in no transaction yet */
	size_t out;		/* transactions under way */
	size_t limit;		/* units for one transaction */
	unsigned failures;	/* in a row; a job with failures shares no transaction */
	uint64_t asked; /* the last transaction (writer->filling) that it was asked to join */
	char *trouble;	/* the last error from etcd */
	bool blocked;	/* nothing to do until an event calls for it */
	bool stopped, bulk;
	struct history_entry
		*removals[WRITER_SLOTS]; /* what each slot has applied; NULL: not needed yet */
};

struct writer {
	struct writer_config config;
	char *prefix, *run, *record_key;
	struct writer_batch batches[WRITER_SLOTS];
	struct list jobs;
	struct list waiting;
	struct list held;      /* bulk jobs; they count as waiting */
	int64_t bulk_revision; /* of the last bulk job that has ended */
	usec_t bulk_ended;
	size_t n_jobs, n_waiting;
	struct loop_timer *turn;
	usec_t gather_until; /* deferrable plans wait until then */
	uint64_t filling;    /* number of the transaction that is being filled */
	struct writer_status counts;
	bool freeing;
};

struct writer_job *writer_job_new(
	struct writer *w, struct plan *plan, writer_done_fn *done, void *arg);
/* Does not call done. */
void writer_job_free(struct writer_job *job);
/* Moves the job from writer->waiting to writer->jobs. */
void writer_job_begin(struct writer_job *job);
/* Adds units to the batch if there are any. May end and free the job. */
void writer_job_step(struct writer_job *job, struct writer_batch *batch);
/* The end of a transaction; part is what the job had in it. shared: other jobs had units in it as well. */
void writer_job_over(struct writer_job *job, const struct writer_part *part, enum writer_end end,
	int64_t revision, const char *why, bool shared);
/* Call it when the copy of the database has changed. May end and free the job. */
void writer_job_moved(struct writer_job *job);
/* True: a job that is writing waits after this error of may_write(), until its deadline. */
bool writer_job_may_wait(const struct writer_job *job, int rc);
/* Writes nothing more and waits for the transactions under way. */
void writer_job_stop(struct writer_job *job, const char *why);
/* Ends and frees a job that has written nothing. */
void writer_job_refuse(struct writer_job *job, const char *why);
/* Ends and frees a stopped job that has no transaction under way. */
void writer_job_cut(struct writer_job *job);

/* True if the unit may be added to what the batch has. */
bool writer_batch_takes(struct writer_batch *batch, const struct plan_unit *unit);
/* True if another job may join. */
bool writer_batch_open(const struct writer_batch *batch);
/* Commits the transaction, unless it is empty. */
void writer_batch_send(struct writer_batch *batch);
bool writer_batch_has(const struct writer_batch *batch, const struct writer_job *job);
/* Gives the transaction up if all of its jobs were stopped. */
void writer_batch_stop(struct writer_batch *batch);
/* For the end of the writer: reports to the jobs what is known of the transaction. */
void writer_batch_lose(struct writer_batch *batch, const char *why);
/* Schedules a turn of the writer. */
void writer_turn_soon(struct writer *w);

#endif
