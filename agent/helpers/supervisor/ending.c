#include "config.h"
#include "supervisor/ending.h"

#include <string.h>

#include "base/mem.h"

/* What passes without a change of etcd's configuration or data. */
static const char *const passing[] = {
	"address already in use",
	"cannot assign requested address",
	"too many open files",
	"cannot allocate memory",
	"out of memory",
	/* server.pem was replaced between etcd's two readings */
	"private key does not match public key",
	/* the first start of a joining member, while the others are away */
	"could not retrieve cluster information",
};

static const char *const full[] = {"no space left on device", "disk quota exceeded"};

/* What only a new etcd member with an empty folder cures, besides each panic. */
static const char *const damage[] = {
	"has already been bootstrapped",
	"data inconsistency",
	"checkInitialHashKV",
	"crc mismatch",
	"cannot be repaired",
	"failed to repair WAL",
	"invalid database",
	/* a file of the log is missing, or was overwritten */
	"wal: file not found",
	"wal: file sequence numbers",
	"wal: snapshot not found",
	"wal: snapshot mismatch",
	"wal: slice bounds out of range",
	"wal: max entry size limit exceeded",
	/* before 3.5.20 the promotion of a voter was not written where 3.6 looks for it */
	"too many learner members",
};

static bool ending_has(const char *reason, const char *const *texts, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (strstr(reason, texts[i]))
			return true;
	}
	return false;
}

struct ending ending_judge(
	const siginfo_t *info, const char *reason, usec_t lived, usec_t pause, bool no_room)
{
	struct ending ending = {.state = SUPERVISOR_STARTING};
	bool passes = ending_has(reason, passing, ARRAY_SIZE(passing));
	bool damaged =
		!passes && (info->si_status == 2 || ending_has(reason, damage, ARRAY_SIZE(damage)));

	if (info->si_code != CLD_EXITED) {
		ending.pause = pause && lived < ENDING_STABLE
				       ? usec_min(2 * pause, ENDING_PAUSE_MAX)
				       : ENDING_PAUSE_MIN;
		ending.why = xasprintf("etcd was killed by signal %d (%s)", info->si_status,
			strsignal(info->si_status));
	} else if (info->si_status == 0) {
		ending.state = SUPERVISOR_REMOVED;
		ending.why = xstrdup("this server's etcd was removed from the etcd cluster");
	} else if (ending_has(reason, full, ARRAY_SIZE(full)) || (no_room && damaged)) {
		/* it panics when it can't write, and copies its log before it repairs the end of it */
		ending.pause = ENDING_RETRY;
		ending.why = xasprintf("etcd can't start until there is free space on its disk: %s",
			*reason ? reason : "no reason given");
	} else if (passes) {
		ending.pause = ENDING_RETRY;
		ending.why = xasprintf("etcd can't start yet: %s", reason);
	} else {
		ending.state = SUPERVISOR_FAILED;
		ending.damaged = damaged;
		ending.pause = ending.damaged ? 0 : ENDING_LATE;
		ending.why = xasprintf("etcd exited with status %d: %s", info->si_status,
			*reason ? reason : "no reason given");
	}
	return ending;
}
