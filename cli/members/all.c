#include "config.h"
#include "cli/members/all.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/commands.h"
#include "cli/members/all_discovery.h"
#include "cli/members/all_link.h"
#include "cli/members/all_merge.h"
#include "wire/envelope.h"

/* Below a longer TMPDIR, the paths of the sockets may not fit into an address. */
#define TMPDIR_MAX	40
#define ACCEPT_PAUSE_MS 100
#define SIGNALLED	128

struct server {
	struct call *call;
	char *folder;
	struct sockaddr_un address;
	int listener, signals, stop;
	sigset_t mask; /* as it was before */
	struct discovery *discovery;
	struct list connections;
};

/* Each connection of the command has a thread. */
struct connection {
	struct list link;
	const struct server *server;
	pthread_t thread;
	struct all_link client;
	struct all_link agent; /* connected when it is needed */
};

/* ---- a connection ---- */

static int connection_fail(struct connection *c, int code, const char *text)
{
	CLEANUP(json_freep) json *answer = all_new_error(code, text);

	return all_link_reply(&c->client, answer);
}

static bool frame_has(const struct frame *frame, const char *name)
{
	CLEANUP(json_wipep) json *message = NULL;

	return frame->type == FRAME_JSON &&
	       json_parse(frame->body, frame->len, &message, NULL) == 0 && json_get(message, name);
}

/* Passes a request to this server's agent, and its answer back. In a console, frames pass in both directions. */
static int connection_pass(struct connection *c, const struct frame *request, bool console)
{
	struct err err = {""};

	if (all_link_connect(&c->agent, c->server->call->socket, &err) < 0 ||
		all_link_greeting(&c->agent, CLIENT_ANSWER_TIMEOUT, &err) < 0 ||
		all_link_send(&c->agent, request, &err) < 0) {
		all_link_close(&c->agent);
		return connection_fail(c, ALL_UNAVAILABLE, err.text);
	}
	for (bool first = true;;) {
		struct all_link *from =
			console ? all_link_select(&c->client, &c->agent) : &c->agent;
		struct all_link *to = from == &c->agent ? &c->client : &c->agent;
		struct frame frame;
		int rc = all_link_receive(from, USEC_NEVER, &frame, NULL);

		if (rc == 0)
			rc = all_link_send(to, &frame, NULL);
		if (rc < 0 || (!console && frame_has(&frame, "_requestdone")))
			return rc;
		if (console && first && from == &c->agent) {
			/* After a console was refused, further requests may follow. */
			console = !frame_has(&frame, "errorcode");
			first = false;
		}
	}
}

static int connection_serve(struct connection *c)
{
	CLEANUP(json_wipep) json *request = NULL;
	CLEANUP(json_freep) json *answer = NULL;
	struct frame frame;
	int rc = all_link_receive(&c->client, USEC_NEVER, &frame, NULL);

	if (rc < 0)
		return rc;
	if (frame.type == FRAME_FD) {
		/* The request that names the file follows, and gets the error. */
		if (all_link_receive(&c->client, USEC_NEVER, &frame, NULL) == 0)
			connection_fail(c, ALL_UNSUPPORTED,
				"cannot pass a file to all members: run the command without "
				"'collective on --all'");
		return -ENOTSUP;
	}
	/* What is invalid goes to the agent, which explains it. */
	if (frame.type == FRAME_JSON && frame.len <= FRAME_REQUEST_MAX &&
		json_parse(frame.body, frame.len, &request, NULL) == 0)
		answer = discovery_answer(c->server->discovery, request);
	if (answer)
		return all_link_reply(&c->client, answer);
	return connection_pass(c, &frame, text_eq(answer_text(request, "operation"), "start"));
}

static void *connection_run(void *arg)
{
	const struct frame banner = {FRAME_TEXT, ENVELOPE_BANNER, strlen(ENVELOPE_BANNER)};
	CLEANUP(json_freep) json *passed = envelope_new_authpassed(true);
	struct connection *c = arg;
	int rc = all_link_send(&c->client, &banner, NULL);

	if (rc == 0)
		rc = all_link_send_json(&c->client, passed, NULL);
	while (rc == 0)
		rc = connection_serve(c);
	all_link_close(&c->client);
	all_link_close(&c->agent);
	return NULL;
}

/* ---- the socket ---- */

/* Frees the connections that have ended, or waits for all. */
static void server_reap(struct server *s, bool all)
{
	struct connection *c, *next;

	list_foreach_safe (c, next, &s->connections, link) {
		if (all)
			pthread_join(c->thread, NULL);
		else if (pthread_tryjoin_np(c->thread, NULL) != 0)
			continue;
		list_del(&c->link);
		free(c);
	}
}

static void server_accept(struct server *s)
{
	/* cppcheck-suppress nullPointer ; accept4() takes NULL for an address that is not wanted */
	int fd = accept4(s->listener, NULL, NULL, SOCK_CLOEXEC);
	struct connection *c;
	int rc;

	server_reap(s, false);
	if (fd < 0) {
		poll(NULL, 0, ACCEPT_PAUSE_MS);
		return;
	}
	c = xcalloc(1, sizeof(*c));
	c->server = s;
	c->client = all_link_make(fd, s->stop);
	c->agent = all_link_make(-1, s->stop);
	rc = pthread_create(&c->thread, NULL, connection_run, c);
	if (rc == 0) {
		list_add_tail(&s->connections, &c->link);
		return;
	}
	output_line(s->call->err, "collective: cannot serve a connection: %s", strerror(rc));
	close(fd);
	free(c);
}

