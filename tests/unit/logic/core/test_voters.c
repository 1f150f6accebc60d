/*
 * The table of decisions about etcd's members. A row describes the servers, one word each:
 *
 *     a       a member of the collective, without an etcd member
 *     aV aL   with a voter, with a learner
 *
 * followed by what is special:
 *
 *     *  etcd's leader            -  its etcd does not answer     =  for very long
 *     x  its agent is inactive    u  it can't run etcd            d  deleted from the collective
 *     l  its data are lost        m  its address has changed      r  its etcd is to be restarted
 *     s  it is not in sync        n  connected just now           o  it has never started
 *     f  its learner has failed   F  the same, long ago           +  its etcd is newer than another
 *     h  it holds a stop          p  its etcd does not listen where it is listed
 *
 * A word may end with >N: the server wants the URL at which the Nth server is listed.
 */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "base/macros.h"
#include "core/voters.h"
#include "tests/lib/suite.h"

#define NOW	      (100000 * USEC_PER_SEC)
#define REPLACE_AFTER (600 * USEC_PER_SEC)

struct scene {
	struct voters_host hosts[8];
	struct voters_member members[8];
	struct voters_view view;
};

static void parse_word(struct scene *s, const char *word)
{
	struct voters_host *host = &s->hosts[s->view.n_hosts];
	struct voters_member *m = &s->members[s->view.n_members];
	const char *flags = word + 1;
	const char *wants = strchr(flags, '>');
	bool gone = strchr(flags, '=');
	bool silent = gone || strchr(flags, '-');
	bool deleted = strchr(flags, 'd');

	*host = (struct voters_host){
		.name = {word[0]},
		.active = !strchr(flags, 'x'),
		.able = !strchr(flags, 'u'),
		.lost = strchr(flags, 'l') ? (uint64_t)word[0] : 0,
		.restart = strchr(flags, 'r'),
		.stops = strchr(flags, 'h'),
		.newer = strchr(flags, '+'),
	};
	if (strchr(flags, 'f'))
		host->failed_at = NOW - USEC_PER_SEC;
	if (strchr(flags, 'F'))
		host->failed_at = NOW - VOTERS_RETRY;
	snprintf(host->url, sizeof(host->url), "https://%c%s:9",
		wants ? 'a' + wants[1] - '1' : word[0], strchr(flags, 'm') ? "2" : "");
	if (strpbrk(flags, "VL")) {
		*m = (struct voters_member){
			.id = (uint64_t)word[0],
			.host = deleted ? VOTERS_NOWHERE : s->view.n_hosts,
			.learner = strchr(flags, 'L'),
			.started = !strchr(flags, 'o'),
			.leads = strchr(flags, '*'),
			.answers = !silent,
			.in_sync = !silent && !strchr(flags, 's'),
			.misplaced = strchr(flags, 'p'),
			.unstarted_at = strchr(flags, 'o') ? NOW : 0,
			.answers_since = NOW - (strchr(flags, 'n') ? 1 : 60) * USEC_PER_SEC,
			.well_at = gone ? NOW - REPLACE_AFTER : NOW,
		};
		snprintf(m->url, sizeof(m->url), "https://%c:9", word[0]);
		s->view.n_members++;
	}
	s->view.n_hosts += !deleted;
}

static void parse(struct scene *s, const char *text, unsigned wanted)
{
	char copy[128], *rest, *word;

	memset(s, 0, sizeof(*s));
	s->view = (struct voters_view){.now = NOW,
		.wanted = wanted,
		.replace_after = REPLACE_AFTER,
		.hosts = s->hosts,
		.members = s->members};
	snprintf(copy, sizeof(copy), "%s", text);
	for (word = strtok_r(copy, " ", &rest); word; word = strtok_r(NULL, " ", &rest))
		parse_word(s, word);
}

