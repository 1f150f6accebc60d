#include "config.h"
#include "cli/frame/peer.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "base/buf.h"
#include "base/file.h"

#define UNIT "/confluent.service"

bool peer_cgroup_is_confluents(const char *text)
{
	for (const char *at = strstr(text, UNIT); at; at = strstr(at + 1, UNIT)) {
		char next = at[strlen(UNIT)];

		/* a group below it belongs to it, too */
		if (next == '\0' || next == '\n' || next == '/')
			return true;
	}
	return false;
}

bool peer_is_confluent(int fd)
{
	CLEANUP(buf_done) struct buf text = BUF_INIT(16384);
	struct ucred credentials = {0};
	socklen_t len = sizeof(credentials);
	char path[64];

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &credentials, &len) < 0 || credentials.pid <= 0)
		return false;
	snprintf(path, sizeof(path), "/proc/%d/cgroup", (int)credentials.pid);
	return file_read(path, &text, NULL) == 0 && peer_cgroup_is_confluents(buf_cstr(&text));
}
