/*
 * Sends long answers, about a list of nodes or groups, in slices.
 *
 * A slice ends after SLICE of work, or when the client does not keep up; the next begins from the loop, or when the
 * client has read. The database may be replaced between two slices, so the request keeps names, not numbers, and
 * looks each up in its turn. All names are in one allocation, because a client may ask for all nodes on each of its
 * connections and then not read.
 */
#include "config.h"
#include "api/resource_request.h"

#include <errno.h>
#include <string.h>

#include "base/mem.h"
#include "io/loop.h"
#include "model/db.h"

#define SLICE	    (5 * USEC_PER_MSEC)
#define AT_ONCE_MAX 256

static void stream_end(struct resource_request *request)
{
	CLEANUP(freep) char *failure = TAKE(request->failure);

	if (failure)
		resource_fail(request, -EIO, failure);
	else
		resource_done(request);
}

static void stream_on_more(void *arg)
{
	struct resource_request *request = arg;
	usec_t until = loop_now(request->loop) + SLICE;
	const struct db *db = resource_db(request);

	loop_doing(request->loop, request->doing);
	if (!db)
		return;
	while (request->at < request->n_names) {
		if (api_request_congested(request->req))
			return;
		if (loop_now(request->loop) > until) {
			loop_defer_schedule(request->more);
			return;
		}
		request->emit(request, db, request->names[request->at]);
		request->at += !request->sent_to;
	}
	stream_end(request);
}

void resource_stream(struct resource_request *request, const char *const *names, size_t n,
	resource_emit_fn *emit)
{
	size_t bytes = n * sizeof(*request->names);
	char *to;

	for (size_t i = 0; i < n; i++)
		bytes += strlen(names[i]) + 1;
	request->names = xmalloc(bytes + 1);
	to = (char *)(request->names + n);
	for (size_t i = 0; i < n; i++) {
		request->names[i] = to;
		to = stpcpy(to, names[i]) + 1;
	}
	request->n_names = n;
	request->emit = emit;
	request->more = loop_low_priority_new(request->loop, stream_on_more, request);
	/* finding that many nodes may have used up this turn of the loop */
	if (n > AT_ONCE_MAX)
		loop_defer_schedule(request->more);
	else
		stream_on_more(request);
}

void resource_stream_nodes(struct resource_request *request, const struct db *db,
	const struct bitset *nodes, resource_emit_fn *emit)
{
	CLEANUP(freep) uint32_t *sorted = NULL;
	CLEANUP(freep) const char **names = NULL;
	size_t n = db_sorted(db, nodes, &sorted);

	names = xcalloc(n + 1, sizeof(*names));
	for (size_t i = 0; i < n; i++)
		names[i] = db_node_name(db, sorted[i]);
	resource_stream(request, names, n, emit);
}
