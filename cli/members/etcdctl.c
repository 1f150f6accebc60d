/*
 * collective etcdctl: replaces this process by etcdctl, with the endpoints and credentials of the collective's etcd
 * (member/etcd_access.h).
 *
 * They are in the environment, which other users can't read. Certificates and the key are files in memory that end with
 * etcdctl. An option among the arguments replaces the setting, because etcdctl refuses to get both.
 */
#include "config.h"
#include "cli/frame/commands.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/owner.h"
#include "base/text.h"
#include "cli/enable/hardware_server.h"
#include "core/etcd_version.h"
#include "wire/envelope.h"

#define ASK_TIMEOUT   (5 * USEC_PER_SEC)
#define ENDPOINTS_MAX ((size_t)64 << 10) /* bytes */
#define FIRST_FD      10 /* a shell script in etcdctl's place may use the lower ones */

/* ---- endpoints and credentials ---- */

/* Reads this server's files. *ret stays NULL if they are not those of the agent at call->socket. */
static int etcdctl_read(const struct call *call, json **ret, struct err *err)
{
	const char *config = call_option(call, "config");
	int rc = server_agent("--print-etcd-access", config, ret, err);

	if (rc == 0 && !config && !text_eq(answer_text(*ret, "socket"), call->socket))
		json_wipe(TAKE(*ret));
	return rc;
}

static int etcdctl_access(const struct call *call, json **ret, struct err *err)
{
	struct err asked = {""};
	int rc;

	if (call_option(call, "config"))
		return etcdctl_read(call, ret, err);
	rc = client_ask(call->socket, command_request("etcd_access"), ASK_TIMEOUT, ret, &asked);
	if (rc == -EACCES || rc == -EPERM)
		return err_set(err, rc, "%s", asked.text);
	if (rc == 0)
		return 0;
	if (etcdctl_read(call, ret, NULL) == 0 && *ret)
		return 0;
	return err_set(err, -ENOENT, "%s; or specify the configuration file with --config FILE",
		asked.text);
}

/* ---- the environment ---- */

/* The value of etcdctl's option among the arguments, "" if it has none; NULL: the option is not there. */
static const char *etcdctl_given(const struct call *call, const char *option)
{
	for (int i = 0; i < call->count && !text_eq(call->args[i], "--"); i++) {
		const char *rest = text_after(call->args[i], option);

		if (rest && *rest == '=')
			return rest + 1;
		if (rest && !*rest)
			return i + 1 < call->count ? call->args[i + 1] : "";
	}
	return NULL;
}

/* Inherited settings would lead to another etcd, or through a proxy. */
static void etcdctl_clear_environment(bool keep_password)
{
	for (size_t i = 0; environ[i];) {
		CLEANUP(freep) char *name = xstrndup(environ[i], strcspn(environ[i], "="));
		const char *suffix = strrchr(name, '_');
		bool harms = (text_starts(name, "ETCDCTL_") &&
				     !(keep_password && text_eq(name, "ETCDCTL_PASSWORD"))) ||
			     (suffix && strcasecmp(suffix, "_proxy") == 0);

		/* unsetenv() moves the later ones up */
		if (!harms || !getenv(name) || unsetenv(name) < 0)
			i++;
	}
}

static void etcdctl_set_endpoints(const struct call *call, const json *access)
{
	CLEANUP(buf_done) struct buf urls = BUF_INIT(ENDPOINTS_MAX);
	/* etcdctl saves a snapshot only if it has a single endpoint */
	bool one = etcdctl_given(call, "snapshot") && etcdctl_given(call, "save");
	const json *url;

	if (etcdctl_given(call, "--endpoints"))
		return;
	json_foreach (url, json_at(access, "endpoints")) {
		if (json_text(url) && !(one && urls.len))
			(void)buf_printf(&urls, "%s%s", urls.len ? "," : "", json_text(url));
	}
	setenv("ETCDCTL_ENDPOINTS", buf_cstr(&urls), 1);
}

/* At a port without gRPC, etcdctl itself reports only a timeout. Without the agent that is a mere possibility, which scripts
 * are spared. */
