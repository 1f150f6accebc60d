#include "config.h"
#include "hardware/hardware.h"

#include <stdio.h>

#include "api/database.h"
#include "base/mem.h"
#include "base/text.h"
#include "conf/conf.h"
#include "copy/replica.h"
#include "core/roster.h"
#include "guard/client.h"
#include "hardware/feed.h"
#include "hardware/followers.h"
#include "hardware/outage_watch.h"
#include "hardware/outcome_watch.h"
#include "hardware/relay.h"
#include "hardware/serve.h"
#include "hardware/setup.h"
#include "hardware/video.h"
#include "identity/identity.h"
#include "io/loop.h"
#include "member/member.h"
#include "model/db.h"
#include "model/keys.h"
#include "trust/keyset.h"
#include "trust/seal.h"

/* From the end of a member's lease until the programs of the others have its nodes. */
#define TAKEOVER_MAX (10 * USEC_PER_SEC)

struct hardware {
	struct hardware_config config;
	struct program *program;
	struct serve serve;
	struct videos *videos;
	struct relay *relay;
	struct supply supply;
	struct outage_watch *outage;
	struct outcome_watch *outcomes;
	struct followers followers;
	/* Deriving the keys takes four times as long as opening a secret, so they are kept for a turn of the loop. */
	struct keyset *keys;
	struct loop_defer *drop_keys;
	bool allowed, closed; /* consoles are, by the lease; neither: that is not known yet */
	bool suspended;	      /* consoles are, by an outage or a shutdown */
	bool set_up;	      /* this server is meant to have a program */
	bool troubled;	      /* the supply was, at the last inspection */
	bool port_closed;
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

	return member_quorum(hardware->config.member);
}

/* Without quorum the roster is out of date. */
static bool hardware_on_is_active(const char *name, void *arg)
{
	const struct hardware *hardware = arg;
	const struct member *self = hardware->config.member;
	const struct roster_member *member = roster_find(member_roster(self), name);

	return member_quorum(self) && member && member->is_active;
}

static bool hardware_on_is_followed(const char *name, void *arg)
{
	struct hardware *hardware = arg;
	const struct replica *replica = member_replica(hardware->config.member);
	CLEANUP(freep) char *status = xasprintf(KEY_STATUS "%s", name);

	return followers_include(&hardware->followers, replica_get(replica, status));
}

static bool hardware_has_console(const struct hardware *hardware, const char *node)
{
	const struct api_database *database = hardware->config.database;
	struct api_age age;
	const struct db *db = database->read(&age, NULL, database->arg);
	struct db_value method;
	uint32_t number;

	return db && db_node_find(db, node, &number) &&
	       db_node_value(db, number, "console.method", &method) && method.len > 0;
}

/* A program that is fed loses a node that gets another manager. One that follows keeps it, and would pass its console on. */
static enum program_console hardware_on_console(const char *node, void *arg)
{
	const struct hardware *hardware = arg;
	char manager[NAME_MAX_LEN + 1];

	if (hardware->config.supply_new &&
		(!hardware_on_manager(node, manager, arg) ||
			!text_eq(manager, hardware->config.rt->identity->name)))
		return PROGRAM_CONSOLE_ELSEWHERE;
	if (hardware->closed && !member_quorum(hardware->config.member))
		return PROGRAM_CONSOLE_NO_QUORUM;
	return hardware_has_console(hardware, node) ? PROGRAM_CONSOLE_HERE
						    : PROGRAM_CONSOLE_NO_METHOD;
}

/* ---- the supply of nodes ---- */

static void hardware_on_drop_keys(void *arg)
{
	struct hardware *hardware = arg;

	keyset_free(TAKE(hardware->keys));
}

static int hardware_open_secret(
	const char *key, const char *text, size_t len, char **ret, struct err *err, void *arg)
{
	struct hardware *hardware = arg;
	const struct bundle *bundle = hardware->config.rt->identity->bundle;
	size_t ret_len;

	if (!hardware->keys && keyset_of_bundle(bundle, &hardware->keys, NULL) == 0)
		loop_defer_schedule(hardware->drop_keys);
	if (hardware->keys && keyset_open(hardware->keys, key, text, len, ret, &ret_len, NULL) == 0)
		return 0;
	/* the errors of a keyset speak of a backup */
	return seal_open(bundle, key, text, len, ret, &ret_len, err);
}

