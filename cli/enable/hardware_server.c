#include "config.h"
#include "cli/enable/hardware_server.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <libgen.h>
#include <pwd.h>
#include <sched.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/text.h"
#include "cli/frame/client.h"

#define SAID_MAX       ((size_t)64 << 10)
#define AGENT_SAID_MAX ((size_t)256 << 20) /* it may print a note for each node */
#define DROPIN_MAX     ((size_t)64 << 10)
#define DROPIN	       "collective.conf"
#define DROPIN_LEFT    "collective.conf.leaving" /* systemd reads no such name */
#define FED_ONLY       "# mode: fed\n" /* the agent then does not suggest repeating `enable` */
#define RAN	       "# Before that, confluent was running on its own.\n"

const struct server_paths server_paths = {
	.folder = "/etc/systemd/system/" SERVER_CONFLUENT ".d",
	.fed = PKGDATADIR "/confluent.service.conf",
	.follower = PKGDATADIR "/confluent-follower.service.conf",
};

/* ---- programs ---- */

char *server_find(const char *name, const char *folder)
{
	const char *path = getenv("PATH");
	CLEANUP(freep) char *list = xasprintf("%s:%s", folder, path ? path : "");
	char *rest = list;

	while (rest) {
		const char *at = strsep(&rest, ":");
		CLEANUP(freep) char *program = file_join(at, name);

		if (*at == '/' && access(program, X_OK) == 0)
			return TAKE(program);
	}
	return NULL;
}

/* Who runs a program, and where. */
struct server_child {
	const struct server_user *user;			/* NULL: this process's */
	int (*enter)(const void *arg, struct err *err); /* NULL: it keeps this process's mounts */
	const void *arg;
};

static const struct server_child as_root;

static int server_enter(const struct server_child *child, struct err *err)
{
	if (unshare(CLONE_NEWNS) < 0 || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) < 0)
		return err_errno(err, -errno, "cannot create a mount namespace");
	return child->enter(child->arg, err);
}

/* In the child; returns only after an error. Another user gets a session of its own, without root's terminal. */
static void server_exec(const struct server_user *user, const char *const words[], int in, int out)
{
	if (in < 0)
		in = open("/dev/null", O_RDONLY | O_CLOEXEC);
	if (in < 0 || dup2(in, STDIN_FILENO) < 0 || dup2(out, STDOUT_FILENO) < 0 ||
		dup2(out, STDERR_FILENO) < 0)
		return;
	if (user && user->uid != geteuid() &&
		(setsid() < 0 || chdir("/") < 0 || setgroups(0, NULL) < 0 ||
			setgid(user->gid) < 0 || setuid(user->uid) < 0))
		return;
	if (user)
		umask(077);
	/* execvp() does not change the texts */
	execvp(words[0], (char *const *)(uintptr_t)words);
}

/* Starts the program with its output, errors included, in a pipe. Returns the read end. */
static int server_spawn(const struct server_child *child, const char *const words[], int in,
	pid_t *ret, struct err *err)
{
	int ends[2], rc;

	if (pipe2(ends, O_CLOEXEC) < 0)
		return err_errno(err, -errno, "cannot run %s", words[0]);
	*ret = fork();
	if (*ret == 0) {
		struct err why = {""};

		if (!child->enter || server_enter(child, &why) == 0) {
			server_exec(child->user, words, in, ends[1]);
			err_errno(&why, -errno, "cannot run %s", words[0]);
		}
		dprintf(ends[1], "%s", why.text);
		_exit(127);
	}
	rc = *ret < 0 ? err_errno(err, -errno, "cannot run %s", words[0]) : ends[0];
	close(ends[1]);
	if (rc < 0)
		close(ends[0]);
	return rc;
}

/* Returns the exit status of the program; said: what it has printed. in: its standard input; -1: none. */
static int server_run(const struct server_child *child, const char *const words[], int in,
	struct buf *said, struct err *err)
{
	char piece[4096];
	ssize_t n;
	pid_t pid = 0;
	int status = 0, fd = server_spawn(child, words, in, &pid, err);

