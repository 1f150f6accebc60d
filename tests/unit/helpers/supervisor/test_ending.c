#include "config.h"
#include "supervisor/ending.h"

#include <string.h>

#include "base/macros.h"
#include "tests/lib/suite.h"

static const struct {
	int code, status;
	const char *reason;
	enum supervisor_state state;
	usec_t pause;
	const char *why;
	bool no_room;
} ends[] = {
	{CLD_KILLED, SIGKILL, "", SUPERVISOR_STARTING, ENDING_PAUSE_MIN,
		"etcd was killed by signal 9 (Killed)"},
	{CLD_DUMPED, SIGSEGV, "", SUPERVISOR_STARTING, ENDING_PAUSE_MIN, "signal 11"},
	{CLD_EXITED, 0, "anything", SUPERVISOR_REMOVED, 0, "removed from the etcd cluster"},
	{CLD_EXITED, 1, "listen tcp 10.0.0.1:13002: bind: address already in use",
		SUPERVISOR_STARTING, ENDING_RETRY,
		"can't start yet: listen tcp 10.0.0.1:13002: bind: address already in use"},
	{CLD_EXITED, 1, "listen tcp 10.0.0.1:13002: bind: cannot assign requested address",
		SUPERVISOR_STARTING, ENDING_RETRY, "cannot assign"},
	{CLD_EXITED, 1, "discovery failed: tls: private key does not match public key",
		SUPERVISOR_STARTING, ENDING_RETRY, "private key"},
	{CLD_EXITED, 2, "fatal error: runtime: out of memory", SUPERVISOR_STARTING, ENDING_RETRY,
		"out of memory"},
	{CLD_EXITED, 1, "x509: certificate has expired", SUPERVISOR_FAILED, ENDING_LATE,
		"status 1: x509"},
	{CLD_EXITED, 1, "member 17 has already been bootstrapped", SUPERVISOR_FAILED, 0,
		"etcd exited with status 1: member 17 has already been bootstrapped"},
	{CLD_EXITED, 1, "discovery failed: membership: too many learner members in cluster",
		SUPERVISOR_FAILED, 0, "too many learner members"},
	{CLD_EXITED, 2, "tocommit(40) is out of range [lastIndex(0)]", SUPERVISOR_FAILED, 0,
		"status 2: tocommit(40) is out of range"},
	{CLD_EXITED, 2, "", SUPERVISOR_FAILED, 0, "status 2: no reason given"},
	{CLD_EXITED, 1, "failed to open WAL: wal: file not found", SUPERVISOR_FAILED, 0, "WAL"},
	{CLD_EXITED, 1, "wal: max entry size limit exceeded", SUPERVISOR_FAILED, 0, "wal"},
	/* the data are as they were, and wait for room */
	{CLD_EXITED, 1, "failed to commit tx: write /x/db: no space left on device",
		SUPERVISOR_STARTING, ENDING_RETRY,
		"etcd can't start until there is free space on its disk: failed to commit tx: "
		"write "
		"/x/db: "
		"no space left on device"},
	{CLD_EXITED, 2, "failed to save snapshot: no space left on device", SUPERVISOR_STARTING,
		ENDING_RETRY, "free space on its disk"},
	{CLD_EXITED, 1, "failed to repair WAL: unexpected EOF", SUPERVISOR_FAILED, 0, "repair"},
	{CLD_EXITED, 1, "failed to repair WAL: unexpected EOF", SUPERVISOR_STARTING, ENDING_RETRY,
		"free space on its disk: failed to repair WAL", true},
	{CLD_EXITED, 2, "", SUPERVISOR_STARTING, ENDING_RETRY, "free space on its disk", true},
	{CLD_EXITED, 1, "address already in use", SUPERVISOR_STARTING, ENDING_RETRY,
		"can't start yet: address", true},
	{CLD_EXITED, 1, "x509: certificate has expired", SUPERVISOR_FAILED, ENDING_LATE,
		"status 1: x509", true},
	{CLD_EXITED, 0, "", SUPERVISOR_REMOVED, 0, "removed", true},
	{CLD_KILLED, SIGKILL, "", SUPERVISOR_STARTING, ENDING_PAUSE_MIN, "signal 9", true},
};

START_TEST(each_end_has_its_meaning)
{
	const siginfo_t info = {.si_code = ends[_i].code, .si_status = ends[_i].status};
	struct ending ending =
		ending_judge(&info, ends[_i].reason, USEC_PER_SEC, 0, ends[_i].no_room);

	ck_assert_int_eq(ending.state, ends[_i].state);
	ck_assert_int_eq(ending.damaged, ends[_i].state == SUPERVISOR_FAILED && !ends[_i].pause);
	ck_assert_int_eq(ending.pause, ends[_i].pause);
	ck_assert_msg(strstr(ending.why, ends[_i].why), "%s", ending.why);
	free(ending.why);
}
END_TEST

START_TEST(pauses_grow_until_it_has_run_for_a_while)
{
	const siginfo_t info = {.si_code = CLD_KILLED, .si_status = SIGKILL};
	usec_t pause = 0, before;

	do {
		struct ending ending = ending_judge(&info, "", USEC_PER_SEC, before = pause, false);

		pause = ending.pause;
		free(ending.why);
		ck_assert_int_eq(
			pause, before ? usec_min(2 * before, ENDING_PAUSE_MAX) : ENDING_PAUSE_MIN);
	} while (pause != before);
	ck_assert_int_eq(pause, ENDING_PAUSE_MAX);
	struct ending ending = ending_judge(&info, "", ENDING_STABLE, pause, false);

	ck_assert_int_eq(ending.pause, ENDING_PAUSE_MIN);
	free(ending.why);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("supervisor: how etcd ends");
	TCase *tcase = tcase_create("ending");

	tcase_add_loop_test(tcase, each_end_has_its_meaning, 0, (int)ARRAY_SIZE(ends));
	tcase_add_test(tcase, pauses_grow_until_it_has_run_for_a_while);
	suite_add_tcase(suite, tcase);
	return suite;
}

SUITE_MAIN_STATELESS(make_suite)