static usec_t hardware_on_wait(const char *path, void *arg)
{
	const struct hardware *hardware = arg;

	return hardware->supply.wait(hardware->supply.self, path);
}

static void hardware_on_borrow(const json *nodes, void *arg)
{
	const struct hardware *hardware = arg;

	hardware->supply.borrow(hardware->supply.self, nodes);
}

static usec_t hardware_on_wait_borrowed(void *arg)
{
	const struct hardware *hardware = arg;

	return hardware->supply.wait_borrowed(hardware->supply.self);
}

static void hardware_on_fed(void *arg)
{
	const struct hardware *hardware = arg;

	program_release(hardware->program);
}

static void hardware_on_troubled(void *arg)
{
	const struct hardware *hardware = arg;

	outage_watch_changed(hardware->outage);
}

static void hardware_on_closed(bool closed, void *arg)
{
	struct hardware *hardware = arg;

	hardware->closed = closed;
	program_consoles_changed(hardware->program);
}

static void hardware_start_supply(struct hardware *hardware)
{
	supply_new_fn *make = hardware->config.supply_new ? hardware->config.supply_new : feed_new;
	const struct supply_config config = {
		.loop = hardware->config.rt->loop,
		.program = hardware->program,
		.member = hardware->config.rt->identity->name,
		.database = hardware->config.database,
		.guard = hardware->config.guard,
		.open = hardware_open_secret,
		.fed = hardware_on_fed,
		.troubled = hardware_on_troubled,
		.closed = hardware_on_closed,
		.arg = hardware,
	};

	hardware->supply = make(&config, hardware->config.supply_arg);
}

void *hardware_follower(const struct hardware *hardware)
{
	return hardware->config.supply_new ? hardware->supply.self : NULL;
}

bool hardware_is_followed(const struct hardware *hardware)
{
	return hardware->config.supply_new;
}

void hardware_changed(struct hardware *hardware)
{
	hardware->supply.changed(hardware->supply.self);
	program_consoles_changed(hardware->program);
	outage_watch_changed(hardware->outage);
}

void hardware_member_changed(struct hardware *hardware)
{
	if (hardware_is_followed(hardware))
		hardware_changed(hardware);
	else
		outage_watch_changed(hardware->outage);
}

void hardware_set_consoles(struct hardware *hardware, bool consoles)
{
	hardware->allowed = consoles;
	hardware->closed = !consoles;
	hardware->supply.set_consoles(hardware->supply.self, consoles && !hardware->suspended);
	program_consoles_changed(hardware->program);
}

void hardware_close_consoles(struct hardware *hardware)
{
	outage_watch_stop(hardware->outage);
	hardware->suspended = true;
	hardware->supply.set_consoles(hardware->supply.self, false);
	if (!hardware->supply.stop_serving)
		return;
	/* without a lease this member is not awaited by the barriers of the others */
	guard_forget_end(hardware->config.guard_client);
	hardware->supply.stop_serving(hardware->supply.self);
}

void hardware_drop_nodes(struct hardware *hardware)
{
	hardware->supply.drop_nodes(hardware->supply.self);
}

void hardware_info(struct hardware *hardware, struct sm_info *ret)
{
	hardware->supply.info(hardware->supply.self, ret);
}

const char *hardware_warning(const struct hardware *hardware)
{
	return hardware->supply.warning(hardware->supply.self);
}

bool hardware_is_set_up(const struct hardware *hardware)
{
	return hardware->set_up;
}

/* Why a program that runs and has its nodes is of no use; NULL: there is no such reason. */
static const char *hardware_impairment(const struct hardware *hardware)
{
	const char *refusal = program_refusal(hardware->program);

	return refusal ? refusal : hardware_outcomes(hardware)->logs_error;
}