	if (fd < 0)
		return fd;
	while ((n = read(fd, piece, sizeof(piece))) > 0 || (n < 0 && errno == EINTR)) {
		if (n > 0)
			(void)buf_add(said, piece, (size_t)n);
	}
	close(fd);
	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

/* server_run(), for which a status other than 0 is an error. */
static int server_check(const struct server_child *child, const char *const words[], int in,
	struct buf *said, struct err *err)
{
	CLEANUP(buf_done) struct buf command = BUF_INIT(SAID_MAX);
	CLEANUP(freep) char *line = NULL;
	size_t len;
	int rc = server_run(child, words, in, said, err);

	if (rc <= 0)
		return rc;
	for (size_t i = 0; words[i]; i++)
		(void)buf_printf(&command, "%s%s", i ? " " : "", words[i]);
	len = said->len;
	while (len > 0 && said->data[len - 1] == '\n')
		len--;
	buf_cut(said, len);
	/* a traceback of Python ends with the reason */
	line = text_on_one_line(strstr(buf_cstr(said), "Traceback (most recent call last):\n")
					? strrchr(buf_cstr(said), '\n') + 1
					: buf_cstr(said));
	return err_set(err, -EIO, "%s: %s", buf_cstr(&command),
		*line ? line : "it failed without a message");
}

int server_do_apart(const struct server_user *user, int (*enter)(const void *arg, struct err *err),
	const void *arg, const char *const words[], struct err *err)
{
	CLEANUP(buf_done) struct buf said = BUF_INIT(SAID_MAX);
	const struct server_child child = {user, enter, arg};

	return server_check(&child, words, -1, &said, err);
}

int server_do_as(const struct server_user *user, const char *const words[], struct err *err)
{
	return server_do_apart(user, NULL, NULL, words, err);
}

int server_do(const char *const words[], struct err *err)
{
	return server_do_as(NULL, words, err);
}

static int server_run_agent(
	const char *option, const char *config, int in, json **ret, struct err *err)
{
	struct buf said = BUF_INIT(AGENT_SAID_MAX);
	CLEANUP(freep) char *self = realpath("/proc/self/exe", NULL);
	/* in a build both programs are in one folder */
	CLEANUP(freep) char *found = server_find("collectived", self ? dirname(self) : "");
	const char *const words[] = {
		found ? found : SBINDIR "/collectived", option, config ? "-c" : NULL, config, NULL};
	int rc = server_check(&as_root, words, in, &said, err);

	if (rc == 0 && ret)
		rc = json_parse(buf_cstr(&said), said.len, ret, err);
	else if (rc == 0)
		fputs(buf_cstr(&said), stderr);
	buf_wipe(&said);
	return rc;
}

int server_agent(const char *option, const char *config, json **ret, struct err *err)
{
	return server_run_agent(option, config, -1, ret, err);
}

/* The input may have secrets, so its file is in memory and has no name. */
int server_agent_try(const char *option, const json *input, json **ret, struct err *err)
{
	CLEANUP(buf_wipe) struct buf text = BUF_INIT(SIZE_MAX / 4);
	int fd = memfd_create("input", MFD_CLOEXEC);
	int rc = fd < 0 ? -errno : json_print(input, &text);

	for (size_t done = 0; rc == 0 && done < text.len;) {
		ssize_t n = write(fd, text.data + done, text.len - done);

		if (n < 0)
			rc = -errno;
		else
			done += (size_t)n;
	}
	if (rc < 0)
		err_errno(err, rc, "cannot run collectived %s", option);
	else
		rc = server_run_agent(option, NULL, fd, ret, err);
	if (fd >= 0)
		close(fd);
	return rc;
}

int server_act_as(const struct server_user *user, int (*fn)(void *arg, struct err *err), void *arg,
	struct err *err)
{
	uid_t uid = geteuid();
	gid_t gid = getegid();
	int rc;

