/*
 * struct order_change: writes or deletes an order (record/orders.h) in etcd, together with an entry of history, in
 * one transaction.
 *
 * The happy path: this member's record, the order and the entry are read from etcd, because the local copy may be
 * old. Then the change is committed. The transaction compares this member's record, so that a member that was
 * deleted can't write, and the mod_revision of the order. It also compares that the entry's key, which is used only
 * once, does not exist: so the change is applied once, however often and however late the transaction is sent.
 *
 * A stop and a plain drain of one member do not replace each other: the stop keeps the drain, and its deletion restores it.
 *
 * Failures: the error is a complete sentence for the user. After a lost answer, the entry shows whether the change
 * was applied.
 */
#ifndef COMMAND_ORDER_CHANGE_H
#define COMMAND_ORDER_CHANGE_H

#include <stdint.h>

#include "base/err.h"
#include "record/history.h"
#include "record/orders.h"
#include "wire/json.h"

struct command_env;
struct command;
struct order_change;

struct order_change_spec {
	const char *path;    /* KEY_PAUSE, "drains/mgt2", KEY_REBALANCE */
	struct order *order; /* to write; NULL: delete the order */
	/* The error if the order exists, for example "automatic moves are paused already"; the user who gave it is
	 * added. NULL: an existing order is replaced. */
	const char *exists;
	/* The error if there is no order to delete. */
	const char *missing;
	/* Of a stop: the revision of the cache before it was decided. The change fails with -ESTALE if members, voters or
	 * orders were written since. 0: it is no stop, and fails so if a stop has kept another drain. */
	int64_t decided_at;
	bool confirms;	/* the stop exists: only decided_at is compared, and nothing is written */
	bool only_stop; /* of a deletion: a plain drain counts as missing */
	/* For the entry of history. */
	enum history_kind kind;
	const char *actor;  /* command_order() sets it */
	const char *member; /* that the order is about; NULL: none */
	const char *reason; /* NULL: none */
};

/* Called once, from the loop. rc 0: applied, and the local copy has it from `revision` on. -EEXIST: the order exists.
 * -ENOENT: there is none to delete. -EHOSTDOWN: no quorum. -EINPROGRESS: the outcome is not known. Other errors: not
 * applied. */
typedef void order_change_fn(int rc, const char *why, int64_t revision, void *arg);

/* Copies spec. The agent must have a member. Fails if this member may not write now; done is not called then. */
[[nodiscard]] int order_change_new(struct order_change **ret, const struct command_env *env,
	const struct order_change_spec *spec, order_change_fn *done, void *arg, struct err *err);
/* done is not called any more; a transaction that was sent may still be applied. NULL is fine. */
void order_change_free(struct order_change *change);

/* Makes the change as a step of a command (command/command.h), after command_when_registered(). Calls `then` when the
 * local copy has the change; if the change fails, the command fails. After -ESTALE it sets cmd->outdated instead, and
 * calls `then` when the cache has what was written meanwhile.
 * It fills in by, actor, at and reason of the order. A reason that is too long, or has several lines, fails the command. */
void command_order(struct command *cmd, const struct order_change_spec *spec,
	void (*then)(struct command *cmd));

/* The user who has given the command: "root" or "uid 1000". Returns ret. */
const char *command_actor(const struct command *cmd, char ret[HISTORY_WHO_MAX]);
/* An entry of history by that user on this member, for history_release(). member and reason may be NULL. */
struct history_entry *command_entry(
	const struct command *cmd, enum history_kind kind, const char *member, const char *reason);
/* Writes the entry of a change that has no transaction, or whose last one is over, and calls `then`: also after an
 * error, which is logged, because the change was made. Takes the entry. */
void command_record(
	struct command *cmd, struct history_entry *entry, void (*then)(struct command *cmd));
/* *ret: the "reason" in the message, new; NULL: there is none, or it is blank. */
[[nodiscard]] int command_reason(const json *message, char **ret, struct err *err);

#endif
