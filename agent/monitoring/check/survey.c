#include "config.h"
#include "check/survey.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "channel/subject.h"
#include "check/ask.h"
#include "check/check.h"
#include "check/differences.h"
#include "check/name_survey.h"
#include "check/pending.h"
#include "conf/conf.h"
#include "core/roster.h"
#include "database/database.h"
#include "failover/reach_loss.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/member.h"
#include "noderange/natsort.h"
#include "record/reach_record.h"
#include "status/share.h"

struct surveyed {
	struct check_survey *survey;
	char name[NAME_MAX_LEN + 1];
	bool active;
	json *report; /* the answer to the first question; NULL: see error */
	char *error;
	bool compared;	/* its files are */
	size_t variant; /* that it is asked about, after the first round */
};

struct check_survey {
	struct check *check;
	unsigned seconds;
	usec_t begun;
	struct surveyed *members; /* in natural order */
	size_t n;
	unsigned round;
	bool deploys;
	struct fanout *fanout; /* of that round */
	struct loop_defer *slice;
	struct differences *differences;
	struct pending *pending;
	struct fanout *names;
	unsigned parts; /* of the files and the names, those that are not finished */
	check_survey_done_fn *done;
	void *arg;
};

/* The entries that all members together may list in one round, and the least for one of them. */
#define ROUND_ENTRIES 60000
#define ENTRIES_MIN   200

/* ---- findings ---- */

/*
 * Turns what a survey has gathered into findings, and these into the result of each test.
 */

enum needs {
	NEEDS_NOTHING,
	NEEDS_CONFLUENT,
	NEEDS_FILES,
	NEEDS_SERVERS,
	NEEDS_PENDING,
	NEEDS_NAMES,
	NEEDS_PROBES
};

/* The rows of a test are neighbours in the table of findings. */
static const struct test {
	const char *name, *title;
	enum needs needs;
	enum finding_id first, last;
} tests[] = {
	{"members", "each member answers, starts at boot, and reaches each other one",
		NEEDS_NOTHING, FINDING_UNCHECKED, FINDING_CHECK_UNREACHED},
	{"programs", "each confluent reports its version, and supports the methods of its nodes",
		NEEDS_CONFLUENT, FINDING_VERSIONS, FINDING_COMMAND_PATH},
	{"files", "/var/lib/confluent is the same on all members", NEEDS_FILES,
		FINDING_FILES_UNREADABLE, FINDING_FILES_DENIED},
	{"initialize",
		"osdeploy initialize was done on each member, and its SSH keys can be decrypted",
		NEEDS_SERVERS, FINDING_NOT_INITIALIZED, FINDING_SSH_KEY_MODE},
	{"images", "the boot images have the UUID and the keys of the site", NEEDS_SERVERS,
		FINDING_SITE_UUID, FINDING_BOOT_IMAGE},
	{"services", "web server, TFTP and confluent answer nodes", NEEDS_SERVERS,
		FINDING_WEB_SERVER, FINDING_BOOT_PORTS},
	{"pending", "pending nodes can boot", NEEDS_PENDING, FINDING_PENDING_PROFILE,
		FINDING_PENDING_HTTPS},
	{"names", "the candidates of a node resolve the name of its BMC alike", NEEDS_NAMES,
		FINDING_NAMES_UNKNOWN, FINDING_NAMES_LATE},
	{"bmcs", "each candidate reaches the BMCs that another one reaches", NEEDS_PROBES,
		FINDING_BMCS_OUT_OF_REACH, FINDING_BMCS_OUT_OF_REACH},
};

static const char *or_empty(const char *text)
{
	return text ? text : "";
}

static const struct surveyed *survey_find(const struct check_survey *s, const char *name)
{
	for (size_t i = 0; i < s->n; i++) {
		if (text_eq(s->members[i].name, name))
			return &s->members[i];
	}
	return NULL;
}

