/*
 * How long a request waits for an agent that is starting: as long as its copy of the database grows.
 */
#include "config.h"
#include "api/resource_request.h"

#include "io/loop.h"

#define WAIT_MAX (10 * USEC_PER_SEC) /* without progress */

bool resource_database_is_starting(const struct api_database *database)
{
	return database->starting && database->starting(database->arg);
}

void resource_set_timeout(struct resource_request *request)
{
	const struct api_database *d = request->database;

	request->loaded = d->progress(d->arg);
	loop_timer_after(request->wait_timer, d->wait_max ? d->wait_max : WAIT_MAX);
}

bool resource_waits_on(struct resource_request *request)
{
	const struct api_database *d = request->database;

	if (!resource_database_is_starting(d) || d->progress(d->arg) == request->loaded)
		return false;
	resource_set_timeout(request);
	return true;
}
