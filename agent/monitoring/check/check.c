#include "config.h"
#include "check/check.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "accounts/accounts.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/usec.h"
#include "channel/channel.h"
#include "channel/subject.h"
#include "check/bmc_names.h"
#include "check/inspector.h"
#include "check/offers.h"
#include "check/start_watch.h"
#include "conf/conf.h"
#include "core/roster.h"
#include "database/database.h"
#include "findings/findings.h"
#include "hardware/hardware.h"
#include "hardware/setup.h"
#include "identity/identity.h"
#include "installers/recorder.h"
#include "io/loop.h"
#include "member/member.h"
#include "probe/prober.h"
#include "status/parts.h"
#include "status/status.h"
#include "wire/json.h"

struct check {
	struct check_env env;
	struct inspector *questions, *names, *periodic;
	struct start_watch *start;
	struct list answers;
	unsigned n_answers;
	struct connections *connections; /* NULL: no run is under way */
	struct loop_timer *timer;
	struct inspector_request *request; /* of periodic */
	struct offers *offers;		   /* follow that request */
	usec_t asked_at, facts_at; /* when the last inspection began, and the last that has ended */
	usec_t profiles_at;	   /* like facts_at, for the profiles alone */
	json *opened;		   /* see check/inspect.h */
	bool timed_out;		   /* the last periodic inspection */
};

/* The problems of a report (check/inspect.h). Rows of the scope OWN are also reported without a survey. */
static const struct {
	const char *problem;
	enum finding_id id;
	bool always; /* else only where the site deploys */
} problems[] = {
	{"problems/unreadable", FINDING_FILES_UNREADABLE, true},
	{"problems/path", FINDING_COMMAND_PATH, true},
	{"problems/disabled", FINDING_UNIT_DISABLED, true},
	{"problems/masked", FINDING_UNIT_MASKED, true},
	{"problems/denied", FINDING_FILES_DENIED},
	{"problems/initialize", FINDING_NOT_INITIALIZED},
	{"problems/published", FINDING_FOREIGN_KEYS},
	{"problems/ssh_key", FINDING_SSH_KEY},
	{"problems/ssh_mode", FINDING_SSH_KEY_MODE},
	{"problems/archive", FINDING_SITE_ARCHIVE},
	{"problems/nonmembers", FINDING_NONMEMBER_KEYS},
	{"problems/images", FINDING_BOOT_IMAGE},
	{"problems/web", FINDING_WEB_SERVER},
	{"problems/certificate", FINDING_WEB_CERTIFICATE},
	{"problems/floating", FINDING_FLOATING_CERTIFICATE},
	{"problems/unnamed", FINDING_FLOATING_UNUSED},
	{"problems/address", FINDING_FLOATING_MEMBER},
	{"problems/tftp", FINDING_TFTP},
	{"problems/boot_files", FINDING_BOOT_FILES},
	{"problems/ports", FINDING_BOOT_PORTS},
};

bool report_flag(const json *report, const char *name)
{
	bool value = false;

	return json_as_bool(json_get(report, name), &value) && value;
}

const char *report_text(const json *report, const char *path)
{
	return json_text(json_at(report, path));
}

void check_judge(
	const struct check *check, const json *report, bool deploys, const char *ret[FINDING_ROWS])
{
	const char *ours = accounts_uuid(database_accounts(check->env.database), NULL);
	const char *theirs = report_text(report, "uuid");

	if (report_flag(report, "no_offers"))
		deploys = false;
	for (size_t i = 0; i < ARRAY_SIZE(problems); i++)
		ret[problems[i].id] = deploys || problems[i].always
					      ? report_text(report, problems[i].problem)
					      : NULL;
	if (report_flag(report, "no_pxe"))
		ret[FINDING_BOOT_FILES] = NULL;
	ret[FINDING_SITE_UUID] =
		deploys && report_flag(report, "serves") && ours && !text_eq(ours, theirs) ? theirs
											   : NULL;
}

