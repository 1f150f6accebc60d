/*
 * struct hardware: this member's part in the work for nodes. It passes requests to the members that manage the nodes
 * (hardware/relay.h), and serves the requests of other members with the program on this server (hardware/serve.h), which it
 * gives its nodes (hardware/supply.h). When that program is out of service, it gives the nodes up (hardware/outage_watch.h).
 */
#ifndef HARDWARE_HARDWARE_H
#define HARDWARE_HARDWARE_H

#include "base/err.h"
#include "hardware/supply.h"
#include "identity/runtime.h"
#include "wire/json.h"

struct api_database;
struct api_hardware;
struct backend_env;
struct channel;
struct guard_client;
struct hardware;
struct link_stream;
struct member;
struct orders;
struct outcome_report;
struct prober;
struct relay_totals;
struct sm_info;

struct hardware_config {
	const struct runtime *rt;
	struct channel *channel;
	const struct api_database *database;
	const struct feed_guard *guard; /* NULL: consoles need none */
	supply_new_fn
		*supply_new; /* for a confluent that follows this agent; NULL: the program is fed */
	void *supply_arg;
	struct member *member;
	const struct orders *orders;
	struct guard_client *guard_client; /* behind `guard` */
	const struct prober *prober;
};

/* Everything must outlive it. */
struct hardware *hardware_new(const struct hardware_config *config);
/* End the requests of the socket first. NULL is fine. */
void hardware_free(struct hardware *hardware);
const struct api_hardware *hardware_api(const struct hardware *hardware);
const struct relay_totals *hardware_relay_totals(const struct hardware *hardware);
const struct outcome_report *hardware_outcomes(const struct hardware *hardware);
/* Fills in what is needed to connect to the program of any member (hardware/backend.h). */
void hardware_backend_env(const struct hardware *hardware, struct backend_env *ret);
/* True: the program is a confluent that follows this agent. False: it is fed. */
bool hardware_is_followed(const struct hardware *hardware);
/* The `self` of the supply that supply_new has created; NULL: the program is fed. */
void *hardware_follower(const struct hardware *hardware);
/* Call it after each change of the database, or of its age. */
void hardware_changed(struct hardware *hardware);
/* Call it after each change of the member, its orders or the guard. */
void hardware_member_changed(struct hardware *hardware);
/* Says whether this member's lease allows a program that is fed to have consoles; see struct supply. */
void hardware_set_consoles(struct hardware *hardware, bool consoles);
/* The server shuts down: the program closes its consoles and stops serving nodes, for good. Its end is no outage. */
void hardware_close_consoles(struct hardware *hardware);
/* This server is no member any more: the program loses its nodes. */
void hardware_drop_nodes(struct hardware *hardware);
/* The state of the program and its nodes, for `show -v`. The texts are valid until the next call. */
void hardware_info(struct hardware *hardware, struct sm_info *ret);
/* What the program lacks although it works; NULL: nothing. Valid until control returns to the loop. */
const char *hardware_warning(const struct hardware *hardware);
/* This server is meant to have a program (hardware/setup.h). */
bool hardware_is_set_up(const struct hardware *hardware);
/* Why the program that this server is meant to have does not work now; NULL: it works, or there is none. */
const char *hardware_error(const struct hardware *hardware);
/* While confluent runs without its port, remote commands fail for its nodes. So the member avoids getting more of them. */
void hardware_set_port_closed(struct hardware *hardware, bool closed);
/* True: that error is a full log disk, in spite of which confluent answers requests. */
bool hardware_only_lacks_logs(const struct hardware *hardware);
/* The version of the program, such as "3.15.6"; NULL: it does not answer, or there is none. */
const char *hardware_version(const struct hardware *hardware);
/* Takes a stream that another member has opened (channel_ops.open). */
[[nodiscard]] int hardware_open(struct hardware *hardware, struct link_stream *stream,
	const char *member, const json *subject, struct err *err);
/* The same for a viewer of a video console (hardware/video.h). */
[[nodiscard]] int hardware_open_video(struct hardware *hardware, struct link_stream *stream,
	const char *member, const json *subject, struct err *err);

#endif
