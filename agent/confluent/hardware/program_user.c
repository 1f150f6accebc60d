/*
 * Connects to confluent as the client's user. Confluent takes the user from SO_PEERCRED, which has the effective uid of
 * the thread that has called connect(). A worker thread changes its own for that call, so the other threads keep their
 * credentials, and the main thread its PR_SET_PDEATHSIG.
 */
#include "config.h"

#include <errno.h>
#include <pwd.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/mem.h"
#include "hardware/program_private.h"
#include "io/descriptors.h"
#include "io/loop.h"
#include "io/net.h"
#include "io/stream.h"
#include "io/worker.h"

/* An earlier confluent opens a named file for everybody. */
#define CHECKS_ACCESS "3.15.6"

struct attempt {
	struct program_conn *conn; /* for the loop only */
	char *user;
	char *socket;
	int fd;
};

/* The C library's function would change all threads. */
static long thread_set_euid(uid_t uid)
{
#ifdef SYS_setresuid32
	return syscall(SYS_setresuid32, -1L, (long)uid, -1L);
#else
	return syscall(SYS_setresuid, -1L, (long)uid, -1L);
#endif
}

/* -EPERM: it can't be done as this user. */
static int attempt_run(void *data, struct err *err)
{
	struct attempt *a = data;
	struct passwd entry, *found = NULL;
	char space[16384];
	uid_t own = geteuid();
	int dumpable = prctl(PR_GET_DUMPABLE);

	if (getpwnam_r(a->user, &entry, space, sizeof(space), &found) != 0)
		return err_set(err, -EPERM, "the name service there fails");
	if (!found || entry.pw_uid == 0)
		return err_set(err, -EPERM, "you have no account there");
	if (thread_set_euid(entry.pw_uid) < 0)
		return err_set(err, -EPERM, "collectived there lacks CAP_SETUID or setresuid()");
	/* the socket may be closed to the user */
	(void)setfsuid(own);
	a->fd = net_connect_unix(a->socket, err);
	if (thread_set_euid(own) < 0)
		abort();
	/* each change of a uid has set this to fs.suid_dumpable, for the whole process */
	(void)prctl(PR_SET_DUMPABLE, dumpable == 1);
	return a->fd < 0 ? a->fd : 0;
}

static void attempt_free(void *data)
{
	struct attempt *a = data;

	descriptor_close(a->fd);
	free(a->user);
	free(a->socket);
	free(a);
}

static void attempt_on_done(int rc, const char *why, void *arg)
{
	struct attempt *a = arg;
	struct program_conn *c = a->conn;
	struct err err = {""};

	c->job = NULL;
	if (c->failed)
		return;
	loop_timer_at(c->timer, USEC_NEVER);
	if (rc == -EPERM) {
		program_user_give_up(c, why);
	} else if (rc < 0) {
		program_conn_connected(c, err_set(&err, rc, "%s", why), &err);
	} else {
		program_conn_connected(c, a->fd, &err);
		a->fd = -1;
	}
}

void program_user_connect(struct program_conn *c)
{
	struct program *program = c->program;
	struct err err = {""};
	struct attempt *a;

	if (!program->observer.follows) {
		program_user_give_up(
			c, "the program there is no confluent that follows collectived");
	} else if (c->client.identity == API_AS_USER &&
		   strverscmp(program->version, CHECKS_ACCESS) < 0) {
		program_user_give_up(
			c, "confluent there is starting, or older than " CHECKS_ACCESS);
	} else if (!program->worker && worker_new(&program->worker, program->loop, &err) < 0) {
		program_user_give_up(c, err.text);
	} else {
		a = xcalloc(1, sizeof(*a));
		*a = (struct attempt){c, xstrdup(c->client.user), xstrdup(program->socket), -1};
		c->job = worker_submit(
			program->worker, attempt_run, a, attempt_free, attempt_on_done, a);
		loop_timer_after(c->timer, PROGRAM_SILENCE);
	}
}

void program_user_give_up(struct program_conn *c, const char *why)
{
	struct err err = {""};

	worker_forget(TAKE(c->job));
	if (c->client.identity == API_AS_USER) {
		err_set(&err, 0, PROGRAM_NOT_AS_USER " - %s", why);
		program_conn_fail(c, -EACCES, err.text);
		return;
	}
	stream_free(TAKE(c->stream));
	c->client.identity = API_AS_AGENT;
	c->state = CONNECTING;
	c->greetings = 0;
	loop_timer_after(c->timer, 0);
}
