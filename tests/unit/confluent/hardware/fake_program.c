#include "config.h"
#include "tests/unit/confluent/hardware/fake_program.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "io/net.h"
#include "tests/lib/fixture.h"
#include "wire/envelope.h"
#include "wire/frame.h"

struct fake_program program_side;

static void on_accept(int fd, const char *peer UNUSED, void *arg UNUSED)
{
	ck_assert_int_lt(program_side.n, (int)ARRAY_SIZE(program_side.at));
	program_side.at[program_side.n++] = (struct client){
		.loop = program_side.loop, .fd = fd, .in = BUF_INIT((size_t)64 << 20)};
}

void fake_program_init(struct loop *loop)
{
	program_side = (struct fake_program){.loop = loop, .folder = test_folder_new()};
	snprintf(program_side.path, sizeof(program_side.path), "%s/api.sock", program_side.folder);
}

void fake_program_listen(void)
{
	ck_assert_int_eq(net_listen_unix(&program_side.listener, program_side.loop,
				 program_side.path, 0600, (gid_t)-1, on_accept, NULL, NULL),
		0);
}

static bool has_another(void *arg UNUSED)
{
	return program_side.n > program_side.greeted;
}

struct client *fake_program_accept(void)
{
	struct buf banner = BUF_INIT(100);
	struct client *c;

	loop_until(program_side.loop, has_another, NULL, "a connection to the program");
	c = &program_side.at[program_side.greeted++];
	ck_assert_int_eq(
		frame_put(&banner, FRAME_TEXT, ENVELOPE_BANNER, strlen(ENVELOPE_BANNER)), 0);
	client_send_bytes(c, banner.data, banner.len);
	client_send(c, "{\"authpassed\":1}");
	buf_done(&banner);
	return c;
}

void fake_program_done(void)
{
	net_listener_free(program_side.listener);
	for (int i = 0; i < program_side.n; i++)
		client_close(&program_side.at[i]);
	test_folder_remove(program_side.folder);
}
