/*
 * Preloaded into an agent (LD_PRELOAD): simulates a slow name service and a slow disk, and records
 * when the thread of the loop uses them.
 *
 *     SLOW_HOST_NAMES   while this file exists, look-ups of users, groups and host names hang
 *     SLOW_HOST_LDAP    while this file exists, only what "files ldap" would pass to LDAP hangs: the
 *                       list of a user's groups, and entries that the files lack
 *     SLOW_HOST_DISK    while this file exists, fsync() hangs
 *     SLOW_HOST_WITNESS a line is added to this file for each such call on the thread of the loop
 *     SLOW_HOST_NO_SSSD if set, a missing user or group is ENOENT, as with "files sss" and no sssd
 *     SLOW_HOST_EXIT    if set, the process aborts at its exit unless OpenSSL still works
 *
 * The thread of the loop is the first one of the process, from its first epoll_wait() on. Look-ups
 * of numeric addresses do not count.
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <netdb.h>
#include <poll.h>
#include <pwd.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The function that is replaced. */
#define REAL(name) ((typeof(&name))(uintptr_t)dlsym(RTLD_NEXT, #name))

static bool loop_runs;

int epoll_wait(int fd, struct epoll_event *events, int most, int timeout)
{
	if (syscall(SYS_gettid) == getpid())
		loop_runs = true;
	return REAL(epoll_wait)(fd, events, most, timeout);
}

static void asked(const char *what, const char *hangs)
{
	const char *witness = getenv("SLOW_HOST_WITNESS");
	const char *file = getenv(hangs);
	char line[64];
	int fd, len;

	if (witness && loop_runs && syscall(SYS_gettid) == getpid()) {
		len = snprintf(line, sizeof(line), "%s\n", what);
		fd = open(witness, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
		if (fd < 0 || write(fd, line, (size_t)len) != len)
			abort();
		close(fd);
	}
	while (file && access(file, F_OK) == 0)
		(void)poll(NULL, 0, 10);
}

/* ---- names ---- */

int getgrnam_r(
	const char *name, struct group *group, char *buffer, size_t size, struct group **found)
{
	asked("getgrnam_r", "SLOW_HOST_NAMES");
	return REAL(getgrnam_r)(name, group, buffer, size, found);
}

struct group *getgrnam(const char *name)
{
	asked("getgrnam", "SLOW_HOST_NAMES");
	return REAL(getgrnam)(name);
}

struct group *getgrgid(gid_t gid)
{
	asked("getgrgid", "SLOW_HOST_NAMES");
	return REAL(getgrgid)(gid);
}

struct passwd *getpwnam(const char *name)
{
	asked("getpwnam", "SLOW_HOST_NAMES");
	return REAL(getpwnam)(name);
}

struct passwd *getpwuid(uid_t uid)
{
	asked("getpwuid", "SLOW_HOST_NAMES");
	return REAL(getpwuid)(uid);
}

static int ask_second_source(int rc, const void *found)
{
	if (rc == 0 && !found)
		asked("a second source", "SLOW_HOST_LDAP");
	return rc == 0 && !found && getenv("SLOW_HOST_NO_SSSD") ? ENOENT : rc;
}

int getgrouplist(const char *user, gid_t group, gid_t *groups, int *n)
{
	asked("getgrouplist", "SLOW_HOST_LDAP");
	return REAL(getgrouplist)(user, group, groups, n);
}

int getgrgid_r(gid_t gid, struct group *group, char *buffer, size_t size, struct group **found)
{
	int rc = REAL(getgrgid_r)(gid, group, buffer, size, found);

	return ask_second_source(rc, *found);
}

int getpwnam_r(
	const char *name, struct passwd *entry, char *buffer, size_t size, struct passwd **found)
{
	int rc = REAL(getpwnam_r)(name, entry, buffer, size, found);

	return ask_second_source(rc, *found);
}

int getpwuid_r(uid_t uid, struct passwd *entry, char *buffer, size_t size, struct passwd **found)
{
	int rc;

	asked("getpwuid_r", "SLOW_HOST_NAMES");
	rc = REAL(getpwuid_r)(uid, entry, buffer, size, found);
	return ask_second_source(rc, *found);
}

int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints,
	struct addrinfo **found)
{
	struct addrinfo numeric = hints ? *hints : (struct addrinfo){0};

	numeric.ai_flags |= AI_NUMERICHOST;
	if (host && REAL(getaddrinfo)(host, service, &numeric, found) == 0)
		return 0;
	if (host && !(hints && hints->ai_flags & AI_NUMERICHOST))
		asked("getaddrinfo", "SLOW_HOST_NAMES");
	return REAL(getaddrinfo)(host, service, hints, found);
}

int getnameinfo(const struct sockaddr *address, socklen_t len, char *host, socklen_t host_len,
	char *service, socklen_t service_len, int flags)
{
	if ((host && !(flags & NI_NUMERICHOST)) || (service && !(flags & NI_NUMERICSERV)))
		asked("getnameinfo", "SLOW_HOST_NAMES");
	return REAL(getnameinfo)(address, len, host, host_len, service, service_len, flags);
}

/* ---- the disk ---- */

int fsync(int fd)
{
	asked("fsync", "SLOW_HOST_DISK");
	return REAL(fsync)(fd);
}

int fdatasync(int fd)
{
	asked("fdatasync", "SLOW_HOST_DISK");
	return REAL(fdatasync)(fd);
}

/* Sockets are below /run, which is memory and no disk. */
static bool is_socket(const char *path)
{
	struct stat st;

	return lstat(path, &st) == 0 && S_ISSOCK(st.st_mode);
}

int rename(const char *from, const char *to)
{
	if (is_socket(from))
		return REAL(rename)(from, to);
	asked("rename", "SLOW_HOST_DISK");
	return REAL(rename)(from, to);
}

/* ---- the exit ---- */

/* Runs after the handlers of atexit(), like a thread that nobody has waited for. */
__attribute__((destructor)) static void use_openssl_late(void)
{
	int (*init)(uint64_t, const void *) =
		(typeof(init))(uintptr_t)dlsym(RTLD_DEFAULT, "OPENSSL_init_crypto");

	if (getenv("SLOW_HOST_EXIT") && init && !init(0, NULL))
		abort();
}
