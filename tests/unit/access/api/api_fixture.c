#include "config.h"
#include "tests/unit/access/api/api_fixture.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "io/loop.h"
#include "tests/unit/access/api/api_client.h"

struct api_fixture api;

enum api_access api_authorize(int fd UNUSED, const struct net_peer *peer UNUSED, void *arg UNUSED)
{
	return api.access;
}

static void on_cancelled(void *arg)
{
	ck_assert_ptr_eq(arg, api.pending);
	api.cancelled++;
}

static void stream_on(void *arg)
{
	char text[STREAM_SIZE];

	memset(text, 'x', sizeof(text) - 1);
	text[sizeof(text) - 1] = '\0';
	while (api.streamed < STREAM_FRAMES && !api_request_congested(arg)) {
		json *value = json_new_object();

		json_set_number(value, "n", api.streamed++);
		json_set_str(value, "text", text);
		api_request_reply(arg, value);
	}
	if (api.streamed == STREAM_FRAMES) {
		api.pending = NULL;
		api_request_done(arg);
	}
}

static void on_collective(
	struct api_request *req, const char *operation, const json *message, void *arg UNUSED)
{
	static const struct api_request_hooks hooks = {.cancelled = on_cancelled};
	static const struct api_request_hooks streaming = {
		.cancelled = on_cancelled, .drained = stream_on};
	json *value;

	api.started++;
	ck_assert_ptr_nonnull(json_get(message, "operation"));
	ck_assert_int_eq(api_request_peer(req)->uid, getuid());
	if (text_eq(operation, "wait")) {
		api.pending = req;
		if (api.watch)
			api_request_watch(req, &hooks, req);
	} else if (text_eq(operation, "stream")) {
		api.pending = req;
		api_request_watch(req, &streaming, req);
		stream_on(req);
	} else if (text_eq(operation, "show")) {
		value = json_new_object();
		json_set_str(value, "leader", "mgt1");
		api_request_reply(req, value);
		api_request_done(req);
	} else {
		api_request_error(req, 400, "unknown operation");
	}
}

static void on_resource(struct api_request *req, const char *operation, const char *path,
	const json *parameters, void *arg UNUSED)
{
	json *value = json_new_object();

	json_set_str(value, "operation", operation);
	json_set_str(value, "path", path);
	json_set_number(value, "parameters", (int64_t)json_count(parameters));
	api_request_reply(req, value);
	api_request_done(req);
}

void api_start(const struct api_options *changes, const struct api_handlers *other)
{
	static const struct api_handlers handlers = {on_collective, on_resource};
	struct api_options options = *changes;
	struct err err = {""};

	memset(&api, 0, sizeof(api));
	api.access = API_FULL;
	api.watch = true;
	snprintf(api.folder, sizeof(api.folder), "/tmp/test_api.XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(api.folder));
	snprintf(api.path, sizeof(api.path), "%s/api.sock", api.folder);
	options.path = api.path;
	ck_assert_int_eq(loop_new(&api.loop, &err), 0);
	ck_assert_msg(api_server_new(&api.server, api.loop, &options, other ? other : &handlers,
			      &api, &err) == 0,
		"%s", err.text);
}

void api_start_default(void)
{
	const struct api_options options = {.authorize = api_authorize};

	api_start(&options, NULL);
}

void api_stop(void)
{
	char lock[80];

	api_server_free(api.server);
	if (api.pending)
		api_request_done(api.pending);
	loop_free(api.loop);
	snprintf(lock, sizeof(lock), "%s.lock", api.path);
	unlink(lock);
	unlink(api.path);
	ck_assert_int_eq(rmdir(api.folder), 0);
}

void api_start_with_client(struct client *c)
{
	api_start_default();
	client_connect(c, api.loop, api.path);
	client_expect_greeting(c, true);
}

void api_stop_with_client(struct client *c)
{
	client_close(c);
	api_stop();
}

bool api_has_pending(void *arg UNUSED)
{
	return api.pending != NULL;
}

bool api_was_cancelled(void *arg UNUSED)
{
	return api.cancelled > 0;
}

void client_expect_spare(struct client *c)
{
	client_expect_greeting(c, true);
	client_send(c, GET("/version"));
	client_expect(c, ERROR("503", "collectived has too many connections, try again"));
	client_expect(c, DONE);
	client_expect_closed(c);
}
