/*
 * The guard: a small process beside the agent, `collectived --guard`. It ends the program that drives hardware, with all
 * its processes, when a deadline has passed. The agent moves the deadline with each renewal of this member's lease
 * (guard/client.h), so the program's consoles end also when the agent is dead or hangs, and when the program takes no
 * requests. For a confluent that follows this is the last resort: the bridge cancels the deadline when it has closed the
 * consoles (bridge/allow.h). systemd starts the program again.
 *
 * The deadline is an instant of CLOCK_BOOTTIME, so a machine that was suspended finds it passed. It survives a restart
 * of the guard (guard/deadline.h). Between two messages the guard only waits; to end the program it needs neither more
 * memory nor a disk.
 */
#ifndef GUARD_GUARD_H
#define GUARD_GUARD_H

struct conf;

/* Runs until a signal ends the process. Returns, with the exit status of the program, only if the guard can't work. */
int guard_run(const struct conf *conf);

#endif
