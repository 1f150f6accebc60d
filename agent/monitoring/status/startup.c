#include "config.h"
#include "status/startup.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/files.h"
#include "conf/conf.h"
#include "enroll/invitations.h"
#include "identity/identity.h"
#include "identity/install.h"
#include "io/clock.h"
#include "log/logsink.h"
#include "member/etcdconf.h"
#include "member/state.h"

/* Fails if the file could not be opened for writing, or created with its folders. Changes nothing. */
static int startup_may_write(const char *path, struct err *err)
{
	CLEANUP(freep) char *copy = xstrdup(path);
	char *at = copy;
	struct stat st;

	if (stat(path, &st) == 0 && S_ISDIR(st.st_mode))
		return err_errno(err, -EISDIR, "cannot open %s", path);
	while (faccessat(AT_FDCWD, at, W_OK, AT_EACCESS) < 0) {
		int rc = -errno;

		/* a link that leads nowhere is in the way of a folder */
		if (rc != -ENOENT || (!text_eq(at, path) && lstat(at, &st) == 0))
			return err_errno(err, rc, "cannot open %s", path);
		/* systemd creates it, where the agent itself may not write */
		if (text_eq(at, getenv("STATE_DIRECTORY")))
			break;
		at = dirname(at);
	}
	return 0;
}

static int startup_log(struct startup *s, struct err *err)
{
	const char *refused = s->conf->log.refused.text;
	const char *target = *refused ? "stderr" : s->conf->log.target;
	int fd;

	if (s->rehearsal)
		return text_eq(target, "stderr") ? 0 : startup_may_write(target, err);
	fd = logsink_open(target, err);
	if (fd < 0)
		return fd;
	logsink_use(fd);
	if (*refused)
		log_warning("conf", "logging to standard error: log.target %s", refused);
	return 0;
}

static int startup_state(struct startup *s, struct err *err)
{
	CLEANUP(freep) char *lock = file_join(s->conf->paths.state_dir, "lock");
	int rc;

	if (s->rehearsal)
		return startup_may_write(lock, err);
	rc = state_open(&s->state, s->conf->paths.state_dir, err);
	if (rc < 0)
		return rc;
	state_mirror_lease(s->state, s->conf->paths.socket);
	etcdconf_sweep(s->conf);
	return s->recover(s->conf, err);
}

static int startup_socket(struct startup *s, struct err *err)
{
	CLEANUP(freep) char *lock = xasprintf("%s.lock", s->conf->paths.socket);

	return startup_may_write(lock, err);
}

static int startup_identity(struct startup *s, struct err *err)
{
	return identity_load(
		&s->identity, s->conf->paths.config_dir, s->conf->member.name, &s->warning, err);
}

static int startup_invitations(struct startup *s, struct err *err)
{
	CLEANUP(freep) char *path = file_join(s->conf->paths.config_dir, INSTALL_INVITATIONS);
	struct invitations *invitations = NULL;
	int rc;

	if (!s->identity->bundle)
		return 0;
	rc = invitations_load(&invitations, NULL, path, clock_wall(), err);
	invitations_free(invitations);
	return rc;
}

static int startup_builtin_etcd(struct startup *s, struct err *err)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(CLUSTER_MARKER_MAX);

	if (!s->identity->bundle || !s->identity->bundle->own_etcd)
		return 0;
	return cluster_marker_read(s->conf->paths.config_dir, &text, err);
}

static int startup_external_etcd(struct startup *s, struct err *err)
{
	if (!s->identity->bundle || s->identity->bundle->own_etcd)
		return 0;
	return etcdconf_make(&s->etcd, s->conf, s->identity->bundle, s->identity, err);
}

static const struct {
	int (*run)(struct startup *s, struct err *err);
	enum startup_subject subject;
	bool of_config_dir; /* it reads nothing else */
} steps[] = {
	{startup_log, STARTUP_FILE, false},
	{startup_state, STARTUP_FILE, false},
	{startup_identity, STARTUP_IDENTITY, true},
	{startup_socket, STARTUP_FILE, false},
	{startup_external_etcd, STARTUP_CONF, false},
	{startup_builtin_etcd, STARTUP_FILE, true},
	{startup_invitations, STARTUP_FILE, true},
};

int startup_run(struct startup *s, struct err *err)
{
	const bool loaded = s->identity;

	for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
		int rc = loaded && steps[i].of_config_dir ? 0 : steps[i].run(s, err);

		if (rc < 0) {
			s->subject = steps[i].subject;
			return rc;
		}
	}
	return 0;
}

void startup_done(struct startup *s)
{
	etcdconf_free(TAKE(s->etcd));
	free(TAKE(s->warning));
	identity_free(TAKE(s->identity));
	state_close(TAKE(s->state));
}