/* The step as a verb and the server's letter. */
static const char *decide(struct scene *s, struct voters_step *step)
{
	static const char *const verbs[] = {
		[VOTERS_NOTHING] = "nothing",
		[VOTERS_WRITE] = "write",
		[VOTERS_ADD] = "add",
		[VOTERS_PROMOTE] = "promote",
		[VOTERS_REMOVE] = "remove",
		[VOTERS_UPDATE] = "update",
		[VOTERS_MOVE] = "move",
		[VOTERS_HAND_OVER] = "hand over to",
		[VOTERS_RESTART] = "restart",
	};
	static char text[32];
	int server = step->kind == VOTERS_NOTHING ? 0 : -1;

	voters_decide(&s->view, step);
	server = step->member != VOTERS_NOWHERE ? (int)s->members[step->member].id
		 : step->host != VOTERS_NOWHERE ? s->hosts[step->host].name[0]
						: 0;
	snprintf(text, sizeof(text), server ? "%s %c" : "%s", verbs[step->kind], server);
	return text;
}

static const struct {
	const char *servers, *step;
	const char *reason; /* a part of it; NULL: any */
	unsigned wanted;    /* 0: 3 */
} rows[] = {
	/* mixed versions: the older etcd stays */
	{"aV*+ bV", "hand over to b"},
	{"aV+ bV*", "remove a"},
	{"aV* bV+ cV dV", "remove b"},
	{"aV* bV+ cV- dV", "remove c"},
	/* growing */
	{"aV*", "nothing", "one voter; with two more servers"},
	{"aV* b", "add b", "adding etcd on b"},
	{"aV* bx", "nothing"},
	{"aV* bu", "nothing"},
	{"aV* bx c", "add c"},
	{"aV* bL", "nothing", "with a third server"},
	{"aV* bLo-", "nothing"},
	{"aV* bL c", "promote b"},
	{"aV* bL cx", "nothing"},
	{"aV* bL cu", "nothing"},
	{"aV* bLn c", "nothing", "connected for 5 seconds"},
	{"aV* bL- c", "nothing", "copied the data"},
	{"aV* bLs c", "nothing", "copied the data"},
	{"aV* bV c", "add c"},
	{"aV* bV cLo-", "promote c"},
	{"aV* bV cL-", "nothing", "copied the data"},
	{"aV* bV cL", "promote c"},
	{"aV* bV cV", "nothing", "complete: 3 voters"},
	{"aV* bV cV d", "nothing", "complete: 3 voters"},
	{"aV* bV cV d", "nothing", "complete: 3 voters", 5},
	{"aV* bV cV d e", "nothing"},
	{"aV* bV cV d e", "add d", NULL, 5},
	{"aV* bV cV dL e", "promote d", NULL, 5},
	{"aV* bV cV dL- e", "nothing", "copied the data", 5},
	{"aV* bV cV- dL e", "nothing", "waiting for etcd on c before etcd on d becomes a voter", 5},
	{"aV* bV cV dV e", "add e", NULL, 5},
	{"aV* bV cV dV eLs", "nothing", NULL, 5},
	{"aV* bV cV dV eL", "promote e", NULL, 5},
	{"aV* bV cV dV eV", "nothing", "complete: 5 voters", 5},
	/* learners that do not get on */
	{"aV* bL=", "nothing", "etcd on b does not answer"},
	{"aV* bL= c", "remove b", "makes no progress"},
	{"aV* bf c", "add c"},
	{"aV* bf", "nothing"},
	{"aV* bF", "add b"},
	{"aV* bF c", "add b"},
	{"aV* bF cL", "remove c", "has to succeed first"},
	{"aV* bF cL d", "promote c"},
	{"aV* bF cLF", "promote c"},
	{"aV* bV cF d", "add d"},
	{"aV* bV cV dF e", "add d", NULL, 5},
	{"aV* bV cV d eF", "add e", NULL, 5},
	{"aV* bV cV dL eF", "remove d", "has to succeed first", 5},
	{"aV* bV cV dV eL=", "remove e", "makes no progress", 5},
	{"aV* bf cL", "nothing", "etcd on b did not become ready"},
	{"aV* bV cL=", "remove c"},
	{"aV* bV cLx-", "remove c"},
	{"aV* bV cf", "remove b", "fewer than three servers"},
	{"aV* bV cx", "remove b"},
	{"aV bV* cx", "remove a"},
	{"aV* bLu c", "remove b"},
	{"aV* bLl c", "remove b", "data are lost"},
	{"aV* bLd", "remove b", "deleted"},
	{"aV* bV cV dL", "remove d", "enough voters"},
	/* losing */
	{"aV* bV cV-", "nothing", "etcd on c does not answer; the others continue"},
	{"aV* bV cV=x", "nothing", "the others continue. That server is offline"},
	{"aV* bV cV-xh", "nothing", "That server is offline: see `collective status`"},
	{"aV* bV cV- d", "nothing"},
	{"aV* bV cV= d", "remove c", "been away too long"},
	{"aV* bV cV= du", "nothing"},
	{"aV* bV cV= dx", "nothing"},
	{"aV* bV c d", "add c"},
	{"aV* bV- cV=", "nothing",
		"waiting for etcd on b and others: 1 of 3 voters answer, 2 are needed"},
	{"aV* bV cV dV= eV=", "remove d", NULL, 5},
	{"aV* bV cV eV=", "remove e", NULL, 5},
	{"aV* bV- cV dV= eV", "remove d", NULL, 5},
	{"aV bV cV", "nothing", "elected its leader"},
	{"aV* bV cVl", "remove c", "data are lost"},
	{"aV* bV cVl-", "remove c", "data are lost"},
	{"aV* bV cVlx-", "nothing", "etcd on c does not answer"},
	{"aV* bV cVlx- d", "remove c", "data are lost"},
	{"aV* bV cVlx=", "nothing", "etcd on c does not answer"},
	{"aV*l bV", "hand over to b"},
	/* deleted from the collective */
	{"aV* bV cVd", "remove c", "deleted"},
	{"aV* bV cVd=", "remove c", "deleted"},
	{"aV*d bV cV", "hand over to b"},
	{"aV* bV- cVd", "nothing",
		"waiting for etcd on b before etcd on https://c:9 can be removed"},
	{"aV* bV", "remove b"},
	{"aVd* bL", "promote b"},
	{"aVd* b", "add b"},
	{"aVd* bV", "hand over to b"},
	{"aVd bV*", "remove a"},
	{"aV* bV cVd dV=", "remove d"},
	/* not able any more: replaced before it goes */
	{"aV* bV cVu d", "add d"},
	{"aV* bV cVu dL", "promote d"},
	{"aV* bV cVu dV", "remove c", "can't run etcd"},
	{"aV* bV cVu", "remove c"},
	{"aV*u bV cV", "hand over to b"},
	{"aV* bV- cVu", "nothing", "waiting for etcd on b"},
	{"aV*u b", "add b"},
	{"aV*u bL", "promote b"},
	{"aV*u bV", "hand over to b"},
	{"aV*u", "nothing", "no other server can run etcd"},
	{"aV*u bVu", "remove b"},
	{"aV*u bVu cVu", "nothing"},
	/* by option */
	{"aV* bV cV dV eV", "remove e", "more voters than needed"},
	{"aV bV cV dV eV*", "remove d"},
	{"aV* bV- cV dV eV", "remove b"},
	{"aV* bV- cV- dV eV", "nothing", "waiting for etcd on b"},
	{"aV* bV cV dV", "remove d"},
	/* another address */
	{"aV*mp", "update a", "a new address: https://a2"},
	{"aV* bVmp cV", "update b"},
	{"aV* bVmpu cV d", "update b"},
	{"aV* bVmp cVpr", "update b"},
	{"aV* bV-m cV", "update b"},
	{"aV* bLm", "remove b", "removing the learner on b: it has another address"},
	/* one voter moves at a time */
	{"aV*mr", "move a", "a new address: https://a2"},
	{"aV*mr bVmr cVmr", "move b"},
	{"aV*mr bVmr cVpr", "restart c", "a new address"},
	{"aV*mr bVmr cVr", "restart c"},
	{"aV* bVr cVpr", "restart c"},
	{"aV* bVmr cV-", "nothing", "waiting for etcd on c"},
	{"aV* bVmr cVn", "nothing", "waiting for etcd on c"},
	{"aV* bVmr cVh", "nothing", "waiting for the stop of c"},
	{"aV* bVmr cVprx", "nothing", "waiting until etcd on c has moved"},
	{"aV* bVr cVprx", "nothing", "waiting until etcd on c has moved"},
	{"aV*mr bV cV", "hand over to b"},
	{"aV* bV cVprx", "nothing", "waiting until etcd on c listens at https://c:9"},
	/* a move begins only if the restart can follow */
	{"aV* bVm cV", "nothing"},
	{"aV* bVmrx cV", "nothing"},
	{"aV*mr bV c", "add c"},
	{"aV* bV-mr cV", "restart b"},
	/* several are misplaced, as a leader of 0.7.0 may leave them */
	{"aV*pr bVpr cVpr", "restart b"},
	{"aV*pr bVprx cV", "hand over to c"},
	{"aV*d bVpr cVpr", "restart b"},
	{"aV*d bVprx cVprx", "nothing", "until another voter has moved"},
	{"aV*d bVprx cV", "hand over to c"},
	/* one wants the URL of another */
	{"aV* bVp>3 cVp>2", "update c", "parking etcd on c at https://c:1: b has its address"},
	{"aV* bVp>3 cVp>4 dVp>2 eV", "update c", "parking", 5},
	{"aV* bVp>3 cVmp", "update c", "a new address"},
	{"aV* bVp>3 cV-x", "update c", "parking"},
	{"aV* bV->3 cVp>2", "update c", "parking"},
	{"aV* bV->3 cV- dV eV", "nothing", "still lists for c", 5},
	{"aV* bVr>3 cV", "nothing", "b has the address https://c:9, which etcd still lists for c"},
	{"aV* bVr>3 cVmr", "move c"},
	{"aV*p>2 bL-x", "remove b", "a has its address"},
	/* restarting */
	{"aV*r", "restart a"},
	{"aV*r bL", "restart a"},
	{"aV*r bLn", "nothing", "waiting for etcd on b before etcd on a is restarted"},
	{"aV*r bL-", "nothing", "waiting for etcd on b before etcd on a is restarted"},
	{"aV*rp bL-", "restart a"},
	{"aV*r bLr", "restart b"},
	{"aV*r bL=", "restart a"},
	{"aV*r bVr cVr", "restart b"},
	{"aV* bVr cVh", "nothing",
		"waiting for the stop of c to end before etcd on b is restarted"},
	{"aV* bVrh cV", "restart b"},
	{"aV*r bV- cVr", "nothing", "waiting for etcd on b before etcd on c is restarted"},
	{"aV*r bVn cVr", "nothing"},
	{"aV*r bV-r cVr", "restart b"},
	{"aV* bV cV dV-r eV-r", "restart d", NULL, 5},
	{"aV* bV cV dV-x eV-r", "restart e", NULL, 5},
	{"aV* bV cV dV-x eVr", "nothing", "waiting for etcd on d before etcd on e is restarted", 5},
	{"aV* bV cV-r dV-r eV-r", "nothing", NULL, 5},
	{"aV*r bV cV", "hand over to b", "to be restarted"},
	{"aVr bV* cV", "restart a"},
	{"aVrx bV* cV", "nothing"},
	{"aV*r bV c", "add c"},
	{"", "nothing", "not known yet"},
};