/* One that has not answered the survey is a finding already. */
static void judge_connections(
	const struct check_survey *s, const struct surveyed *m, struct findings *list)
{
	CLEANUP(buf_done) struct buf detail = BUF_INIT(512);
	const char *why = NULL;
	const json *it;

	json_foreach (it, json_get(m->report, "unreached")) {
		const struct surveyed *other = json_name(it) ? survey_find(s, json_name(it)) : NULL;

		if (!other || !other->report)
			continue;
		if (buf_printf(&detail, "%s%s", why ? ", " : "", other->name) < 0)
			break;
		why = why ? why : or_empty(json_text(it));
	}
	if (why) {
		CLEANUP(freep) char *text = xasprintf("%s: %s", buf_cstr(&detail), why);

		findings_add(list, FINDING_CHECK_UNREACHED, m->name, 0, text);
	}
}

static void judge_probes(const struct surveyed *m, struct findings *list)
{
	const char *value = or_empty(report_text(m->report, "reach"));
	CLEANUP(reach_record_done) struct reach_record record = {};
	struct reach_loss loss;

	if (!reach_record_decode(&record, value, strlen(value)))
		return;
	loss = reach_loss_of(&record);
	if (loss.nodes)
		findings_add_named(list, FINDING_BMCS_OUT_OF_REACH, m->name, loss.nodes,
			loss.networks, loss.node);
}

static void judge_member(
	const struct check_survey *s, const struct surveyed *m, struct findings *list)
{
	const char *details[FINDING_ROWS] = {NULL};
	size_t before = list->n;

	check_judge(s->check, m->report, s->deploys, details);
	if (!pending_allows_pxe(s->pending))
		details[FINDING_TFTP] = NULL;
	if (report_flag(m->report, "followed") && !*or_empty(report_text(m->report, "confluent")))
		details[FINDING_VERSION_UNKNOWN] = "";
	if (s->deploys && report_text(m->report, "problems/late"))
		details[FINDING_FILES_LATE] = "";
	details[FINDING_UNCHECKED] = m->error;
	for (size_t id = 0; id < FINDING_ROWS; id++) {
		if (details[id])
			findings_add(list, (enum finding_id)id, m->name, s->seconds, details[id]);
	}
	judge_connections(s, m, list);
	judge_probes(m, list);
	for (size_t i = before; i < list->n; i++)
		list->at[i].silenced =
			findings_is_silenced(report_text(m->report, "silence"), list->at[i].id);
}

static void judge_versions(const struct check_survey *s, struct findings *list)
{
	CLEANUP(freep) struct member_facts *members = xcalloc(s->n, sizeof(*members));
	const struct facts facts = {.members = members, .n_members = s->n};

	for (size_t i = 0; i < s->n; i++)
		members[i] = (struct member_facts){.name = s->members[i].name,
			.active = true,
			.confluent = report_text(s->members[i].report, "confluent"),
			.pyghmi = report_text(s->members[i].report, "pyghmi")};
	finding_rows[FINDING_VERSIONS].decide(&facts, FINDING_VERSIONS, list);
}

/* The members test confluent's setup and the methods of nodes all the time. */
static void judge_setups(const struct check_survey *s, struct findings *list)
{
	CLEANUP(gather_done) struct gather g = {0};

	status_decide(check_env(s->check)->status, &g);
	for (size_t i = 0; i < g.findings.n; i++) {
		const struct finding *f = &g.findings.at[i];
		enum finding_id id = finding_find(f->id);

		if (id == FINDING_CONFLUENT_SETUP || id == FINDING_CONFLUENT_START ||
			id == FINDING_CONFLUENT_PORT || id == FINDING_NO_METHOD ||
			id == FINDING_CONSOLE_METHOD)
			findings_add_clone(list, f)->level = finding_rows[id].level;
	}
}

static void judge_all(const struct check_survey *s, struct findings *list)
{
	const struct check_env *env = check_env(s->check);
	const struct member *member = env->parts->member;
	const char *self = env->rt->identity->name;

	for (size_t i = 0; i < s->n; i++)
		judge_member(s, &s->members[i], list);
	judge_setups(s, list);
	judge_versions(s, list);
	if (differences_count(s->differences))
		findings_add(
			list, FINDING_FILES_DIFFER, NULL, differences_count(s->differences), NULL);
	pending_add_findings(s->pending, list);
	name_survey_add_findings(s->names, NULL, list);
	/* the members and the nodes are then only those that it last knew */
	if (member && !member_quorum(member))
		findings_add(list, FINDING_QUORUM, self, 0, NULL);
	else if (member &&
		 (!pending_finished(s->pending) || !roster_complete(member_roster(member))))
		findings_add(list, FINDING_UNKNOWN, self, 0, "the members and nodes yet");
	findings_finish(list, env->rt->conf->status.silence);
}