	if (user->uid == uid)
		return fn(arg, err);
	/* root needs its supplementary groups for nothing */
	if (setgroups(0, NULL) < 0 || setegid(user->gid) < 0 || seteuid(user->uid) < 0)
		rc = err_errno(err, -errno, "cannot become confluent's user");
	else
		rc = fn(arg, err);
	if (seteuid(uid) < 0 || setegid(gid) < 0)
		return err_errno(err, -errno, "cannot switch back to root");
	return rc;
}

/* ---- systemctl ---- */

static bool server_has_line(const char *text, const char *line)
{
	size_t len = strlen(line);

	for (const char *at = strstr(text, line); at; at = strstr(at + 1, line)) {
		if ((at == text || at[-1] == '\n') && (at[len] == '\n' || !at[len]))
			return true;
	}
	return false;
}

enum hardware_unit server_parse_unit(const char *text)
{
	static const char *const runs[] = {"active", "activating", "reloading", "deactivating"};

	if (server_has_line(text, "LoadState=masked"))
		return UNIT_MASKED;
	if (!server_has_line(text, "LoadState=loaded"))
		return UNIT_MISSING;
	for (size_t i = 0; i < ARRAY_SIZE(runs); i++) {
		CLEANUP(freep) char *line = xasprintf("ActiveState=%s", runs[i]);

		if (server_has_line(text, line))
			return UNIT_RUNNING;
	}
	return UNIT_STOPPED;
}

int server_unit(const char *unit, enum hardware_unit *ret, struct err *err)
{
	CLEANUP(buf_done) struct buf said = BUF_INIT(SAID_MAX);
	int rc = server_run(&as_root, SYSTEMCTL("show", "--property=LoadState,ActiveState", unit),
		-1, &said, err);

	if (rc > 0)
		rc = err_set(err, -EIO, "systemctl does not report the state of %s: %s", unit,
			buf_cstr(&said));
	if (rc == 0)
		*ret = server_parse_unit(buf_cstr(&said));
	return rc;
}

int server_unit_user(const char *unit, struct server_user *ret, struct err *err)
{
	CLEANUP(buf_done) struct buf said = BUF_INIT(SAID_MAX);
	CLEANUP(freep) char *name = NULL;
	const struct passwd *user;
	const char *value;
	uint64_t uid;
	int rc = server_check(&as_root, SYSTEMCTL("show", "--property=User", unit), -1, &said, err);

	*ret = (struct server_user){0};
	value = strstr(buf_cstr(&said), "User=");
	if (rc < 0 || !value)
		return rc;
	value += strlen("User=");
	name = xstrndup(value, strcspn(value, "\n"));
	if (!*name)
		return 0;
	user = num_u64(name, &uid) == 0 ? getpwuid((uid_t)uid) : getpwnam(name);
	if (!user)
		return err_set(err, -ENOENT, "%s runs as the user %s, which does not exist here",
			unit, name);
	*ret = (struct server_user){.uid = user->pw_uid, .gid = user->pw_gid};
	return 0;
}

/* ---- the drop-in ---- */

static int server_make_dropin(const struct server_paths *paths, enum hardware_dropin kind, bool ran,
	struct buf *text, struct err *err)
{
	const char *shipped = kind == DROPIN_FOLLOWER ? paths->follower : paths->fed;
	int rc = file_read(shipped, text, err);

	if (rc == 0 && buf_printf(text, "%s%s", kind == DROPIN_FED_ONLY ? FED_ONLY : "",
			       ran ? RAN : "") < 0)
		rc = err_set(err, -EMSGSIZE, "%s is too long", shipped);
	return rc;
}

static bool server_dropin_is(
	const struct server_paths *paths, enum hardware_dropin kind, bool ran, const char *text)
{
	CLEANUP(buf_done) struct buf should = BUF_INIT(DROPIN_MAX);

	return server_make_dropin(paths, kind, ran, &should, NULL) == 0 &&
	       text_eq(buf_cstr(&should), text);
}

enum hardware_dropin server_dropin(const struct server_paths *paths, bool *ret_ran)
{
	CLEANUP(freep) char *path = file_join(paths->folder, DROPIN);
	CLEANUP(freep) char *left = file_join(paths->folder, DROPIN_LEFT);
	CLEANUP(buf_done) struct buf is = BUF_INIT(DROPIN_MAX);
	bool leaving = !file_exists(path) && file_exists(left);