START_TEST(each_picture_has_its_step)
{
	const char *servers = rows[_i].servers;
	struct voters_step step;
	struct scene s;
	const char *text;

	parse(&s, servers, rows[_i].wanted ? rows[_i].wanted : 3);
	text = decide(&s, &step);
	ck_assert_msg(strcmp(text, rows[_i].step) == 0, "%s: %s, not %s (%s)", servers, text,
		rows[_i].step, step.reason);
	ck_assert_msg(!rows[_i].reason || strstr(step.reason, rows[_i].reason), "%s: %s", servers,
		step.reason);
	ck_assert_str_ne(step.reason, "");
	ck_assert_int_gt(step.again, NOW);
}
END_TEST

START_TEST(a_change_is_followed_by_a_write)
{
	struct voters_step step;
	struct scene s;

	parse(&s, "aV* bV c", 3);
	s.view.unwritten = true;
	ck_assert_str_eq(decide(&s, &step), "write");
	parse(&s, "aV* bV- c", 3);
	s.view.unwritten = true;
	ck_assert_str_eq(decide(&s, &step), "nothing");
}
END_TEST

START_TEST(only_a_server_that_is_there_has_failed)
{
	struct voters_step step;
	struct scene s;

	parse(&s, "aV* bL= c", 3);
	decide(&s, &step);
	ck_assert(step.failed);
	ck_assert_uint_eq(step.host, 1);
	parse(&s, "aV* bL=x c", 3);
	ck_assert_str_eq(decide(&s, &step), "remove b");
	ck_assert(!step.failed);
	parse(&s, "aV* bLu c", 3);
	decide(&s, &step);
	ck_assert(!step.failed);
}
END_TEST

