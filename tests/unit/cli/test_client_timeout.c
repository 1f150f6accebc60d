/*
 * The timeouts of a request that the agent does not answer while it works. A child process is the agent: it answers only
 * the operation `working`. Each long wait for the answer times out at once.
 */
#include "config.h"
#include "cli/frame/client.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/unit/cli/cli_agent.h"
#include "wire/frame.h"

#define WORKING(writing, loading)                                                                  \
	"{\"collective\":{\"writing\":" #writing ",\"loading\":" #loading "}}"
#define IDLE  WORKING(false, false)
#define YOURS "{\"collective\":{\"writing\":true,\"loading\":false,\"yours\":true}}"
#define OLD   "{\"collective\":{\"error\":\"no operation\"}}"

static int request_fd = -1; /* -1: the request was not sent yet */
static unsigned timeouts;

int __real_poll(struct pollfd *fds, nfds_t n, int timeout);
int __wrap_poll(struct pollfd *fds, nfds_t n, int timeout);

int __wrap_poll(struct pollfd *fds, nfds_t n, int timeout)
{
	if (request_fd < 0 && fds->events == POLLOUT)
		request_fd = fds->fd;
	if (fds->fd != request_fd || fds->events != POLLIN || timeout == 0)
		return __real_poll(fds, n, timeout);
	timeouts++;
	return 0;
}

/* answer NULL: none. The connection stays open. */
static void agent_accept(int listener, const char *answer)
{
	CLEANUP(buf_done) struct buf b = BUF_INIT(1024);
	int fd = accept(listener, NULL, NULL);

	if (frame_put(&b, FRAME_TEXT, GOOD, strlen(GOOD)) < 0 ||
		frame_put(&b, FRAME_JSON, PASSED, strlen(PASSED)) < 0 ||
		(answer && frame_put(&b, FRAME_JSON, answer, strlen(answer)) < 0) ||
		write(fd, b.data, b.len) < 0)
		_exit(1);
}

static const struct {
	usec_t timeout;
	const char *answers[8];
	unsigned timeouts;
} cases[] = {
	{CLIENT_WRITE_TIMEOUT,
		{WORKING(true, false), WORKING(false, true), WORKING(true, false), IDLE}, 4},
	{CLIENT_READ_TIMEOUT, {WORKING(false, true), WORKING(false, true), IDLE}, 3},
	/* the writes of others delay no read */
	{CLIENT_READ_TIMEOUT, {WORKING(true, false), IDLE}, 1},
	/* the first invitation gives all nodes a manager */
	{CLIENT_ANSWER_TIMEOUT, {YOURS, YOURS, WORKING(true, false)}, 3},
	{CLIENT_READ_TIMEOUT, {OLD, IDLE}, 1},
	{CLIENT_CONNECT_TIMEOUT * 5, {WORKING(true, true), IDLE}, 1},
};

START_TEST(a_timeout_begins_again_while_the_agent_works)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	char folder[] = "/tmp/test_cli.XXXXXX";
	int listener = socket(AF_UNIX, SOCK_STREAM, 0), pid, rc;
	struct err err = {""};
	json *answer;

	ck_assert_ptr_nonnull(mkdtemp(folder));
	snprintf(address.sun_path, sizeof(address.sun_path), "%s/api.sock", folder);
	ck_assert_int_eq(bind(listener, (struct sockaddr *)&address, sizeof(address)), 0);
	ck_assert_int_eq(listen(listener, 5), 0);
	pid = fork();
	ck_assert_int_ge(pid, 0);
	if (pid == 0) {
		agent_accept(listener, NULL);
		for (const char *const *it = cases[_i].answers; *it; it++)
			agent_accept(listener, *it);
		pause();
		_exit(0);
	}
	request_fd = -1;
	timeouts = 0;
	rc = client_ask(address.sun_path, json_new_object(), cases[_i].timeout, &answer, &err);
	kill(pid, SIGKILL);
	waitpid(pid, NULL, 0);
	close(listener);
	unlink(address.sun_path);
	rmdir(folder);
	ck_assert_int_eq(rc, -ETIMEDOUT);
	ck_assert_uint_eq(timeouts, cases[_i].timeouts);
}
END_TEST

static Suite *make_suite(void)
{
	Suite *suite = suite_create("cli/client_timeout");
	TCase *tc = tcase_create("timeouts");

	tcase_add_loop_test(tc, a_timeout_begins_again_while_the_agent_works, 0, ARRAY_SIZE(cases));
	suite_add_tcase(suite, tc);
	return suite;
}

SUITE_MAIN(make_suite)
