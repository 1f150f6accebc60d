/*
 * A server for the tests of cluster/host.h. Its etcd, its member and the polls of the voters are fakes, which read and write these
 * variables.
 */
#ifndef TESTS_HOST_RIG_H
#define TESTS_HOST_RIG_H

#include "cluster/files.h"
#include "cluster/host.h"
#include "cluster/local.h"
#include "conf/conf.h"
#include "etcd/health.h"
#include "identity/identity.h"
#include "io/loop.h"

#define OWN 0x1f

extern struct supervisor_status process;
extern struct local_etcd_facts facts;
extern struct cluster_files_facts files;
extern bool quorum, current, has_left, held, loading;
extern const char *state; /* of the member */
extern char did[32];	  /* the last operation; "": none was begun */
extern struct local_etcd_setup used;
extern int result;			   /* of operations */
extern uint64_t lost;			   /* as the leader is told */
extern char reported[ETCD_RECORD_URL_MAX]; /* the address in this server's record */
extern char reported_run[ETCD_RECORD_RUN_MAX];
extern struct conf *conf;
extern struct identity identity;
extern struct etcd_members_record members;
extern struct loop *loop;
extern struct runtime rt;
extern struct cluster_host *host;
extern struct etcd_seen seen[ETCD_MEMBERS_MAX]; /* in the order of `members` */
extern etcd_health_fn *polled;			/* NULL: no round was requested */
extern usec_t polled_at;
extern unsigned refreshes;
extern bool poll_lasts; /* the test ends it by setting `polled_at` */

void on_changed(void *arg);
void pass(usec_t time);
/* Returns what is begun at the next poll. */
const char *look(void);
void list(uint64_t id, const char *name, const char *peer, bool learner, bool started);
/* etcd runs here, as it should. */
void run_etcd(void);
/* As at the start of an agent. */
void start_address(void);
void set_up(void);
void tear_down(void);

#endif
