#include "config.h"
#include "remote/sockets.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "io/loop.h"
#include "io/net.h"
#include "log/report.h"

#define PERIOD	    USEC_PER_SEC
#define MEMBERS_MAX 512
/* Sockets that one call of the timer creates. */
#define SLICE	    16
#define SLICE_PAUSE (5 * USEC_PER_MSEC)
#define SOCKET_MODE 0666
#define SUFFIX	    ".sock"
/* In the folder. Anybody can open the folder itself, and so could lock it. */
#define LOCK ".lock"

struct member_socket {
	struct list link;
	struct member_sockets *owner;
	char member[NAME_MAX_LEN + 1];
	struct net_listener *listener; /* NULL: it could not be created, which was logged */
	bool wanted;
};

struct member_sockets {
	struct member_sockets_config config;
	char *folder, *lock_path;
	int lock; /* the file that this agent has locked; -1: it has none */
	struct list all;
	uint64_t changes; /* `all` was complete then; 0: never */
	struct loop_timer *timer;
	struct report *report;
	bool failed; /* there is no folder, which was logged */
};

/* ---- the folder ---- */

static bool sockets_have_folder(const struct member_sockets *sockets)
{
	struct stat held, there;

	return sockets->lock >= 0 && fstat(sockets->lock, &held) == 0 &&
	       lstat(sockets->lock_path, &there) == 0 && held.st_dev == there.st_dev &&
	       held.st_ino == there.st_ino;
}

/* Removes the sockets that an agent has left which was killed. */
static void sockets_sweep(int fd)
{
	DIR *folder = fdopendir(fcntl(fd, F_DUPFD_CLOEXEC, 0));
	const struct dirent *entry;

	while (folder && (entry = readdir(folder))) {
		if (strstr(entry->d_name, SUFFIX))
			(void)unlinkat(dirfd(folder), entry->d_name, 0);
	}
	if (folder)
		closedir(folder);
}

static int sockets_lock_folder(struct member_sockets *sockets, struct err *err)
{
	int rc = file_make_folder(sockets->folder, 0755, err);
	CLEANUP(closep) int folder = -1;
	int fd;

	if (rc < 0)
		return rc;
	folder = open(sockets->folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	fd = folder < 0 ? -1
			: openat(folder, LOCK, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (fd < 0)
		return err_errno(err, -errno, "cannot open %s", sockets->folder);
	if (flock(fd, LOCK_EX | LOCK_NB) < 0) {
		close(fd);
		return err_set(err, -EADDRINUSE,
			"another agent uses %s: set paths.socket to a separate folder for this "
			"agent",
			sockets->folder);
	}
	sockets->lock = fd;
	sockets_sweep(folder);
	return 0;
}

/* ---- sockets ---- */

static void member_socket_free(struct member_socket *s)
{
	list_del(&s->link);
	net_listener_free(s->listener);
	free(s);
}

static void member_socket_on_accept(int fd, const char *who UNUSED, void *arg)
{
	const struct member_socket *s = arg;
	const struct member_sockets_config *config = &s->owner->config;

	config->connected(fd, s->member, config->arg);
}

static void member_socket_new(struct member_sockets *sockets, const char *member)
{
	struct member_socket *s = xcalloc(1, sizeof(*s));
	CLEANUP(freep) char *path = xasprintf("%s/%s" SUFFIX, sockets->folder, member);
	struct err err = {""};

	s->owner = sockets;
	s->wanted = true;
	snprintf(s->member, sizeof(s->member), "%s", member);
	list_add_tail(&sockets->all, &s->link);
	if (net_listen_unix_own(&s->listener, sockets->config.loop, path, SOCKET_MODE,
		    member_socket_on_accept, s, &err) == 0)
		return;
	err_wrap(&err, 0, "cannot create a socket for %s", member);
	report_change(sockets->report, true, err.text);
}

static struct member_socket *sockets_find(const struct member_sockets *sockets, const char *member)
{
	struct member_socket *s;

	list_foreach (s, &sockets->all, link) {
		if (text_eq(s->member, member))
			return s;
	}
	return NULL;
}

static void sockets_remove(struct member_sockets *sockets, bool all)
{
	struct member_socket *s, *tmp;

	list_foreach_safe (s, tmp, &sockets->all, link) {
		if (all || !s->wanted)
			member_socket_free(s);
		else
			s->wanted = false;
	}
}

static void sockets_close_folder(struct member_sockets *sockets)
{
	sockets_remove(sockets, true);
	sockets->changes = 0;
	if (sockets_have_folder(sockets))
		(void)unlink(sockets->lock_path);
	if (sockets->lock >= 0)
		close(sockets->lock);
	sockets->lock = -1;
}

/* ---- comparing ---- */

static bool sockets_open_folder(struct member_sockets *sockets)
{
	struct err err = {""};
	int rc;

	if (sockets_have_folder(sockets))
		return true;
	sockets_close_folder(sockets);
	rc = sockets_lock_folder(sockets, &err);
	if (rc < 0 && !sockets->failed) {
		err_wrap(&err, rc, "cannot create sockets for other members");
		report_change(sockets->report, true, err.text);
	}
	sockets->failed = rc < 0;
	return rc == 0;
}

/* False: there is more to do. */
static bool sockets_update(struct member_sockets *sockets)
{
	const char *members[1 + MEMBERS_MAX] = {MEMBER_SOCKET_HERE};
	uint64_t changes = sockets->config.changes(sockets->config.arg);
	unsigned created = 0, n;

	if (changes == sockets->changes)
		return true;
	n = 1 + sockets->config.members(members + 1, MEMBERS_MAX, sockets->config.arg);
	for (unsigned i = 0; i < n; i++) {
		struct member_socket *s = sockets_find(sockets, members[i]);

		if (s)
			s->wanted = true;
		else if (created++ < SLICE)
			member_socket_new(sockets, members[i]);
	}
	sockets_remove(sockets, false);
	sockets->changes = created <= SLICE ? changes : 0;
	return created <= SLICE;
}

static void sockets_on_timer(void *arg)
{
	struct member_sockets *sockets = arg;
	bool done = !sockets_open_folder(sockets) || sockets_update(sockets);

	loop_timer_after(sockets->timer, done ? PERIOD : SLICE_PAUSE);
}

struct member_sockets *member_sockets_new(const struct member_sockets_config *config)
{
	struct member_sockets *sockets = xcalloc(1, sizeof(*sockets));
	CLEANUP(freep) char *copy = xstrdup(config->socket);

	sockets->config = *config;
	sockets->folder = file_join(dirname(copy), "members");
	sockets->lock_path = file_join(sockets->folder, LOCK);
	sockets->lock = -1;
	list_init(&sockets->all);
	sockets->report = report_new(config->loop, "api", 0);
	sockets->timer =
		loop_timer_new(config->loop, "sockets of members", sockets_on_timer, sockets);
	loop_timer_after(sockets->timer, 0);
	return sockets;
}

void member_sockets_free(struct member_sockets *sockets)
{
	bool mine;

	if (!sockets)
		return;
	mine = sockets_have_folder(sockets);
	sockets_close_folder(sockets);
	if (mine)
		(void)rmdir(sockets->folder);
	loop_timer_free(sockets->timer);
	report_free(sockets->report);
	free(sockets->folder);
	free(sockets->lock_path);
	free(sockets);
}
