#include "config.h"
#include "check/service_survey.h"

#include <errno.h>

#include "base/bitset.h"
#include "base/mem.h"
#include "base/text.h"
#include "channel/fanout.h"
#include "channel/subject.h"
#include "check/check.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "core/stopping.h"
#include "member/member.h"
#include "model/candidates.h"
#include "model/db.h"
#include "model/deployment.h"
#include "record/orders.h"
#include "status/gather.h"

#define SLICE 128 /* nodes; each may have a costly expression */
/* For connecting, and for the transfer of the answer. */
#define MARGIN (2 * USEC_PER_SEC)

/* Each includes the one before. The web server suffices for an identity image; a boot from the network needs an offer, too. */
enum service { BOOT_BY_WEB, BOOT_BY_OFFER, BOOT_BY_PXE, SERVICES };

/* The findings that end a service. Causes come before their consequences. */
static const struct {
	enum finding_id id;
	enum service service;
} faults[] = {
	{FINDING_FILES_UNREADABLE, BOOT_BY_WEB},
	{FINDING_NOT_INITIALIZED, BOOT_BY_WEB},
	{FINDING_FOREIGN_KEYS, BOOT_BY_WEB},
	{FINDING_SITE_UUID, BOOT_BY_WEB},
	{FINDING_WEB_SERVER, BOOT_BY_WEB},
	{FINDING_WEB_CERTIFICATE, BOOT_BY_WEB},
	{FINDING_BOOT_PORTS, BOOT_BY_OFFER},
	{FINDING_TFTP, BOOT_BY_PXE},
};

struct server {
	char *fault;	    /* a sentence; NULL: it was not asked, or has no fault */
	enum service lacks; /* the first service that is not known to work */
	bool known;	    /* it has been tested, so that this service is known not to work */
	bool holds;	    /* its keepalived can take the floating addresses */
	bool depends;	    /* its web server names an address that another member has to hold */
};

/* A node that a stopping member is a candidate of. */
struct served_node {
	char *name;
	const struct bitset *candidates;
	enum service needs;
};

struct service_survey {
	struct check *check;
	loop_fn *done;
	void *arg;
	struct loop_defer *slice;
	struct fanout *fanout;

	/* The members. The sets have their indexes. */
	const char *names[ROSTER_MAX];
	struct server servers[ROSTER_MAX];
	uint32_t n;
	struct bitset all, active, stopping, concerned;

	const struct db *db;
	struct candidates *candidates;
	uint32_t *sorted;
	size_t n_sorted, next;
	struct served_node *nodes;
	size_t n_nodes;
};

/* ---- asking the members ---- */

static bool is_silenced(const struct check *check, const json *report, enum finding_id id)
{
	const char *own = check_env(check)->rt->conf->status.silence;

	return findings_is_silenced(report_text(report, "silence"), finding_rows[id].id) ||
	       findings_is_silenced(own, finding_rows[id].id);
}

static void server_take_report(
	struct server *server, const struct check *check, const char *name, const json *report)
{
	const char *details[FINDING_ROWS] = {NULL};
	CLEANUP(findings_done) struct findings list = {0};

	server->known = !report_flag(report, "timed_out");
	if (!report_flag(report, "followed")) {
		server->fault = xasprintf("%s has no confluent that deploys nodes", name);
		return;
	}
	server->holds = report_flag(report, "floats") && !report_flag(report, "unheld");
	server->depends = report_flag(report, "unheld") &&
			  !is_silenced(check, report, FINDING_KEEPALIVED_MISSING);
	check_judge(check, report, true, details);
	/* The certificate need not fit at an address that no node uses. */
	if (!report_flag(report, "rejected"))
		details[FINDING_WEB_CERTIFICATE] = NULL;
	for (size_t i = 0; i < ARRAY_SIZE(faults); i++) {
		const enum finding_id id = faults[i].id;

		if (!details[id])
			continue;
		/* The later faults may be its consequences. */
		if (is_silenced(check, report, id))
			break;
		server->fault = xstrdup(findings_add(&list, id, name, 0, details[id])->text);
		server->lacks = faults[i].service;
		return;
	}
	server->lacks = SERVICES;
}

static uint32_t survey_find(const struct service_survey *s, const char *name)
{
	uint32_t i = 0;

	while (i < s->n && !text_eq(s->names[i], name))
		i++;
	return i;
}

static void question_on_report(const json *report, void *arg)
{
	struct fanout_question *q = arg;
	struct service_survey *s = q->arg;

	server_take_report(&s->servers[survey_find(s, q->member)], s->check, q->member, report);
	fanout_end(q, 0, NULL);
}

