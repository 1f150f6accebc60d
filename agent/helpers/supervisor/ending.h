/*
 * What the end of an etcd that nobody has asked to end means. Pure.
 *
 * On a full disk the data never count as damaged: etcd panics when it can't write, and can't repair
 * the end of its log. The server would lose its place, and data that only need room.
 */
#ifndef SUPERVISOR_ENDING_H
#define SUPERVISOR_ENDING_H

#include <signal.h>

#include "base/usec.h"
#include "supervisor/status.h"

/* A port that is in use, an address that does not exist yet, a full disk. */
#define ENDING_RETRY (5 * USEC_PER_SEC)
/* Any other error that is not about its data. */
#define ENDING_LATE (60 * USEC_PER_SEC)
/* An etcd that ends by itself again and again is started ever more rarely, unless it has run for this time. */
#define ENDING_PAUSE_MIN (250 * USEC_PER_MSEC)
#define ENDING_PAUSE_MAX (60 * USEC_PER_SEC)
#define ENDING_STABLE	 (60 * USEC_PER_SEC)

struct ending {
	enum supervisor_state state;
	bool damaged; /* SUPERVISOR_FAILED because of its data */
	usec_t pause; /* until it is started again; 0: it is not */
	char *why;    /* new */
};

/* reason: etcdlog_reason(). lived: how long the process has run. pause: of the last end, 0 after the first one.
 * no_room: folder_is_full() of its data; then it is not known whether they are damaged. */
struct ending ending_judge(
	const siginfo_t *info, const char *reason, usec_t lived, usec_t pause, bool no_room);

#endif
