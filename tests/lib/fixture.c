#include "config.h"
#include "tests/lib/fixture.h"

#include <arpa/inet.h>
#include <check.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"

#define FIRST_PORT 30001
#define PORTS	   2767

char *test_folder_new(void)
{
	char *folder = xstrdup("/tmp/test.XXXXXX");

	ck_assert_ptr_nonnull(mkdtemp(folder));
	return folder;
}

void test_folder_remove(char *folder)
{
	CLEANUP(freep) char *command = xasprintf("rm -rf '%s'", folder);

	ck_assert_int_eq(system(command), 0);
	free(folder);
}

/* Returns the socket, or -1 if the port is in use. */
static int port_bind(int port, int type)
{
	const struct sockaddr_in address = {.sin_family = AF_INET,
		.sin_port = htons((uint16_t)port),
		.sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	int fd = socket(AF_INET, type | SOCK_CLOEXEC, 0);

	ck_assert_int_ge(fd, 0);
	if (bind(fd, (const struct sockaddr *)&address, sizeof(address)) == 0)
		return fd;
	close(fd);
	return -1;
}

static bool port_is_free(int port)
{
	int fd = port_bind(port, SOCK_STREAM);

	if (fd >= 0)
		close(fd);
	return fd >= 0;
}

/* A server binds its port some time after the test has chosen it. The UDP port of the same number keeps other test
 * programs away meanwhile. Only the latest claims are held, so that a long program does not use up the range. */
static bool port_claim(int port)
{
	static int claims[16];
	static size_t count;
	int *oldest = &claims[count % ARRAY_SIZE(claims)];
	int claim = port_bind(port, SOCK_DGRAM);

	if (claim < 0)
		return false;
	if (count++ >= ARRAY_SIZE(claims))
		close(*oldest);
	*oldest = claim;
	return true;
}

int test_free_port(void)
{
	static int next; /* from call to call, so that none is returned twice */

	/* tests that run at the same time begin far apart */
	if (!next)
		next = 16 * (int)getpid();
	do
		next++;
	while (!port_claim(FIRST_PORT + next % PORTS) || !port_is_free(FIRST_PORT + next % PORTS));
	return FIRST_PORT + next % PORTS;
}

struct bundle *test_bundle_new(void)
{
	struct bundle *bundle = NULL;

	ck_assert_int_eq(bundle_found(&bundle, TEST_NOW, NULL), 0);
	bundle_add_endpoint(bundle, "http://192.0.2.1:2379");
	bundle->prefix = xstrdup("/confluent/");
	return bundle;
}