static void question_on_answer(int rc, const char *why, const struct buf *answer, void *arg)
{
	CLEANUP(json_freep) json *report = NULL;
	struct err err = {""};

	if (rc < 0)
		fanout_end(arg, rc, why);
	else if (json_parse(buf_cstr(answer), answer->len, &report, &err) < 0)
		fanout_end(arg, -EBADMSG, err.text);
	else
		question_on_report(report, arg);
}

static void question_on_cancel(struct fanout_question *q)
{
	check_answer_cancel(q->call);
}

static void question_ask_self(struct fanout_question *q, const json *question)
{
	const struct service_survey *s = q->arg;
	struct check_answer *own;
	struct err err = {""};
	int rc = check_answer(&own, s->check, question, question_on_report, q, &err);

	if (rc < 0)
		fanout_end(q, rc, err.text);
	else
		q->call = own;
}

static void survey_on_answered(void *arg)
{
	struct service_survey *s = arg;
	const struct fanout_question *q;

	list_foreach (q, fanout_questions(s->fanout), link) {
		if (q->rc < 0)
			s->servers[survey_find(s, q->member)].fault =
				xasprintf("it is not known whether %s serves nodes: %s", q->member,
					q->error.text);
	}
	s->done(s->arg);
}

static void survey_ask(struct service_survey *s)
{
	const struct check_env *env = check_env(s->check);
	CLEANUP(json_freep) json *question = json_new_object();
	uint32_t i;

	s->fanout = fanout_new(&(struct fanout_config){
		.loop = env->rt->loop,
		.channel = env->parts->channel,
		.timeout = CHECK_SECONDS * USEC_PER_SEC + MARGIN,
		.cancel = question_on_cancel,
		.done = survey_on_answered,
		.arg = s,
	});
	json_set_str(question, "service", SERVICE_CHECK);
	json_set_number(question, "seconds", CHECK_SECONDS);
	json_set_bool(question, "full", true);
	json_set_bool(question, "local", true);
	json_set(question, "folders", json_new_array());
	json_set_number(question, "entries", 0);
	bitset_intersect(&s->concerned, &s->active);
	bitset_foreach (i, &s->concerned) {
		struct fanout_question *q;

		/* It counts as gone, and may be rebooting. */
		if (!bitset_has(&s->stopping, i) && orders_stop(env->parts->orders, s->names[i]))
			continue;
		q = fanout_add(s->fanout, s->names[i], s);
		if (text_eq(q->member, member_name(env->parts->member)))
			question_ask_self(q, question);
		else
			fanout_ask(q, question, CHECK_REPORT_MAX, question_on_answer);
	}
}

/* ---- the nodes ---- */

static bool have_common_member(const struct bitset *a, const struct bitset *b)
{
	uint32_t i;

	bitset_foreach (i, a) {
		if (bitset_has(b, i))
			return true;
	}
	return false;
}

static void survey_visit(struct service_survey *s, uint32_t node)
{
	const struct bitset *candidates;
	const char *text;

	/* It was deleted meanwhile. */
	if (!bitset_has(db_nodes(s->db), node))
		return;
	candidates = candidates_of(s->candidates, node, &text, NULL);
	if (!candidates && !*text)
		candidates = &s->all;
	if (!candidates || !have_common_member(&s->stopping, candidates))
		return;
	bitset_unite(&s->concerned, candidates);
	s->nodes[s->n_nodes++] = (struct served_node){xstrdup(db_node_name(s->db, node)),
		candidates, deployment_allows_pxe(s->db, node) ? BOOT_BY_PXE : BOOT_BY_OFFER};
}

static void survey_forget_nodes(struct service_survey *s)
{
	for (size_t i = 0; i < s->n_nodes; i++)
		free(s->nodes[i].name);
	free(TAKE(s->nodes));
	free(TAKE(s->sorted));
	candidates_free(TAKE(s->candidates));
	s->n_nodes = 0;
	s->n_sorted = 0;
	s->next = 0;
}

/* A new listing of the database makes the survey start again. */
static void survey_list_nodes(struct service_survey *s, const struct db *db)
{
	survey_forget_nodes(s);
	s->db = db;
	if (!db)
		return;
	s->candidates = candidates_new(db, s->names, s->n);
	s->n_sorted = db_sorted(db, db_nodes(db), &s->sorted);
	s->nodes = xcalloc(s->n_sorted + 1, sizeof(*s->nodes));
}

static void survey_on_slice(void *arg)
{
	struct service_survey *s = arg;
	const struct db *db = replica_db(member_replica(check_env(s->check)->parts->member));

	if (db != s->db)
		survey_list_nodes(s, db);
	for (unsigned i = 0; i < SLICE && s->next < s->n_sorted; i++)
		survey_visit(s, s->sorted[s->next++]);
	if (s->next < s->n_sorted)
		loop_defer_schedule(s->slice);
	else
		survey_ask(s);
}

/* ---- the result ---- */

