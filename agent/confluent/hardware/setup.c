#include "config.h"
#include "hardware/setup.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/writes.h"
#include "bridge/enabled.h"
#include "conf/conf.h"
#include "hardware/unit_user.h"
#include "io/net.h"
#include "io/worker.h"
#include "wire/confluent_folder.h"

#define DROPIN	       "/etc/systemd/system/confluent.service.d/collective.conf"
#define DROPIN_FOLLOWS "\n# mode: following\n"
/* The drop-ins of all releases have this line. */
#define DROPIN_BIND "\nBindPaths=/run/confluent-hardware/run:/run/confluent\n"
/* In the state folder; has the path of the socket. */
#define REMEMBERED "hardware"
#define READ_MAX   ((size_t)64 << 10)

static bool setup_is_confluent(const struct conf *conf)
{
	return text_eq(conf->hardware.socket, SETUP_SOCKET);
}

bool setup_exists(const struct conf *conf)
{
	CLEANUP(freep) char *path = file_join(conf->paths.state_dir, REMEMBERED);
	CLEANUP(buf_done) struct buf socket = BUF_INIT(READ_MAX);

	if (setup_is_confluent(conf))
		return file_exists(DROPIN);
	return file_read(path, &socket, NULL) == 0 &&
	       text_eq(buf_cstr(&socket), conf->hardware.socket);
}

bool setup_confluent_installed(void)
{
	return file_exists("/opt/confluent/bin/confluent");
}

void setup_remember(const struct conf *conf, struct worker *disk)
{
	CLEANUP(freep) char *path = file_join(conf->paths.state_dir, REMEMBERED);
	struct writes *writes;

	if (setup_is_confluent(conf))
		return;
	writes = writes_new();
	writes_replace(writes, path, conf->hardware.socket, strlen(conf->hardware.socket), 0600);
	worker_write(disk, writes, NULL, NULL);
}

/* ---- the next start ---- */

bool setup_can_rehearse(const struct conf *conf)
{
	return setup_is_confluent(conf) && text_eq(conf->hardware.folder, CONFLUENT_FOLDER);
}

/* `enable` replaces a drop-in that differs in any way. That of an earlier release still works, and must not refuse a stop. */
static int setup_check_dropin(bool follows, struct err *err)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(READ_MAX);
	int rc = file_read(DROPIN, &text, err);

	if (rc == -ENOENT)
		return err_set(err, rc, DROPIN " is missing");
	if (rc < 0)
		return rc;
	if (!strstr(buf_cstr(&text), DROPIN_BIND) ||
		(follows && !strstr(buf_cstr(&text), DROPIN_FOLLOWS)))
		return err_set(err, -EINVAL, DROPIN " was changed");
	return 0;
}

/* systemd removes the folder of the socket whenever confluent has ended. */
bool setup_follower_is_down(void)
{
	return file_is_missing(SETUP_SOCKET) && setup_check_dropin(true, NULL) == 0;
}

/* Confluent makes its socket anew at each start, before it opens consoles. So this also shows a restart while the agent was
 * away. */
usec_t setup_confluent_started(const char *socket, uid_t *ret_user)
{
	struct stat st;

	if (stat(socket, &st) < 0)
		return 0;
	if (ret_user)
		*ret_user = st.st_uid;
	return usec_from_timespec(st.st_mtim);
}

/* This binds the port instead of connecting, because confluent logs a traceback for each connection that does not log in. */
static bool setup_port_is_closed(int port)
{
	return net_try_bind("127.0.0.1", port) == 0;
}

void setup_rehearse(const char *config_dir, int port, struct setup_rehearsal *ret)
{
	CLEANUP(freep) char *key = file_join(config_dir, BRIDGE_MASTER_KEY_FILE);
	CLEANUP(freep) char *commands = NULL;
	const bool follows = file_exists(key);
	uid_t uid;
	gid_t gid;
	int rc = 0;

	*ret = (struct setup_rehearsal){.port_closed = false};
	/* Without its drop-in, only the socket shows that a confluent is fed. */
	if (!follows && !file_exists(SETUP_SOCKET))
		return;
	/* Where confluent is not installed, `enable` can't help. */
	if (unit_user_find("", "confluent.service", &uid, &gid) < 0)
		return;
	if (follows)
		rc = confluent_folder_check_access(
			CONFLUENT_FOLDER, uid, gid, &commands, &ret->error);
	if (rc == 0)
		rc = setup_check_dropin(follows, &ret->error);
	if (rc == 0 && follows)
		rc = confluent_folder_check_contents(CONFLUENT_FOLDER, port, &ret->error);
	if (rc < 0)
		snprintf(ret->remedy, sizeof(ret->remedy), "%s%scollective hardware enable --yes%s",
			commands ? commands : "", commands ? " && " : "", follows ? "" : " --feed");
	ret->port_closed = follows && setup_port_is_closed(port);
}
