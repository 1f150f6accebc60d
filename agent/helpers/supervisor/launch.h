/*
 * Inside supervisor/: starts a supervisor where systemd does not.
 */
#ifndef SUPERVISOR_LAUNCH_H
#define SUPERVISOR_LAUNCH_H

#include <sys/types.h>

#include "base/err.h"

/* True: this process is a service of systemd, and so is the supervisor. */
bool launch_is_unit(void);
/* Starts `program --etcd -c config`, in a session of its own: it goes on when this process ends. program NULL: this
 * program; config NULL: the default one. It logs to LAUNCH_LOG in `folder`, paths.etcd_dir, which is made if it is
 * missing. Returns the process; its end has to be waited for. */
[[nodiscard]] pid_t launch_supervisor(
	const char *program, const char *config, const char *folder, struct err *err);

#define LAUNCH_LOG     "log"
#define LAUNCH_LOG_MAX ((off_t)4 << 20)

/* In the supervisor, now and then: when the log has become too long, it is renamed to LAUNCH_LOG.old, and another one
 * begins. No effect if standard error is another file. */
void launch_limit_log(const char *folder);

#endif
