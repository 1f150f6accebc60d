#include "config.h"
#include "hardware/hardware.h"

#include <stdio.h>

#include "api/database.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "hardware/feed.h"
#include "hardware/relay.h"
#include "hardware/serve.h"
#include "identity/identity.h"
#include "model/db.h"
#include "trust/seal.h"

/* From the end of a member's lease until the programs of the others have its nodes. */
#define TAKEOVER_MAX (10 * USEC_PER_SEC)

struct hardware {
	struct hardware_config config;
	struct program *program;
	struct serve serve;
	struct relay *relay;
	struct supply supply;
	bool quorum;
	bool closed; /* the program may have no consoles */
};

static bool hardware_on_manager(const char *node, char ret[NAME_MAX_LEN + 1], void *arg)
{
	const struct hardware *hardware = arg;
	const struct api_database *database = hardware->config.database;
	struct api_age age;
	const struct db *db = database->read(&age, NULL, database->arg);
	const char *alone = database->alone ? database->alone(database->arg) : NULL;
	uint32_t number;

	if (alone) {
		snprintf(ret, NAME_MAX_LEN + 1, "%s", alone);
		return true;
	}
	if (!db || !db_node_find(db, node, &number) || db_managed_is(db, number, ""))
		return false;
	snprintf(ret, NAME_MAX_LEN + 1, "%s", db_managed_text(db, number));
	return true;
}

static bool hardware_on_quorum(void *arg)
{
	const struct hardware *hardware = arg;

	return hardware->quorum;
}

/* A program that is fed loses a node that gets another manager. One that follows keeps it, and would pass its console on. */
static enum program_console hardware_on_console(const char *node, void *arg)
{
	const struct hardware *hardware = arg;
	char manager[NAME_MAX_LEN + 1];

	if (hardware->config.supply_new && (!hardware_on_manager(node, manager, arg) ||
						   !text_eq(manager, hardware->config.name)))
		return PROGRAM_CONSOLE_ELSEWHERE;
	return hardware->closed && !hardware->quorum ? PROGRAM_CONSOLE_NO_QUORUM
						     : PROGRAM_CONSOLE_HERE;
}

/* ---- the supply of nodes ---- */

static int hardware_open_secret(
	const char *key, const char *text, size_t len, char **ret, struct err *err, void *arg)
{
	const struct hardware *hardware = arg;
	size_t ret_len;

	return seal_open(hardware->config.identity->bundle, key, text, len, ret, &ret_len, err);
}

static usec_t hardware_on_wait(const char *path, void *arg)
{
	const struct hardware *hardware = arg;

	return hardware->supply.wait(hardware->supply.self, path);
}

static void hardware_on_fed(void *arg)
{
	const struct hardware *hardware = arg;

	program_release(hardware->program);
}

static void hardware_on_troubled(void *arg)
{
	const struct hardware *hardware = arg;

	if (hardware->config.changed)
		hardware->config.changed(hardware->config.arg);
}

static void hardware_start_supply(struct hardware *hardware)
{
	supply_new_fn *make = hardware->config.supply_new ? hardware->config.supply_new : feed_new;
	const struct supply_config config = {
		.loop = hardware->config.loop,
		.program = hardware->program,
		.member = hardware->config.name,
		.database = hardware->config.database,
		.guard = hardware->config.guard,
		.open = hardware_open_secret,
		.fed = hardware_on_fed,
		.troubled = hardware_on_troubled,
		.arg = hardware,
	};

	hardware->supply = make(&config, hardware->config.supply_arg);
	program_hold(hardware->program, hardware_on_wait, hardware);
}

void hardware_changed(struct hardware *hardware)
{
	hardware->supply.changed(hardware->supply.self);
	program_consoles_changed(hardware->program);
}

void hardware_set_consoles(struct hardware *hardware, bool consoles)
{
	hardware->supply.set_consoles(hardware->supply.self, consoles);
	hardware->closed = !consoles;
	program_consoles_changed(hardware->program);
}

void hardware_set_quorum(struct hardware *hardware, bool quorum)
{
	hardware->quorum = quorum;
}

void hardware_drop_nodes(struct hardware *hardware)
{
	hardware->supply.drop_nodes(hardware->supply.self);
}

void hardware_info(struct hardware *hardware, struct sm_info *ret)
{
	hardware->supply.info(hardware->supply.self, ret);
}

/* ---- life ---- */

struct hardware *hardware_new(const struct hardware_config *config)
{
	struct hardware *hardware = xcalloc(1, sizeof(*hardware));
	struct relay_config relay = {
		.backend = {.loop = config->loop, .name = config->name, .channel = config->channel},
		.patience = usec_add(config->conf->member.ttl, TAKEOVER_MAX),
		.follows = config->supply_new != NULL,
		.manager = hardware_on_manager,
		.quorum = hardware_on_quorum,
		.arg = hardware,
	};

	hardware->config = *config;
	hardware->program = program_new(config->loop, config->conf->hardware.socket);
	program_judge_consoles(hardware->program, hardware_on_console, hardware);
	serve_init(
		&hardware->serve, config->loop, hardware->program, config->conf->paths.state_dir);
	relay.backend.program = hardware->program;
	hardware->relay = relay_new(&relay);
	hardware_start_supply(hardware);
	return hardware;
}

void hardware_free(struct hardware *hardware)
{
	if (!hardware)
		return;
	relay_free(hardware->relay);
	serve_done(&hardware->serve);
	hardware->supply.free(hardware->supply.self);
	program_free(hardware->program);
	free(hardware);
}

const struct api_hardware *hardware_api(const struct hardware *hardware)
{
	return relay_api(hardware->relay);
}

int hardware_open(struct hardware *hardware, struct link_stream *stream, const char *member,
	const json *subject, struct err *err)
{
	return serve_open(&hardware->serve, stream, member, subject, err);
}