static bool check_is_followed(const struct check *check)
{
	return check->env.parts->hardware && hardware_is_followed(check->env.parts->hardware);
}

static bool check_has_confluent(const struct check *check)
{
	return check_is_followed(check) ||
	       (check->env.parts->hardware && hardware_is_set_up(check->env.parts->hardware));
}

/* A new order for `collectived --inspect`. */
static json *check_order(const struct check *check)
{
	const struct conf *conf = check->env.rt->conf;
	const struct bundle *bundle = check->env.rt->identity->bundle;
	json *order = json_new_object();

	json_set_str(order, "name", check->env.rt->identity->name);
	json_set_str(order, "address", check->env.rt->address);
	json_set_str(order, "files", conf->hardware.files);
	json_set_str(order, "etc", conf->hardware.folder);
	json_set_str(order, "keys", conf->paths.config_dir);
	json_set_bool(order, "serves", check_has_confluent(check));
	json_set_bool(order, "builtin", bundle ? bundle->own_etcd : conf_own_etcd(conf));
	if (check->opened)
		json_set(order, "opened", json_clone(check->opened));
	return order;
}

/* ---- the cheap tests ---- */

/* report NULL: there is nothing to test. A confluent that is fed installs no nodes, whatever files there are. */
static void check_publish(struct check *check, const json *report)
{
	const char *details[FINDING_ROWS] = {NULL};
	const char *site = report_text(report, "site");
	bool followed = check_is_followed(check);

	check_judge(check, report, followed && report_flag(report, "deploys"), details);
	for (size_t i = 0; i < ARRAY_SIZE(problems); i++) {
		if (finding_rows[problems[i].id].scope == SCOPE_OWN)
			status_report(check->env.status, problems[i].id, details[problems[i].id]);
	}
	status_report(check->env.status, FINDING_SITE_UUID, details[FINDING_SITE_UUID]);
	if (!followed)
		site = NULL;
	else if (!report || details[FINDING_FILES_UNREADABLE] || report_flag(report, "no_offers"))
		site = "";
	else if (!site)
		site = SITE_NONE;
	status_set_installation(check->env.status, report_text(report, "pyghmi"), site);
}

static void check_on_report(const json *report, void *arg)
{
	struct check *check = arg;

	offers_free(TAKE(check->offers));
	check->facts_at = check->asked_at;
	check->profiles_at = check->asked_at;
	check->timed_out = report_flag(report, "timed_out");
	if (json_at(report, "opened")) {
		json_free(check->opened);
		check->opened = json_clone(json_at(report, "opened"));
	}
	if (json_at(report, "diskless") && check->env.parts->recorder)
		recorder_set_diskless(check->env.parts->recorder, json_at(report, "diskless"));
	if (json_at(report, "named"))
		status_set_named(check->env.status, json_at(report, "named"));
	if (json_at(report, "named") && check->env.parts->recorder)
		recorder_set_floats(check->env.parts->recorder, report_flag(report, "floats"));
	check_publish(check, report);
}

static void check_on_inspected(const json *report, void *arg)
{
	struct check *check = arg;

	check->request = NULL;
	check->offers = offers_new(&check->env, report, check_on_report, check);
}

static bool check_test_start(struct check *check, usec_t since, bool for_stop)
{
	const bool applies = check_has_confluent(check) && setup_can_rehearse(check->env.rt->conf);

	return start_watch_refresh(
		check->start, applies ? check_order(check) : NULL, since, for_stop);
}

static void check_inspect(struct check *check)
{
	loop_timer_after(check->timer, CHECK_PERIOD);
	if (!check_has_confluent(check)) {
		check->facts_at = loop_now(check->env.rt->loop);
		status_set_named(check->env.status, NULL);
		check_publish(check, NULL);
	} else if (!check->request && !check->offers) {
		check->asked_at = loop_now(check->env.rt->loop);
		check->request = inspector_ask(check->periodic, check_order(check),
			CHECK_SECONDS * USEC_PER_SEC, check_on_inspected, check);
	}
}