static void etcdctl_print_note(const struct call *call, const json *access)
{
	if (etcdctl_given(call, "--endpoints"))
		return;
	if (*answer_text(access, "note"))
		output_line(call->err, "note: %s", answer_text(access, "note"));
	else if (answer_is_set(access, "external") && isatty(STDERR_FILENO))
		output_line(call->err,
			"note: the endpoints are from the configuration; if etcd has "
			"--listen-client-http-urls, name its client URLs with --endpoints");
}

static int etcdctl_set_file(const char *variable, const char *pem, struct err *err)
{
	int fd = memfd_create("pem", MFD_CLOEXEC);
	int inherited = fd < 0 || dprintf(fd, "%s", pem) < 0 ? -1 : fcntl(fd, F_DUPFD, FIRST_FD);
	char path[32];

	if (inherited < 0)
		return err_errno(err, -errno, "cannot keep etcd's certificates in memory");
	snprintf(path, sizeof(path), "/proc/self/fd/%d", inherited);
	setenv(variable, path, 1);
	return 0;
}

static int etcdctl_set_environment(const struct call *call, const json *access, struct err *err)
{
	static const struct {
		const char *field, *option, *variable;
		bool file;
	} settings[] = {
		{"ca", "--cacert", "ETCDCTL_CACERT", true},
		{"certificate", "--cert", "ETCDCTL_CERT", true},
		{"key", "--key", "ETCDCTL_KEY", true},
		{"user", "--user", "ETCDCTL_USER", false},
		{"password", "--user", "ETCDCTL_PASSWORD", false},
	};
	const char *user = etcdctl_given(call, "--user");
	bool password = etcdctl_given(call, "--password");
	int rc = 0;

	/* the only way to give another user's password that needs neither argv nor a terminal */
	etcdctl_clear_environment(user && !strchr(user, ':') && !password);
	setenv("ETCDCTL_API", "3", 1);
	etcdctl_set_endpoints(call, access);
	for (size_t i = 0; i < ARRAY_SIZE(settings) && rc == 0; i++) {
		const char *value = answer_text(access, settings[i].field);

		if (!*value || etcdctl_given(call, settings[i].option))
			continue;
		if (settings[i].file)
			rc = etcdctl_set_file(settings[i].variable, value, err);
		else
			setenv(settings[i].variable, value, 1);
	}
	if (password)
		unsetenv("ETCDCTL_PASSWORD");
	return rc;
}

/* ---- the program ---- */

/* New; NULL: there is none. sudo's PATH may lack /usr/local/bin. */
static char *etcdctl_find(const json *access)
{
	char *found = server_find("etcdctl", ""), *etcd;
	struct stat file;

	if (found)
		return found;
	etcd = xstrdup(answer_text(access, "program"));
	found = server_find("etcdctl", *etcd ? dirname(etcd) : "/usr/local/bin");
	free(etcd);
	/* the agent has named the folder, and may have fewer rights than this user */
	if (found && owner_check(found, " root ", NULL, &file, NULL) < 0)
		free(TAKE(found));
	return found ? found : server_find("etcdctl", ETCD_BUNDLED);
}

int run_etcdctl(struct call *call)
{
	CLEANUP(json_wipep) json *access = NULL;
	CLEANUP(freep) char *program = NULL;
	struct err err = {""};
	CLEANUP(freep) char **words = NULL;

	if (etcdctl_access(call, &access, &err) < 0)
		return command_failed(call, err.text);
	if (json_at(access, "error"))
		return command_failed(call, answer_text(access, "error"));
	if (!json_count(json_at(access, "endpoints")))
		return command_failed(call, "unexpected answer from collectived");
	program = etcdctl_find(access);
	if (!program) {
		command_failed(call,
			"etcdctl is not installed: install Debian's package etcd-client, "
			"or put the program from etcd's release into /usr/local/bin");
		return CLI_NOT_FOUND;
	}
	if (etcdctl_set_environment(call, access, &err) < 0)
		return command_failed(call, err.text);
	etcdctl_print_note(call, access);
	words = xcalloc((size_t)call->count + 2, sizeof(*words));
	words[0] = program;
	memcpy(words + 1, call->args, (size_t)call->count * sizeof(*words));
	return command_exec(call, words);
}
