#include "config.h"
#include "hardware/user_connect.h"

#include <errno.h>
#include <pthread.h>
#include <pwd.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/mem.h"
#include "io/descriptors.h"
#include "io/net.h"
#include "io/worker.h"

struct user_attempt {
	user_connect_fn *done; /* for the loop only, like the next */
	void *arg;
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

static int attempt_connect(struct user_attempt *a, uid_t uid, struct err *err)
{
	uid_t own = geteuid();
	int dumpable = prctl(PR_GET_DUMPABLE);

	if (thread_set_euid(uid) < 0)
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

static int attempt_run(void *data, struct err *err)
{
	static pthread_mutex_t turn = PTHREAD_MUTEX_INITIALIZER;
	struct user_attempt *a = data;
	struct passwd entry, *found = NULL;
	char space[16384];
	int rc = getpwnam_r(a->user, &entry, space, sizeof(space), &found);

	/* Without sssd, the source sss reports a missing account as ENOENT. */
	if (rc != 0 && rc != ENOENT)
		return err_set(err, -EPERM, "name service lookup failed there");
	if (!found || entry.pw_uid == 0)
		return err_set(err, -EPERM, "you have no account there");
	/* The threads take turns, because each one restores the process's PR_SET_DUMPABLE. */
	pthread_mutex_lock(&turn);
	rc = attempt_connect(a, entry.pw_uid, err);
	pthread_mutex_unlock(&turn);
	return rc;
}

static void attempt_free(void *data)
{
	struct user_attempt *a = data;

	descriptor_close(a->fd);
	free(a->user);
	free(a->socket);
	free(a);
}

static void attempt_on_done(int rc, const char *why, void *arg)
{
	struct user_attempt *a = arg;
	const int fd = a->fd;

	a->fd = -1;
	a->done(rc < 0 ? rc : fd, why, a->arg);
}

struct worker_job *user_connect(struct worker *worker, const char *user, const char *socket,
	user_connect_fn *done, void *arg)
{
	struct user_attempt *a = xmalloc(sizeof(*a));

	*a = (struct user_attempt){done, arg, xstrdup(user), xstrdup(socket), -1};
	return worker_submit(worker, attempt_run, a, attempt_free, attempt_on_done, a);
}