static void check_on_timer(void *arg)
{
	struct check *check = arg;

	check_inspect(check);
	check_test_start(check, loop_now(check->env.rt->loop), false);
}

bool check_shared_files_hang(const struct check *check)
{
	return check->timed_out && status_is_common(check->env.status, FINDING_FILES_UNREADABLE);
}

bool check_refresh(struct check *check, usec_t since)
{
	if (check->facts_at < since)
		check_inspect(check);
	return check_test_start(check, since, false) && check->facts_at >= since;
}

bool check_refresh_start(struct check *check, usec_t since)
{
	return check_test_start(check, since, true);
}

static void check_on_profiles(const json *report, void *arg)
{
	struct check *check = arg;

	check->request = NULL;
	check->profiles_at = check->asked_at;
	if (json_at(report, "diskless") && check->env.parts->recorder)
		recorder_set_diskless(check->env.parts->recorder, json_at(report, "diskless"));
}

bool check_refresh_profiles(struct check *check, usec_t since)
{
	if (check->profiles_at < since && !check->request && !check->offers) {
		check->asked_at = loop_now(check->env.rt->loop);
		check->request = inspector_ask(check->periodic, check_order(check),
			CHECK_SECONDS * USEC_PER_SEC, check_on_profiles, check);
	}
	return check->profiles_at >= since;
}

/* ---- life ---- */

void check_attach(struct check *check)
{
	loop_timer_after(check->timer, USEC_PER_SEC);
}

struct check *check_new(const struct check_env *env)
{
	static const char *const argv[] = {"/proc/self/exe", "--inspect", NULL};
	struct check *check = xcalloc(1, sizeof(*check));

	check->env = *env;
	check->questions = inspector_new(env->rt->loop, argv);
	check->names = inspector_new(env->rt->loop, argv);
	check->periodic = inspector_new(env->rt->loop, argv);
	check->start = start_watch_new(&check->env, argv);
	check->timer = loop_timer_new(env->rt->loop, "check", check_on_timer, check);
	list_init(&check->answers);
	return check;
}

const struct check_env *check_env(const struct check *check)
{
	return &check->env;
}

void check_free(struct check *check)
{
	if (!check)
		return;
	inspector_cancel(check->request);
	offers_free(check->offers);
	start_watch_free(check->start);
	inspector_free(check->names);
	inspector_free(check->periodic);
	inspector_free(check->questions);
	loop_timer_free(check->timer);
	json_free(check->opened);
	free(check);
}

/* ---- connections to the other members ---- */

/*
 * struct connections: tries a new connection from this member to each other one.
 *
 * A member accepts few connections from one other member, and few handshakes at a time. So there is one run for all who
 * ask, it tries some members at a time, and each member begins with those that follow it.
 */

/* unreached: {MEMBER:WHY}, valid during the call, which may free the run. */
typedef void connections_done_fn(const json *unreached, void *arg);

#define AT_ONCE 16

struct attempt {
	struct connections *run;
	char member[NAME_MAX_LEN + 1];
};

struct connections {
	struct loop *loop;
	struct channel *channel;
	struct loop_defer *step;
	usec_t until; /* no attempt begins later */
	struct attempt *attempts;
	unsigned n, next, open;
	json *unreached;
	connections_done_fn *done;
	void *arg;
};

static void attempt_on_done(int rc, const char *why, const json *hello UNUSED, void *arg)
{
	struct attempt *a = arg;

	if (rc < 0)
		json_set_str(a->run->unreached, a->member, why);
	a->run->open--;
	loop_defer_schedule(a->run->step);
}

static void connections_on_step(void *arg)
{
	struct connections *c = arg;

	while (c->next < c->n && c->open < AT_ONCE) {
		struct attempt *a = &c->attempts[c->next++];
		struct err err = {"timed out before the test could run; increase --timeout"};

		if (loop_now(c->loop) <= c->until &&
			channel_probe(c->channel, a->member, attempt_on_done, a, &err) == 0)
			c->open++;
		else
			json_set_str(c->unreached, a->member, err.text);
	}
	if (!c->open)
		c->done(c->unreached, c->arg);
}