const char *hardware_error(const struct hardware *hardware)
{
	const char *error = hardware->supply.trouble(hardware->supply.self);

	if (!hardware->set_up)
		return NULL;
	if (!error)
		error = program_error(hardware->program);
	return error ? error : hardware_impairment(hardware);
}

bool hardware_only_lacks_logs(const struct hardware *hardware)
{
	const char *error = hardware_error(hardware);

	return error && error == hardware_outcomes(hardware)->logs_error;
}

const char *hardware_version(const struct hardware *hardware)
{
	return program_version(hardware->program);
}

/* ---- outages ---- */

static bool hardware_on_is_set_up(void *arg)
{
	struct hardware *hardware = arg;

	hardware->set_up = hardware->config.supply_new || setup_exists(hardware->config.rt->conf);
	outage_watch_changed(hardware->outage);
	return hardware->set_up;
}

static const char *hardware_on_no_leader(void *arg)
{
	const struct hardware *hardware = arg;

	return hardware->supply.trouble(hardware->supply.self);
}

void hardware_set_port_closed(struct hardware *hardware, bool closed)
{
	if (closed != hardware->port_closed)
		outage_watch_changed(hardware->outage);
	hardware->port_closed = closed;
}

/* True: a node that came here would lose its remote commands or its console. A program that is fed may be
 * meant to run without consoles, and so without a guard. */
static bool hardware_is_last_choice(const struct hardware *hardware)
{
	const struct guard_client *guard = hardware->config.guard_client;

	return hardware->port_closed || (hardware_is_followed(hardware) && guard_trouble(guard) &&
						!guard_finds_no_process(guard));
}

static struct outage_inspection hardware_on_inspect(void *arg)
{
	struct hardware *hardware = arg;
	const char *trouble = hardware->supply.trouble(hardware->supply.self);
	struct outage_inspection found = {.failing = hardware_is_last_choice(hardware)};

	/* else a confluent that follows again could be ended for the error of a probe from before */
	if (hardware->troubled && !trouble && hardware->config.supply_new)
		program_probe_now(hardware->program);
	hardware->troubled = trouble != NULL;
	found.starting =
		hardware->supply.starting && hardware->supply.starting(hardware->supply.self);
	if (hardware->supply.watchdog)
		found.watchdog = hardware->supply.watchdog(hardware->supply.self);
	/* the bridge knows more than the last probe */
	found.error =
		trouble && hardware->config.supply_new ? trouble : program_error(hardware->program);
	if (!found.error) {
		if (!hardware->set_up)
			setup_remember(hardware->config.rt->conf, hardware->config.rt->disk);
		hardware->set_up = true;
		found.error = trouble ? trouble : hardware_impairment(hardware);
		found.impaired = found.error && !trouble;
		found.consoles_closed = hardware->supply.consoles_closed &&
					hardware->supply.consoles_closed(hardware->supply.self);
	}
	found.set_up = hardware->set_up;
	return found;
}

static void hardware_on_suspend(bool suspended, void *arg)
{
	struct hardware *hardware = arg;

	hardware->suspended = suspended;
	if (suspended || hardware->allowed || hardware_is_followed(hardware))
		hardware->supply.set_consoles(hardware->supply.self, !suspended);
}

static void hardware_watch_outages(struct hardware *hardware)
{
	const struct hardware_config *config = &hardware->config;
	const struct outage_watch_config watch = {
		.rt = config->rt,
		.member = config->member,
		.orders = config->orders,
		.guard = config->guard_client,
		.inspect = hardware_on_inspect,
		.suspend = hardware_on_suspend,
		.arg = hardware,
	};

	hardware->outage = outage_watch_new(&watch);
	hardware_on_is_set_up(hardware);
}

/* ---- outcomes ---- */

const struct outcome_report *hardware_outcomes(const struct hardware *hardware)
{
	return outcome_watch_report(hardware->outcomes);
}

static void hardware_on_answered(const char *path, const struct frame *frame, void *arg)
{
	const struct hardware *hardware = arg;

	/* These errors say nothing about BMCs, and would outlast the outage. */
	if (!hardware_error(hardware))
		outcome_watch_answer(hardware->outcomes, path, frame);
}

