/*
 * Collections: lists the nodes, the groups, or the resources below a path, one {"item":{"href":…}} each. Nodes and
 * groups are in natural order.
 */
#include "config.h"
#include "api/resource_request.h"

#include "base/mem.h"
#include "model/db.h"
#include "wire/envelope.h"

static void emit_item(
	struct resource_request *request, const struct db *db UNUSED, const char *name)
{
	CLEANUP(freep) char *href = xasprintf("%s/", name);

	api_request_reply(request->req, envelope_new_item(href));
}

/* All nodes, or those of a noderange. */
void resource_list_nodes(struct resource_request *request)
{
	CLEANUP(bitset_done) struct bitset nodes = BITSET_INIT;
	const struct db *db = resource_db(request);

	if (db && !request->by_node)
		resource_stream_nodes(request, db, db_nodes(db), emit_item);
	else if (db && resource_nodes(request, db, &nodes))
		resource_stream_nodes(request, db, &nodes, emit_item);
}

void resource_list_groups(struct resource_request *request)
{
	CLEANUP(freep) uint32_t *groups = NULL;
	CLEANUP(freep) const char **names = NULL;
	const struct db *db = resource_db(request);
	size_t n;

	if (!db)
		return;
	n = db_groups_sorted(db, &groups);
	names = xcalloc(n + 1, sizeof(*names));
	for (size_t i = 0; i < n; i++)
		names[i] = db_group_name(db, groups[i]);
	resource_stream(request, names, n, emit_item);
}

void resource_list_items(struct resource_request *request)
{
	for (const char *const *item = request->items; *item; item++)
		api_request_reply(request->req, envelope_new_item(*item));
	resource_reply_hardware_items(request);
	resource_done(request);
}

/* Fails if the noderange is invalid. */
void resource_list_range(struct resource_request *request)
{
	CLEANUP(bitset_done) struct bitset nodes = BITSET_INIT;
	const struct db *db = resource_db(request);

	if (db && resource_nodes(request, db, &nodes))
		resource_list_items(request);
}
