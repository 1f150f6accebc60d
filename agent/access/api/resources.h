/*
 * struct api_resources: serves the paths /nodes, /nodegroups, /noderange, /users, /usergroups and /uuid.
 * Reads are answered from the local copy of the database; changes become a plan that is written (api/database.h).
 *
 * A request that arrives while the agent is starting waits for the database, 10 s at most. Apart from that, reading
 * never waits for etcd: if the copy may be old, the last frame of the answer says so. Long answers are sent in
 * slices, as fast as the client reads. Nodes that are created or deleted meanwhile may be in the answer or not, but
 * all that is sent about one node was true at one moment.
 *
 * Two things go beyond upstream. A `retrieve` of attributes may select some: {"attributes":["location","net.*"]}. A
 * name selects itself and the names below it, shell patterns work, and case does not matter. An `update` of
 * attributes/all or attributes/current is answered with that whole listing for up to 100 nodes; an `update` of
 * attributes/changed is always answered with the changed attributes alone.
 */
#ifndef API_RESOURCES_H
#define API_RESOURCES_H

#include "api/database.h"
#include "api/server.h"

struct api_hardware;
struct api_resources;

/* The database must outlive it. */
struct api_resources *api_resources_new(struct loop *loop, const struct api_database *database);
/* Ends the requests that are still open, so free the server first. NULL is fine. */
void api_resources_free(struct api_resources *resources);
/* Serves a request of struct api_handlers.resource, and ends it, now or later. */
void api_resources_serve(struct api_resources *resources, struct api_request *req,
	const char *operation, const char *path, const json *parameters);

/* Who serves requests for the hardware of nodes (api/hardware.h); NULL: they are refused. It must outlive the requests. */
void api_resources_set_hardware(
	struct api_resources *resources, const struct api_hardware *hardware);
/* Call it when api_database.starting() may have become false: waiting requests go on. */
void api_resources_changed(struct api_resources *resources);

#endif