/* Whoever connects acts as this user, so the socket is in a folder that nobody else can enter. */
static int server_listen(struct server *s, const char *members, struct err *err)
{
	const char *tmp = getenv("TMPDIR");
	CLEANUP(freep) char *target = realpath(members, NULL);
	CLEANUP(freep) char *folder = NULL;
	CLEANUP(freep) char *alias = NULL;

	if (!tmp || *tmp != '/' || strlen(tmp) > TMPDIR_MAX)
		tmp = "/tmp";
	folder = file_join(tmp, "collective.XXXXXX");
	if (!mkdtemp(folder))
		return err_errno(err, -errno,
			"cannot create a folder in %s (set TMPDIR to use another location)", tmp);
	s->folder = TAKE(folder);
	/* The command may run `collective on` itself, which looks for the members beside its socket. */
	alias = file_join(s->folder, "members");
	if (symlink(target ? target : members, alias) < 0)
		return err_errno(err, -errno, "cannot create %s", alias);
	s->address.sun_family = AF_UNIX;
	snprintf(s->address.sun_path, sizeof(s->address.sun_path), "%s/all.sock", s->folder);
	s->listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (s->listener < 0 ||
		bind(s->listener, (struct sockaddr *)&s->address, sizeof(s->address)) < 0 ||
		listen(s->listener, SOMAXCONN) < 0)
		return err_errno(err, -errno, "cannot listen on %s", s->address.sun_path);
	return 0;
}

/* ---- the command ---- */

static int server_catch_signals(struct server *s, struct err *err)
{
	static const int caught[] = {SIGCHLD, SIGHUP, SIGINT, SIGPIPE, SIGQUIT, SIGTERM};
	sigset_t set;

	sigemptyset(&set);
	for (size_t i = 0; i < ARRAY_SIZE(caught); i++)
		sigaddset(&set, caught[i]);
	signal(SIGCHLD, SIG_DFL);
	sigprocmask(SIG_BLOCK, &set, &s->mask);
	s->signals = signalfd(-1, &set, SFD_CLOEXEC);
	return s->signals < 0 ? err_errno(err, -errno, "cannot wait for signals") : 0;
}

static void server_pass_signal(const struct server *s, pid_t child)
{
	struct signalfd_siginfo info;

	if (read(s->signals, &info, sizeof(info)) < 0 || info.ssi_signo == SIGCHLD)
		return;
	/* The terminal sends the signals of its keys to the command as well. */
	if (info.ssi_code != SI_KERNEL || info.ssi_signo == SIGHUP)
		kill(child, (int)info.ssi_signo);
}

/* An import of confluent 3 has a connection for each row of its file. */
static void raise_file_limit(void)
{
	struct rlimit files;

	if (getrlimit(RLIMIT_NOFILE, &files) < 0)
		return;
	files.rlim_cur = files.rlim_max;
	setrlimit(RLIMIT_NOFILE, &files);
}

/* Serves the command until it ends. *ret_status is that of waitpid(). */
static int server_run(struct server *s, int *ret_status, struct err *err)
{
	pid_t child;

	fflush(NULL);
	child = fork();
	if (child < 0)
		return err_errno(err, -errno, "cannot run %s", s->call->args[0]);
	if (child == 0) {
		sigprocmask(SIG_SETMASK, &s->mask, NULL);
		setenv("CONFLUENT_HOST", s->address.sun_path, 1);
		_exit(command_exec(s->call, s->call->args));
	}
	raise_file_limit();
	while (waitpid(child, ret_status, WNOHANG) == 0) {
		struct pollfd fds[] = {{.fd = s->listener, .events = POLLIN},
			{.fd = s->signals, .events = POLLIN}};

		poll(fds, ARRAY_SIZE(fds), -1);
		if (fds[0].revents)
			server_accept(s);
		if (fds[1].revents)
			server_pass_signal(s, child);
	}
	eventfd_write(s->stop, 1);
	server_reap(s, true);
	return 0;
}

static void server_done(struct server *s)
{
	if (s->folder)
		(void)file_remove_folder(s->folder, NULL);
	free(s->folder);
	discovery_free(s->discovery);
	closep(&s->listener);
	closep(&s->signals);
	closep(&s->stop);
	sigprocmask(SIG_SETMASK, &s->mask, NULL);
}

int all_run(struct call *call, const char *folder, const json *members)
{
	struct server s = {.call = call, .listener = -1, .signals = -1};
	struct client *client = NULL;
	struct err err = {""};
	int status = 0, rc;
	bool failed;

	/* A user without permissions, or without an agent, gets one error instead of one for each member. */
	if (client_open(call->socket, &client, &err) < 0)
		return command_failed(call, err.text);
	client_free(client);
	list_init(&s.connections);
	s.stop = eventfd(0, EFD_CLOEXEC);
	if (s.stop < 0) {
		err_errno(&err, -errno, "cannot run %s", call->args[0]);
		return command_failed(call, err.text);
	}
	s.discovery = discovery_new(call, members, s.stop);
	rc = server_catch_signals(&s, &err);
	if (rc == 0)
		rc = server_listen(&s, folder, &err);
	if (rc == 0)
		rc = server_run(&s, &status, &err);
	failed = discovery_has_failed(s.discovery);
	server_done(&s);
	if (rc < 0)
		return command_failed(call, err.text);
	if (WIFSIGNALED(status)) {
		/* A shell leaves its loop only if its own child has died of the signal. */
		raise(WTERMSIG(status));
		return SIGNALLED + WTERMSIG(status);
	}
	return failed && WEXITSTATUS(status) == 0 ? CLI_FAILED : WEXITSTATUS(status);
}