static int member_compare(const struct roster_member *a, const struct roster_member *b)
{
	return strcmp(a->name, b->name);
}

/* done is called once, from the loop. A member that is not tried within the time counts as not reached. */
static struct connections *connections_new(struct loop *loop, const struct member_parts *parts,
	usec_t time, connections_done_fn *done, void *arg)
{
	const struct roster_member *all[ROSTER_MAX];
	const struct roster *roster = member_roster(parts->member);
	const char *self = member_name(parts->member);
	/* nonvoting members need not reach each other */
	unsigned n = roster_list(roster, roster_is_nonvoting(roster, self) ? ROSTER_VOTING : 0,
		member_compare, all, ROSTER_MAX);
	struct connections *c = xcalloc(1, sizeof(*c));
	unsigned first = 0;

	if (n > ROSTER_MAX)
		n = ROSTER_MAX;
	*c = (struct connections){.loop = loop,
		.channel = parts->channel,
		.step = loop_defer_new(loop, connections_on_step, c),
		.until = loop_now(loop) + time,
		.attempts = xcalloc(n + 1, sizeof(*c->attempts)),
		.unreached = json_new_object(),
		.done = done,
		.arg = arg};
	while (first < n && strcmp(all[first]->name, self) < 0)
		first++;
	for (unsigned i = 0; i < n; i++) {
		const char *name = all[(first + i) % n]->name;

		if (strcmp(name, self) == 0)
			continue;
		c->attempts[c->n].run = c;
		snprintf(c->attempts[c->n++].member, sizeof(c->attempts->member), "%s", name);
	}
	loop_defer_schedule(c->step);
	return c;
}

/* Before the channel. NULL is fine. */
static void connections_free(struct connections *c)
{
	if (!c)
		return;
	for (unsigned i = 0; i < c->next && c->open; i++)
		channel_probe_cancel(c->channel, &c->attempts[i]);
	loop_defer_free(c->step);
	json_free(c->unreached);
	free(c->attempts);
	free(c);
}

/* ---- answering a question ---- */

/*
 * struct check_answer: the inspection of this server and, beside it, a new connection to each other member and probes of BMCs.
 */

#define ANSWERS_MAX 64
#define ENTRIES_MAX 20000

struct check_answer {
	struct list link;
	struct check *check;
	struct inspector_request *request;
	struct offers *offers;
	json *report;
	json *unreached; /* NULL: the question is not "full" */
	bool connecting;
	struct prober_test *probes;
	char *reach; /* their result */
	struct {
		struct loop_defer *slice; /* NULL: it is another question */
		char *manager;
		uint32_t next;
		json *found;
		usec_t timeout;
	} names;
	struct link_stream *stream; /* NULL: this member has asked */
	check_answer_fn *done;
	void *arg;
};

void check_answer_cancel(struct check_answer *a)
{
	if (!a)
		return;
	a->check->n_answers--;
	list_del(&a->link);
	inspector_cancel(a->request);
	offers_free(a->offers);
	json_free(a->report);
	json_free(a->unreached);
	prober_test_cancel(a->probes);
	free(a->reach);
	loop_defer_free(a->names.slice);
	free(a->names.manager);
	json_free(a->names.found);
	free(a);
}

static void answer_continue(struct check_answer *a)
{
	const struct check_env *env = &a->check->env;
	CLEANUP(json_freep) json *report = NULL;
	check_answer_fn *done = a->done;
	void *arg = a->stream ? a->stream : a->arg;

	if (a->request || a->offers || a->connecting || a->probes)
		return;
	report = TAKE(a->report);
	json_remove(report, "opened");
	if (a->unreached) {
		json_set(report, "unreached", TAKE(a->unreached));
		json_set_str(report, "version", PACKAGE_VERSION);
		json_set_str(report, "confluent",
			env->parts->hardware ? hardware_version(env->parts->hardware) : NULL);
		json_set_bool(report, "followed", check_is_followed(a->check));
		json_set_str(report, "silence", env->rt->conf->status.silence);
		json_set_str(report, "reach", a->reach);
	}
	check_answer_cancel(a);
	done(report, arg);
}