/* ---- the answer ---- */

static bool finding_counts(const struct finding *f)
{
	return f->level > LEVEL_NOTICE &&
	       (!f->silenced || finding_find(f->id) == FINDING_UNCHECKED);
}

/* NULL: the test applies. */
static const char *test_skipped(const struct check_survey *s, const struct test *test)
{
	bool confluent = false;
	size_t probing = 0;

	for (size_t i = 0; i < s->n; i++) {
		confluent |= report_flag(s->members[i].report, "serves");
		probing += report_text(s->members[i].report, "reach") != NULL;
	}
	if (test->needs == NEEDS_PROBES)
		return probing > 1 ? NULL : "fewer than two members probe";
	if (test->needs == NEEDS_PENDING)
		return pending_count(s->pending) ? NULL : "no node is pending";
	if (test->needs == NEEDS_NAMES)
		return name_survey_has_names(s->names) ? NULL : "there is no such name";
	if (test->needs == NEEDS_NOTHING || (test->needs == NEEDS_FILES && s->deploys))
		return NULL;
	if (!confluent)
		return "no member has confluent";
	return test->needs == NEEDS_CONFLUENT || s->deploys ? NULL : "the site does not deploy";
}

static void answer_add_test(json *results, const struct check_survey *s, const struct test *test,
	const struct findings *list)
{
	json *object = json_add(results, json_new_object());
	const char *skipped = test_skipped(s, test);
	bool failed = false, silenced = false, incomplete = false;

	for (size_t i = 0; i < list->n; i++) {
		const struct finding *f = &list->at[i];
		enum finding_id id = finding_find(f->id);
		bool own = id >= test->first && id <= test->last;

		failed |= own && finding_counts(f);
		silenced |= own && f->silenced;
		if (test->needs == NEEDS_PENDING)
			incomplete |= id == FINDING_QUORUM || id == FINDING_UNKNOWN;
		if (test->needs == NEEDS_NAMES || test->needs == NEEDS_PROBES)
			incomplete |= id == FINDING_UNCHECKED && !skipped;
		else if ((id == FINDING_UNCHECKED || id == FINDING_FILES_UNREADABLE) &&
			 test->needs != NEEDS_NOTHING)
			incomplete |= test->needs != NEEDS_PENDING || !skipped;
	}
	json_set_str(object, "name", test->name);
	json_set_str(object, "title", test->title);
	json_set_str(object, "result",
		failed	     ? "failed"
		: incomplete ? "unknown"
		: silenced   ? "silenced"
		: skipped    ? "skipped"
			     : "ok");
	if (skipped && !failed && !incomplete && !silenced)
		json_set_str(object, "reason", skipped);
}

static void answer_add_member(json *members, const struct surveyed *m)
{
	static const char *const copied[] = {"version", "confluent", "pyghmi"};
	json *object = json_add(members, json_new_object());

	json_set_str(object, "name", m->name);
	json_set_bool(object, "checked", m->report);
	json_set_bool(object, "compared", m->compared);
	for (size_t i = 0; i < ARRAY_SIZE(copied); i++)
		json_set_str(object, copied[i], or_empty(report_text(m->report, copied[i])));
}