/* If the last keepalived stops, the other members send their nodes to addresses that nobody holds. */
static void survey_judge_addresses(
	struct service_survey *s, const struct stopping_member *members, size_t n_members)
{
	bool lost = false;

	for (const struct stopping_member *m = members; m < members + n_members; m++) {
		const uint32_t i = survey_find(s, m->name);

		if (i == s->n || !s->servers[i].holds)
			continue;
		if (stopping_stays(m))
			return;
		lost |= m->stops;
	}
	for (uint32_t i = 0; lost && i < s->n; i++) {
		struct server *server = &s->servers[i];

		if (!server->depends || server->lacks == BOOT_BY_WEB || bitset_has(&s->stopping, i))
			continue;
		free(server->fault);
		server->fault = xasprintf("keepalived does not run on %s, so nobody would hold the "
					  "address that its web server names",
			s->names[i]);
		server->lacks = BOOT_BY_WEB;
	}
}

size_t service_survey_judge(struct service_survey *s, struct stopping_member *members,
	size_t n_members, const char ***ret_nodes)
{
	struct bitset lost[SERVICES] = {}, left[SERVICES] = {};
	CLEANUP(bitset_done) struct bitset missed = BITSET_INIT;
	const char **nodes = xcalloc(s->n_nodes + 1, sizeof(*nodes));
	size_t n = 0;

	survey_judge_addresses(s, members, n_members);
	for (const struct stopping_member *m = members; m < members + n_members; m++) {
		const uint32_t i = survey_find(s, m->name);

		for (enum service k = 0; i < s->n && k < SERVICES; k++) {
			const bool works = k < s->servers[i].lacks;

			if (bitset_has(&s->stopping, i) && (works || !s->servers[i].known))
				bitset_add(&lost[k], i);
			if (works && stopping_stays(m) && !m->error)
				bitset_add(&left[k], i);
		}
	}
	for (const struct served_node *node = s->nodes; node < s->nodes + s->n_nodes; node++) {
		bool unserved = false;

		for (enum service k = 0; k <= node->needs; k++)
			unserved |= have_common_member(&lost[k], node->candidates) &&
				    !have_common_member(&left[k], node->candidates);
		if (!unserved)
			continue;
		nodes[n++] = node->name;
		bitset_unite(&missed, node->candidates);
	}
	for (struct stopping_member *m = members; m < members + n_members; m++) {
		const uint32_t i = survey_find(s, m->name);

		if (m->stops || !bitset_has(&missed, i))
			continue;
		if (!s->servers[i].fault && m->error)
			s->servers[i].fault =
				xasprintf("%s can't drive hardware: %s", m->name, m->error);
		m->no_service = s->servers[i].fault;
	}
	for (enum service k = 0; k < SERVICES; k++) {
		bitset_done(&lost[k]);
		bitset_done(&left[k]);
	}
	*ret_nodes = nodes;
	return n;
}

/* ---- life ---- */

static bool site_deploys(const struct gather *status)
{
	for (size_t i = 0; i < status->facts.n_members; i++) {
		if (facts_site_deploys(status->facts.members[i].site))
			return true;
	}
	return false;
}

struct service_survey *service_survey_new(
	struct check *check, const char *const *stopping, size_t n, loop_fn *done, void *arg)
{
	CLEANUP(gather_done) struct gather status = {0};
	struct service_survey *s;

	status_decide(check_env(check)->status, &status);
	if (!site_deploys(&status))
		return NULL;
	s = xcalloc(1, sizeof(*s));
	s->check = check;
	s->done = done;
	s->arg = arg;
	for (size_t i = 0; i < status.facts.n_members; i++) {
		const struct member_facts *m = &status.facts.members[i];

		if (m->active)
			bitset_add(&s->active, s->n);
		else
			s->servers[s->n].fault = xasprintf("%s is offline", m->name);
		bitset_add(&s->all, s->n);
		s->names[s->n++] = xstrdup(m->name);
	}
	for (size_t i = 0; i < n; i++)
		bitset_add(&s->stopping, survey_find(s, stopping[i]));
	bitset_intersect(&s->stopping, &s->active);
	s->slice = loop_low_priority_new(check_env(check)->rt->loop, survey_on_slice, s);
	loop_defer_schedule(s->slice);
	return s;
}

void service_survey_free(struct service_survey *s)
{
	if (!s)
		return;
	loop_defer_free(s->slice);
	fanout_free(s->fanout);
	survey_forget_nodes(s);
	for (uint32_t i = 0; i < s->n; i++) {
		free((char *)s->names[i]);
		free(s->servers[i].fault);
	}
	bitset_done(&s->all);
	bitset_done(&s->active);
	bitset_done(&s->stopping);
	bitset_done(&s->concerned);
	free(s);
}
