#include "config.h"
#include "app/trial.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "backup/restore_trial.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "io/net.h"
#include "supervisor/installed.h"
#include "wire/json.h"

#define TEXT_MAX	(SIZE_MAX / 4)
#define CONNECT_TIMEOUT (2 * USEC_PER_SEC)
#define PEERS_MAX	8 /* that are tried: a firewall is the same on all */

/* NULL: the error was printed. */
static json *trial_read(void)
{
	CLEANUP(buf_wipe) struct buf text = BUF_INIT(TEXT_MAX);
	struct err err = {""};
	json *input = NULL;

	if (file_read("/proc/self/fd/0", &text, &err) < 0 ||
		json_parse(buf_cstr(&text), text.len, &input, &err) < 0)
		fprintf(stderr, "%s\n", err.text);
	return input;
}

static int trial_print(const json *answer)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(TEXT_MAX);

	return json_print(answer, &text) == 0 && puts(buf_cstr(&text)) >= 0 ? EXIT_SUCCESS
									    : EXIT_FAILURE;
}

int trial_restore(const struct conf *conf UNUSED)
{
	CLEANUP(json_wipep) json *requests = trial_read();
	CLEANUP(json_freep) json *answer = requests ? restore_trial(requests) : NULL;

	return answer ? trial_print(answer) : EXIT_FAILURE;
}

/* ---- the server ---- */

struct trial {
	const struct conf *conf;
	struct loop *loop;
	json *problems, *warnings;
	int connected; /* the result of the last connection */
};

static void trial_on_etcd(void *arg)
{
	loop_stop(arg);
}

static void trial_etcd(const struct trial *t)
{
	struct installed *installed = installed_new(&(struct installed_config){.loop = t->loop,
		.program = t->conf->etcd.program,
		.trusted = t->conf->trusted,
		.advisory = true,
		.changed = trial_on_etcd,
		.arg = t->loop});

	if ((installed_look(installed) || loop_run(t->loop, NULL) == 0) &&
		*installed_trouble(installed))
		json_add_str(t->problems, installed_trouble(installed));
	installed_free(installed);
}

static void trial_listen(const struct trial *t, const char *address, int port, const char *option)
{
	struct net_listener *listener = NULL;
	struct err err = {""};

	/* the loop does not run while it listens, so nothing is accepted */
	if (net_listen_tcp(&listener, t->loop, address, port, NULL, NULL, NULL) == -EADDRINUSE) {
		err_set(&err, 0,
			"port %d is in use (ss -ltnp shows the program): free it, or set %s in "
			"collective.conf",
			port, option);
		json_add_str(t->problems, err.text);
	}
	net_listener_free(listener);
}

static void trial_on_connected(int fd, const char *why UNUSED, void *arg)
{
	struct trial *t = arg;

	if (fd >= 0)
		close(fd);
	t->connected = fd;
	loop_stop(t->loop);
}

/* Nothing listens at etcd's ports yet, but a server that refuses the connection has got the packet. */
static bool trial_reaches(struct trial *t, const char *host, int port)
{
	struct net_connect *connect = NULL;
	int rc = net_connect_new(
		&connect, t->loop, host, port, CONNECT_TIMEOUT, trial_on_connected, t, NULL);

	if (rc == 0)
		rc = loop_run(t->loop, NULL);
	net_connect_free(connect);
	return rc == 0 && (t->connected >= 0 || t->connected == -ECONNREFUSED);
}

/* A server that answers at no port may be switched off, which says nothing about its firewall. */
static void trial_peer(struct trial *t, const char *name, const char *address)
{
	const int client = t->conf->etcd.client_port, peer = t->conf->etcd.peer_port;
	struct err err;

	if (trial_reaches(t, address, client) && trial_reaches(t, address, peer))
		return;
	if (trial_reaches(t, address, t->conf->member.port))
		err_set(&err, 0,
			"%s (%s) answers on port %d, but a firewall blocks port %d or %d: open "
			"both for TCP, or it can't join",
			name, address, t->conf->member.port, client, peer);
	else
		err_set(&err, 0, "%s (%s) does not answer, so its ports were not tested", name,
			address);
	json_add_str(t->warnings, err.text);
}

static bool trial_is_voter(const json *member)
{
	return !text_eq(json_text(json_get(member, "role")), "nonvoting");
}

static void trial_builtin_etcd(struct trial *t, const json *members, const char *name)
{
	const json *it;
	size_t tried = 0;

	if (trial_is_voter(json_get(members, name))) {
		trial_etcd(t);
		trial_listen(t, NULL, t->conf->etcd.client_port, "etcd.client_port");
		trial_listen(t, NULL, t->conf->etcd.peer_port, "etcd.peer_port");
	}
	json_foreach (it, members) {
		const char *address = json_text(json_get(it, "address"));

		if (address && trial_is_voter(it) && !text_eq(json_name(it), name) &&
			tried++ < PEERS_MAX)
			trial_peer(t, json_name(it), address);
	}
}

static void trial_all(struct trial *t, const json *input, const struct identity *id)
{
	const json *members = json_at(input, "members");
	struct err err;

	if (json_count(members) > 1 && !json_get(members, id->name)) {
		err_set(&err, 0,
			"this server is named %s, but confluent's collective has no such member "
			"(/opt/confluent/bin/collective show), and collective.manager has the "
			"former "
			"name: set member.name in collective.conf",
			id->name);
		json_add_str(t->warnings, err.text);
	}
	if (json_at(input, "follows"))
		trial_listen(t, "127.0.0.1", t->conf->hardware.port, "hardware.port");
	if (json_at(input, "founds") && !id->bundle && conf_own_etcd(t->conf))
		trial_builtin_etcd(t, members, id->name);
}

int trial_server(const struct conf *conf)
{
	CLEANUP(json_freep) json *input = trial_read();
	CLEANUP(json_freep) json *answer = json_new_object();
	CLEANUP(freep) char *warning = NULL;
	struct trial t = {.conf = conf,
		.problems = json_set(answer, "problems", json_new_array()),
		.warnings = json_set(answer, "warnings", json_new_array())};
	struct identity *id = NULL;
	struct err err = {""};

	if (!input)
		return EXIT_FAILURE;
	if (identity_load(&id, conf->paths.config_dir, conf->member.name, &warning, &err) < 0 ||
		loop_new(&t.loop, &err) < 0) {
		json_add_str(t.problems, err.text);
	} else {
		trial_all(&t, input, id);
		loop_free(t.loop);
	}
	identity_free(id);
	return trial_print(answer);
}
