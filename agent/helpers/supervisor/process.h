/*
 * struct process: a running etcd. The kernel kills it when this process ends, however that comes about, so two
 * supervisors never have one each.
 */
#ifndef SUPERVISOR_PROCESS_H
#define SUPERVISOR_PROCESS_H

#include <signal.h>
#include <sys/types.h>

#include "base/err.h"
#include "base/usec.h"

/* From SIGTERM to SIGKILL. etcd hands leadership over and ends within two seconds; when another server has vanished
 * without closing its connections it may hang for much longer. It loses nothing by being killed. */
#define PROCESS_GRACE (10 * USEC_PER_SEC)

struct loop;
struct etcdlog;
struct process;

struct process_config {
	struct loop *loop;
	const char *const *argv; /* argv[0] is the path */
	struct etcdlog *log;
	/* Called once, from the loop. It has to call process_free(). */
	void (*ended)(const siginfo_t *info, void *arg);
	void *arg;
};

/* Must be called on the thread that lives as long as the process. Waits until the kernel has opened the program. */
[[nodiscard]] int process_new(
	struct process **ret, const struct process_config *config, struct err *err);
/* SIGTERM, and SIGKILL after PROCESS_GRACE. No effect the second time. */
void process_stop(struct process *process);
bool process_stopping(const struct process *process);
pid_t process_pid(const struct process *process);
/* Kills one that has not ended. NULL is fine. */
void process_free(struct process *process);

DEFINE_CLEANUP(struct process *, process_free)

#endif