/* The answer of the operation; new. */
static json *survey_judge(const struct check_survey *s)
{
	CLEANUP(findings_done) struct findings list = {0};
	json *answer = json_new_object(), *array;
	size_t problems = 0;

	judge_all(s, &list);
	for (size_t i = 0; i < list.n; i++)
		problems += finding_counts(&list.at[i]);
	json_set_bool(answer, "ok", problems == 0);
	json_set_number(answer, "problems", (int64_t)problems);
	json_set_seconds(answer, "seconds", loop_now(check_env(s->check)->rt->loop) - s->begun);
	json_set_bool(answer, "deploys", s->deploys);
	json_set_number(answer, "pending", (int64_t)pending_count(s->pending));
	array = json_set(answer, "members", json_new_array());
	for (size_t i = 0; i < s->n; i++)
		answer_add_member(array, &s->members[i]);
	array = json_set(answer, "tests", json_new_array());
	for (size_t i = 0; i < ARRAY_SIZE(tests); i++)
		answer_add_test(array, s, &tests[i], &list);
	json_set(answer, "differences", differences_json(s->differences));
	json_set_number(answer, "differing", (int64_t)differences_count(s->differences));
	array = json_set(answer, "findings", json_new_array());
	for (size_t i = 0; i < list.n; i++) {
		const struct finding *f = &list.at[i];
		json *object = json_add(array, json_new_object());

		json_set_str(object, "id", f->id);
		json_set_str(object, "level", finding_level_name(f->level));
		json_set_str(object, "member", f->member);
		json_set_str(object, "text", f->text);
		json_set_str(object, "remedy", f->remedy);
		json_set_bool(object, "silenced", f->silenced && !finding_counts(f));
	}
	for (size_t i = 0; i < list.n; i++)
		list.at[i].silenced &= !finding_counts(&list.at[i]);
	findings_set_merged(answer, &list);
	return answer;
}

/* ---- a question ---- */

/* Takes the report; NULL: see why. */
static void surveyed_take(struct surveyed *m, json *report, const char *why)
{
	if (m->survey->round > 1) {
		differences_set(m->survey->differences, m->variant, json_get(report, "listings"));
		json_free(report);
	} else {
		m->report = report;
		m->error = xstrdup_null(why);
	}
}

static void question_on_report(struct fanout_question *q)
{
	if (!json_is_object(json_get(q->answer, "problems"))) {
		fanout_end(q, -EBADMSG, "its answer is not a report");
		return;
	}
	surveyed_take(q->arg, TAKE(q->answer), NULL);
	fanout_end(q, 0, NULL);
}

static void question_ask(struct surveyed *m, const json *question)
{
	check_ask(m->survey->check, fanout_add(m->survey->fanout, m->name, m), question);
}

/* ---- rounds ---- */

static void survey_end_round(void *arg);

/* Begins a round of n questions, and returns the question; new. Takes folders. */
static json *survey_begin_round(struct check_survey *s, size_t n, json *folders)
{
	json *question = json_new_object();

	s->round++;
	s->fanout = check_fanout_new(s->check, s->seconds, question_on_report, survey_end_round, s);
	json_set_str(question, "service", SERVICE_CHECK);
	json_set_number(question, "seconds", s->seconds);
	json_set_bool(question, "full", s->round == 1);
	json_set(question, "folders", folders);
	json_set_number(question, "entries", (int64_t)MAX(ROUND_ENTRIES / n, ENTRIES_MIN));
	return question;
}

static void survey_ask_variants(struct check_survey *s, json *folders)
{
	size_t n = differences_variants(s->differences);
	CLEANUP(json_freep) json *question = survey_begin_round(s, n, folders);

	for (size_t variant = 0; variant < n; variant++) {
		struct surveyed *m = s->members;

		while (!text_eq(m->name, differences_member(s->differences, variant)))
			m++;
		m->variant = variant;
		question_ask(m, question);
	}
}

/* A member with neither confluent nor its folder only keeps the database. */
static bool report_needs_files(const json *report)
{
	return (report_flag(report, "serves") || report_flag(report, "folder")) &&
	       !report_flag(report, "no_offers");
}

static void survey_take_reports(struct check_survey *s)
{
	for (size_t i = 0; i < s->n; i++)
		s->deploys |= report_flag(s->members[i].report, "deploys");
	for (size_t i = 0; i < s->n; i++) {
		struct surveyed *m = &s->members[i];
		const bool needs_files = report_needs_files(m->report);

		m->compared =
			s->deploys && needs_files &&
			differences_add(s->differences, m->name, json_get(m->report, "listings"));
		pending_add_member(s->pending, m->name, m->active,
			json_at(m->report, "ipxe") && needs_files ? m->report : NULL);
	}
}

