#include "config.h"
#include "tests/unit/confluent/hardware/relay_fixture.h"

#include <stdio.h>

#include "base/text.h"
#include "channel/channel.h"
#include "hardware/relay.h"
#include "model/db.h"

struct relay_fixture rig;

static bool on_find(const char *name UNUSED, const char *key UNUSED,
	struct channel_member *ret UNUSED, void *arg UNUSED)
{
	return false;
}

static bool on_manager(const char *node, char ret[NAME_MAX_LEN + 1], void *arg UNUSED)
{
	uint32_t number;

	if (!db_node_find(fake.member.db, node, &number))
		return false;
	snprintf(ret, NAME_MAX_LEN + 1, "%s", db_managed_text(fake.member.db, number));
	return *ret != '\0';
}

static bool on_is_active(const char *member, void *arg UNUSED)
{
	return !text_eq(member, "offline");
}

static bool on_is_followed(const char *member, void *arg UNUSED)
{
	return text_eq(member, "mgt2");
}

static void set_up(bool follows)
{
	struct relay_config config = {.follows = follows,
		.manager = on_manager,
		.is_active = on_is_active,
		.is_followed = on_is_followed,
		.patience = 2 * USEC_PER_SEC};
	struct channel_config channel = {
		.name = "mgt1", .version = "0", .collective = "c", .ops = {.find = on_find}};

	fake_start(&rig.client);
	fake_put("nodes/n1/collective.manager", "mgt1");
	fake_put("nodes/n2/collective.manager", "mgt1");
	fake_put("nodes/n3/collective.manager", "mgt2");
	db_managed_catch_up(fake.member.db, 100);
	fake_program_init(api.loop);
	fake_program_listen();
	channel.loop = api.loop;
	rig.channel = channel_new(&channel);
	rig.program = program_new(api.loop, program_side.path);
	config.backend = (struct backend_env){
		.loop = api.loop, .name = "mgt1", .program = rig.program, .channel = rig.channel};
	rig.relay = relay_new(&config);
	api_resources_set_hardware(fake.resources, relay_api(rig.relay));
}

void relay_set_up(void)
{
	set_up(false);
}

void relay_set_up_following(void)
{
	set_up(true);
}

void relay_stop(void)
{
	api_resources_set_hardware(fake.resources, NULL);
	relay_free(TAKE(rig.relay));
}

void relay_tear_down(void)
{
	relay_stop();
	program_free(rig.program);
	channel_free(rig.channel);
	fake_program_done();
	fake_stop(&rig.client);
}
