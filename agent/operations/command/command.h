/*
 * struct command: an operation of the socket that is being carried out. commands.c has the table of operations; the
 * files command_*.c implement them.
 *
 * An operation gets a command, works in callbacks if it takes time, and ends the command exactly once, with
 * command_reply(), command_status() or command_fail(). These free it and answer its request. If the client goes away,
 * the command continues, because what it changes must not be left half done; only its answer is dropped. Commands
 * with `ends_with_client` end then.
 */
#ifndef COMMAND_COMMAND_H
#define COMMAND_COMMAND_H

#include "api/database.h"
#include "api/server.h"
#include "member/founder.h"
#include "base/list.h"
#include "base/name.h"
#include "base/usec.h"
#include "enroll/invitations.h"
#include "wire/json.h"

struct command_env;
struct api_request;
struct can_stop;
struct commands;
struct loop_defer;
struct loop_timer;
struct order_change;
struct restore;
struct row_stream_ops;

/* The error of all operations that only a member can carry out. */
#define COMMANDS_NOT_ENABLED "Collective mode not enabled on this system"
/* The error of operations that work for a member which is none any more, or was started again. */
#define COMMANDS_MEMBERSHIP_CHANGED "the membership changed during the operation"
#define COMMANDS_STOPPING	    "collectived is stopping"
/* The error while commands_busy() is true. */
#define COMMANDS_BUSY FOUNDER_BUSY
/* The longest time that a command may work in one turn of the loop. */
#define COMMAND_SLICE (4 * USEC_PER_MSEC)

struct command;
typedef void command_step_fn(struct command *cmd);
/* Begins an operation. The message is valid until the command ends. */
typedef void command_fn(struct command *cmd, const json *message);
/* See api_written_fn. */
typedef void command_written_fn(struct command *cmd, int rc, const char *why, struct plan *plan);

struct command {
	struct list link;
	struct commands *commands;
	const struct command_env *env;
	struct api_request *req;
	const json *message;	     /* of the request */
	bool abandoned;		     /* the client has gone, and will get no answer */
	bool if_needed;		     /* it is no error if the result is there already */
	char name[NAME_MAX_LEN + 1]; /* of the member that it is about; rekey: of the key */

	/* The data of the operation, which owns all that the operation has begun: see command_work(). */
	void *work;
	void (*work_done)(void *work);

	/* What ends it early, and what it excludes. An operation changes these as it proceeds. */
	bool ends_with_client;	/* the client goes away */
	bool ends_with_member;	/* the membership changes; that also ends every wait */
	bool awaits_restart;	/* but not its command_wait(), which is for the next membership */
	bool endless;		/* the agent stops, because it waits for others */
	const char *stop_error; /* its error then */
	bool exclusive;		/* commands_busy() is true */
	bool downloads;		/* commands_downloading() is true */
	bool watches;		/* it counts in commands_watchers(), and ends with watcher_end() */

	/* The steps that operations share. */
	command_fn *begin;			       /* restore: when the server has a database */
	struct founder_wait founding;		       /* linked while it waits */
	command_step_fn *go;			       /* the next step after command_when_…() */
	void (*ready)(struct command *cmd, bool late); /* command_wait() */
	struct loop_timer *deadline;
	uint64_t loaded;	      /* replica_progress() when a wait for the copy last began */
	usec_t asked;		      /* profiles_await() */
	bool writes;		      /* command_when_writable() */
	bool waited;		      /* see command_awaits_current() */
	struct invitations_wait disk; /* command_when_written() */
	struct loop_defer *later;     /* command_later() */
	command_step_fn *step;	      /* that it calls; NULL: none */
	const struct row_stream_ops *rows; /* command_rows() */
	struct api_write *write;	   /* command_write() */
	command_written_fn *written;
	struct can_stop *decision;  /* command_decide_stop() */
	struct order_change *order; /* command_order() */
	int64_t revision;	    /* the local copy must have it before the next step */
	bool outdated;		    /* nothing was written, because etcd had changed */
};

struct command *command_new(struct commands *c, struct api_request *req);
/* Sets work to size zeroed bytes, once, and returns it. work_done frees what it has at the end; NULL: nothing. Sets
 * ends_with_member, because the data of most operations refers to the member. */
