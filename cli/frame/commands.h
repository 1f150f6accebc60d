/*
 * The functions that the table in verbs.c refers to, and what they share. Each function run_…() returns the exit
 * status.
 */
#ifndef CLI_COMMANDS_H
#define CLI_COMMANDS_H

#include "base/usec.h"
#include "cli/frame/client.h"
#include "cli/frame/output.h"
#include "cli/frame/verb.h"
#include "wire/json.h"

/* Writes a backup of all nodes and groups to the folder and prints what is in it; takes the request "dump". */
int dump_to(struct call *call, const char *folder, json *request);

/* For a verb whose name is that of the operation, whose argument, if any, is a member, and whose answer is a status. */
int run_plain(struct call *call);
int run_gencert(struct call *call);
int run_show(struct call *call);
int run_status(struct call *call);
int run_check(struct call *call);
int run_watch(struct call *call);
int run_invite(struct call *call);
int run_join(struct call *call);
int run_log(struct call *call);
int run_secret(struct call *call);
int run_rekey(struct call *call);
int run_rescue(struct call *call);
int run_dump(struct call *call);
int run_restore(struct call *call);
int run_undo(struct call *call);
int run_snapshot(struct call *call);
int run_migrate(struct call *call);
int run_pause(struct call *call);
int run_history(struct call *call);
int run_console_log(struct call *call);
int run_claim(struct call *call);
int run_nodes(struct call *call);
int run_candidates(struct call *call);
int run_plan(struct call *call);
int run_drain(struct call *call);
int run_undrain(struct call *call);
int run_rebalance(struct call *call);
int run_on(struct call *call);
int run_etcdctl(struct call *call);
int run_hardware(struct call *call);

/* The socket that leads from the agent at `socket` to that of the member; new. */
char *on_socket(const char *socket, const char *member);

/* Adds the names in a text like "mgt1,mgt2" to the array. */
void command_add_names(json *array, const char *text, const char *separators);
/* The members in the arguments, each of which may also be a list: "mgt2,mgt3". A new array. */
json *command_member_list(const struct call *call);

/* Prints an answer of `can_stop`. verb: "can" or "cannot". */
void can_stop_print(FILE *out, const json *answer, const char *verb);
/* *ret: when --timeout ends, or else the fallback, by client_now(). CLI_USAGE: it is invalid, or given without the option
 * `needs`, and that was printed. */
int command_deadline(struct call *call, const char *needs, usec_t fallback, usec_t *ret);
/* True: rc is 0, or the error of an agent which is starting or busy. */
bool command_is_temporary(int rc);
/* For a command that polls, after a request with the result rc. True: it has paused, and is to ask again. False: the deadline
 * has passed, or the error is not temporary. */
bool command_asks_again(int rc, usec_t deadline);

/* The members of an object, sorted by name, or the elements of an array. The caller frees the list. */
const json **answer_sorted(const json *object, size_t *ret_n);

/* A new request {"operation":operation}. */
json *command_request(const char *operation);
/* Sends a request; takes it. CLI_OK: *ret_answer is the answer, new. CLI_FAILED: the error was printed, also one that
 * the agent has answered. Prints the answer's warnings. */
int command_ask(struct call *call, json *request, usec_t timeout, json **ret_answer);
/* client_ask() and client_collect(), with --if-needed, and command_check_paused() for the first object of the answer.
 * They print no errors. If the agent refuses the request, command_collect() returns -EREMOTEIO and its error. */
[[nodiscard]] int command_answer(
	struct call *call, json *request, usec_t timeout, json **ret_answer, struct err *err);
/* *ret_last, unless that is NULL: a copy of the frame for which on_frame has returned 1. The caller frees it. */
[[nodiscard]] int command_collect(struct call *call, json *request, usec_t timeout,
	client_frame_fn *on_frame, void *arg, json **ret_last, struct err *err);
