/*
 * Preloaded into a program (LD_PRELOAD): after each rename, the thread sends the new name to the socket RENAME_GATE, and waits
 * until the test closes the connection. Meanwhile the test can cut the power.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

static void wait_at_gate(const char *name)
{
	const char *gate = getenv("RENAME_GATE");
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	const int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
	char byte;

	snprintf(address.sun_path, sizeof(address.sun_path), "%s", gate ? gate : "");
	if (connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0 &&
		send(fd, name, strlen(name), MSG_NOSIGNAL) > 0) {
		while (recv(fd, &byte, 1, 0) < 0 && errno == EINTR)
			;
	}
	close(fd);
}

int renameat2(int from_folder, const char *from, int to_folder, const char *to, unsigned flags)
{
	if (syscall(SYS_renameat2, from_folder, from, to_folder, to, flags) < 0)
		return -1;
	wait_at_gate(to);
	return 0;
}

int renameat(int from_folder, const char *from, int to_folder, const char *to)
{
	return renameat2(from_folder, from, to_folder, to, 0);
}

int rename(const char *from, const char *to)
{
	return renameat2(AT_FDCWD, from, AT_FDCWD, to, 0);
}
