/*
 * The facts about installations whose server or confluent was lost, from the records of all members (installers/installers.h).
 */
#include "config.h"
#include "status/gather.h"

#include <string.h>

#include "base/mem.h"
#include "copy/replica.h"
#include "installers/recorder.h"
#include "io/clock.h"
#include "member/member.h"
#include "model/db.h"
#include "model/keys.h"

static void casualties_add(
	struct gather *g, const struct bitset *nodes, const char *server, enum casualty_kind kind)
{
	struct casualty_facts row = {.server = server, .kind = kind};
	const struct db *db = replica_db(member_replica(g->member));
	CLEANUP(freep) uint32_t *sorted = NULL;
	const size_t n = db_sorted(db, nodes, &sorted);
	CLEANUP(freep) const char **names = xcalloc(n + 1, sizeof(*names));
	struct facts *f = &g->facts;

	for (size_t i = 0; i < n; i++)
		names[i] = db_node_name(db, sorted[i]);
	for (size_t done = 0; done < n; done += row.n) {
		row.n = n - done;
		row.noderange = gather_keep(g, installers_fold(names + done, &row.n));
		f->casualties = xgrow(f->casualties, f->n_casualties, sizeof(*f->casualties));
		f->casualties[f->n_casualties++] = row;
	}
}

static void casualties_on_record(const struct store_kv *kv, void *arg)
{
	struct gather *g = arg;
	const char *server = kv->key + strlen(KEY_INSTALLERS);
	CLEANUP(freep) char *boot = recorder_read_boot(g->member, server);
	CLEANUP(installers_done) struct installers list = {0};
	CLEANUP(casualties_done) struct casualties found = {0};

	if (!name_valid(server))
		return;
	installers_decode(&list, kv->value, kv->value_len);
	installers_find_casualties(
		&list, replica_db(member_replica(g->member)), boot, clock_wall(), &found);
	casualties_add(g, &found.cut_off, server, CASUALTY_CUT_OFF);
	casualties_add(g, &found.moved, server, CASUALTY_MOVED);
	casualties_add(g, &found.interrupted, server, CASUALTY_INTERRUPTED);
	casualties_add(g, &found.overdue, server, CASUALTY_OVERDUE);
}

void gather_casualties(struct gather *g)
{
	const struct replica *replica = member_replica(g->member);

	/* An old cache would advise to reinstall nodes that have finished. */
	if (g->facts.quorum && !g->facts.behind && replica_db(replica))
		replica_each_below(replica, KEY_INSTALLERS, casualties_on_record, g);
}
