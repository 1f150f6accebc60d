/*
 * A server for tests: the client, the supervisor that it starts, and a script in place of etcd. The supervisor is the
 * test program itself, called with --etcd.
 */
#ifndef TESTS_UNIT_SUPERVISOR_RIG_H
#define TESTS_UNIT_SUPERVISOR_RIG_H

#include <sys/types.h>

#include "supervisor/client.h"
#include "tests/lib/suite.h"

struct rig {
	struct loop *loop;
	struct conf *conf;
	struct supervisor_client *client;
	char *folder; /* below it: etcd (paths.etcd_dir), sock, collective.conf, etcd.sh and its files */
};
extern struct rig rig;

/* What the script does after its start: the file "lives". */
#define RIG_WITH_DATA "mkdir -p etcd/data/member/wal/0.wal\n"
#define RIG_FOR_EVER  "exec sleep 1000\n"

void rig_setup(void);
void rig_teardown(void);
/* In place of the former client, which has to be freed before. */
void rig_connect_client(void);
/* Ends all processes that the client has started, and waits for their end. */
void rig_end_supervisor(int signo);

/* The path of a file below the folder; new. */
char *rig_at(const char *name);
void rig_put(const char *name, const char *text, mode_t mode);
char *rig_get(const char *name); /* new; "": there is no file */
bool rig_exists(const char *name);
/* How often the script was started. */
int rig_starts(void);

const struct supervisor_status *rig_status(void);
void rig_wait_until(bool (*condition)(void));
bool rig_is_running(void);
bool rig_is_stopped(void);
bool rig_is_failed(void);
bool rig_has_data(void);

int rig_main(int argc, char **argv, Suite *(*make_suite)(void));

#endif
