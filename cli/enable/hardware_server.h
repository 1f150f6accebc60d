/*
 * What `collective hardware` finds and changes on this server: the services, through systemctl, and the drop-in for
 * confluent's unit.
 */
#ifndef CLI_HARDWARE_SERVER_H
#define CLI_HARDWARE_SERVER_H

#include <sys/types.h>

#include "base/err.h"
#include "base/macros.h"
#include "base/usec.h"
#include "cli/enable/hardware_plan.h"
#include "wire/json.h"

#define SERVER_CONFLUENT "confluent.service"
#define SERVER_AGENT	 "collectived.service"
#define SERVER_GUARD	 "collectived-guard.service"
#define SERVER_BRIDGE	 "collectived-bridge.service"

/* Beside the drop-in, and removed with it: cli/enable/hardware_present.h. Systemd reads no such name. */
#define SERVER_ROLES "collective.conf.roles"

/* Where the drop-in is put, and the files that it is a copy of. */
struct server_paths {
	const char *folder; /* of the drop-ins of confluent's unit */
	const char *fed, *follower;
};
extern const struct server_paths server_paths;

struct server_user {
	uid_t uid;
	gid_t gid;
};

/* The path of a program in `folder` or else in PATH, new; NULL: there is none. */
char *server_find(const char *name, const char *folder);
/* Runs collectived with one option and a configuration file, or NULL for the default one.
 * *ret, unless it is NULL: the JSON that it has printed, new; else
 * what it has printed is passed on. */
[[nodiscard]] int server_agent(const char *option, const char *config, json **ret, struct err *err);
/* The same with an option that reads JSON from standard input (app/trial.h of the agent). */
[[nodiscard]] int server_agent_try(
	const char *option, const json *input, json **ret, struct err *err);
/* Runs a command and waits for it. The error has what it has printed. */
[[nodiscard]] int server_do(const char *const words[], struct err *err);
[[nodiscard]] int server_do_as(
	const struct server_user *user, const char *const words[], struct err *err);
/* The same in a mount namespace of its own, which `enter` arranges as root. */
[[nodiscard]] int server_do_apart(const struct server_user *user,
	int (*enter)(const void *arg, struct err *err), const void *arg, const char *const words[],
	struct err *err);
/* Calls fn with the rights of that user. */
[[nodiscard]] int server_act_as(const struct server_user *user,
	int (*fn)(void *arg, struct err *err), void *arg, struct err *err);
#define SYSTEMCTL(...) ((const char *const[]){"systemctl", __VA_ARGS__, NULL})

/* Reads the state of a unit; systemctl's answer is parsed by server_parse_unit(). */
[[nodiscard]] int server_unit(const char *unit, enum hardware_unit *ret, struct err *err);
/* The user that the unit runs as. */
[[nodiscard]] int server_unit_user(const char *unit, struct server_user *ret, struct err *err);
/* text: the lines LoadState=… and ActiveState=… in any order. */
enum hardware_unit server_parse_unit(const char *text);

/* *ret_ran: confluent was running on its own when the drop-in was written. */
enum hardware_dropin server_dropin(const struct server_paths *paths, bool *ret_ran);
/* kind: DROPIN_FED, DROPIN_FED_ONLY or DROPIN_FOLLOWER. */
[[nodiscard]] int server_write_dropin(
	const struct server_paths *paths, enum hardware_dropin kind, bool ran, struct err *err);
/* An error: server_write_dropin() would fail. */
[[nodiscard]] int server_check_dropin(
	const struct server_paths *paths, enum hardware_dropin kind, struct err *err);
/* Removes it in two steps, with a start of confluent between them: an interrupted `disable` still knows `ran`. */
[[nodiscard]] int server_retire_dropin(const struct server_paths *paths, struct err *err);
[[nodiscard]] int server_remove_dropin(const struct server_paths *paths, struct err *err);

/* What answers at a socket in confluent's protocol. */
enum server_answer { SERVER_NOBODY, SERVER_IS_CONFLUENT, SERVER_IS_OTHER };
/* *ret_version, unless it is NULL: its version, new; NULL: unknown. *ret_other, unless it is NULL: it greets with
 * another version of the protocol. */
enum server_answer server_ask(const char *socket, char **ret_version, bool *ret_other);
/* The same as SERVER_IS_CONFLUENT, but sends no request. */
bool server_is_confluent(const char *socket);

#endif
