/*
 * struct check: this member's part in `collective check`, which tests what confluent leaves to the administrator.
 *
 * It answers the questions of a survey (check/survey.h), from this member or as a stream of the channel:
 *
 *     {"service":"check","seconds":8,"full":true,"folders":[""],"entries":200}
 *     {"service":"names","seconds":8,"manager":"mgt2"}      see check/name_survey.h
 *
 * The answer is the report of check/inspect.h. With "full" it also has "version", "confluent", "silence", "unreached":
 * {MEMBER:WHY}, and "reach", the text of a record (record/reach_record.h) from probes that were sent now. The last two are not
 * tested if the question has "local". With "no_offers" (check/offers.h) the member takes no part in
 * deployment.
 *
 * Where confluent is set up, the cheap tests also run every CHECK_PERIOD, and their problems are findings of
 * this member. These, confluent's next start (check/start_watch.h) and both kinds of questions have one process each
 * (check/inspector.h), so a check outlives the member.
 */
#ifndef CHECK_CHECK_H
#define CHECK_CHECK_H

#include "base/usec.h"
#include "findings/findings.h"
#include "identity/runtime.h"
#include "status/parts.h"
#include "wire/json.h"

#define CHECK_PERIOD (12 * USEC_PER_SEC)
/* How long a member may take for an answer, in seconds. */
#define CHECK_SECONDS_MIN 5
#define CHECK_SECONDS	  8
#define CHECK_SECONDS_MAX 600
#define CHECK_REPORT_MAX  ((size_t)8 << 20)

struct check;
struct check_answer;
struct database;
struct link_stream;
struct status;

struct check_env {
	const struct runtime *rt;
	const struct member_parts *parts;
	struct database *database;
	struct status *status;
};

/* Copies env. */
struct check *check_new(const struct check_env *env);
/* Free the surveys first. NULL is fine. */
void check_free(struct check *check);
const struct check_env *check_env(const struct check *check);
/* Call them when the member has started, and before its channel is freed. */
void check_attach(struct check *check);
void check_detach(struct check *check);
/* As status_refresh(), for the cheap tests. */
bool check_refresh(struct check *check, usec_t since);
/* The same for confluent's next start alone, before a stop. */
bool check_refresh_start(struct check *check, usec_t since);
/* The same for recorder_is_diskless(), also on a server whose confluent is not set up yet. */
bool check_refresh_profiles(struct check *check, usec_t since);
/* True: the last of these tests has timed out, and another member, if there is one, can't read its files either. */
bool check_shared_files_hang(const struct check *check);

/* The report is valid during the call. */
typedef void check_answer_fn(const json *report, void *arg);
/* done is called once, from the loop, a second after the question's time at the latest; the answer is gone then. */
[[nodiscard]] int check_answer(struct check_answer **ret, struct check *check, const json *question,
	check_answer_fn *done, void *arg, struct err *err);
/* done is not called any more. NULL is fine. */
void check_answer_cancel(struct check_answer *answer);
/* Takes the question of another member; as channel_ops.open. */
[[nodiscard]] int check_accept(
	struct check *check, struct link_stream *stream, const json *subject, struct err *err);

/* For each row that a member's report decides, stores its detail, or NULL. deploys: the site does. The details are valid
 * as long as the report. */
void check_judge(
	const struct check *check, const json *report, bool deploys, const char *ret[FINDING_ROWS]);

bool report_flag(const json *report, const char *name);
/* NULL: there is none. */
const char *report_text(const json *report, const char *path);

#endif