START_TEST(a_voter_is_parked_at_a_port_that_is_not_listed)
{
	struct voters_step step;
	struct scene s;

	parse(&s, "aV* bVp>3 cV-x dV-x eV", 5);
	strcpy(s.members[3].url, "https://c:1");
	strcpy(s.hosts[3].url, "https://c:9");
	ck_assert_str_eq(decide(&s, &step), "update c");
	ck_assert_str_eq(step.url, "https://c:2");
}
END_TEST

START_TEST(a_parked_voter_does_not_take_its_url_back)
{
	struct voters_step step;
	struct scene s;

	parse(&s, "aV-x bV*p>1 cV", 3);
	strcpy(s.members[0].url, "https://a:1");
	ck_assert_str_eq(decide(&s, &step), "update b");
	strcpy(s.members[1].url, step.url);
	s.members[1].misplaced = false;
	ck_assert_str_eq(decide(&s, &step), "nothing");
}
END_TEST

START_TEST(time_alone_wakes_the_leader)
{
	struct voters_step step;
	struct scene s;

	parse(&s, "aV* bV cV- d", 3);
	decide(&s, &step);
	ck_assert_int_eq(step.again, NOW + REPLACE_AFTER);
	parse(&s, "aV* bLn c", 3);
	decide(&s, &step);
	ck_assert_int_eq(step.again, NOW + 4 * USEC_PER_SEC);
	parse(&s, "aV* bf", 3);
	decide(&s, &step);
	ck_assert_int_eq(step.again, NOW - USEC_PER_SEC + VOTERS_RETRY);
	parse(&s, "aV* bV cV", 3);
	decide(&s, &step);
	ck_assert_int_eq(step.again, USEC_NEVER);
}
END_TEST

