#include "config.h"
#include "follow/overlap.h"

#include <string.h>

#include "base/mem.h"
#include "core/roster.h"
#include "record/history.h"

void overlap_init(struct overlap *o)
{
	*o = (struct overlap){0};
	list_init(&o->departures);
}

static void departure_free(struct overlap_departure *d)
{
	list_del(&d->link);
	free(d);
}

void overlap_done(struct overlap *o)
{
	struct overlap_departure *d;

	while ((d = list_first(&o->departures, struct overlap_departure, link)))
		departure_free(d);
}

void overlap_update(
	struct overlap *o, const struct roster *roster, const struct history *history, usec_t grace)
{
	const struct roster_member *offline[ROSTER_MAX];
	const usec_t noted = o->noted;
	struct overlap_departure *d;
	unsigned n;

	if (o->roster_changes == roster_changes(roster))
		return;
	o->roster_changes = roster_changes(roster);
	list_foreach (d, &o->departures, link) {
		const struct roster_member *m = roster_find(roster, d->member);

		if (m && m->is_active) {
			d->closes_at = usec_min(d->closes_at, m->since);
			d->returned = true;
		}
	}
	n = roster_list(roster, ROSTER_OFFLINE, NULL, offline, ROSTER_MAX);
	for (unsigned i = 0; i < MIN(n, ROSTER_MAX); i++) {
		if (!offline[i]->was_seen || offline[i]->since <= noted ||
			history_shutdown(history, offline[i]))
			continue;
		d = xcalloc(1, sizeof(*d));
		memcpy(d->member, offline[i]->name, sizeof(d->member));
		d->at = offline[i]->since;
		d->closes_at = d->at + grace;
		list_add_tail(&o->departures, &d->link);
		o->noted = usec_max(o->noted, d->at);
	}
}

bool overlap_take(struct overlap *o, usec_t closed_by, struct overlap_departure *ret)
{
	struct overlap_departure *d;

	list_foreach (d, &o->departures, link) {
		if (d->closes_at > closed_by)
			continue;
		*ret = *d;
		if (d->returned)
			departure_free(d);
		else
			d->closes_at = USEC_NEVER;
		return true;
	}
	return false;
}