/* Every answer says if automatic moves are paused. Call this for each answer that was not read with one of the
 * functions above: it prints that once, and keeps it for command_output(). */
void command_check_paused(struct call *call, FILE *err, const json *answer);
/* Returns who gave an order: "since … by root on mgt1: reason", from those of "at", "by", "actor" and "reason" that are
 * present. The caller frees it. */
char *format_order(const json *order);
/* The command's output: as JSON with --json, else as text. */
struct output *command_output(const struct call *call, FILE *out);
/* Where questions and other text go. With --json a script reads standard output, so that is standard error. */
FILE *command_text_out(const struct call *call);
/* A text in an answer; "": there is none. */
const char *answer_text(const json *answer, const char *name);
/* The same, but "?" if there is none. */
const char *answer_shown(const json *answer, const char *name);
/* An integer in an answer; 0 if there is none. */
int64_t answer_count(const json *answer, const char *name);
/* A boolean in an answer; false if there is none. */
bool answer_is_set(const json *answer, const char *name);
/* Of a successful change: false only if the agent says so. */
bool answer_changed(const json *answer);
/* For a text that must be there. CLI_FAILED: it is not, and an error was printed. */
int answer_needs(struct call *call, const json *answer, const char *name, const char **ret);
/* Prints how old an answer is, then `end` and a newline. stale: the answer's member "stale"; NULL: it is current, and nothing is
 * printed. */
void answer_print_age(FILE *err, const json *stale, const char *end);

/* Prints the "status" of the answer to a change, and with --json "changed". */
int command_print_status(struct call *call, const json *answer);
/* Sends a request and prints the "status" of the answer. */
int command_status(struct call *call, json *request);
int command_status_within(struct call *call, json *request, usec_t timeout);
/* Replaces this process by the program words[0]. If that fails, it prints why and returns the exit status. */
int command_exec(struct call *call, char *const words[]);
/* Prints an error with its remedy. Returns CLI_FAILED. */
int command_failed(struct call *call, const char *text);
/* Prints "collective: " and the error of a command line. Returns CLI_USAGE. */
int command_usage(struct call *call, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* Parses the value of an option, which errors call `label`. text NULL: *ret stays. CLI_USAGE: the error was printed. */
int command_number(
	struct call *call, const char *label, const char *text, int min, int max, int64_t *ret);
struct duration_range {
	usec_t min, max;
	const char *expected; /* the same in words, for the error */
};
/* As command_number(), for a duration. */
int command_duration(struct call *call, const char *label, const char *text,
	const struct duration_range *range, usec_t *ret);
void command_print_warnings(struct call *call, const json *answer);

/* Write the answers to "show", "rekey" and "invitations". now: seconds since 1970. Unknown members of an answer are
 * ignored. */
void show_write(struct output *w, const json *answer, double now);
void invitations_write(struct output *w, const json *answer, double now);
/* Prints what the user must know about an answer to "show": that it is old, and problems. */
void show_notes(FILE *err, const json *answer);

/* "2026-11-22 07:50:36" in local time; zone: with " +0000" appended. "": the number is no time. dst has DATE_MAX
 * bytes. */
#define DATE_MAX 64
const char *format_date(double seconds, bool zone, char *dst);
/* "2h 3m"; a negative or very large number is limited. dst has NUM_DURATION_MAX bytes. */
const char *format_duration(double seconds, char *dst);
/* Writes the fact `key`, which the text output shows as "2h 3m ago" for this age. */
void write_ago(struct output *w, const char *key, double value, const char *label, double age);
/* "20 kB" or "20.5 MB", as etcd's own tools print it. dst has SIZE_SHOWN_MAX bytes. */
#define SIZE_SHOWN_MAX 32
const char *format_size(double bytes, char *dst);

/* A hint to print after an error of the agent, or "". The agent does not add it itself, because programs recognize
 * some errors by upstream's exact words. */
const char *client_remedy(const char *error);

#endif
