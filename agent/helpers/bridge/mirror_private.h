/*
 * The inside of struct mirror: mirror.c keeps the entries, mirror_view.c says what confluent is to have of each, and
 * mirror_calls.c makes the calls.
 */
#ifndef BRIDGE_MIRROR_PRIVATE_H
#define BRIDGE_MIRROR_PRIVATE_H

#include "base/list.h"
#include "bridge/mirror.h"
#include "model/db_table.h"

enum mirror_queue {
	QUEUE_BEFORE_NODES, /* members and groups: a node can only join a group that exists */
	QUEUE_AWAITED,
	QUEUE_URGENT, /* accounts, and nodes that move or are deployed */
	QUEUE_NODES,
	QUEUE_AFTER_NODES, /* a group can only go, or become dynamic, when its nodes have left */
	QUEUE_OVERLAY,	   /* nodes of which only this member's additions change; they may be all */
	QUEUES
};

/* Why an entry is queued. */
struct debt {
	enum mirror_queue queue;
	int64_t since; /* confluent has the entry as of this revision; INT64_MAX: as of the last one */
	int64_t ticket; /* the first one that waits for it; INT64_MAX: none does */
	bool switches;	/* consoles or serving */
};
#define DEBT_NONE ((struct debt){QUEUES, INT64_MAX, INT64_MAX, false})

/* Entries are kept as texts, which take a fifth of the memory of trees. */
struct entry {
	struct table_link link;
	enum mirror_area area;
	char *wanted;  /* from the agent; NULL: it does not exist */
	char *given;   /* to confluent; NULL: it does not have it */
	char *sent;    /* what `given` becomes if the call that is under way is applied */
	bool sent_all; /* that call gives it the rest of its view */
	bool begun;    /* calls are giving it its view */
	char *goal;    /* that view, if it has changed since and takes further calls */
	unsigned listing;
	struct list queued; /* wanted and given may differ */
	struct debt owed;   /* while it is queued */
	struct debt later;  /* while `begun`: the part of it that those calls leave */
	int64_t after;	    /* in QUEUE_AFTER_NODES: the revision at which it was added */
	unsigned failures;  /* of calls for this entry alone */
	unsigned number;    /* of a member; it makes its address */
	/* nodes */
	bool own;
	unsigned referred; /* by so many attributes of this member's nodes */
	bool gained;	   /* its console has to be opened */
	struct list step;  /* in `handovers` or `consoles` */
	usec_t console_at; /* end of its handover; 0: there is none */
	char name[];
};

struct mirror {
	char *member, *fingerprint;
	struct hash_key key;
	struct table tables[MIRROR_AREAS];
	unsigned listings[MIRROR_AREAS];
	struct list queues[QUEUES], handovers, consoles;
	int64_t revision, ticket;
	bool complete; /* nothing was put since mirror_complete() */
	bool allow_consoles, allow_serving;
	json *attributes; /* NULL: not known yet */
	bool members_as_nodes;
	size_t refused;
	/* the call that is under way */
	struct entry *batch[MIRROR_CALL_MAX];
	size_t n_batch, batch_max;
	uint64_t calls;
	unsigned passed;	/* calls in a row that went ahead of the other queues */
	bool passed_groups;	/* the last call went ahead of QUEUE_BEFORE_NODES */
	enum mirror_queue turn; /* of those, the one that had the last call */
	struct {
		char *path;
		char *attribute; /* NULL: the probe is about the entry itself */
		char *value;	 /* NULL: any */
		bool present;
	} probe;
};

#define MIRROR_CONSOLE "console.method"
/* After so many failures an entry is left alone until it changes. */
#define FAILURES_MAX 3

struct entry *mirror_find(const struct mirror *m, enum mirror_area area, const char *name);
#define mirror_foreach(e, m, area)                                                                 \
	for ((e) = mirror_each(m, area, NULL); (e); (e) = mirror_each(m, area, e))
struct entry *mirror_each(const struct mirror *m, enum mirror_area area, const struct entry *last);
/* Queues the entry for a comparison. */
void mirror_touch(struct mirror *m, struct entry *e);
/* The same for a node whose data have not changed. */
void mirror_touch_overlay(struct mirror *m, struct entry *e);
/* The same for a node whose console is opened or closed, because it has another manager. */
void mirror_touch_moved(struct mirror *m, struct entry *e);
/* The next call for the entry begins anew, with its present view. */
void mirror_restart(struct entry *e);
/* Its calls are over. Takes it from its queue, and queues it again if it has changed meanwhile. Frees it if nobody has it any
 * more. */
void mirror_settle(struct mirror *m, struct entry *e);
void mirror_forget_call(struct mirror *m);

/* What confluent is to have now; NULL: nothing. The caller wipes it. */
json *mirror_view(const struct mirror *m, const struct entry *e, bool loading);
bool mirror_has_console(const json *node);
/* Between an entry's text and its tree; NULL for NULL. */
json *entry_parse(const char *text);
char *entry_print(const json *entry);

#endif
