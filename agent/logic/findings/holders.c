#include "config.h"
#include "findings/holders.h"

#include "base/mem.h"
#include "base/text.h"
#include "core/stopping.h"

static void fault_set(struct holders_fault *f, const char *address, const char *members, usec_t now)
{
	if (!text_eq(f->address, address))
		f->since = now;
	free(f->address);
	free(f->members);
	f->address = xstrdup_null(address);
	f->members = xstrdup_null(members);
}

void holders_done(struct holders *h)
{
	fault_set(&h->unheld, NULL, NULL, 0);
	fault_set(&h->shared, NULL, NULL, 0);
}

/* Returns how many hold the address. The caller frees their names. */
static size_t holders_count(
	const struct holding *all, size_t n, const char *address, char **ret_names)
{
	size_t count = 0;

	for (size_t i = 0; i < n; i++) {
		if (all[i].holds && text_eq(all[i].address, address)) {
			stopping_add_name(ret_names, all[i].member);
			count++;
		}
	}
	return count;
}

void holders_update(
	struct holders *h, const struct holding *all, size_t n, bool complete, usec_t now)
{
	const struct holding *unheld = NULL, *shared = NULL;
	CLEANUP(freep) char *sharers = NULL;

	for (size_t i = 0; i < n; i++) {
		CLEANUP(freep) char *names = NULL;
		size_t count = holders_count(all, n, all[i].address, &names);

		if (count == 0 && complete && !unheld)
			unheld = &all[i];
		if (count > 1 && !shared) {
			shared = &all[i];
			sharers = TAKE(names);
		}
	}
	fault_set(&h->unheld, unheld ? unheld->address : NULL, unheld ? unheld->member : NULL, now);
	fault_set(&h->shared, shared ? shared->address : NULL, sharers, now);
}
