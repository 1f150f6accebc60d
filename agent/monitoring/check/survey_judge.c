/*
 * Turns what a survey has gathered into findings, and these into the result of each test.
 */
#include "config.h"
#include "check/survey_private.h"

#include "base/mem.h"
#include "base/text.h"
#include "check/differences.h"
#include "check/pending.h"
#include "conf/conf.h"
#include "core/roster.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/member.h"
#include "status/share.h"

enum needs { NEEDS_NOTHING, NEEDS_CONFLUENT, NEEDS_FILES, NEEDS_SERVERS, NEEDS_PENDING };

/* The rows of a test are neighbours in the table of findings. */
static const struct test {
	const char *name, *title;
	enum needs needs;
	enum finding_id first, last;
} tests[] = {
	{"members", "each member answers, and reaches each other one", NEEDS_NOTHING,
		FINDING_UNCHECKED, FINDING_CHECK_UNREACHED},
	{"programs", "confluent and pyghmi have the same version on all members", NEEDS_CONFLUENT,
		FINDING_VERSIONS, FINDING_COMMAND_PATH},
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
};

static const char *or_empty(const char *text)
{
	return text ? text : "";
}

static const struct surveyed *survey_find(const struct survey *s, const char *name)
{
	for (size_t i = 0; i < s->n; i++) {
		if (text_eq(s->members[i].name, name))
			return &s->members[i];
	}
	return NULL;
}

/* One that has not answered the survey is a finding already. */
static void judge_connections(
	const struct survey *s, const struct surveyed *m, struct findings *list)
{
	CLEANUP(buf_done) struct buf detail = BUF_INIT(512);
	const struct member *member = s->check->env.parts->member;
	bool nonvoting = member && roster_is_nonvoting(member_roster(member), m->name);
	const char *why = NULL;
	const json *it;

	json_foreach(it, json_get(m->report, "unreached"))
	{
		const struct surveyed *other = json_name(it) ? survey_find(s, json_name(it)) : NULL;

		if (!other || !other->report)
			continue;
		/* release 0.3.0 also tries the nonvoting members from one of them */
		if (nonvoting && roster_is_nonvoting(member_roster(member), other->name))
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

static void judge_member(const struct survey *s, const struct surveyed *m, struct findings *list)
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
	for (size_t i = before; i < list->n; i++)
		list->at[i].silenced =
			findings_is_silenced(report_text(m->report, "silence"), list->at[i].id);
}

static void judge_versions(const struct survey *s, struct findings *list)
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

static void judge_all(const struct survey *s, struct findings *list)
{
	const struct check_env *env = &s->check->env;
	const struct member *member = env->parts->member;
	const char *self = env->rt->identity->name;

	for (size_t i = 0; i < s->n; i++)
		judge_member(s, &s->members[i], list);
	judge_versions(s, list);
	if (differences_count(s->differences))
		findings_add(
			list, FINDING_FILES_DIFFER, NULL, differences_count(s->differences), NULL);
	pending_add_findings(s->pending, list);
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
static const char *test_skipped(const struct survey *s, const struct test *test)
{
	bool confluent = false;

	for (size_t i = 0; i < s->n; i++)
		confluent |= report_flag(s->members[i].report, "serves");
	if (test->needs == NEEDS_PENDING)
		return pending_count(s->pending) ? NULL : "no node is pending";
	if (test->needs == NEEDS_NOTHING || (test->needs == NEEDS_FILES && s->deploys))
		return NULL;
	if (!confluent)
		return "no member has confluent";
	return test->needs == NEEDS_CONFLUENT || s->deploys ? NULL : "the site does not deploy";
}

static void answer_add_test(
	json *results, const struct survey *s, const struct test *test, const struct findings *list)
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
		if ((id == FINDING_UNCHECKED || id == FINDING_FILES_UNREADABLE) &&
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

json *survey_judge(const struct survey *s)
{
	CLEANUP(findings_done) struct findings list = {0};
	json *answer = json_new_object(), *array;
	size_t problems = 0;

	judge_all(s, &list);
	for (size_t i = 0; i < list.n; i++)
		problems += finding_counts(&list.at[i]);
	json_set_bool(answer, "ok", problems == 0);
	json_set_number(answer, "problems", (int64_t)problems);
	json_set_seconds(answer, "seconds", loop_now(s->check->env.rt->loop) - s->begun);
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
