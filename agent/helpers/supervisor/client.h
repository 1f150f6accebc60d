/*
 * struct supervisor_client: the agent's side of the supervisor (supervisor/supervisor.h), the process that keeps the
 * collective's own etcd running on this server. The supervisor stores what it was told last, and goes on with that
 * without the agent.
 *
 * With systemd the supervisor is a unit that the first connection starts. Without it the client starts a supervisor
 * that outlives the agent. Nothing is started before the first order or supervisor_look().
 *
 * While etcd is not wanted, the supervisor only knows which versions are installed. The client then keeps the last status
 * and disconnects, so that the supervisor ends. It connects again for an order, and when the programs of etcd change.
 *
 * Orders may be given again and again: what the supervisor knows already has no effect, and a lost connection is
 * restored. An etcd that has failed or was removed is not started by the same order again, but by
 * supervisor_restart(), by supervisor_start() with `first` after one without, or by a stop and a start.
 */
#ifndef SUPERVISOR_CLIENT_H
#define SUPERVISOR_CLIENT_H

#include "supervisor/status.h"

struct conf;
struct loop;
struct supervisor_client;

struct supervisor_client_config {
	struct loop *loop;
	const struct conf *conf; /* etcd.supervisor, paths.etcd_dir; must outlive the client */
	const char *
		config_path; /* of the configuration, for a supervisor that the client starts; NULL: the default */
	const char *program;	    /* collectived; NULL: this program */
	void (*changed)(void *arg); /* the status has changed; from the loop */
	void *arg;
};

struct supervisor_client *supervisor_client_new(const struct supervisor_client_config *config);
/* etcd goes on. NULL is fine. */
void supervisor_client_free(struct supervisor_client *client);

/* Asks for the status, as the version that is installed, without an order. */
void supervisor_look(struct supervisor_client *client);
/* etcd is to run, with the configuration in paths.etcd_dir. first: it may start without data. Otherwise it never does,
 * because an etcd that has lost its data must not take part again. */
void supervisor_start(struct supervisor_client *client, bool first);
void supervisor_stop(struct supervisor_client *client);
/* Ends etcd in an orderly way and starts it again; no effect if it is to be stopped. */
void supervisor_restart(struct supervisor_client *client);
/* The texts live until the next change. */
const struct supervisor_status *supervisor_status(const struct supervisor_client *client);

typedef void supervisor_done_fn(int rc, const char *why, void *arg);
/* Makes a new data folder from a snapshot, for a cluster of this server alone: its name, peer URLs and token are those
 * of etcd.json. file: relative to paths.etcd_dir. etcd must be stopped. The data folder must not exist, and exists
 * afterwards only if all went well. checked: the snapshot has a hash, which has to be right. One at a time; done is
 * called once, from the loop, unless the client is freed before. */
void supervisor_restore(struct supervisor_client *client, const char *file, bool checked,
	supervisor_done_fn *done, void *arg);
/* done is not called any more; the supervisor goes on. */
void supervisor_forget_restore(struct supervisor_client *client);

#endif