/* ---- one server ---- */

static const struct {
	const char *what;
	uint64_t id; /* noted on this server, whose url is that of member 1 */
	bool data, running, current;
	bool started, learner; /* member 1 */
	enum voters_own own;
	size_t member;
} own_rows[] = {
	{"a member that runs", 1, true, true, true, true, false, VOTERS_OWN_KEEP, 0},
	{"after a reboot", 1, true, false, true, true, false, VOTERS_OWN_RUN, 0},
	{"after a reboot, without etcd", 1, true, false, false, true, false, VOTERS_OWN_RUN, 0},
	{"newly listed", 0, false, false, true, false, true, VOTERS_OWN_JOIN, 0},
	{"newly listed, by an old copy", 0, false, false, false, false, true, VOTERS_OWN_KEEP, 0},
	{"it ended before its first start", 1, false, false, true, false, true, VOTERS_OWN_JOIN, 0},
	{"it starts for the first time", 1, false, true, true, false, true, VOTERS_OWN_KEEP, 0},
	{"data lost", 1, false, false, true, true, false, VOTERS_OWN_LOST, 0},
	{"data lost, just promoted", 1, false, false, true, false, false, VOTERS_OWN_LOST, 0},
	{"data and note lost", 0, false, false, true, true, false, VOTERS_OWN_LOST, 0},
	{"data lost, by an old copy", 1, false, false, false, true, false, VOTERS_OWN_KEEP, 0},
	{"removed while it was off", 7, true, false, true, true, false, VOTERS_OWN_LEAVE,
		VOTERS_NOWHERE},
	{"removed while it runs", 7, true, true, true, true, false, VOTERS_OWN_LEAVE,
		VOTERS_NOWHERE},
	{"removed and added again", 7, true, false, true, false, true, VOTERS_OWN_LEAVE,
		VOTERS_NOWHERE},
	{"the same without data", 7, false, false, true, false, true, VOTERS_OWN_JOIN, 0},
	{"not in an old copy", 7, true, false, false, true, false, VOTERS_OWN_RUN, VOTERS_NOWHERE},
	{"not in an old copy, running", 7, true, true, false, true, false, VOTERS_OWN_KEEP,
		VOTERS_NOWHERE},
	{"the id was not noted", 0, true, false, true, true, false, VOTERS_OWN_RUN, 0},
	{"data of nobody", 0, true, false, true, false, true, VOTERS_OWN_LEAVE, VOTERS_NOWHERE},
};

