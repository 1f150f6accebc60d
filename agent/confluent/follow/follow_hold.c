/*
 * A request for confluent waits until confluent has what the agent knows of its nodes.
 */
#include "config.h"
#include "follow/follow_private.h"

#include <string.h>

#include "api/database.h"
#include "base/mem.h"
#include "base/text.h"
#include "bridge/message.h"
#include "follow/view.h"
#include "io/loop.h"
#include "model/db.h"
#include "noderange/noderange.h"

/* How long a request waits for a change that is on its way to confluent, and for one that may be. */
#define WAIT_KNOWN   (10 * USEC_PER_SEC)
#define WAIT_UNKNOWN (3 * USEC_PER_SEC)

static usec_t follow_node_wait(
	struct follow *f, const struct db *db, const char *node, bool any_member)
{
	uint32_t number;

	if (!view_has_arrived(f->view, db, node, f->status)) {
		if (f->sent && view_awaits(f->view)) {
			f->sent = false;
			loop_defer_schedule(f->work);
		}
		return WAIT_KNOWN;
	}
	/* who has sent the request may know of a move that this copy lacks */
	return any_member || (db_node_find(db, node, &number) &&
				     db_managed_is(db, number, f->supply.member))
		       ? 0
		       : WAIT_UNKNOWN;
}

usec_t follow_wait(void *self, const char *path)
{
	struct follow *f = self;
	const struct api_database *database = f->supply.database;
	const char *range = text_after(path, "/noderange/"), *one = text_after(path, "/nodes/");
	const char *text = range ? range : one;
	CLEANUP(freep) char *part = text ? xstrndup(text, strcspn(text, "/")) : NULL;
	bool any_member = !text || strstr(text, "/deployment/") || strstr(text, "/layout") ||
			  (database->alone && database->alone(database->arg));
	struct noderange_names names;
	struct api_age age;
	const struct db *db = follow_read(f, &age);
	usec_t wait = 0;

	/* without confluent or the bridge, an error comes sooner */
	if (!db || !f->link || follow_is(f, BRIDGE_ABSENT) || follow_is(f, BRIDGE_FOREIGN))
		return 0;
	if (!follow_is(f, BRIDGE_FOLLOWING))
		return WAIT_KNOWN;
	if (!f->facts.was_current)
		return 0;
	if (text && strstr(text, "/console/") && message_flag(f->status, "busy") &&
		!message_flag(f->status, "switched"))
		return WAIT_UNKNOWN;
	if (!range || noderange_expand(part, &names, NULL) < 0)
		return follow_node_wait(f, db, range ? NULL : part, any_member || range);
	for (size_t i = 0; i < names.n && wait < WAIT_KNOWN; i++)
		wait = usec_max(wait, follow_node_wait(f, db, names.at[i], any_member));
	noderange_names_done(&names);
	return wait;
}
