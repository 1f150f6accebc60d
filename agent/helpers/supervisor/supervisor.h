/*
 * The supervisor: a process beside the agent, `collectived --etcd`. It runs the collective's own etcd as its child, as
 * long as the agent wants it, and starts it again when it ends and that can help (supervisor/ending.h).
 *
 * What the agent said last is stored: etcd is wanted as long as the file `wanted` exists in paths.etcd_dir. So etcd is
 * started at boot without the agent, and an upgrade of the agent changes nothing for etcd. Without `data/member/wal`
 * there etcd is started only if the agent has said, to this process, that it is to begin without data.
 *
 * Before each start it chooses a program whose version fits the data, or the other members if there are no data
 * (core/etcd_version.h). If none does, etcd stays stopped until one is installed.
 *
 * When etcd is not wanted and nobody is connected, the supervisor ends.
 */
#ifndef SUPERVISOR_SUPERVISOR_H
#define SUPERVISOR_SUPERVISOR_H

struct conf;

/* Runs until a signal ends the process, or it is not needed. Returns the exit status of the program. */
int supervisor_run(const struct conf *conf);

#endif