START_TEST(a_server_knows_what_its_etcd_has_to_do)
{
	struct voters_member members[] = {
		{.id = 1,
			.url = "https://a",
			.learner = own_rows[_i].learner,
			.started = own_rows[_i].started},
		{.id = 2, .url = "https://b", .started = true},
	};
	struct voters_own_view view = {
		.members = members,
		.n_members = ARRAY_SIZE(members),
		.current = own_rows[_i].current,
		.url = "https://a",
		.id = own_rows[_i].id,
		.data = own_rows[_i].data,
		.running = own_rows[_i].running,
	};
	size_t member;
	enum voters_own own = voters_decide_own(&view, &member);

	ck_assert_msg(own == own_rows[_i].own, "%s: %d", own_rows[_i].what, (int)own);
	ck_assert_msg(member == own_rows[_i].member, "%s: member %zu", own_rows[_i].what, member);
}
END_TEST

START_TEST(a_server_without_a_member_needs_no_etcd)
{
	struct voters_member other = {.id = 2, .url = "https://b", .started = true};
	struct voters_own_view view = {
		.members = &other, .n_members = 1, .current = true, .url = "https://a"};
	size_t member;

	ck_assert_int_eq(voters_decide_own(&view, &member), VOTERS_OWN_KEEP);
	ck_assert_uint_eq(member, VOTERS_NOWHERE);
}
END_TEST

static Suite *voters_suite(void)
{
	Suite *s = suite_create("voters");
	TCase *tc = tcase_create("voters");

	tcase_add_loop_test(tc, each_picture_has_its_step, 0, ARRAY_SIZE(rows));
	tcase_add_test(tc, a_change_is_followed_by_a_write);
	tcase_add_test(tc, only_a_server_that_is_there_has_failed);
	tcase_add_test(tc, a_voter_is_parked_at_a_port_that_is_not_listed);
	tcase_add_test(tc, a_parked_voter_does_not_take_its_url_back);
	tcase_add_test(tc, time_alone_wakes_the_leader);
	tcase_add_loop_test(tc, a_server_knows_what_its_etcd_has_to_do, 0, ARRAY_SIZE(own_rows));
	tcase_add_test(tc, a_server_without_a_member_needs_no_etcd);
	suite_add_tcase(s, tc);
	return s;
}

SUITE_MAIN_STATELESS(voters_suite)