static bool hardware_on_has_consoles(void *arg)
{
	const struct hardware *hardware = arg;

	return !hardware->closed && !hardware->suspended && !hardware_error(hardware) &&
	       !guard_trouble(hardware->config.guard_client);
}

static void hardware_watch_outcomes(struct hardware *hardware)
{
	hardware->outcomes = outcome_watch_new(&(struct outcome_watch_config){
		.rt = hardware->config.rt,
		.database = hardware->config.database,
		.prober = hardware->config.prober,
		.follows = hardware_is_followed(hardware),
		.has_consoles = hardware_on_has_consoles,
		.changed = hardware_on_troubled,
		.arg = hardware,
	});
}

/* ---- life ---- */

struct hardware *hardware_new(const struct hardware_config *config)
{
	struct hardware *hardware = xcalloc(1, sizeof(*hardware));
	struct relay_config relay = {
		.patience = usec_add(config->rt->conf->member.ttl, TAKEOVER_MAX),
		.follows = config->supply_new != NULL,
		.manager = hardware_on_manager,
		.quorum = hardware_on_quorum,
		.is_active = hardware_on_is_active,
		.is_followed = hardware_on_is_followed,
		.borrow = hardware_on_borrow,
		.arg = hardware,
	};
	const struct program_observer observer = {
		.is_set_up = hardware_on_is_set_up,
		.changed = hardware_on_troubled,
		.no_leader = hardware_on_no_leader,
		.wait = hardware_on_wait,
		.wait_borrowed = hardware_on_wait_borrowed,
		.console = hardware_on_console,
		.answered = hardware_on_answered,
		.arg = hardware,
		.unit = config->rt->conf->hardware.unit,
		.follows = config->supply_new != NULL,
	};

	hardware->config = *config;
	hardware->drop_keys = loop_defer_new(config->rt->loop, hardware_on_drop_keys, hardware);
	hardware->program = program_new(config->rt->loop, config->rt->conf->hardware.socket);
	serve_init(&hardware->serve, config->rt->loop, hardware->program,
		config->rt->conf->paths.state_dir);
	hardware->videos = videos_new(&(struct videos_config){
		.loop = config->rt->loop,
		.name = config->rt->identity->name,
		.channel = config->channel,
		.api_socket = config->rt->conf->paths.socket,
		.program_socket = config->rt->conf->hardware.socket,
	});
	relay.videos = hardware->videos;
	hardware_backend_env(hardware, &relay.backend);
	hardware->relay = relay_new(&relay);
	hardware_watch_outcomes(hardware);
	hardware_watch_outages(hardware);
	program_observe(hardware->program, &observer);
	hardware_start_supply(hardware);
	return hardware;
}

void hardware_free(struct hardware *hardware)
{
	if (!hardware)
		return;
	relay_free(hardware->relay);
	videos_free(hardware->videos);
	serve_done(&hardware->serve);
	hardware->supply.free(hardware->supply.self);
	outcome_watch_free(hardware->outcomes);
	program_free(hardware->program);
	outage_watch_free(hardware->outage);
	followers_done(&hardware->followers);
	loop_defer_free(hardware->drop_keys);
	keyset_free(hardware->keys);
	free(hardware);
}

const struct api_hardware *hardware_api(const struct hardware *hardware)
{
	return relay_api(hardware->relay);
}

const struct relay_totals *hardware_relay_totals(const struct hardware *hardware)
{
	return relay_totals(hardware->relay);
}

void hardware_backend_env(const struct hardware *hardware, struct backend_env *ret)
{
	*ret = (struct backend_env){
		.loop = hardware->config.rt->loop,
		.name = hardware->config.rt->identity->name,
		.program = hardware->program,
		.channel = hardware->config.channel,
	};
}

int hardware_open(struct hardware *hardware, struct link_stream *stream, const char *member,
	const json *subject, struct err *err)
{
	return serve_open(&hardware->serve, stream, member, subject, err);
}

int hardware_open_video(struct hardware *hardware, struct link_stream *stream, const char *member,
	const json *subject, struct err *err)
{
	return videos_accept(hardware->videos, stream, member, subject, err);
}
