#include "config.h"
#include "app/socket_watch.h"

#include <errno.h>
#include <sys/stat.h>

#include "api/server.h"
#include "base/file.h"
#include "base/mem.h"
#include "io/loop.h"
#include "log/notify.h"
#include "log/report.h"

#define PERIOD (2 * USEC_PER_SEC)
#define RETRY  (30 * USEC_PER_SEC) /* while another program listens there */
#define GRACE  (6 * USEC_PER_SEC)  /* a program whose socket is gone may only be restarting */

struct socket_watch {
	struct loop *loop;
	struct api_server *server;
	const char *path;
	const bool *stopping;
	struct loop_timer *timer;
	struct report *report;
	struct stat seen; /* the file at path: ours, or with failed, another program's */
	bool failed;	  /* the last attempt to listen, which was logged */
	usec_t retry_at;  /* with failed: tries then, though the file is the same */
	usec_t gone_at; /* with failed: when the other program's file was first missed; 0: it is there */
};

static bool socket_watch_is_same(const struct socket_watch *watch)
{
	struct stat st;

	return lstat(watch->path, &st) == 0 && st.st_dev == watch->seen.st_dev &&
	       st.st_ino == watch->seen.st_ino;
}

static void socket_watch_remember(struct socket_watch *watch)
{
	if (lstat(watch->path, &watch->seen) < 0)
		watch->seen = (struct stat){0};
}

static bool socket_watch_is_due(struct socket_watch *watch)
{
	usec_t now = loop_now(watch->loop);

	if (!watch->failed)
		return !socket_watch_is_same(watch);
	if (file_exists(watch->path)) {
		watch->gone_at = 0;
		return !socket_watch_is_same(watch) || now >= watch->retry_at;
	}
	if (!watch->gone_at)
		watch->gone_at = now;
	return now - watch->gone_at >= GRACE;
}

static void socket_watch_listen(struct socket_watch *watch)
{
	struct err err = {""}, why = {""};
	int rc = api_server_listen(watch->server, watch->path, &why);

	socket_watch_remember(watch);
	watch->retry_at = usec_add(loop_now(watch->loop), RETRY);
	watch->gone_at = 0;
	if (rc < 0 && watch->failed)
		return;
	if (rc == -EBUSY)
		notify_send("STATUS=waiting, because another program answers on %s: collective "
			    "hardware enable",
			watch->path);
	if (rc < 0) {
		err_set(&err, rc, "commands do not reach this agent: %s%s", why.text,
			rc == -EBUSY ? ". If that is confluent, 'collective hardware enable' lets "
				       "both run on this server; until then this agent waits"
				     : "");
		report_change(watch->report, true, err.text);
	} else if (watch->failed) {
		notify_send("STATUS=listening on %s", watch->path);
		report_change(watch->report, false,
			"commands reach this agent: the other program is gone");
	} else {
		report_change(watch->report, true,
			"the socket was removed by another program, and has been recreated");
	}
	watch->failed = rc < 0;
}

static void socket_watch_on_timer(void *arg)
{
	struct socket_watch *watch = arg;

	loop_timer_after(watch->timer, PERIOD);
	if (!*watch->stopping && socket_watch_is_due(watch))
		socket_watch_listen(watch);
}

struct socket_watch *socket_watch_new(
	struct loop *loop, struct api_server *server, const char *path, const bool *stopping)
{
	struct socket_watch *watch = xcalloc(1, sizeof(*watch));

	watch->loop = loop;
	watch->server = server;
	watch->path = path;
	watch->stopping = stopping;
	watch->timer = loop_timer_new(loop, "socket", socket_watch_on_timer, watch);
	watch->report = report_new(loop, "api", 0);
	socket_watch_remember(watch);
	loop_timer_after(watch->timer, PERIOD);
	if (!api_server_listens(server))
		socket_watch_listen(watch);
	return watch;
}

void socket_watch_free(struct socket_watch *watch)
{
	if (!watch)
		return;
	loop_timer_free(watch->timer);
	report_free(watch->report);
	free(watch);
}
