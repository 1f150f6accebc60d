#include "config.h"

#include <errno.h>

#include "io/loop.h"
#include "plan/plan.h"
#include "tests/lib/suite.h"
#include "tests/lib/test_clock.h"
#include "write/admission.h"

/* Two changes of so many nodes hold all that may be held. */
#define MANY (PLAN_OBJECTS_MAX * 2)

struct client {
	struct admission_ticket ticket;
	unsigned turn; /* the order of admission after a wait; 0: none */
	bool refused;
};

static struct loop *loop;
static struct admission *admission;
static struct client clients[6];
static unsigned turns;

static void on_admitted(void *arg)
{
	struct client *client = arg;

	client->turn = ++turns;
	loop_stop(loop);
}

static void on_refused(const char *why, void *arg)
{
	struct client *client = arg;

	ck_assert_str_eq(why, "no quorum");
	client->refused = true;
	admission_leave(&client->ticket);
}

static bool ask(size_t client, size_t nodes)
{
	return admission_ask(admission, &clients[client].ticket, nodes);
}

static void waits(size_t client, size_t nodes)
{
	ck_assert(!ask(client, nodes));
	ck_assert_int_eq(admission_wait(&clients[client].ticket, NULL), 0);
}

/* The first two clients leave no room. */
static void set_up(void)
{
	test_clock_leaps = true;
	ck_assert_int_eq(loop_new(&loop, NULL), 0);
	admission = admission_new(loop);
	turns = 0;
	for (size_t i = 0; i < ARRAY_SIZE(clients); i++) {
		clients[i] = (struct client){.ticket = {.admitted = on_admitted,
						     .refused = on_refused,
						     .arg = &clients[i]}};
	}
	ck_assert(ask(0, MANY));
	ck_assert(ask(1, MANY));
}

static void tear_down(void)
{
	for (size_t i = 0; i < ARRAY_SIZE(clients); i++)
		admission_leave(&clients[i].ticket);
	admission_free(admission);
	loop_free(loop);
}

static const struct {
	size_t nodes, request_bytes;
	bool small;
} sizes[] = {
	{1, 100, true},
	{PLAN_BULK, ADMISSION_SMALL_REQUEST, true},
	{PLAN_BULK + 1, 100, false},
	{1, ADMISSION_SMALL_REQUEST + 1, false},
};

START_TEST(only_a_small_change_passes_the_queue)
{
	waits(2, 1000);
	clients[3].ticket.request_bytes = sizes[_i].request_bytes;
	ck_assert(ask(3, sizes[_i].nodes) == sizes[_i].small);
}
END_TEST

START_TEST(changes_are_admitted_in_their_order_as_far_as_there_is_room)
{
	waits(2, 1000);
	waits(3, 1000);
	waits(4, MANY);
	waits(5, 1000);
	admission_leave(&clients[3].ticket);
	ck_assert_uint_eq(turns, 0);
	admission_leave(&clients[0].ticket);
	ck_assert_uint_eq(clients[2].turn, 1);
	ck_assert_uint_eq(clients[4].turn, 2);
	ck_assert_uint_eq(admission_waiting(admission), 1);
	/* its noderange has more nodes by now */
	ck_assert(ask(2, 2000));
	admission_leave(&clients[1].ticket);
	ck_assert_uint_eq(clients[5].turn, 3);
}
END_TEST

START_TEST(the_queue_is_limited_by_the_size_of_its_requests)
{
	for (size_t i = 2; i < 5; i++)
		clients[i].ticket.request_bytes = ADMISSION_QUEUED_MAX / 2;
	waits(2, 1);
	waits(3, 1);
	ck_assert(!ask(4, 1));
	ck_assert_int_eq(admission_wait(&clients[4].ticket, NULL), -ENOBUFS);
	admission_leave(&clients[2].ticket);
	waits(4, 1);
}
END_TEST

START_TEST(a_client_that_does_not_read_delays_others_for_a_while)
{
	usec_t began = loop_now(loop);

	waits(2, 1000);
	admission_answering(&clients[0].ticket);
	ck_assert_int_eq(loop_run(loop, NULL), 0);
	ck_assert_uint_eq(clients[2].turn, 1);
	ck_assert(loop_now(loop) - began >= ADMISSION_ANSWER_TIME);
}
END_TEST

START_TEST(all_that_wait_are_refused_together)
{
	waits(2, 1000);
	waits(3, 1000);
	admission_refuse(admission, "no quorum");
	ck_assert(!clients[1].refused && clients[2].refused && clients[3].refused);
	ck_assert_uint_eq(turns + admission_waiting(admission), 0);
}
END_TEST

static Suite *admission_suite(void)
{
	Suite *suite = suite_create("write/admission");
	TCase *tcase = tcase_create("admission");

	tcase_add_checked_fixture(tcase, set_up, tear_down);
	tcase_add_loop_test(tcase, only_a_small_change_passes_the_queue, 0, ARRAY_SIZE(sizes));
	tcase_add_test(tcase, changes_are_admitted_in_their_order_as_far_as_there_is_room);
	tcase_add_test(tcase, the_queue_is_limited_by_the_size_of_its_requests);
	tcase_add_test(tcase, a_client_that_does_not_read_delays_others_for_a_while);
	tcase_add_test(tcase, all_that_wait_are_refused_together);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN(admission_suite)