static void survey_end_round(void *arg)
{
	struct check_survey *s = arg;
	struct loop *loop = check_env(s->check)->rt->loop;
	const struct fanout_question *q;
	json *folders;

	list_foreach (q, fanout_questions(s->fanout), link) {
		if (q->rc < 0)
			surveyed_take(q->arg, NULL,
				q->rc == -EFBIG ? "its report is too long" : q->error.text);
	}
	fanout_free(TAKE(s->fanout));
	if (s->round == 1)
		survey_take_reports(s);
	folders = differences_next(
		s->differences, loop_now(loop) > s->begun + 2 * s->seconds * USEC_PER_SEC);
	if (folders)
		survey_ask_variants(s, folders);
	else
		loop_defer_schedule(s->slice);
}

static void survey_on_part(void *arg)
{
	struct check_survey *s = arg;

	if (--s->parts == 0)
		s->done(survey_judge(s), s->arg);
}

static void survey_on_slice(void *arg)
{
	struct check_survey *s = arg;
	const struct check_env *env = check_env(s->check);
	const struct api_database *d = database_api(env->database);
	struct err why = {""};
	struct api_age age;
	const struct db *db = env->parts->member ? d->read(&age, &why, d->arg) : NULL;

	if (db && !pending_continue(s->pending, db))
		loop_defer_schedule(s->slice);
	else
		survey_on_part(s);
}

/* ---- life ---- */

static int surveyed_compare(const void *a, const void *b)
{
	return natsort_compare(
		((const struct surveyed *)a)->name, ((const struct surveyed *)b)->name);
}

static void survey_add_member(struct check_survey *s, const char *name, bool active)
{
	struct surveyed *m = &s->members[s->n++];

	*m = (struct surveyed){.survey = s, .active = active};
	snprintf(m->name, sizeof(m->name), "%s", name);
}

static void survey_add_members(struct check_survey *s)
{
	const struct member *member = check_env(s->check)->parts->member;
	const char *self = check_env(s->check)->rt->identity->name;
	const struct roster_member *all[ROSTER_MAX];
	unsigned n = member ? roster_list(member_roster(member), 0, NULL, all, ROSTER_MAX) : 0;

	if (n > ROSTER_MAX)
		n = ROSTER_MAX;
	s->members = xcalloc(n + 1, sizeof(*s->members));
	survey_add_member(s, self, true);
	for (unsigned i = 0; i < n; i++) {
		if (!text_eq(all[i]->name, self))
			survey_add_member(s, all[i]->name, all[i]->is_active);
	}
	qsort(s->members, s->n, sizeof(*s->members), surveyed_compare);
}

struct check_survey *check_survey_new(
	struct check *check, unsigned seconds, check_survey_done_fn *done, void *arg)
{
	struct loop *loop = check_env(check)->rt->loop;
	struct check_survey *s = xcalloc(1, sizeof(*s));
	CLEANUP(json_freep) json *question = NULL;
	json *top = json_new_array();

	*s = (struct check_survey){.check = check,
		.seconds = seconds,
		.begun = loop_now(loop),
		.slice = loop_low_priority_new(loop, survey_on_slice, s),
		.differences = differences_new(),
		.pending = pending_new(),
		.parts = 2,
		.done = done,
		.arg = arg};
	survey_add_members(s);
	json_add_str(top, "");
	question = survey_begin_round(s, s->n, top);
	for (size_t i = 0; i < s->n; i++)
		question_ask(&s->members[i], question);
	s->names = name_survey_new(check, NULL, seconds, survey_on_part, s);
	return s;
}

void check_survey_free(struct check_survey *s)
{
	if (!s)
		return;
	fanout_free(s->fanout);
	for (size_t i = 0; i < s->n; i++) {
		json_free(s->members[i].report);
		free(s->members[i].error);
	}
	fanout_free(s->names);
	pending_free(s->pending);
	differences_free(s->differences);
	loop_defer_free(s->slice);
	free(s->members);
	free(s);
}
