#include "config.h"
#include "hardware/setup.h"

#include <string.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/writes.h"
#include "conf/conf.h"
#include "io/worker.h"

#define DROPIN	      "/etc/systemd/system/confluent.service.d/collective.conf"
#define DROPIN_SOCKET RUNDIR "/confluent-hardware/run/api.sock"
/* Begins a line of each drop-in but that of 0.2.0. */
#define DROPIN_MODE "# mode:"
/* In the state folder; has the path of the socket. */
#define REMEMBERED "hardware"
#define READ_MAX   ((size_t)64 << 10)

static bool setup_is_confluent(const struct conf *conf)
{
	return text_eq(conf->hardware.socket, DROPIN_SOCKET);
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

bool setup_is_outdated(const struct conf *conf)
{
	CLEANUP(buf_done) struct buf dropin = BUF_INIT(READ_MAX);

	return setup_is_confluent(conf) && file_read(DROPIN, &dropin, NULL) == 0 &&
	       !text_starts(buf_cstr(&dropin), DROPIN_MODE) &&
	       !strstr(buf_cstr(&dropin), "\n" DROPIN_MODE);
}
