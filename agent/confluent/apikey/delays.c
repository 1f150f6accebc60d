#include "config.h"
#include "apikey/delays.h"

#include <stdio.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"

#define NAMES_MAX 400 /* bytes */

static unsigned slots_sum(const unsigned slots[DELAYS_SLOTS])
{
	unsigned sum = 0;

	for (int i = 0; i < DELAYS_SLOTS; i++)
		sum += slots[i];
	return sum;
}

/* Empties the slots that have become too old, and returns the index of the present one. */
static size_t delays_advance(struct delays *d, usec_t now)
{
	const int64_t slot = now / DELAYS_SLOT;

	for (int64_t next = MAX(d->slot, slot - DELAYS_SLOTS) + 1; next <= slot; next++) {
		d->attempts[next % DELAYS_SLOTS] = 0;
		for (size_t i = 0; i < d->n_members; i++)
			d->members[i].late[next % DELAYS_SLOTS] = 0;
	}
	d->slot = slot;
	return (size_t)(slot % DELAYS_SLOTS);
}

static struct delays_member *delays_member(struct delays *d, const char *name)
{
	struct delays_member *member;

	for (size_t i = 0; i < d->n_members; i++) {
		if (text_eq(d->members[i].name, name))
			return &d->members[i];
	}
	d->members = xgrow(d->members, d->n_members, sizeof(*d->members));
	member = &d->members[d->n_members++];
	*member = (struct delays_member){0};
	snprintf(member->name, sizeof(member->name), "%s", name);
	return member;
}

void delays_add(struct delays *d, const char *late, usec_t now)
{
	const size_t slot = delays_advance(d, now);

	d->attempts[slot]++;
	if (late)
		delays_member(d, late)->late[slot]++;
}

char *delays_members(struct delays *d, usec_t now)
{
	CLEANUP(buf_done) struct buf names = BUF_INIT(NAMES_MAX);

	delays_advance(d, now);
	for (size_t i = 0; i < d->n_members; i++) {
		const struct delays_member *member = &d->members[i];

		if (slots_sum(member->late) >= MAX(DELAYS_MIN, slots_sum(d->attempts) / 10))
			(void)buf_printf(&names, "%s%s", names.len ? ", " : "", member->name);
	}
	return names.len ? buf_take(&names) : NULL;
}

void delays_done(struct delays *d)
{
	free(TAKE(d->members));
	d->n_members = 0;
}