	*ret_ran = false;
	if (file_read(leaving ? left : path, &is, NULL) < 0)
		return leaving || file_exists(path) ? DROPIN_OTHER : DROPIN_NONE;
	*ret_ran = strstr(buf_cstr(&is), RAN) != NULL;
	if (leaving)
		return DROPIN_LEAVING;
	for (int kind = DROPIN_FED; kind <= DROPIN_FOLLOWER; kind++) {
		if (server_dropin_is(paths, (enum hardware_dropin)kind, *ret_ran, buf_cstr(&is)))
			return (enum hardware_dropin)kind;
	}
	return DROPIN_OTHER;
}

int server_write_dropin(
	const struct server_paths *paths, enum hardware_dropin kind, bool ran, struct err *err)
{
	CLEANUP(freep) char *path = file_join(paths->folder, DROPIN);
	CLEANUP(freep) char *left = file_join(paths->folder, DROPIN_LEFT);
	CLEANUP(buf_done) struct buf text = BUF_INIT(DROPIN_MAX);
	int rc = server_make_dropin(paths, kind, ran, &text, err);

	if (rc == 0)
		rc = file_make_folder(paths->folder, 0755, err);
	if (rc == 0)
		rc = file_replace(path, text.data, text.len, 0644, err);
	return rc == 0 ? file_remove(left, err) : rc;
}

int server_check_dropin(
	const struct server_paths *paths, enum hardware_dropin kind, struct err *err)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(DROPIN_MAX);
	CLEANUP(freep) char *parent = xstrdup(paths->folder);
	const char *folder = file_exists(paths->folder) ? paths->folder : dirname(parent);

	if (access(folder, W_OK) < 0)
		return err_errno(err, -errno, "cannot write to %s", folder);
	return server_make_dropin(paths, kind, true, &text, err);
}

int server_retire_dropin(const struct server_paths *paths, struct err *err)
{
	CLEANUP(freep) char *path = file_join(paths->folder, DROPIN);
	CLEANUP(freep) char *left = file_join(paths->folder, DROPIN_LEFT);

	return file_rename(path, left, err);
}

int server_remove_dropin(const struct server_paths *paths, struct err *err)
{
	CLEANUP(freep) char *left = file_join(paths->folder, DROPIN_LEFT);
	CLEANUP(freep) char *roles = file_join(paths->folder, SERVER_ROLES);
	int rc = file_remove(roles, err);

	if (rc == 0)
		rc = file_remove(left, err);
	/* others may have drop-ins there */
	if (rc == 0 && rmdir(paths->folder) < 0 && errno != ENOTEMPTY && errno != EEXIST &&
		errno != ENOENT)
		rc = err_errno(err, -errno, "cannot remove %s", paths->folder);
	return rc;
}

/* ---- sockets ---- */

static int server_on_version(const json *frame, void *arg)
{
	char **version = arg;
	const char *text = json_text(json_at(frame, "version/value"));

	if (text && !*version)
		*version = xstrdup(text);
	return 0;
}

enum server_answer server_ask(const char *socket, char **ret_version, bool *ret_other)
{
	CLEANUP(json_freep) json *done = NULL;
	CLEANUP(freep) char *version = NULL;
	enum server_answer answer = SERVER_NOBODY;
	struct client *client = NULL;

	if (client_open_confluent(socket, &client, NULL) == 0 &&
		client_request(client, "retrieve", "/version", NULL, server_on_version, &version,
			&done, NULL) == 0)
		answer = client_is_confluent(client) ? SERVER_IS_CONFLUENT : SERVER_IS_OTHER;
	if (ret_other)
		*ret_other = client && client_has_other_version(client);
	client_free(client);
	if (ret_version)
		*ret_version = TAKE(version);
	return answer;
}

bool server_is_confluent(const char *socket)
{
	struct client *client = NULL;
	bool is = client_open_confluent(socket, &client, NULL) == 0 && client_is_confluent(client);

	client_free(client);
	return is;
}