void *command_work(struct command *cmd, size_t size, void (*work_done)(void *work));
/* Calls step once from the loop, after the work of others. */
void command_later(struct command *cmd, command_step_fn *step);
/* True: the client reads slowly, so nothing more is to be sent now; step is called when it has read all replies. */
bool command_congested(struct command *cmd, command_step_fn *step);
/* Has a plan written to etcd, and calls written with the result; takes plan. One at a time. */
void command_write(struct command *cmd, struct plan *plan, command_written_fn *written);
/* Calls ready now, after each change of the member's state or of etcd's members, and once after limit (late: true),
 * until ready ends the command or calls command_waited(). */
void command_wait(struct command *cmd, void (*ready)(struct command *cmd, bool late), usec_t limit);
/* Ends a command_wait() whose command continues. */
void command_waited(struct command *cmd);
/* Calls go when this member may write to etcd, or when waiting for that is pointless, for example without quorum.
 * So go must check. It waits for a member that has just started, or that can't register before the lease of its
 * former run has ended. */
void command_when_registered(struct command *cmd, command_step_fn *go);
/* Calls go, perhaps within the call, when this member's copy of the database is current (command_current_db()), or when
 * waiting for that is pointless. So go must check. */
void command_when_current(struct command *cmd, command_step_fn *go);
/* Calls go, perhaps within the call, when the invitation store as it is now has been written to disk. If it can't be
 * written, the command fails. */
void command_when_written(struct command *cmd, command_step_fn *go);

/* These end the command and free it. reply is taken. */
void command_reply(struct command *cmd, json *reply);
void command_status(struct command *cmd, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* A status with "changed":false. Clients take any other success of a change for one that has changed something. */
void command_unchanged(struct command *cmd, const char *status);
void command_fail(struct command *cmd, const char *why);
void command_failf(struct command *cmd, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* True: rc is an error, and the command has failed with why. */
bool command_refused(struct command *cmd, int rc, const char *why);
/* Evaluates the result rc and why of a change. True: it was applied, and the command continues. False: the command
 * has failed with why. If the outcome is not known (-EINPROGRESS), the error says so and names a command that shows
 * it: for example, what is "mgt2 was deleted" and shown_by "collective show". */
bool command_applied(
	struct command *cmd, int rc, const char *why, const char *what, const char *shown_by);

/* The operations. */
command_fn command_invite, command_join, command_invitations, command_revoke, command_log;
command_fn command_secret, command_rekey;
command_fn command_dump, command_restore, command_snapshot, command_undo;
command_fn command_gencert, command_adopt, command_delete, command_resign;
command_fn command_pause, command_resume, command_history, command_history_range, command_changes;
command_fn command_show, command_show_status, command_watch, command_check;
command_fn command_hardware, command_apikey, command_console_log;
command_fn command_claim, command_nodes, command_candidates;
command_fn command_rescue;
command_fn command_migrate, command_etcd_access;
command_fn command_can_stop, command_drain_stop, command_undrain_stop;
command_fn command_plan, command_drain, command_undrain, command_rebalance, command_assign;

/* Decides as `can_stop` does whether the member cmd->name may be drained and then stopped, and calls decided with the answer,
 * which it takes; or the command fails. force: as for `drain`. */
void command_decide_stop(
	struct command *cmd, bool force, void (*decided)(struct command *cmd, json *answer));
/* NULL is fine. */
void can_stop_free(struct can_stop *decision);

/* For commands.c, which frees an upload that no command owns. NULL is fine. */
void restore_free(struct restore *restore);
/* Ends a `watch` with an event "end" that has this reason. */
void watcher_end(struct command *cmd, const char *reason);
/* Where the backup that is being uploaded is kept between commands; it holds NULL if there is none. */
struct restore **commands_upload(struct commands *c);
/* True: a command is fetching a snapshot from etcd. */
bool commands_downloading(const struct commands *c);
/* The number of open `watch` commands whose clients have this access. */
unsigned commands_watchers(const struct commands *c, enum api_access access);

/* A text in the message; NULL: there is none, and the command has failed. */
const char *command_argument(struct command *cmd, const json *message, const char *name);
/* Sets cmd->name to the message's "member", which need not exist. False: it is no name, and the command has failed. */
bool command_member_argument(struct command *cmd, const json *message);

/* Why the etcd of a single server does not run, or else `other`. Such a server knows no quorum, and must not look like
 * one that has no database. */
const char *command_alone_error(const struct command *cmd, const char *other);
/* Sends {name:value} ahead of the answer. Takes value. */
void command_send(struct command *cmd, const char *name, json *value);
/* Adds a formatted string to an array, such as the warnings of an answer. */
void command_note(json *array, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* {"status":status}, new. */
json *command_status_json(const char *status);
/* The end of "node" or "nodes". */
#define PLURAL(n) ((n) == 1 ? "" : "s")

#endif