static void answer_on_report(const json *report, void *arg)
{
	struct check_answer *a = arg;

	a->request = NULL;
	offers_free(TAKE(a->offers));
	a->report = json_clone(report);
	answer_continue(a);
}

static void answer_on_inspected(const json *report, void *arg)
{
	struct check_answer *a = arg;

	a->request = NULL;
	a->offers = offers_new(&a->check->env, report, answer_on_report, a);
}

static struct check_answer *answer_find_connecting(struct check *check)
{
	struct check_answer *a;

	list_foreach (a, &check->answers, link) {
		if (a->connecting)
			return a;
	}
	return NULL;
}

static void answers_on_connections(const json *unreached, void *arg)
{
	struct check *check = arg;
	struct check_answer *a;

	while ((a = answer_find_connecting(check))) {
		a->connecting = false;
		a->unreached = json_clone(unreached);
		answer_continue(a);
	}
	connections_free(TAKE(check->connections));
}

/* The last attempt may end a second after the time, which the survey allows for. */
static void answer_connect(struct check_answer *a, usec_t time)
{
	struct check *check = a->check;

	a->connecting = check->env.parts->channel != NULL;
	if (!a->connecting)
		a->unreached = json_new_object();
	else if (!check->connections)
		check->connections = connections_new(check->env.rt->loop, check->env.parts,
			time + USEC_PER_SEC - CHANNEL_TIMEOUT, answers_on_connections, check);
}

static void answer_on_probed(const char *record, void *arg)
{
	struct check_answer *a = arg;

	a->probes = NULL;
	a->reach = xstrdup_null(record);
	answer_continue(a);
}

/* Adds nothing if the list may lack a member, whose keys would then be reported. */
static void order_add_members(json *order, const struct check *check)
{
	const struct member *member = check->env.parts->member;
	const struct roster *roster = member ? member_roster(member) : NULL;
	const struct roster_member *all[ROSTER_MAX];
	unsigned n = roster ? roster_list(roster, 0, NULL, all, ROSTER_MAX) : 0;
	json *names;

	if (roster && (!roster_complete(roster) || roster_over_limit(roster)))
		return;
	names = json_set(order, "members", json_new_array());
	if (!roster)
		json_add_str(names, check->env.rt->identity->name);
	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++)
		json_add_str(names, all[i]->name);
}

/* True: all names were collected. A member that drives no hardware needs none. */
static bool answer_collect_names(struct check_answer *a)
{
	const struct check_env *env = &a->check->env;
	const struct api_database *database = database_api(env->database);
	const struct roster_member *all[ROSTER_MAX];
	const char *members[ROSTER_MAX];
	struct bmc_names_query query = {
		.members = members, .member = env->rt->identity->name, .manager = a->names.manager};
	struct api_age age;
	const struct db *db =
		check_has_confluent(a->check) ? database->read(&age, NULL, database->arg) : NULL;
	const unsigned n =
		db ? roster_list(member_roster(env->parts->member), 0, NULL, all, ROSTER_MAX) : 0;

	for (; query.n_members < MIN(n, ROSTER_MAX); query.n_members++)
		members[query.n_members] = all[query.n_members]->name;
	return !db || bmc_names_collect(db, &query, &a->names.next, a->names.found);
}

static void answer_on_names_slice(void *arg)
{
	struct check_answer *a = arg;

	if (!answer_collect_names(a)) {
		loop_defer_schedule(a->names.slice);
	} else if (json_first(a->names.found)) {
		json *order = check_order(a->check);

		json_set(order, "names", TAKE(a->names.found));
		a->request = inspector_ask(
			a->check->names, order, a->names.timeout, answer_on_report, a);
	} else {
		a->report = json_new_object();
		answer_continue(a);
	}
}

