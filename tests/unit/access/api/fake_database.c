#include "config.h"
#include "tests/unit/access/api/fake_database.h"

#include <errno.h>
#include <string.h>

#include "accounts/accounts.h"
#include "write/admission.h"

static struct accounts *accounts; /* there are none */

struct api_write {
	struct plan *plan;
	struct loop_defer *defer;
	api_written_fn *done;
	void *arg;
};

struct api_founding {
	api_founded_fn *done;
	void *arg;
};

struct fake_database fake;

static const struct db *fake_read(struct api_age *age, struct err *why, void *arg UNUSED)
{
	*age = fake.age;
	if (!fake.unreadable)
		return fake.member.db;
	err_set(why, -EAGAIN, "%s", fake.unreadable);
	return NULL;
}

static uint64_t fake_progress(void *arg UNUSED)
{
	return fake.to_load ? fake.to_load-- : 0;
}

static bool fake_starting(void *arg UNUSED)
{
	return fake.starting;
}

void fake_finish_write(void *arg)
{
	struct api_write *write = arg;
	struct plan_outcome outcome;

	if (fake.refusal)
		plan_stop(write->plan, fake.refusal);
	else
		world_run(&fake.world, &fake.member, write->plan);
	plan_outcome(write->plan, &outcome);
	if (write->done && fake.doubt)
		write->done(fake.doubt, "not known", write->plan, write->arg);
	else if (write->done)
		write->done(outcome.why ? -EIO : 0, outcome.why ? outcome.why : "", write->plan,
			write->arg);
	fake.doubt = 0;
	plan_free(write->plan);
	loop_defer_free(write->defer);
	free(write);
}

static struct api_write *fake_write(
	struct plan *plan, api_written_fn *done, void *done_arg, void *arg UNUSED)
{
	struct api_write *write = xcalloc(1, sizeof(*write));

	write->plan = plan;
	write->done = done;
	write->arg = done_arg;
	write->defer = loop_defer_new(api.loop, fake_finish_write, write);
	if (fake.hold)
		fake.held = write;
	else
		loop_defer_schedule(write->defer);
	return write;
}

static void fake_forget(struct api_write *write, void *arg UNUSED)
{
	write->done = NULL;
	fake.forgotten++;
}

static struct api_founding *fake_found(api_founded_fn *done, void *done_arg, void *arg UNUSED)
{
	if (!fake.standalone)
		return NULL;
	fake.foundings++;
	fake.founding = xcalloc(1, sizeof(*fake.founding));
	*fake.founding = (struct api_founding){done, done_arg};
	return fake.founding;
}

static void fake_forget_founding(struct api_founding *founding, void *arg UNUSED)
{
	ck_assert_ptr_eq(founding, fake.founding);
	free(TAKE(fake.founding));
}

void fake_founded(const char *why)
{
	struct api_founding *founding = TAKE(fake.founding);

	if (!why)
		fake.standalone = false;
	founding->done(why ? -EIO : 0, why, founding->arg);
	free(founding);
}

static struct api_database database = {.read = fake_read,
	.found = fake_found,
	.forget_founding = fake_forget_founding,
	.starting = fake_starting,
	.progress = fake_progress,
	.write = fake_write,
	.forget = fake_forget,
	.wait_max = 200 * USEC_PER_MSEC};

static void on_resource(struct api_request *req, const char *operation, const char *path,
	const json *parameters, void *arg UNUSED)
{
	api_resources_serve(fake.resources, req, operation, path, parameters);
}

void fake_start(struct client *c)
{
	static const struct api_options options = {.authorize = api_authorize};
	static const struct api_handlers handlers = {.resource = on_resource};

	memset(&fake, 0, sizeof(fake));
	fake.world.next_index = 1;
	fake.age.current = true;
	member_init(&fake.member);
	furnish_nodes(&fake.world, &fake.member);
	api_start(&options, &handlers);
	database.accounts = accounts = accounts_new();
	database.admission = fake.admission = admission_new(api.loop);
	fake.resources = api_resources_new(api.loop, &database);
	client_connect(c, api.loop, api.path);
	client_expect_greeting(c, true);
}

void fake_stop(struct client *c)
{
	client_close(c);
	loop_turns(api.loop, 10);
	api_server_free(TAKE(api.server));
	api_resources_free(fake.resources);
	admission_free(fake.admission);
	accounts_free(accounts);
	api_stop();
	member_done(&fake.member);
	world_done(&fake.world);
}

void fake_put(const char *key, const char *value)
{
	world_put(&fake.world, key, value);
	member_see(&fake.member, &fake.world, fake.world.revision);
}

void fake_talk(struct client *c, const struct conversation *conversations, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		client_send(c, conversations[i].request);
		for (const char *const *reply = conversations[i].replies; *reply; reply++) {
			CLEANUP(freep) char *frame = client_receive(c);

			ck_assert_msg(text_starts(frame, *reply), "%s:\n%s\ninstead of\n%s",
				conversations[i].request, frame, *reply);
		}
		client_expect(c, DONE);
	}
}
