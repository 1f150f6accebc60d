#include "config.h"
#include "enroll/sort.h"

#include <errno.h>
#include <sys/socket.h>

#include "base/mem.h"
#include "base/text.h"
#include "enroll/hello.h"
#include "io/net.h"

enum sort_client sort_by_address(int fd)
{
	CLEANUP(freep) char *reached = net_own_address(fd);
	int port = net_peer_port(fd);

	if (port > 0 && port < NET_SOURCE_PORT_MIN)
		return SORT_NODE;
	return text_starts(reached, "127.13.") ? SORT_CONFLUENT : SORT_UNDECIDED;
}

static bool set_low_water_mark(int fd, size_t bytes)
{
	const int value = (int)bytes;

	return setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &value, sizeof(value)) == 0;
}

enum sort_client sort_by_hello(int fd, size_t *seen)
{
	unsigned char data[HELLO_MAX];
	ssize_t n = recv(fd, data, sizeof(data), MSG_PEEK | MSG_DONTWAIT);
	enum hello_kind kind = HELLO_INVALID;
	size_t need = 0;

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return SORT_UNDECIDED;
	/* Readable without new bytes: the connection has ended, and would stay readable for ever. */
	if (n > 0 && (size_t)n > *seen) {
		*seen = (size_t)n;
		kind = hello_classify(data, *seen, &need);
	}
	if (kind == HELLO_PARTIAL && set_low_water_mark(fd, need))
		return SORT_UNDECIDED;
	return set_low_water_mark(fd, 1) && kind == HELLO_OTHER ? SORT_REMOTE : SORT_AGENT;
}