static void answer_begin_names(struct check_answer *a, const json *question, usec_t timeout)
{
	a->names.manager = xstrdup_null(report_text(question, "manager"));
	a->names.found = json_new_object();
	a->names.timeout = timeout;
	a->names.slice = loop_low_priority_new(a->check->env.rt->loop, answer_on_names_slice, a);
	loop_defer_schedule(a->names.slice);
}

static int answer_begin_files(
	struct check_answer *a, const json *question, usec_t timeout, struct err *err)
{
	bool full = report_flag(question, "full");
	const json *folders;
	int64_t entries;
	json *order;
	int rc = json_i64(question, "entries", &entries, err);

	if (rc == 0)
		rc = json_array(question, "folders", &folders, err);
	if (rc < 0)
		return rc;
	order = check_order(a->check);
	json_set_bool(order, "full", full);
	if (full)
		order_add_members(order, a->check);
	json_set(order, "folders", json_clone(folders));
	json_set_number(order, "entries", MAX(0, MIN(entries, ENTRIES_MAX)));
	a->request = inspector_ask(a->check->questions, order, timeout, answer_on_inspected, a);
	if (!full)
		return 0;
	if (report_flag(question, "local")) {
		a->unreached = json_new_object();
		return 0;
	}
	answer_connect(a, timeout);
	if (a->check->env.parts->prober)
		a->probes = prober_test(
			a->check->env.parts->prober, timeout + USEC_PER_SEC, answer_on_probed, a);
	return 0;
}

int check_answer(struct check_answer **ret, struct check *check, const json *question,
	check_answer_fn *done, void *arg, struct err *err)
{
	struct check_answer *a;
	int64_t seconds;
	int rc = json_i64(question, "seconds", &seconds, err);

	if (rc < 0)
		return rc;
	/* Each survey has two questions. */
	if (check->n_answers >= 2 * ANSWERS_MAX)
		return err_set(err, -EBUSY, "too many checks are running there");
	seconds = MAX(CHECK_SECONDS_MIN, MIN(seconds, CHECK_SECONDS_MAX));
	a = xmalloc(sizeof(*a));
	*a = (struct check_answer){.check = check, .done = done, .arg = arg};
	list_add_tail(&check->answers, &a->link);
	check->n_answers++;
	if (text_eq(report_text(question, "service"), SERVICE_NAMES))
		answer_begin_names(a, question, seconds * USEC_PER_SEC);
	else
		rc = answer_begin_files(a, question, seconds * USEC_PER_SEC, err);
	if (rc < 0)
		check_answer_cancel(a);
	else
		*ret = a;
	return rc;
}

/* ---- questions of other members ---- */

static void stream_on_report(const json *report, void *arg)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(CHECK_REPORT_MAX);
	bool sent = json_print(report, &b) == 0 && link_stream_send(arg, b.data, b.len) == 0;

	link_stream_finish(arg, sent ? NULL : "the report is too long");
}

static void stream_on_closed(int rc UNUSED, const char *why UNUSED, void *arg)
{
	check_answer_cancel(arg);
}

int check_accept(
	struct check *check, struct link_stream *stream, const json *subject, struct err *err)
{
	static const struct link_stream_ops ops = {.closed = stream_on_closed};
	struct check_answer *a;
	int rc = check_answer(&a, check, subject, stream_on_report, NULL, err);

	if (rc < 0)
		return rc;
	a->stream = stream;
	link_stream_take(stream, &ops, a);
	return 0;
}

void check_detach(struct check *check)
{
	struct check_answer *a, *tmp;

	if (!check)
		return;
	loop_timer_at(check->timer, USEC_NEVER);
	connections_free(TAKE(check->connections));
	list_foreach_safe (a, tmp, &check->answers, link) {
		if (a->stream) {
			link_stream_free(a->stream, "its agent is stopping or restarting");
			check_answer_cancel(a);
		}
	}
}
